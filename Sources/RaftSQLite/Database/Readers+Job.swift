#if SQLite
import CRaftSQLite
import Synchronization

extension Readers {
  /// One query, with the limits and permissions that apply to its statements.
  final class Job: LocalLimits, @unchecked Sendable {
    /// The most bytes of rows that one query may collect.
    static let bytesMax = 64 << 20
    /// Each query may use 32 MiB of SQLite's memory before it draws on the shared amount.
    private static let ownBytes = 32 << 20
    /// Beyond their own memory, all queries of the process share 512 MiB.
    private static let sharedBytesMax = 512 << 20
    /// How much of the shared memory the queries of the process are using.
    private static let sharedBytes = Atomic(0)

    /// Runs the query, and returns a function that delivers its result to the caller.
    let run: @Sendable (Result<SQLiteDatabase, any Error>) -> () -> Void
    let seconds: Int
    /// The job's position in the order of arrival.
    var number: UInt64 = 0
    let isPaced = Readers.isPaced.get()
    /// Whether the caller has stopped waiting, after a timeout or a cancellation.
    let isAbandoned = Atomic(false)
    /// Whether the writer has asked the query to end, so that it must start again.
    let isInterrupted = Atomic(false)
    @exclusivity(unchecked) private var byteCount = 0
    /// Whether rows have been passed to the application, so that the query cannot be restarted.
    private(set) var hasDelivered = false
    /// This query's part of `sharedBytes`.
    private var share = 0
    /// The error for a resource that the query has run out of.
    ///
    /// SQLite may have ended the transaction in that case.
    @exclusivity(unchecked) var shortage: SQLiteError?

    init(seconds: Int, _ run: @escaping @Sendable (Result<SQLiteDatabase, any Error>) -> () -> Void)
    {
      self.seconds = seconds
      self.run = run
    }

    /// Forgets what an earlier run, or an earlier query of a batch, has used.
    func reset() {
      self.byteCount = 0
      self.shortage = nil
      self.hasDelivered = false
    }

    var verdict: SQLiteError? {
      if let shortage { return shortage }
      if self.byteCount > Self.bytesMax {
        return SQLiteError(.limit, "the rows exceed 64 MiB: add a LIMIT, or use forEach")
      }
      return self.proceed() ? nil : SQLiteError(.limit, "the query was interrupted")
    }

    func authorize(_ action: Connection.Action, _ traits: inout Connection.Traits) -> Int32 {
      switch action.code {
      // Without an argument, a pragma only reads its setting, or the statement is rejected as a write.
      case SQLITE_PRAGMA where action.argument == nil && action.first != "wal_checkpoint":
        return SQLITE_OK
      case SQLITE_PRAGMA where Readers.inspectingPragmas.contains(action.first): return SQLITE_OK
      case SQLITE_PRAGMA, SQLITE_ATTACH, SQLITE_DETACH, SQLITE_TRANSACTION, SQLITE_SAVEPOINT:
        traits.rejectionReason =
          "ATTACH, transactions and pragmas that set a value are not allowed in a query"
        return SQLITE_DENY
      default: return SQLITE_OK
      }
    }

    func begin(_ statement: OpaquePointer, _ traits: Connection.Traits) throws {
      guard sqlite3_stmt_readonly(statement) != 0 || sqlite3_stmt_isexplain(statement) != 0 else {
        throw SQLiteError.readOnly
      }
    }

    /// Turns a lack of memory or disk space into an error of this query, and not of the server.
    ///
    /// A query writes only temporary files, so a failed write says nothing about the database.
    func judge(_ code: Int32) -> SQLiteError? {
      switch code {
      case SQLITE_NOMEM:
        self.shortage = self.verdict ?? SQLiteError(.limit, "the query needs too much memory")
      case SQLITE_FULL, raft_sqlite_failed_write, raft_sqlite_no_temporary_file:
        self.shortage = SQLiteError(
          .limit, "the query has no room for temporary files: free some space, or set SQLITE_TMPDIR"
        )
      default: return nil
      }
      return self.shortage
    }

    func allows(memory byteCount: Int) -> Bool {
      if byteCount > Connection.memoryMax { _ = self.judge(SQLITE_NOMEM) }
      if AllocationHook.isInstalled, !self.reserve(byteCount) {
        self.exceed("needs memory that other queries are using: try again")
      }
      return self.verdict == nil
    }

    /// Records the query's memory use; `false` if it has grown beyond the shared limit.
    func reserve(_ byteCount: Int) -> Bool {
      let share = max(0, byteCount - Self.ownBytes)
      let growth = share - exchange(&self.share, with: share)
      return growth == 0
        || Self.sharedBytes.add(growth, ordering: .relaxed).newValue <= Self.sharedBytesMax
        || growth < 0
    }

    func exceed(_ reason: String) {
      self.shortage = self.verdict ?? SQLiteError(.limit, "the query \(reason)")
    }

    var isOverdue: Bool { !self.proceed() }

    func end(_ traits: Connection.Traits, steps: Int, changes: Int?) {}
    func willDeliverRow() { self.hasDelivered = true }
    func collect(_ byteCount: Int) { self.byteCount += byteCount }
    func proceed() -> Bool {
      !self.isAbandoned.load(ordering: .relaxed) && !self.isInterrupted.load(ordering: .relaxed)
    }
  }
}

// Several queries can share a transaction, and those of a batch also share their job.
extension SQLiteDatabase {
  /// Gives the next query its own limits of rows and memory.
  func beginQuery() {
    (self.rules as? Readers.Job)?.reset()
    self.connection.resetMemory()
  }

  /// Whether the transaction can serve another query.
  ///
  /// It cannot after a limit, an interruption or a disk failure, even if the query caught the
  /// error.
  var admitsFurtherQueries: Bool {
    self.connection.failure == nil && !self.connection.isInDoubt && self.rules?.verdict == nil
      && self.connection.isInTransaction
  }
}
#endif
