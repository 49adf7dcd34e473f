#if SQLite
import CSQLite
import Raft

/// Runs commands on the leader, each in a transaction of its own, and turns what they write into effects.
///
/// It never changes the real database. After it has thrown, it must not be used again.
final class Evaluator {
  private let files: PendingVFS
  private let path: String
  private let extensions: SQLExtensions
  private let cacheKiB: Int
  /// `nil` until the next command needs it.
  private var open: (connection: Connection, rules: EvaluationRules)?
  private var hasAnalyzed = false

  init(
    on applied: any PageSource, in state: PageState, at path: String, _ extensions: SQLExtensions,
    isHosted: Bool = false
  ) {
    self.files = PendingVFS(PendingDatabase(on: applied, in: state, at: path), at: path)
    (self.path, self.extensions) = (path, extensions)
    self.cacheKiB = isHosted ? 4096 : 16_384
  }

  deinit { self.open = nil }

  private func connect() throws(StorageError) -> (connection: Connection, rules: EvaluationRules) {
    if let open { return open }
    do throws(StorageError) {
      let connection = try Connection(self.path, vfs: self.files.name)
      try self.extensions.add(to: connection.handle)
      // Nothing else changes the pages that it sees, so with an exclusive lock its cache stays valid.
      try connection.runInternal(
        """
        PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = TRUNCATE; PRAGMA synchronous = OFF;
        PRAGMA cache_size = -\(SQL(text: "\(self.cacheKiB)")); PRAGMA secure_delete = 0;
        PRAGMA recursive_triggers = 0; PRAGMA temp_store = FILE
        """)
      // These are left from the time when the log had no responses.
      if try !connection.runInternal("SELECT 1 FROM _raft_notes LIMIT 1").isEmpty {
        try connection.runInternal("DELETE FROM _raft_notes")
      }
      let open = (connection, EvaluationRules(connection, self.files))
      self.open = open
      return open
    } catch {
      throw self.files.failure ?? error
    }
  }

  /// Closes the connection until the next command; returns whether effects are pending.
  func disconnect() -> Bool {
    self.open = nil
    return self.files.database.hasPendingPages
  }

  /// Runs a command, which has no effect if it fails.
  func run<Output>(
    _ context: ApplyContext, workLimit: Int, _ body: (SQLiteDatabase) throws -> Output
  )
    throws(StorageError) -> Result<Output, SQLiteError>
  {
    let (connection, rules) = try self.connect()
    self.files.now = Int64(context.timestamp.nanoseconds / 1_000_000)
    rules.begin(workLimit: workLimit)
    let writeCount = self.files.database.writeCount
    let result = try self.attempt(on: connection) {
      try connection.runInternal("BEGIN")
      // A command must not see what the one before it has changed.
      sqlite3_set_last_insert_rowid(connection.handle, 0)
      if sqlite3_changes(connection.handle) != 0 {
        try connection.runInternal("DELETE FROM _raft_notes WHERE 0")
      }
      let output: Output
      do { output = try body(SQLiteDatabase(connection: connection, rules: rules)) } catch {
        throw rules.verdict ?? error
      }
      if let verdict = rules.verdict { throw verdict }
      if let error = try connection.violation(after: rules) { throw error }
      // The commit lets virtual tables write.
      try Watchdog.watch(connection.handle, rules, lowersLimits: false) {
        if rules.needsNameCheck, try Sandbox.reservedName(connection.texts) != nil {
          throw SQLiteError(.rejected, Sandbox.reserved)
        }
        // This checks the deferred foreign keys.
        _ = try connection.run("COMMIT", under: nil) { _, _ in }
      }
      return output
    }
    if rules.ignoresForeignKeys { connection.enforceForeignKeys(true) }
    // Its schema may have been loaded under the limits that the watchdog has lowered.
    if rules.isOverdue, case .failure = result { self.open = nil }
    self.hasAnalyzed = self.hasAnalyzed || rules.hasAnalyzed
    guard case .success = result, rules.wantsVacuum else { return result }
    let hasOtherEffect = self.files.database.writeCount != writeCount
    guard case .failure(let error) = try self.vacuum(connection), !hasOtherEffect else {
      return result
    }
    return .failure(error)
  }

  private func vacuum(_ connection: Connection) throws(StorageError) -> Result<Void, SQLiteError> {
    // It attaches a temporary database.
    sqlite3_limit(connection.handle, SQLITE_LIMIT_ATTACHED, 1)
    defer { sqlite3_limit(connection.handle, SQLITE_LIMIT_ATTACHED, 0) }
    return try self.attempt(on: connection) {
      _ = try connection.run("VACUUM", under: nil) { _, _ in }
    }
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
    guard self.files.database.writeCount == writeCount else {
      throw StorageError(.full, failure.message)
    }
    self.open = nil
    return .failure(
      failure.kind == .corrupted
        ? .contradiction
        : SQLiteError(.limit, "the command lacks memory or space: \(failure.message)"))
  }

  /// Returns the effect of the commands since the last call; `nil` if they have written nothing.
  func takeEffect() throws(StorageError) -> (any Effect)? {
    guard self.files.database.hasChanges else { return nil }
    let hasAnalyzed = exchange(&self.hasAnalyzed, with: false)
    let isChanged = try self.files.database.hasChangedSchema() || hasAnalyzed
    let statePage = isChanged ? try self.connect().connection.statePage() : nil
    return try self.files.database.takeEffect(statePage: statePage)
  }

  /// The database with all that commands have written, and where its table `_raft_state` is.
  func pendingPages() throws(StorageError) -> (pages: PendingDatabase, statePage: Int) {
    (self.files.database, try self.connect().connection.statePage())
  }

  /// Notes that an effect has led to this state; `false` if it was not the oldest pending one.
  func noteApplied(_ state: PageState) -> Bool { self.files.database.noteApplied(state) }
}
#endif
