#if SQLite
import CRaftSQLite
import Raft

/// Keeps the SQL of every connection from the memory, settings and files of the process.
///
/// It follows SQLite's page "Defense Against The Dark Arts". Functions and modules are removed instead of
/// denied, since the authorizer is not asked about all expressions of a schema. What remains is safe in
/// a schema, which can thus be trusted: triggers need that for full-text tables.
enum Sandbox {
  /// These show the statements of others, addresses, or raw pages.
  private static let modules = [
    "sqlite_stmt", "sqlite_dbpage", "sqlite_memstat", "bytecode", "tables_used",
  ]
  private static let pragmas: Set<String> = [
    "database_list", "temp_store_directory", "data_store_directory", "lock_proxy_file",
    "hard_heap_limit", "soft_heap_limit", "mmap_size", "threads",
  ]

  /// Opens a connection, whose authorizer must ask ``objection(to:)``.
  static func open(_ path: String, _ mode: Int32, vfs: VirtualFileSystem?) throws(StorageError)
    -> OpaquePointer
  {
    var opened: OpaquePointer?
    // The application may have enabled shared caches, or another default file system.
    let flags = mode | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_PRIVATECACHE
    var code =
      vfs?.whileKnown { sqlite3_open_v2(path, &opened, flags, vfs?.name) }
      ?? sqlite3_open_v2(path, &opened, flags, SQLiteLibrary.fileSystem)
    // Its option does not apply to bound parameters.
    for count: Int32 in 1...2 where code == SQLITE_OK {
      code = sqlite3_create_function(
        opened, "fts3_tokenizer", count, SQLITE_UTF8, nil,
        { call, _, _ in
          let reason = "fts3_tokenizer() is not allowed: it exposes the server's memory"
          AllocationHook.connection?.setFailureReason(reason)
          sqlite3_result_error(call, reason, -1)
        }, nil, nil)
    }
    guard code == SQLITE_OK, let handle = opened else {
      let isCorrupt = sqlite3_extended_errcode(opened) == raft_sqlite_bad_checksum
      sqlite3_close(opened)
      if isCorrupt { throw .corruption(path, "its header cannot be read") }
      throw StorageError(.io, "cannot open \(path): \(String(cString: sqlite3_errstr(code)))")
    }
    for name in Self.modules { sqlite3_create_module(handle, name, nil, nil) }
    // The defaults depend on how SQLite was built. These pragmas do not read the file.
    sqlite3_exec(handle, "PRAGMA automatic_index = 1; PRAGMA recursive_triggers = 0", nil, nil, nil)
    for (option, value) in [
      (SQLITE_DBCONFIG_DEFENSIVE, 1), (SQLITE_DBCONFIG_TRUSTED_SCHEMA, 1),
      (SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 0), (SQLITE_DBCONFIG_ENABLE_FTS3_TOKENIZER, 0),
      (SQLITE_DBCONFIG_LEGACY_ALTER_TABLE, 0), (SQLITE_DBCONFIG_LEGACY_FILE_FORMAT, 0),
      (SQLITE_DBCONFIG_ENABLE_TRIGGER, 1), (SQLITE_DBCONFIG_ENABLE_VIEW, 1),
    ] as [(Int32, Int32)] {
      _ = raft_sqlite_configure(handle, option, value)
    }
    // VACUUM INTO attaches its file too.
    sqlite3_limit(handle, SQLITE_LIMIT_ATTACHED, 0)
    sqlite3_limit(handle, SQLITE_LIMIT_WORKER_THREADS, 0)
    return handle
  }

  /// Why no statement may do this.
  static func objection(to action: Connection.Action) -> String? {
    switch action.code {
    case SQLITE_PRAGMA where Self.pragmas.contains(action.first):
      "PRAGMA \(action.first) is not allowed: it concerns the server's process"
    case SQLITE_INSERT, SQLITE_UPDATE, SQLITE_DELETE:
      action.isInTrigger && action.first.hasPrefix(CommandRules.prefix) ? Self.reserved : nil
    default: nil
    }
  }

  static let reserved = "names with '\(CommandRules.prefix)' are reserved for the library"

  /// Returns a column of a query's rows.
  typealias Texts = (_ query: String, _ column: Int) throws -> [String]

  /// Finds what has a name of the library, or depends on one of its tables.
  static func reservedName(_ texts: Texts) throws -> String? {
    let named = """
      SELECT name FROM sqlite_master WHERE (lower(name) GLOB '_raft_*' OR lower(tbl_name) GLOB '_raft_*')
        AND NOT (type = 'table' AND rootpage > 0
          AND name IN ('_raft_state', '_raft_notes', '_raft_migrations', '_raft_settings'))
      """
    // A table of the same name would hide the pragma's table-valued function.
    return try texts(named, 0).first
      ?? texts("SELECT name FROM sqlite_master WHERE lower(sql) GLOB '*_raft_*'", 0).first { name in
        try texts("PRAGMA main.foreign_key_list(\(Self.quoted(name)))", 2)
          .contains { $0.lowercased().hasPrefix(CommandRules.prefix) }
      }
  }

  /// A name as SQL.
  static func quoted(_ name: String) -> String {
    "`\(name.unicodeScalars.map { $0 == "`" ? "``" : String($0) }.joined())`"
  }

  /// An objection to each trigger on a shadow table, which would run within the code of its module.
  static func objectionsToTriggers(in handle: OpaquePointer, _ texts: Texts) throws -> Set<String> {
    let query = """
      WITH m AS (SELECT * FROM sqlite_master UNION ALL SELECT * FROM sqlite_temp_master),
        v AS (SELECT lower(name) || '_' AS prefix, sql FROM m WHERE lower(type) = 'table' AND lower(sql) GLOB '*virtual*')
      SELECT name, tbl_name, (lower(tbl_name) = prefix || 'stat' AND lower(v.sql) GLOB '*fts3*') || ''
      FROM v CROSS JOIN m
      WHERE lower(type) = 'trigger' AND lower(substr(tbl_name, 1, length(prefix))) = prefix
      """
    guard try !texts(query, 0).isEmpty else { return [] }
    var objections: Set<String> = []
    // FTS3 adopts whatever has the name of its optional table, even a view.
    for (name, (table, isAdopted)) in try zip(
      texts(query, 0), zip(texts(query, 1), texts(query, 2)))
    where isAdopted == "1" || Self.isShadow(table, in: handle) {
      objections.insert("\(table) belongs to a virtual table, and cannot have the trigger \(name)")
    }
    return objections
  }

  /// Whether a virtual table keeps its content in this table.
  static func isShadow(_ table: String, in handle: OpaquePointer) -> Bool {
    // Older versions have no pragma for it. In defensive mode, all reject this statement.
    ["main", "temp"].contains { schema in
      var statement: OpaquePointer?
      defer { sqlite3_finalize(statement) }
      sqlite3_prepare_v2(
        handle, "ALTER TABLE \(schema).\(Self.quoted(table)) ADD x", -1, &statement, nil)
      return sqlite3_strglob("table * may not be altered", sqlite3_errmsg(handle)) == 0
    }
  }
}

extension Connection.Action {
  /// Takes the arguments of SQLite's authorizer.
  init(
    _ code: Int32, _ first: UnsafePointer<CChar>?, _ second: UnsafePointer<CChar>?,
    _ trigger: UnsafePointer<CChar>?
  ) {
    let argument = second.map { String(cString: $0) }
    self.init(
      code: code, first: first.map { String(cString: $0).lowercased() } ?? "",
      second: argument?.lowercased() ?? "", argument: argument, isInTrigger: trigger != nil)
  }
}
#endif
