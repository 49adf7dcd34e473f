#if SQLite
import CRaftSQLite
import Raft
import RaftCodec
import RaftPlatform

/// Makes the SQL of a command have the same outcome on every replica.
///
/// Nothing may depend on the connection's past, on how commands are batched, or on the layout of the
/// file. Work is counted in instructions and bytes, never in time.
final class CommandRules: WritingRules {
  /// The library's tables begin with this.
  static let prefix = "_raft_"
  /// The longest value in a recursive statement, in which a growing one costs quadratic time.
  private static let recursiveLengthMax: Int32 = 256 << 10

  private(set) var verdict: SQLiteError?
  /// The sum of a hash for each change of the command.
  private(set) var digest: UInt64 = 0
  private(set) var hasChangedSchema = false
  var needsKeyCheck = false
  /// Whether the command runs with ``SQLiteCommand/sqlCorrectionsVersion`` in force.
  private var isCorrected = false
  private unowned let connection: Connection
  private unowned let layer: ChecksumVFS
  private let preupdate = raft_sqlite_find_preupdate()
  private let functions: DeterministicFunctions
  private var work = 0
  private var workLimit = 0
  /// For each running statement: the instructions counted so far, and the limit of length before it.
  private var running: [(steps: Int, lengthMax: Int32)] = []

  init(_ connection: Connection, _ layer: ChecksumVFS) throws(StorageError) {
    (self.connection, self.layer) = (connection, layer)
    self.functions = try DeterministicFunctions(of: connection, layer)
    // Other virtual tables show the file or the connection, or write when a batch ends.
    try "json_each".withCString { each in
      "json_tree".withCString { tree in
        var kept = [each, tree, nil]
        return Result { () throws(StorageError) in
          try connection.check(sqlite3_drop_modules(connection.handle, &kept))
        }
      }
    }.get()
    _ = self.preupdate.install(
      connection.handle,
      { context, _, operation, _, table, old, new in
        (unretained(context) as CommandRules).note(operation, in: table, old, new)
      }, Unmanaged.passUnretained(self).toOpaque())
    layer.admitsGrowth = { [weak self] byteCount in
      guard let self, self.connection.rules === self else { return true }
      self.add(work: byteCount)
      return self.verdict == nil
    }
  }

  /// Forgets the last command.
  func begin(_ context: ApplyContext, workLimit: Int) {
    (self.verdict, self.digest, self.hasChangedSchema) = (nil, 0, false)
    (self.work, self.workLimit, self.needsKeyCheck) = (0, workLimit, false)
    (self.isCorrected, self.layer.wasDiskFull) = (false, false)
    self.functions.begin(context)
    sqlite3_set_last_insert_rowid(self.connection.handle, 0)
  }

  /// Gives this command SQLite's own `changes()`, and lets it replace statistics.
  func useCorrections() throws(StorageError) {
    (self.isCorrected, self.functions.changes) = (true, nil)
    guard sqlite3_changes(self.connection.handle) != 0 else { return }
    // Only a statement resets the count.
    try self.connection.runInternal("DELETE FROM _raft_notes WHERE 0")
  }

  /// Runs a step without foreign keys, since the entries of every release must keep their effect.
  func migrate(_ step: String, in database: SQLiteDatabase) throws {
    self.needsKeyCheck = true
    self.connection.enforceForeignKeys(false)
    defer { self.connection.enforceForeignKeys(true) }
    try database.execute(SQL(text: step))
  }

  private func add(work: Int) {
    self.work += work
    guard self.work > self.workLimit, self.verdict == nil else { return }
    self.verdict = SQLiteError(
      .limit, "the command exceeds its workLimit of \(self.workLimit): split it, or raise that")
  }

  // MARK: Statements

  func authorize(_ action: Connection.Action, _ traits: inout Connection.Traits) -> Int32 {
    let table = action.first
    var objection: String?
    switch action.code {
    case SQLITE_ATTACH, SQLITE_DETACH: objection = "ATTACH and DETACH are"
    case SQLITE_TRANSACTION, SQLITE_SAVEPOINT:
      objection = "a command is one transaction, so BEGIN, COMMIT and savepoints are"
    case SQLITE_CREATE_VTABLE: objection = "virtual tables are"
    // ALTER TABLE checks new constraints in this way.
    case SQLITE_PRAGMA where table != "quick_check" || !traits.changesSchema:
      objection = "PRAGMA is"
    case SQLITE_RECURSIVE: traits.isRecursive = true
    case SQLITE_CREATE_TABLE, SQLITE_CREATE_TEMP_TABLE:
      traits.createsTable = !table.hasPrefix("sqlite_")
    // Its rows could be neither counted nor hashed.
    case SQLITE_SELECT where traits.createsTable:
      objection = "use INSERT … SELECT, since CREATE TABLE … AS is"
    case SQLITE_ALTER_TABLE: (traits.changesSchema, traits.altersTable) = (true, true)
    case SQLITE_REINDEX: traits.changesSchema = true
    case SQLITE_ANALYZE:
      traits.changesSchema = true
      if table.hasPrefix(Self.prefix) { return SQLITE_IGNORE }
    case SQLITE_READ, SQLITE_INSERT, SQLITE_UPDATE, SQLITE_DELETE:
      let isRead = action.code == SQLITE_READ
      if table.hasPrefix(Self.prefix) {
        objection = "the library's tables are"
      } else if table == "sqlite_master" || table == "sqlite_temp_master" {
        if isRead, action.second == "rootpage" { return SQLITE_IGNORE }
        // The first use of a table-valued function looks like an update of the schema.
        if action.code == SQLITE_INSERT || action.code == SQLITE_DELETE {
          traits.changesSchema = true
        }
      } else if self.isCorrected, action.code == SQLITE_DELETE, table.hasPrefix("sqlite_stat"),
        !action.isInTrigger
      {
        // ANALYZE removes the old statistics before it names itself to the authorizer.
        traits.changesSchema = true
      } else if table.hasPrefix("sqlite_"), !isRead, !traits.changesSchema || action.isInTrigger,
        (action.code, table) != (SQLITE_DELETE, "sqlite_sequence")
      {
        objection = "changes of \(table) are"
      }
    default: break
    }
    guard let objection else { return SQLITE_OK }
    traits.rejectionReason = "\(objection) not allowed in a command"
    return SQLITE_DENY
  }

  func begin(_ statement: OpaquePointer, _ traits: Connection.Traits) throws {
    guard sqlite3_stmt_isexplain(statement) == 0 else {
      throw SQLiteError(.rejected, "EXPLAIN is not allowed in a command: use a query")
    }
    if traits.changesSchema {
      let text = String(cString: sqlite3_sql(statement))
      try Self.checkNames(in: statement)
      self.hasChangedSchema = true
      if traits.altersTable, sqlite3_strlike("%references%", text, 0) == 0 {
        self.needsKeyCheck = true
      }
      var hash = ContentHash()
      hash.update(with: Array(text.utf8))
      self.digest &+= hash.value
    }
    errno = 0
    let length = traits.isRecursive ? Self.recursiveLengthMax : -1
    self.running.append((0, sqlite3_limit(self.connection.handle, SQLITE_LIMIT_LENGTH, length)))
  }

  /// The authorizer is not notified of foreign keys and new names.
  private static func checkNames(in statement: OpaquePointer) throws {
    let escape = UInt32(UInt8(ascii: "\\"))
    guard sqlite3_strlike("%\\_raft\\_%", sqlite3_sql(statement), escape) == 0 else { return }
    throw SQLiteError(.rejected, Sandbox.reserved)
  }

  func proceed() -> Bool {
    guard !self.running.isEmpty else { return true }
    self.running[self.running.count - 1].steps += Connection.progressSteps
    self.add(work: Connection.progressSteps)
    return self.verdict == nil
  }

  func end(_ traits: Connection.Traits, steps: Int, changes: Int?) {
    let statement = self.running.removeLast()
    sqlite3_limit(self.connection.handle, SQLITE_LIMIT_LENGTH, statement.lengthMax)
    self.add(work: max(0, steps - statement.steps))
    if let changes, !self.isCorrected { self.functions.changes = changes }
    if self.connection.isInDoubt { self.verdict = self.verdict ?? .contradiction }
    // ROLLBACK as the resolution of a conflict; further statements would run outside of a transaction.
    if !self.connection.isInTransaction, self.verdict == nil {
      self.verdict = self.connection.rollbackError
    }
  }

  func collect(_ byteCount: Int) { self.add(work: 4 * byteCount) }

  /// A lack of disk space or memory at this server must stop it, since the others may succeed.
  func judge(_ code: Int32) -> SQLiteError? {
    switch code {
    case SQLITE_FULL where !self.layer.wasDiskFull:
      self.verdict = self.verdict ?? .noRowIDLeft
    case SQLITE_NOMEM where self.hasMemory():
      self.verdict = self.verdict ?? SQLiteError(.limit, "string or blob too big: it needs 2 GiB")
    default: return nil
    }
    return self.verdict
  }

  /// Whether SQLite itself denied the memory, as it does everywhere for 2 GiB in one piece.
  private func hasMemory() -> Bool {
    if AllocationHook.isInstalled { return !self.connection.wasDeniedMemory }
    guard errno != ENOMEM else { return false }
    // A later call may have changed errno. A value that grew so far had this much; it is not touched.
    let trial = sqlite3_malloc64(1 << 30)
    defer { sqlite3_free(trial) }
    return trial != nil
  }

  // MARK: Rows

  /// Hashes a row that is about to change.
  private func note(_ operation: Int32, in table: UnsafePointer<CChar>?, _ old: Int64, _ new: Int64)
  {
    guard self.connection.rules === self, let table else { return }
    if new == .max, operation != SQLITE_DELETE { self.verdict = .rowIDsExhausted }
    let (handle, isRemoval) = (self.connection.handle, operation == SQLITE_DELETE)
    var hash = ContentHash()
    func add(_ number: Int64) { withUnsafeBytes(of: number.littleEndian) { hash.update(with: $0) } }
    hash.update(with: UnsafeRawBufferPointer(start: table, count: strlen(table)))
    add(Int64(operation))
    add(isRemoval ? old : new)
    for index in 0..<self.preupdate.count(handle) {
      var value: OpaquePointer?
      _ = (isRemoval ? self.preupdate.before : self.preupdate.after)(handle, index, &value)
      guard let value else { continue }
      switch sqlite3_value_type(value) {
      case SQLITE_INTEGER: add(sqlite3_value_int64(value))
      case SQLITE_FLOAT: add(Int64(bitPattern: sqlite3_value_double(value).bitPattern))
      case SQLITE_NULL: add(.min)
      default:
        let bytes = SQLValue.bytes(of: value)
        add(Int64(bytes.count))
        hash.update(with: bytes)
      }
    }
    self.digest &+= hash.value
    // A removal takes no space.
    if !isRemoval { self.add(work: Int(hash.byteCount)) }
  }
}
#endif
