#if SQLite
import CRaftSQLite
import Raft
import Synchronization

/// The rules of a command that only the leader runs: its limits, and what cannot be replicated as pages.
final class EvaluationRules: WritingRules, LocalLimits {
  /// The pragmas that take an argument, and change only the database or nothing.
  private static let pragmas = Readers.inspectingPragmas.union([
    "user_version", "optimize", "incremental_vacuum",
  ])

  private(set) var verdict: SQLiteError?
  /// Whether the command may have changed statistics or the migrations, of which SQLite keeps no version.
  private(set) var needsReload = false
  /// Whether a statement may have given or referred to a name that the authorizer does not see.
  private(set) var needsNameCheck = false
  /// Whether a `VACUUM` is due, before the command's next statement or after its commit.
  private(set) var wantsVacuum = false
  private let isVacuuming = Atomic(false)
  /// Whether one has run, and so has committed what came before it.
  private(set) var hasVacuumed = false
  /// Whether a statement of the command has been a deletion.
  private(set) var hasDeleted = false
  /// At least as many as the running migration has open.
  private var savepointsOfStep = 0
  /// Whether the command has turned foreign keys off.
  private(set) var ignoresForeignKeys = false
  var needsKeyCheck = false
  private(set) var script = CommandScript()
  /// Whether it has changed `auto_vacuum` in a way that takes effect only with a `VACUUM`.
  private var needsVacuum = false
  /// `nil` unless a migration is running.
  private var migrationKeys: MigrationKeys?
  private var isMigrating: Bool { self.migrationKeys != nil }
  /// Those from before its migrations.
  private var formerOrphans: Orphans?
  private unowned let connection: Connection
  private unowned let files: PendingVFS
  private var (work, workLimit) = (0, 0)
  private var start = (size: 0, time: ContinuousClock.now)
  private var loan: MachineLoan?
  /// For each running statement, the instructions counted so far.
  private var steps: [Int] = []
  /// Those from before the running statement, since a database of release 0.4.0 can have such triggers.
  private var formerObjections: Set<String> = []

  init(_ connection: Connection, _ files: PendingVFS) {
    (self.connection, self.files) = (connection, files)
    // One instruction can write 64 MiB.
    files.didGrow = { [weak self] in
      guard let self, !self.steps.isEmpty, self.verdict == nil else { return }
      self.add(work: 0)
      if self.verdict != nil { sqlite3_interrupt(self.connection.handle) }
    }
  }

  /// Forgets the last command.
  func begin(workLimit: Int) {
    (self.verdict, self.needsReload, self.needsKeyCheck) = (nil, false, false)
    (self.wantsVacuum, self.ignoresForeignKeys, self.needsNameCheck) = (false, false, false)
    (self.work, self.workLimit, self.files.temporaryBytes) = (0, workLimit, 0)
    (self.loan, self.hasVacuumed, self.hasDeleted) = (self.files.database.loan, false, false)
    self.start = (self.files.database.size, self.now)
    (self.script, self.needsVacuum, self.formerOrphans) = (CommandScript(), false, nil)
    self.connection.resetMemory()
  }

  func migrate(_ step: String, in database: SQLiteDatabase) throws {
    if !self.needsKeyCheck {
      // A lower limit was chosen on purpose.
      if self.workLimit >= 100_000_000 {
        self.workLimit += min(8 * self.start.size, .max - self.workLimit)
      }
      self.formerOrphans = try Orphans(in: self.connection, under: self)
    }
    let keys = MigrationKeys(ofStep: step)
    (self.migrationKeys, self.needsKeyCheck, self.needsReload) = (keys, true, true)
    self.connection.enforceForeignKeys(keys.areEnforced)
    defer {
      (self.migrationKeys, self.ignoresForeignKeys, self.savepointsOfStep) = (nil, false, 0)
      self.connection.enforceForeignKeys(true)
    }
    let wasDeferring: Bool = try self.connection.setting("defer_foreign_keys") == 1
    try database.execute(SQL(text: step))
    // A step must do the same whether or not the one before it runs in the same command.
    let foreignKeys: UInt64 = self.migrationKeys?.areOff == true ? 0 : 1
    try self.script.checkSettings {
      $0 == "foreign_keys" ? foreignKeys : try self.connection.setting($0)
    }
    if !wasDeferring, try self.connection.setting("defer_foreign_keys") == 1 {
      try self.connection.runInternal("PRAGMA defer_foreign_keys = 0")
    }
    guard self.script.hasChangedConnection else { return }
    for (name, value) in CommandScript.settings where name != "foreign_keys" {
      try self.connection.runInternal(SQL(text: "PRAGMA \(name) = \(value)"))
    }
  }

  /// Notes that the command has changed the texts of applied migrations, which each replica must compare anew.
  func noteChangedHistory() {
    self.needsReload = true
    self.connection.isMigrated = false
  }

  /// Ends a command before its commit; throws if it must not take effect.
  func finish(isText: Bool) throws {
    try self.script.finish(isText: isText) { try self.connection.setting($0) }
    if self.needsVacuum, self.hasVacuumed { self.wantsVacuum = true }
    guard !self.needsVacuum || self.wantsVacuum else {
      throw SQLiteError(.rejected, "PRAGMA auto_vacuum needs a VACUUM in the same command")
    }
    if let former = self.formerOrphans {
      try Orphans(in: self.connection, under: self).check(against: former)
    }
    if let error = try self.connection.temporaryObjectError(hasCommitted: self.hasVacuumed) {
      throw error
    }
    if self.script.changesStoredSettings { try self.connection.storeSettings() }
  }

  // MARK: Statements

  func authorize(_ action: Connection.Action, _ traits: inout Connection.Traits) -> Int32 {
    var objection: String?
    switch action.code {
    case SQLITE_ATTACH, SQLITE_DETACH: objection = "ATTACH and DETACH are not allowed in a command"
    // The command is the transaction, so a script with its own BEGIN and COMMIT works as it is.
    case SQLITE_TRANSACTION where action.first != "rollback":
      traits.control = action.first == "begin" ? .begin : .commit
      return SQLITE_IGNORE
    case SQLITE_SAVEPOINT:
      traits.control =
        switch action.first {
        case "begin": .savepoint(action.second)
        case "release": .release(action.second)
        default: .rollback(to: action.second)
        }
    case SQLITE_TRANSACTION: objection = "the command has a ROLLBACK, so it has no effect"
    case SQLITE_PRAGMA: return self.authorize(pragma: action, &traits)
    case SQLITE_ANALYZE:
      (traits.changesSchema, self.needsReload) = (true, true)
      // Statistics of the library's tables would differ from their local rows.
      if action.first.hasPrefix(CommandRules.prefix) { return SQLITE_IGNORE }
    case SQLITE_CREATE_VTABLE: traits.needsTriggerCheck = true
    case SQLITE_CREATE_TRIGGER, SQLITE_CREATE_TEMP_TRIGGER, SQLITE_ALTER_TABLE:
      traits.needsTriggerCheck = true
      if action.code == SQLITE_ALTER_TABLE { traits.altersTable = true }
      fallthrough
    case SQLITE_CREATE_INDEX:
      traits.changesSchema = true
      if action.second.hasPrefix(CommandRules.prefix) { objection = Sandbox.reserved }
    case SQLITE_READ, SQLITE_INSERT, SQLITE_UPDATE, SQLITE_DELETE:
      if action.code == SQLITE_DELETE { traits.deletedTables.insert(action.first) }
      if action.code == SQLITE_UPDATE, self.isMigrating {
        traits.updatedTables.insert(action.first)
      }
      if action.first.hasPrefix(CommandRules.prefix) {
        objection = "the library's tables are not allowed in a command"
      } else if action.first == "sqlite_master" || action.first == "sqlite_temp_master" {
        // The first use of a table-valued function looks like an update of the schema.
        if action.code == SQLITE_INSERT || action.code == SQLITE_DELETE {
          traits.changesSchema = true
        }
      }
    default: break
    }
    guard let objection else { return SQLITE_OK }
    traits.rejectionReason = objection
    return SQLITE_DENY
  }

  private func authorize(pragma: Connection.Action, _ traits: inout Connection.Traits)
    -> Int32
  {
    let name = pragma.first
    traits.isPragma = true
    if name == "optimize" { traits.changesSchema = true }
    guard name != "wal_checkpoint" else {
      traits.rejectionReason =
        "PRAGMA wal_checkpoint is not needed: replicas make one soon after the database shrinks, or secure_delete erases rows"
      return SQLITE_DENY
    }
    guard let value = pragma.argument, !Self.pragmas.contains(name) else { return SQLITE_OK }
    guard
      CommandScript.settings[name] != nil || CommandScript.storedSettings.contains(name)
        || name == "auto_vacuum"
    else {
      traits.rejectionReason =
        "PRAGMA \(name) cannot be set, since the library sets up the database: leave it out"
      return SQLITE_DENY
    }
    traits.control = .setting(name, value: value)
    // SQLite would ignore it within the command's own transaction.
    guard name != "foreign_keys" else { return SQLITE_IGNORE }
    // The commit ends it.
    guard name != "defer_foreign_keys" else { return SQLITE_OK }
    // Most pragmas take effect when they are compiled, so this one must not come from the cache.
    (self.script.hasChangedConnection, traits.changesSchema) = (true, true)
    return SQLITE_OK
  }

  func skips(_ statement: OpaquePointer, _ traits: Connection.Traits) throws -> Bool {
    guard let text = Connection.vacuumText(of: statement) else { return false }
    // The second operand of the instruction is the register with the name of the file.
    let program = try? self.connection.runInternal(SQL(text: "EXPLAIN " + text))
    guard program?.contains(where: { $0[1].text == "Vacuum" && $0[3].bits != 0 }) == false else {
      throw SQLiteError(.rejected, "VACUUM INTO is not allowed in a command: make a backup")
    }
    self.wantsVacuum = true
    return true
  }

  func begin(_ statement: OpaquePointer, _ traits: Connection.Traits) throws {
    if traits.changesSchema,
      sqlite3_strlike("%!_raft%", sqlite3_sql(statement), UInt32(UInt8(ascii: "!"))) == 0
    {
      self.needsNameCheck = true
    }
    if !traits.deletedTables.isEmpty { self.hasDeleted = true }
    try self.vacuumIfDue()
    var control = traits.control
    if case .setting(let name, _) = control {
      guard name != "max_page_count" || !self.wantsVacuum || self.isMigrating else {
        throw SQLiteError(.rejected, "set max_page_count in the command after the VACUUM")
      }
    } else if self.isMigrating {
      if case .savepoint = control { self.savepointsOfStep += 1 }
      if case .release = control { self.savepointsOfStep -= 1 }
      // A step cannot be corrected once it has run somewhere, and is part of one transaction anyway.
      control = nil
    }
    if sqlite3_stmt_isexplain(statement) == 0 {
      // A later statement could make SQLite forget them before the real commit.
      if case .commit = control, self.connection.hasDeferredViolations {
        throw SQLiteError.foreignKey()
      }
      // A definition that finds nothing to do counts as read-only too, but has no columns.
      let isRead = sqlite3_stmt_readonly(statement) != 0 && sqlite3_column_count(statement) > 0
      try self.script.note(control, isWrite: !isRead && !traits.isPragma)
    }
    if traits.needsTriggerCheck { self.formerObjections = try self.objectionsToTriggers() }
    if let keys = self.migrationKeys,
      try keys.areEnforced(for: traits, in: self.connection) != keys.areEnforced
    {
      // This makes SQLite compile the statement again.
      self.connection.enforceForeignKeys(!keys.areEnforced)
    }
    self.steps.append(0)
  }

  /// Commits around the `VACUUM`, which renumbers rows; if the command fails later, its pages are dropped.
  private func vacuumIfDue() throws {
    guard self.wantsVacuum, self.steps.isEmpty, !self.script.isInTransaction,
      self.savepointsOfStep <= 0, !self.connection.hasDeferredViolations
    else { return }
    let (start, temporaryBytes) = (self.now, self.files.temporaryBytes)
    let rowID = sqlite3_last_insert_rowid(self.connection.handle)
    self.isVacuuming.store(true, ordering: .sequentiallyConsistent)
    defer {
      // Only the first one is exempt from the command's limits.
      if !exchange(&self.hasVacuumed, with: true) {
        self.files.temporaryBytes = temporaryBytes
        self.start.time += self.now - start
      }
      (self.wantsVacuum, self.needsVacuum) = (false, false)
      sqlite3_set_last_insert_rowid(self.connection.handle, rowID)
      self.isVacuuming.store(false, ordering: .sequentiallyConsistent)
    }
    do {
      let defers = try self.connection.setting("defer_foreign_keys") ?? 0
      _ = try self.connection.run("COMMIT", under: nil) { _, _ in }
      try self.connection.vacuum(through: self.files.system)
      try self.connection.runInternal(SQL(text: "BEGIN; PRAGMA defer_foreign_keys = \(defers)"))
    } catch {
      // A function could catch the error, and go on outside of a transaction.
      self.verdict = error as? SQLiteError ?? SQLiteError(limit: "\(error)", cause: .space)
      throw error
    }
  }

  private func objectionsToTriggers() throws -> Set<String> {
    try Sandbox.objectionsToTriggers(in: self.connection.handle, self.connection.texts)
  }

  func end(_ traits: Connection.Traits, steps: Int, changes: Int?) {
    self.add(work: max(0, steps - self.steps.removeLast()))
    _ = self.allows(memory: self.connection.memory)
    switch traits.control {
    case .setting("foreign_keys", let value)
    where !self.isMigrating && !self.script.isInTransaction:
      self.ignoresForeignKeys = Connection.meaning(of: value, for: "foreign_keys") == 0
      self.connection.enforceForeignKeys(!self.ignoresForeignKeys)
    case .setting("foreign_keys", let value) where self.isMigrating:
      self.migrationKeys?.areOff = Connection.meaning(of: value, for: "foreign_keys") == 0
    case .setting("auto_vacuum", let value):
      let wanted = Connection.meaning(of: value, for: "auto_vacuum")
      self.needsVacuum = wanted != (try? self.connection.setting("auto_vacuum"))
      // In a plain database without tables, it would take effect at once.
      if self.needsVacuum, (try? self.connection.hasTables()) == false { self.wantsVacuum = true }
    default: break
    }
    // SQLite has rolled the transaction back; further statements would run outside of one.
    if !self.connection.isInTransaction, self.verdict == nil {
      self.verdict = self.connection.rollbackError
    }
    if let keys = self.migrationKeys { self.connection.enforceForeignKeys(keys.areEnforced) }
    guard traits.needsTriggerCheck, self.verdict == nil else { return }
    let objections = (try? self.objectionsToTriggers()) ?? ["the triggers cannot be checked"]
    if let reason = objections.subtracting(self.formerObjections).min() {
      self.verdict = self.verdict ?? SQLiteError(.rejected, reason)
    }
  }

  // MARK: Limits

  /// The limit of time; the work shows neither a slow compilation nor instructions on long values.
  static func seconds(for workLimit: Int) -> Int { max(30, workLimit / 3_000_000) }

  var seconds: Int { Self.seconds(for: self.workLimit) }
  var isOverdue: Bool {
    guard !self.isVacuuming.load(ordering: .sequentiallyConsistent) else { return false }
    return self.loan?.isCancelled == true || self.now - self.start.time > .seconds(self.seconds)
  }
  private var now: ContinuousClock.Instant { self.loan?.workTime ?? .now }

  func proceed() -> Bool {
    guard !self.steps.isEmpty else { return true }
    self.steps[self.steps.count - 1] += Connection.progressSteps
    self.add(work: Connection.progressSteps)
    if self.loan?.isCancelled == true { self.exceed("was cancelled") }
    return self.verdict == nil
  }

  func allows(memory byteCount: Int) -> Bool {
    if byteCount > Connection.memoryMax {
      self.exceed("needs more than \(Connection.memoryMax >> 20) MiB of memory: split it")
    }
    if self.isOverdue {
      self.exceed(
        "takes longer than \(self.seconds) s: split it, or raise its workLimit", cause: .resources)
    }
    return self.verdict == nil
  }

  /// The files of the connection fail in another way, so these errors come from the SQL.
  func judge(_ code: Int32) -> SQLiteError? {
    switch code {
    case SQLITE_NOMEM: self.exceed("needs too much memory", cause: .resources)
    case SQLITE_FULL: self.verdict = self.verdict ?? .noPageLeft
    default: return nil
    }
    return self.verdict
  }

  func collect(_ byteCount: Int) { self.add(work: 4 * byteCount) }

  private func add(work: Int) {
    self.work += work
    let growth = max(0, self.files.database.size - self.start.size)
    guard self.work + self.files.temporaryBytes + growth / 4 > self.workLimit else { return }
    self.exceed("exceeds its workLimit of \(self.workLimit): split it, or raise that")
  }

  func exceed(_ reason: String) { self.exceed(reason, cause: .command) }

  private func exceed(_ reason: String, cause: CommandFailure.Cause) {
    self.verdict = self.verdict ?? SQLiteError(limit: "the command \(reason)", cause: cause)
  }
}
#endif
