#if SQLite
import CRaftSQLite
import Raft

/// A connection to SQLite, for one thread at a time.
///
/// Calls throw ``SQLiteError`` for what the SQL causes, and `StorageError` for what the disk does.
final class Connection {
  private struct Statement {
    let pointer: OpaquePointer
    let traits: Traits
    let isLarge: Bool
  }

  /// A statement of the library that each command or query needs, and that has neither parameters nor rows.
  enum Routine: Int, CaseIterable {
    case begin, forgetChanges, commit, rollback

    fileprivate var text: String {
      switch self {
      case .begin: "BEGIN"
      case .forgetChanges: "DELETE FROM _raft_notes WHERE 0"
      case .commit: "COMMIT"
      case .rollback: "ROLLBACK"
      }
    }
  }

  /// A text by its bytes, since equal strings can differ in them.
  private struct Key: Hashable {
    var text: String
    let isChecked: Bool

    static func == (left: Key, right: Key) -> Bool {
      left.isChecked == right.isChecked && left.text.hasSameBytes(as: right.text)
    }

    func hash(into hasher: inout Hasher) {
      var text = self.text
      text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
    }
  }

  static let progressSteps = 1000
  /// The longest text, blob or row.
  static let lengthMax: Int32 = 64 << 20
  /// By how much SQLite's memory may grow during a query, or a command that only the leader runs.
  static let memoryMax = 384 << 20

  let handle: OpaquePointer
  /// The first error of the disk; the application may have caught it.
  private(set) var failure: StorageError?
  /// Whether SQLite has found a contradiction during a statement of the application.
  ///
  /// The pages have their checksums, so the SQL is the likely cause, on every replica.
  var isInDoubt = false
  /// Whether the database is known to have this build's migrations.
  var isMigrated = false
  /// The rules of the running statement; `nil` for the library's own.
  private(set) var rules: (any StatementRules)?
  /// What SQLite has allocated for the application's statements since ``resetMemory()``.
  var allocatedBytes = 0
  /// Whether the system has denied one of those allocations.
  var wasDeniedMemory = false
  /// Without the ``AllocationHook``, the memory of all connections at that call.
  private var processBytes = 0
  var allocations = Allocations()
  private let path: String
  private let repair: PageRepair?
  private var traits = Traits()
  private(set) var isCompiling = false
  private var cache: [Key: Statement] = [:]
  private var routines = [OpaquePointer?](repeating: nil, count: Routine.allCases.count)
  /// Counts how often the cache was emptied.
  private var generation = 0

  init(
    _ path: String, vfs: VirtualFileSystem? = nil, isReadOnly: Bool = false,
    repair: PageRepair? = nil
  ) throws(StorageError) {
    let mode = isReadOnly ? SQLITE_OPEN_READONLY : SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE
    let handle = try Sandbox.open(path, mode, vfs: vfs)
    (self.handle, self.path, self.repair) = (handle, path, repair)
    sqlite3_extended_result_codes(handle, 1)
    sqlite3_busy_timeout(handle, 2000)
    // These defaults depend on how the library was built.
    for (option, value) in [
      (SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1), (SQLITE_DBCONFIG_ENABLE_FKEY, 1),
      (SQLITE_DBCONFIG_ENABLE_QPSG, 0), (SQLITE_DBCONFIG_DQS_DML, 0), (SQLITE_DBCONFIG_DQS_DDL, 0),
    ] as [(Int32, Int32)] {
      _ = raft_sqlite_configure(handle, option, value)
    }
    sqlite3_limit(handle, SQLITE_LIMIT_LENGTH, Self.lengthMax)
    sqlite3_limit(handle, SQLITE_LIMIT_FUNCTION_ARG, 127)
    sqlite3_limit(handle, SQLITE_LIMIT_VARIABLE_NUMBER, 32_766)
    self.watchStatements()
  }

  deinit {
    self.clearCache()
    sqlite3_close(self.handle)
  }

  private func watchStatements() {
    let context = Unmanaged.passUnretained(self).toOpaque()
    sqlite3_set_authorizer(
      self.handle,
      { context, code, first, second, _, trigger in
        let connection: Connection = unretained(context)
        guard connection.rules != nil || trigger != nil else { return SQLITE_OK }
        let action = Action(code, first, second, trigger)
        let result = connection.rules?.authorize(action, &connection.traits) ?? SQLITE_OK
        guard result == SQLITE_OK, let reason = Sandbox.objection(to: action) else { return result }
        connection.setFailureReason(reason)
        return SQLITE_DENY
      }, context)
    sqlite3_progress_handler(
      self.handle, Int32(Self.progressSteps),
      { context in
        let connection: Connection = unretained(context)
        guard !connection.isCompiling, let rules = connection.rules else { return 0 }
        connection.allocations.nodeCount = 0
        return rules.limits?.allows(memory: connection.memory) != false && rules.proceed() ? 0 : 1
      }, context)
  }

  /// By how much SQLite's memory has grown since ``resetMemory()``.
  var memory: Int {
    AllocationHook.isInstalled
      ? self.allocatedBytes : Int(sqlite3_memory_used()) - self.processBytes
  }

  func resetMemory() {
    self.allocatedBytes = 0
    if !AllocationHook.isInstalled { self.processBytes = Int(sqlite3_memory_used()) }
  }

  var isInTransaction: Bool { sqlite3_get_autocommit(self.handle) == 0 }

  /// Drops the compiled statements.
  func clearCache() {
    for statement in self.cache.values { sqlite3_finalize(statement.pointer) }
    for index in self.routines.indices { sqlite3_finalize(self.routines[index].take()) }
    self.cache = [:]
    self.generation += 1
  }

  /// Empties the cache of pages if it is larger.
  func limitCache(to byteCount: Int) {
    var (used, unused) = (Int32(0), Int32(0))
    sqlite3_db_status(self.handle, SQLITE_DBSTATUS_CACHE_USED, &used, &unused, 0)
    if used > byteCount { sqlite3_db_release_memory(self.handle) }
  }

  /// Unlike the pragma, this works within a transaction.
  func enforceForeignKeys(_ isEnforced: Bool) {
    _ = raft_sqlite_configure(self.handle, SQLITE_DBCONFIG_ENABLE_FKEY, isEnforced ? 1 : 0)
    self.clearCache()
  }

  // MARK: Statements

  /// Runs SQL of the library, and returns its rows.
  @discardableResult
  func runInternal(_ sql: SQL) throws(StorageError) -> [[SQLValue]] {
    var rows: [[SQLValue]] = []
    do {
      _ = try self.run(sql, under: nil) { _, row in rows.append(row) }
    } catch {
      throw error as? StorageError
        ?? StorageError(.io, "\(self.path): '\(sql.text)' failed: \(error)")
    }
    return rows
  }

  /// Runs a routine between the statements of the application, at a fraction of their cost.
  func run(_ routine: Routine) throws {
    assert(self.rules == nil, "a statement is running")
    if let failure { throw failure }
    if self.routines[routine.rawValue] == nil {
      var (text, offset) = (routine.text, 0)
      self.routines[routine.rawValue] = try self.compile(&text, &offset)?.pointer
    }
    let statement = self.routines[routine.rawValue]
    self.traits.rejectionReason = nil
    defer { sqlite3_reset(statement) }
    guard case let code = sqlite3_step(statement), code != SQLITE_DONE else { return }
    throw self.error(code)
  }

  /// Runs each statement, and passes on the names of its columns with each row.
  ///
  /// - Parameters:
  ///   - keepsRows: Whether the rules count the memory of the rows.
  ///   - willRun: Called before each statement, with the offset of the text behind it.
  func run(
    _ sql: SQL, under rules: (any StatementRules)?, keepsRows: Bool = false,
    willRun: (Int) -> Void = { _ in },
    row: ([String], [SQLValue]) throws -> Void
  ) throws -> SQLResult {
    if let failure { throw failure }
    let outer = (self.rules, self.traits, AllocationHook.connection)
    defer { (self.rules, self.traits, AllocationHook.connection) = outer }
    (self.rules, AllocationHook.connection) = (rules, rules == nil ? nil : self)
    guard outer.0 == nil, let limits = rules?.limits else {
      return try self.run(sql, keepsRows, willRun, row)
    }
    self.allocations = Allocations()
    return try Watchdog.watch(self.handle, limits, lowersLimits: true) {
      try self.run(sql, keepsRows, willRun, row)
    }
  }

  private func run(
    _ sql: SQL, _ keepsRows: Bool, _ willRun: (Int) -> Void,
    _ row: ([String], [SQLValue]) throws -> Void
  ) throws -> SQLResult {
    let rules = self.rules
    var key = Key(text: sql.text, isChecked: rules != nil)
    var (offset, parameters, result) = (0, sql.parameters[...], SQLResult())
    let (length, generation) = (sql.text.utf8.count, self.generation)
    while offset < length {
      if let verdict = rules?.verdict { throw verdict }
      let isFirst = offset == 0
      self.allocations.nodeCount = 0
      let patternMax = sqlite3_limit(self.handle, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, -1)
      defer { sqlite3_limit(self.handle, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, patternMax) }
      // It leaves the cache while it runs, since a row's handler may run the same text.
      var found = isFirst ? self.cache.removeValue(forKey: key) : nil
      if found != nil { offset = length } else { found = try self.compile(&key.text, &offset) }
      guard let statement = found else { continue }
      let isKept = isFirst && offset == length && length <= 4096
      defer { self.release(statement, as: isKept && generation == self.generation ? key : nil) }
      try self.bind(&parameters, to: statement.pointer, isLast: offset == length)
      willRun(offset)
      result = try self.run(statement, keepsRows, row: row)
    }
    guard parameters.isEmpty else { throw Self.wrongParameterCount }
    return result
  }

  /// Compiles the statement at an offset, and advances that; `nil` for white space and comments.
  private func compile(_ text: inout String, _ offset: inout Int) throws -> Statement? {
    var pointer: OpaquePointer?
    (self.traits, self.isCompiling) = (Traits(), true)
    defer { self.isCompiling = false }
    let code = try text.withCString { start in
      guard start[offset] != 0 else { throw SQLiteError(.invalid, "the SQL has a zero byte") }
      var tail: UnsafePointer<CChar>?
      defer { offset = tail.map { $0 - start } ?? .max }
      return sqlite3_prepare_v2(self.handle, start + offset, -1, &pointer, &tail)
    }
    guard code == SQLITE_OK else { throw self.error(code) }
    return pointer.map {
      let isLarge = sqlite3_stmt_status($0, SQLITE_STMTSTATUS_MEMUSED, 0) > 256 << 10
      return Statement(pointer: $0, traits: self.traits, isLarge: isLarge)
    }
  }

  private func release(_ statement: Statement, as key: Key?) {
    if statement.traits.changesSchema { self.clearCache() }
    // If SQLite has compiled it again, what is known about it is out of date.
    guard let key, !statement.traits.changesSchema, !statement.isLarge,
      sqlite3_stmt_status(statement.pointer, SQLITE_STMTSTATUS_REPREPARE, 0) == 0
    else {
      sqlite3_finalize(statement.pointer)
      return
    }
    sqlite3_clear_bindings(statement.pointer)
    if self.cache.count >= 256 { self.clearCache() }
    if let other = self.cache.updateValue(statement, forKey: key) {
      sqlite3_finalize(other.pointer)
    }
  }

  private static let wrongParameterCount = SQLiteError(
    .invalid,
    "the number of parameters is not that of the placeholders; a value can be interpolated only "
      + "where SQL allows a parameter, and not within quotes")

  private func bind(_ values: inout ArraySlice<SQLValue>, to statement: OpaquePointer, isLast: Bool)
    throws
  {
    let count = Int(sqlite3_bind_parameter_count(statement))
    guard isLast ? values.count == count : values.count >= count else {
      throw Self.wrongParameterCount
    }
    for (index, value) in zip(Int32(1)..., values.prefix(count)) {
      let code = value.bind(to: statement, at: index)
      guard code == SQLITE_OK else { throw self.error(code) }
    }
    values = values.dropFirst(count)
  }

  private func run(
    _ statement: Statement, _ keepsRows: Bool, row: ([String], [SQLValue]) throws -> Void
  ) throws
    -> SQLResult
  {
    let (pointer, rules) = (statement.pointer, self.rules)
    self.traits = statement.traits
    if try rules?.skips(pointer, statement.traits) == true { return SQLResult() }
    try rules?.begin(pointer, statement.traits)
    var (result, changes) = (SQLResult(), Int?.none)
    let total = sqlite3_total_changes(self.handle)
    do {
      defer {
        sqlite3_reset(pointer)
        let steps = UInt32(bitPattern: sqlite3_stmt_status(pointer, SQLITE_STMTSTATUS_VM_STEP, 1))
        rules?.end(statement.traits, steps: Int(steps), changes: changes)
      }
      var code = sqlite3_step(pointer)
      let indices = 0..<sqlite3_column_count(pointer)
      // Nothing of the library reads names.
      if rules != nil {
        result.columns = indices.map { sqlite3_column_name(pointer, $0).map(String.init) ?? "" }
      }
      code = try self.readRows(of: pointer, after: code, areKept: keepsRows) {
        [columns = result.columns] in try row(columns, $0)
      }
      guard code == SQLITE_DONE else { throw self.error(code) }
      if sqlite3_total_changes(self.handle) != total, sqlite3_stmt_readonly(pointer) == 0 {
        changes = Int(sqlite3_changes(self.handle))
      }
    }
    if let verdict = rules?.verdict { throw verdict }
    result.changes = changes ?? 0
    result.lastInsertedRowID = sqlite3_last_insert_rowid(self.handle)
    return result
  }

  // MARK: Errors

  /// Throws for the result of a call that is no statement.
  func check(_ code: Int32) throws(StorageError) {
    guard code != SQLITE_OK else { return }
    throw self.storageError(code, String(cString: sqlite3_errstr(code)))
  }

  /// The error of a statement that has rolled the whole transaction back.
  var rollbackError: SQLiteError {
    let code = sqlite3_extended_errcode(self.handle)
    let kind: SQLiteError.Kind = code & 0xFF == SQLITE_CONSTRAINT ? .constraint : .limit
    return SQLiteError(kind, String(cString: sqlite3_errmsg(self.handle)), extendedCode: code)
  }

  /// Says why the running statement is about to fail.
  func setFailureReason(_ reason: String) { self.traits.rejectionReason = reason }

  private func error(_ code: Int32) -> any Error {
    let message = String(cString: sqlite3_errmsg(self.handle))
    _ = self.rules?.limits?.allows(memory: self.memory)
    let verdict = self.rules?.verdict
    switch code & 0xFF {
    case SQLITE_CONSTRAINT: return verdict ?? SQLiteError(.constraint, message, extendedCode: code)
    case SQLITE_TOOBIG:
      let hint = message.hasSuffix(CostlyFunction.reason) ? "" : self.lengthHint
      return verdict ?? SQLiteError(.limit, message + hint, extendedCode: code)
    case SQLITE_ERROR, SQLITE_AUTH, SQLITE_MISMATCH, SQLITE_RANGE, SQLITE_LOCKED, SQLITE_INTERRUPT,
      SQLITE_ABORT, SQLITE_SCHEMA:
      return verdict ?? self.traits.rejectionReason.map { SQLiteError(.rejected, $0) }
        ?? SQLiteError(.invalid, message, extendedCode: code)
    case SQLITE_CORRUPT where self.rules != nil:
      self.isInDoubt = true
      return SQLiteError.contradiction
    // SQLite also says "full" when rowids run out, or the rules allow no more temporary space.
    case SQLITE_FULL: return verdict ?? self.rules?.judge(code) ?? self.storageError(code, message)
    default: return self.rules?.judge(code) ?? self.storageError(code, message)
    }
  }

  private var lengthHint: String {
    ": the limit here is \(sqlite3_limit(self.handle, SQLITE_LIMIT_LENGTH, -1) >> 10) KiB"
  }

  private func storageError(_ code: Int32, _ message: String) -> StorageError {
    let error =
      switch code & 0xFF {
      case SQLITE_CORRUPT, SQLITE_NOTADB: StorageError.corruption(self.path, message)
      case _ where code == raft_sqlite_bad_checksum:
        StorageError.corruption(self.path, self.repair?.finding ?? "a page has a wrong checksum")
      case SQLITE_FULL:
        StorageError(.full, "the disk of \(self.path) or of SQLITE_TMPDIR is full: free some space")
      case SQLITE_BUSY: StorageError(.locked, "another process has locked \(self.path)")
      default: StorageError(.io, "\(self.path): \(message) (SQLite error \(code))")
      }
    self.failure = self.failure ?? error
    return error
  }
}

/// The object behind the context of a callback.
func unretained<Object: AnyObject>(_ context: UnsafeMutableRawPointer?) -> Object {
  guard let context else { preconditionFailure("a callback of SQLite has no context") }
  return Unmanaged<Object>.fromOpaque(context).takeUnretainedValue()
}
#endif
