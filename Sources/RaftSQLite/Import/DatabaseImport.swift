#if SQLite
import CRaftSQLite
import Raft
import RaftFiles
import RaftPlatform

/// Turns a database file or a dump into a file with the library's pages and tables, beside the database.
final class DatabaseImport: PageSource, @unchecked Sendable {
  static let suffix = "-import"
  /// The name of the row in `_raft_settings` that says that a database comes from an import.
  static let mark: String = "imported"
  private static let tablesQuery =
    "SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage > 0"
  private static let sideFiles = ["", "-journal", "-wal", "-shm"]
  /// The longest statement of a dump: a row of the longest length, in hexadecimal digits.
  private static let statementBytesMax = 2 * Int(Connection.lengthMax) + (1 << 20)

  private(set) var statePage = 0
  private(set) var pageCount = 0
  private let files = SystemFileSystem()
  private let source: String
  private let path: String
  private let extensions: SQLExtensions
  private var file: (any File)?

  /// Makes the file, which is removed with this object; this takes long, and blocks.
  ///
  /// - Parameters:
  ///   - settings: The stored settings of the database that it replaces, which stay unless a dump sets them.
  ///   - history: The migrations that count as applied, in place of those that the file records.
  ///   - proceed: Gets the share of a dump that is read; an error ends the import.
  init(
    of source: String, beside database: String, _ extensions: SQLExtensions,
    settings: [String: UInt64] = [:], history: [String]? = nil, proceed: (Double) throws -> Void
  ) throws {
    (self.source, self.extensions) = (source, extensions)
    self.path = database + Self.suffix + "-\(UInt32.random(in: 0 ... .max))"
    let (head, size) = try self.readHead()
    guard size > 0 else { throw self.error("it is empty") }
    guard !head.prefix(2).contains(0xFE), !head.prefix(2).contains(0) else {
      throw self.error("it is neither a database nor text in UTF-8; convert a dump from UTF-16")
    }
    if head.starts(with: SQLiteStore.magic) {
      try self.copyDatabase()
      try self.checkLength()
    }
    var settings = settings
    settings[Self.mark] = 1
    try self.withConnection(to: self.path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE) { handle in
      try self.run(
        "PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = PERSIST; PRAGMA synchronous = OFF; PRAGMA secure_delete = 0",
        on: handle)
      guard !head.starts(with: SQLiteStore.magic) else { return }
      func values() throws -> [[String]] {
        try CommandScript.storedSettings.map { try self.run("PRAGMA \($0)", on: handle) }
      }
      let defaults = try values()
      try self.runDump(of: size, on: handle, proceed)
      for (name, (old, new)) in zip(CommandScript.storedSettings, zip(defaults, try values()))
      where old != new { settings[name] = UInt64(new[0]) }
    }
    // A new connection sees the virtual tables of a dump, and has none of its settings.
    try self.withConnection(to: self.path, SQLITE_OPEN_READWRITE) { handle in
      try self.run(CommandScript.text(storing: settings), on: handle)
      try self.finish(handle)
      if let history {
        let rows = zip(1..., history).map { number, step in
          let text = String(
            decoding: step.utf8.flatMap { $0 == UInt8(ascii: "'") ? [$0, $0] : [$0] }, as: UTF8.self
          )
          return "; INSERT INTO _raft_migrations VALUES (\(number), '\(text)')"
        }
        try self.run("DELETE FROM _raft_migrations" + rows.joined(), on: handle)
      }
      try self.checkLimits(of: handle, quota: settings["max_page_count"])
    }
    self.file = try self.reading { try self.files.open(self.path, .readOnly) }
  }

  deinit {
    for suffix in Self.sideFiles { try? self.files.remove(self.path + suffix) }
  }

  func read(_ number: Int, into page: Page) throws(StorageError) {
    page.clear()
    do {
      let bytes = try self.file?.read(upTo: Page.contentSize, at: (number - 1) * Page.size) ?? []
      page.start.copyMemory(from: bytes, byteCount: bytes.count)
    } catch {
      throw StorageError(.full, "\(error)")
    }
    if number == 1 { page.setHasLog(true) }
  }

  /// The first bytes of the source, and its size.
  ///
  /// Only SQLite may open a database: closing another descriptor would release the locks of the process.
  private func readHead() throws -> (bytes: [UInt8], size: Int) {
    guard let status = try self.reading({ try self.files.status(of: self.source) }) else {
      throw self.error("there is no such file")
    }
    guard status.kind == .file else { throw self.error("it is not a regular file") }
    let handle = try self.open(self.source, SQLITE_OPEN_READONLY)
    defer { sqlite3_close(handle) }
    var (file, size) = (UnsafeMutablePointer<sqlite3_file>?.none, Int64(0))
    sqlite3_file_control(handle, "main", SQLITE_FCNTL_FILE_POINTER, &file)
    guard let methods = file?.pointee.pMethods?.pointee, methods.xFileSize(file, &size) == SQLITE_OK
    else { throw self.error("it cannot be read") }
    var bytes = [UInt8](repeating: 0, count: min(Int(size), 100))
    guard size == 0 || methods.xRead(file, &bytes, Int32(bytes.count), 0) == SQLITE_OK else {
      throw self.error("it cannot be read")
    }
    return (bytes, Int(size))
  }

  /// SQLite would fill a last page that is cut off with zeros; call it after the copy has rolled back a journal.
  private func checkLength() throws {
    let (head, size) = try self.readHead()
    guard head.count == 100, self.logSize ?? 0 == 0 else { return }
    // The size 1 stands for 65,536.
    let pageSize = max(512, Int(head[16]) << 8 | Int(head[17]) << 16)
    let count = head[28..<32].reduce(0) { $0 << 8 | Int($1) }
    if size % pageSize != 0, size < count * pageSize {
      throw self.error("it is corrupt: its end is cut off")
    }
  }

  /// The size of the source's write-ahead log, which lies beside the target of a link; `nil` without one.
  private var logSize: Int? {
    let target = realpath(self.source, nil)
    defer { free(target) }
    return try? self.files.status(of: (target.map { String(cString: $0) } ?? self.source) + "-wal")?
      .size
  }

  /// Copies the source with what is in its write-ahead log, and with all its rowids.
  private func copyDatabase() throws {
    let plainCopy = self.path + "-source"
    defer { for suffix in Self.sideFiles { try? self.files.remove(plainCopy + suffix) } }
    // Only a connection that may write rolls back a hot journal, and removes a log that it has created.
    let mode = self.logSize == nil ? SQLITE_OPEN_READWRITE : SQLITE_OPEN_READONLY
    // Without this copy, some versions of SQLite renumber the rows of a table with a CHECK.
    try self.withConnection(to: self.source, mode) { source in
      guard try self.run("PRAGMA encoding", on: source) == ["UTF-8"] else {
        throw self.error(
          "its texts are in UTF-16: import the output of `sqlite3 FILE .dump` instead")
      }
      try self.withConnection(to: plainCopy, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE) { copy in
        try self.run("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF", on: copy)
        let backup = sqlite3_backup_init(copy, "main", source, "main")
        let code = backup.map { sqlite3_backup_step($0, -1) } ?? sqlite3_errcode(copy)
        sqlite3_backup_finish(backup)
        guard code == SQLITE_DONE else { throw self.error(String(cString: sqlite3_errstr(code))) }
      }
    }
    // Unlike a plain VACUUM, this keeps the rowids.
    try self.withConnection(to: plainCopy, SQLITE_OPEN_READWRITE) { copy in
      let quoted = self.path.split(separator: "'", omittingEmptySubsequences: false).joined(
        separator: "''")
      sqlite3_limit(copy, SQLITE_LIMIT_ATTACHED, 1)
      try self.run("VACUUM INTO '\(quoted)'", on: copy)
    }
  }

  /// Runs the statements of a dump, reading one at a time.
  private func runDump(of size: Int, on handle: OpaquePointer, _ proceed: (Double) throws -> Void)
    throws
  {
    sqlite3_limit(handle, SQLITE_LIMIT_ATTACHED, 1)
    // The pages must keep their size, and `sqlite3` ends a dump with a ROLLBACK after an error.
    sqlite3_set_authorizer(
      handle,
      { _, code, first, second, _, trigger in
        let action = Connection.Action(code, first, second, trigger)
        switch (code, action.first) {
        case (SQLITE_PRAGMA, "page_size"), (SQLITE_PRAGMA, "journal_mode"),
          (SQLITE_PRAGMA, "encoding"),
          (SQLITE_PRAGMA, "cell_size_check"):
          return SQLITE_IGNORE
        case (SQLITE_TRANSACTION, "rollback"): return SQLITE_DENY
        // A VACUUM attaches a temporary database, whose name is empty.
        case (SQLITE_ATTACH, _): return first?.pointee == 0 ? SQLITE_OK : SQLITE_DENY
        default: return Sandbox.objection(to: action) == nil ? SQLITE_OK : SQLITE_DENY
        }
      }, nil)
    let file = try self.reading { try self.files.open(self.source, .readOnly) }
    var (text, offset, lines) = ([UInt8](), 0, (first: 1, last: 1))
    func runText() throws {
      guard !text.contains(0) else { throw self.error("line \(lines.first) has a zero byte") }
      let code = (text + [0]).withUnsafeBytes {
        sqlite3_exec(handle, $0.bindMemory(to: CChar.self).baseAddress, nil, nil, nil)
      }
      if code == SQLITE_AUTH {
        let reason = "the dump has a ROLLBACK, an attached database, or a pragma for the process"
        throw self.error("line \(lines.first): \(reason)")
      }
      if code == SQLITE_ERROR, case let reason = String(cString: sqlite3_errmsg(handle)),
        reason.hasPrefix("no such function")
      {
        throw self.error(
          "line \(lines.first): \(reason); if a newer SQLite has made the dump, import the database file instead"
        )
      }
      // A dump fills tables of SQLite that only another build, or a table that was dropped, has created.
      let isForAbsentTable =
        code == SQLITE_ERROR && Self.writesInternalTable(text)
        && String(cString: sqlite3_errmsg(handle)).hasPrefix("no such table: sqlite_s")
      if !isForAbsentTable { try self.check(code, of: handle, "line \(lines.first): ") }
      text.removeAll(keepingCapacity: true)
      lines.first = lines.last
    }
    while case let piece = try self.reading({ try file.read(upTo: 1 << 18, at: offset) }),
      !piece.isEmpty
    {
      // SQLite skips a byte order mark by itself.
      for (index, line) in piece.split(separator: 10, omittingEmptySubsequences: false).enumerated()
      {
        if index > 0 {
          let isEnd = text.last { $0 > 32 } == UInt8(ascii: ";")
          text.append(10)
          lines.last += 1
          if isEnd, Self.isComplete(text) { try runText() }
        }
        text += line
      }
      guard text.count <= Self.statementBytesMax else {
        throw self.error("the statement in line \(lines.first) does not end within 129 MiB")
      }
      offset += piece.count
      try proceed(Double(offset) / Double(max(offset, size)))
    }
    let hasStatement = lines.first > 1 || Self.isComplete(text)
    try runText()
    guard try hasStatement || !self.run("SELECT 1 FROM sqlite_master LIMIT 1", on: handle).isEmpty
    else {
      throw self.error("it is empty")
    }
    guard sqlite3_get_autocommit(handle) != 0 else { throw self.error("it ends before its COMMIT") }
  }

  /// Whether the text is a single statement that `sqlite3` writes for a table of SQLite itself.
  private static func writesInternalTable(_ text: [UInt8]) -> Bool {
    let text = text.filter { $0 > 32 && $0 != UInt8(ascii: "\"") }
    return text.firstIndex(of: UInt8(ascii: ";")) == text.count - 1
      && ["INSERTINTO", "DELETEFROM"].contains { text.starts(with: ($0 + "sqlite_s").utf8) }
  }

  private static func isComplete(_ text: [UInt8]) -> Bool {
    (text + [0]).withUnsafeBytes {
      sqlite3_complete($0.bindMemory(to: CChar.self).baseAddress) != 0
    }
  }

  /// Adds the library's tables; the state that was extracted from a backup keeps its migrations.
  private func finish(_ handle: OpaquePointer) throws {
    try self.run(
      """
      PRAGMA synchronous = OFF; DROP TABLE IF EXISTS _raft_state; DROP TABLE IF EXISTS _raft_notes;
      \(Writer.schema)
      """, on: handle)
    // Commands and queries reject texts in double quotes. When a column is renamed, SQLite changes those
    // of the whole schema to single quotes; with the pragma, it skips views that are broken already.
    try self.run("PRAGMA writable_schema = ON; CREATE TABLE _raft_quotes (a)", on: handle)
    _ = try? self.run("ALTER TABLE _raft_quotes RENAME a TO b", on: handle)
    try self.run("DROP TABLE _raft_quotes; PRAGMA writable_schema = OFF", on: handle)
    if let finding = try self.run("PRAGMA quick_check(1)", on: handle).first,
      finding.hasPrefix("***")
    {
      throw self.error("it is corrupt: \(finding)")
    }
    // This also compares the indexes with their table, but needs all their functions and collations.
    try self.run("PRAGMA ignore_check_constraints = ON", on: handle)
    // Older versions of SQLite take a name that begins like a number for the limit of a check of all
    // tables, so such a table gets that check. Newer ones need the limit without quotes.
    let tables = try self.run(Self.tablesQuery, on: handle).map {
      "+-0123456789".contains($0.first ?? "a") ? "1000" : Sandbox.quoted($0)
    }
    for table in Set(tables).sorted() {
      guard let findings = try? self.run("PRAGMA integrity_check(\(table))", on: handle) else {
        let reason = String(cString: sqlite3_errmsg(handle))
        let advice = reason.contains("function") ? "; pass that function to the machine" : ""
        throw self.error("the check of its rows and indexes has failed: \(reason)\(advice)")
      }
      if let finding = findings.first(where: { $0 != "ok" && !$0.contains(" value in ") }) {
        throw self.error("it is corrupt: \(finding); run REINDEX on it, or import its dump")
      }
    }
    let texts: Sandbox.Texts = { try self.run($0, on: handle, column: $1) }
    if let name = try Sandbox.reservedName(texts) {
      throw self.error("\(name): \(Sandbox.reserved)")
    }
    _ = raft_sqlite_configure(handle, SQLITE_DBCONFIG_DEFENSIVE, 1)
    if let reason = try Sandbox.objectionsToTriggers(in: handle, texts).min() {
      throw self.error(reason)
    }
    self.statePage =
      try self.run(Connection.statePageQuery, on: handle).first.flatMap { Int($0) } ?? 0
  }

  private func checkLimits(of handle: OpaquePointer, quota: UInt64?) throws {
    let count = try self.run("PRAGMA page_count", on: handle).first.flatMap { Int($0) } ?? 0
    self.pageCount = count
    if let quota, count > quota {
      throw self.error("it needs \(count) pages, and max_page_count is \(quota): raise that first")
    }
    guard count * Page.size > Connection.lengthMax else { return }
    sqlite3_limit(handle, SQLITE_LIMIT_LENGTH, Connection.lengthMax)
    for table in try self.run(Self.tablesQuery, on: handle)
    where sqlite3_exec(handle, "SELECT * FROM \(Sandbox.quoted(table))", nil, nil, nil)
      == SQLITE_TOOBIG
    {
      throw self.error("the table \(table) has a value of more than 64 MiB")
    }
  }

  // MARK: SQLite

  private func open(_ path: String, _ mode: Int32) throws -> OpaquePointer {
    try self.reading {
      try Sandbox.open(path.hasPrefix("file:") ? "./" + path : path, mode, vfs: nil)
    }
  }

  /// Opens a connection whose new databases get the library's size of pages, and room for their checksums.
  private func withConnection(
    to path: String, _ mode: Int32, _ body: (OpaquePointer) throws -> Void
  ) throws {
    let handle = try self.open(path, mode)
    defer { sqlite3_close(handle) }
    try self.run("PRAGMA cell_size_check = ON; PRAGMA mmap_size = 0", on: handle)
    sqlite3_set_authorizer(
      handle,
      { _, code, first, second, _, trigger in
        Sandbox.objection(to: .init(code, first, second, trigger)) == nil ? SQLITE_OK : SQLITE_DENY
      }, nil)
    try self.extensions.add(to: handle, limitsCosts: false)
    sqlite3_busy_timeout(handle, 10_000)
    // A dump writes the schema and the shadow tables of its virtual tables.
    for (option, value) in [
      (SQLITE_DBCONFIG_DEFENSIVE, 0), (SQLITE_DBCONFIG_DQS_DDL, 1), (SQLITE_DBCONFIG_DQS_DML, 1),
    ] as [(Int32, Int32)] {
      _ = raft_sqlite_configure(handle, option, value)
    }
    try self.run("PRAGMA page_size = \(Page.size)", on: handle)
    var reserved = Int32(ChecksumVFS.reservedSize)
    sqlite3_file_control(handle, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved)
    try body(handle)
  }

  /// Runs statements, and returns one column of their rows.
  @discardableResult
  private func run(_ text: String, on handle: OpaquePointer, column: Int = 0) throws -> [String] {
    var rows: [[String]] = []
    let code = withUnsafeMutablePointer(to: &rows) { rows in
      sqlite3_exec(
        handle, text,
        { rows, count, values, _ in
          let row = (0..<Int(count)).map { values?[$0].map { String(cString: $0) } ?? "" }
          rows?.assumingMemoryBound(to: [[String]].self).pointee.append(row)
          return SQLITE_OK
        }, rows, nil)
    }
    try self.check(code, of: handle)
    return rows.map { $0[column] }
  }

  private func check(_ code: Int32, of handle: OpaquePointer, _ prefix: String = "") throws {
    guard code != SQLITE_OK else { return }
    throw self.error(prefix + String(cString: sqlite3_errmsg(handle)))
  }

  private func reading<Value>(_ body: () throws -> Value) throws -> Value {
    do { return try body() } catch { throw self.error("\(error)") }
  }

  private func error(_ reason: String) -> SQLiteError {
    SQLiteError(.invalid, "cannot import \(self.source): \(reason)")
  }
}
#endif
