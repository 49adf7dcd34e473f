#if SQLite
import CRaftSQLite
import Raft
import RaftPlatform

/// Runs commands on the leader, each in a transaction of its own, and turns what they write into changes.
///
/// It never changes the real database. After it has thrown, it must not be used again.
final class Evaluator {
  private let files: PendingVFS
  private let path: String
  private let extensions: SQLExtensions
  private let budget: DatabaseBudget?
  /// `nil` until the next command needs it.
  private var open: (connection: Connection, rules: EvaluationRules)?
  /// Whether statistics, settings or the migrations may have changed, which replicas must load anew.
  private var needsReload = false

  init(
    on applied: any PageSource, in state: PageState, at path: String, _ extensions: SQLExtensions,
    budget: DatabaseBudget? = nil
  ) {
    self.files = PendingVFS(PendingDatabase(on: applied, in: state, at: path), at: path)
    (self.path, self.extensions, self.budget) = (path, extensions, budget)
  }

  deinit { self.open = nil }

  private func connect() throws(StorageError) -> (connection: Connection, rules: EvaluationRules) {
    if let open { return open }
    do throws(StorageError) {
      let connection = try Connection(self.path, vfs: self.files.system)
      try self.extensions.add(to: connection.handle)
      connection.limitDigitsOfReals()
      // Nothing else changes the pages that it sees, so with an exclusive lock its cache stays valid.
      try connection.runInternal(
        """
        PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = TRUNCATE; PRAGMA synchronous = OFF;
        PRAGMA cache_size = -\(SQL(text: self.budget == nil ? "16384" : "4096")); PRAGMA secure_delete = 0;
        PRAGMA temp_store = FILE
        """)
      // These are left from the time when the log had no responses.
      if try !connection.runInternal("SELECT 1 FROM _raft_notes LIMIT 1").isEmpty {
        try connection.runInternal("DELETE FROM _raft_notes")
      }
      try connection.loadSettings()
      let open = (connection, EvaluationRules(connection, self.files))
      self.open = open
      return open
    } catch {
      throw self.files.failure ?? error
    }
  }

  /// Whether the database has the migrations, with all that is pending.
  func has(_ migrations: SQLiteMigrations) throws(StorageError) -> Bool {
    let connection = try self.connect().connection
    do { return try connection.has(migrations) } catch { throw self.files.failure ?? error }
  }

  var isConnected: Bool { self.open != nil }

  /// Closes the connection until the next command; returns whether changes are pending.
  func disconnect() -> Bool {
    self.open = nil
    return self.files.database.hasPendingPages
  }

  /// Runs a command, which has no effect if it fails.
  ///
  /// - Parameters:
  ///   - room: What it may cost, together with the commands since the last change.
  ///   - reserveSize: The reserve of the disks, of which a command that deletes nothing must leave more.
  ///   - isText: Whether the command consists of SQL alone.
  ///   - loan: Lets the machine go on, except while the command reads its pages.
  func run<Output>(
    _ context: ApplyContext, workLimit: Int, within room: DiskRoom, reserveSize: Int = 0,
    isText: Bool = false, under loan: MachineLoan? = nil, _ body: (SQLiteDatabase) throws -> Output
  ) throws(StorageError) -> Result<Output, SQLiteError> {
    _ = try self.connect()
    let (database, writeCount) = (self.files.database, self.files.database.writeCount)
    (database.isUndoable, database.loan, database.room) = (true, loan, room)
    defer { (database.isUndoable, database.loan) = (false, nil) }
    func run() throws(StorageError) -> Result<Output, SQLiteError> {
      try self.runOnConnection(context, workLimit, reserveSize, isText, body)
    }
    let start = ContinuousClock.now
    let result = if let loan { try loan.withoutMachine(run) } else { try run() }
    guard case .failure = result else { return result }
    if database.writeCount != writeCount, database.isUndoable {
      (self.open, self.files.failure) = (nil, nil)
      database.undoWrites()
      raft_trim_heap()
    } else if start.duration(to: .now) > .milliseconds(50) {
      // A short one cannot have used much memory.
      raft_trim_heap()
    }
    return result
  }

  private func runOnConnection<Output>(
    _ context: ApplyContext, _ workLimit: Int, _ reserveSize: Int, _ isText: Bool,
    _ body: (SQLiteDatabase) throws -> Output
  ) throws(StorageError) -> Result<Output, SQLiteError> {
    let (connection, rules) = try self.connect()
    self.files.now = Int64(context.timestamp.nanoseconds / 1_000_000)
    rules.begin(workLimit: workLimit)
    let writeCount = self.files.database.writeCount
    let result = try self.attempt(on: connection) {
      try connection.run(.begin)
      // A command must not see what the one before it has changed.
      sqlite3_set_last_insert_rowid(connection.handle, 0)
      if sqlite3_changes(connection.handle) != 0 { try connection.run(.forgetChanges) }
      let output: Output
      do { output = try body(SQLiteDatabase(connection: connection, rules: rules)) } catch {
        throw rules.verdict ?? error
      }
      if let verdict = rules.verdict { throw verdict }
      if context.actions?.exceedsBacklog == true {
        throw SQLiteError(limit: "its queue of effects is full", cause: .backlog)
      }
      if !self.files.database.hasRoomForCache, let actions = context.actions {
        try self.files.database.checkRoom(for: actions, ofDeletion: rules.hasDeleted)
      }
      try rules.finish(isText: isText)
      // Updates, and inserts into free pages, fill the log without end, and must leave room for a deletion.
      if !rules.hasDeleted, !rules.wantsVacuum, !rules.hasVacuumed {
        let room: DiskRoom = self.files.database.room
        self.files.database.room.forDeletion = room.byteCount(
          for: .upkeep, reserveSize: reserveSize)
      }
      // Most commands write only now, and then cannot fail.
      if self.files.database.writeCount == writeCount, !rules.wantsVacuum,
        self.files.database.hasRoomForCache
      {
        self.files.database.isUndoable = false
      }
      // The commit lets virtual tables write.
      try Watchdog.watch(connection.handle, rules, lowersLimits: false) {
        if rules.needsNameCheck, try Sandbox.reservedName(connection.texts) != nil {
          throw SQLiteError(.rejected, Sandbox.reserved)
        }
        // This checks the deferred foreign keys.
        do { try connection.run(.commit) } catch {
          // If the time is over, SQLite says only "interrupted", so let the rules name that limit.
          _ = rules.allows(memory: 0)
          throw rules.verdict ?? error
        }
      }
      return output
    }
    if rules.ignoresForeignKeys { connection.enforceForeignKeys(true) }
    if rules.script.hasChangedConnection { self.open = nil }
    // Its schema may have been loaded under the limits that the watchdog has lowered, and a `VACUUM` may
    // have committed temporary objects.
    if rules.isOverdue || rules.hasVacuumed, case .failure = result { self.open = nil }
    self.needsReload = self.needsReload || rules.needsReload || rules.script.changesStoredSettings
    guard case .success = result, rules.wantsVacuum else { return result }
    return try self.attempt(on: connection) { try connection.vacuum(through: self.files.system) }
      .flatMap { result }
  }

  /// Runs a transaction, and rolls it back if it fails; throws if the pending pages may then be wrong.
  private func attempt<Output>(on connection: Connection, _ body: () throws -> Output)
    throws(StorageError) -> Result<Output, SQLiteError>
  {
    let writeCount = self.files.database.writeCount
    let result = Result(catching: body)
    if connection.isInTransaction { sqlite3_exec(connection.handle, "ROLLBACK", nil, nil, nil) }
    guard let failure = self.files.failure.take() ?? connection.failure else {
      return result.mapError { $0 as? SQLiteError ?? SQLiteError(.application, "\($0)") }
    }
    // The files of the connection are not real, so its own errors come from the SQL, or from memory.
    let isFatal = failure.kind != .full && failure != connection.failure
    guard !isFatal else { throw failure }
    // After such an error, SQLite may leave the rollback to the next connection, which gets no journal.
    guard self.files.database.writeCount == writeCount || self.files.database.isUndoable else {
      throw StorageError(.full, failure.message)
    }
    self.open = nil
    if failure.kind == .corrupted { return .failure(.contradiction) }
    if failure.kind == .full, failure == connection.failure { return .failure(.noPageLeft) }
    return .failure(
      SQLiteError(limit: "the command lacks memory or space: \(failure.message)", cause: .space))
  }

  /// By how many pages the commands since the last change have shortened the database.
  var droppedPageCount: Int { self.files.database.droppedPageCount }

  /// Returns the change of the commands since the last call; `nil` if they have written nothing.
  func takeChange() throws(StorageError) -> (any StateChange)? {
    if let budget { self.open?.connection.limitCache(to: budget.cacheBytesShare) }
    guard self.files.database.hasChanges else { return nil }
    let needsReload = exchange(&self.needsReload, with: false)
    let isChanged = try self.files.database.hasChangedSchema() || needsReload
    let statePage = isChanged ? try self.connect().connection.statePage() : nil
    return try self.files.database.takeChange(statePage: statePage)
  }

  /// The database with all that commands have written, and where its table `_raft_state` is.
  func pendingPages() throws(StorageError) -> (pages: PendingDatabase, statePage: Int) {
    (self.files.database, try self.connect().connection.statePage())
  }

  /// Notes that a change has led to this state; `false` if it was not the oldest pending one.
  func noteApplied(_ state: PageState) -> Bool { self.files.database.noteApplied(state) }
}
#endif
