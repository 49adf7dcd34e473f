#if SQLite
import CSQLite
import Synchronization

extension Readers {
  /// One query, and the rules of its statements.
  final class Job: LocalLimits, @unchecked Sendable {
    static let bytesMax = 64 << 20
    /// Beyond the first 32 MiB of each, all queries of the process share 512 MiB of SQLite's memory.
    private static let (ownBytes, sharedBytesMax) = (32 << 20, 512 << 20)
    private static let sharedBytes = Atomic(0)

    /// Runs the query, and returns what gives its caller the result.
    let run: @Sendable (Result<SQLiteDatabase, any Error>) -> () -> Void
    let seconds: Int
    /// Its position in the order of arrival.
    var number: UInt64 = 0
    let isPaced = Readers.isPaced.get()
    let isAbandoned = Atomic(false)
    let isInterrupted = Atomic(false)
    @exclusivity(unchecked) private var byteCount = 0
    /// Whether rows may have left the query, which must then not begin again.
    private(set) var hasDelivered = false
    private var share = 0
    /// What the query has run out of; SQLite may have ended its transaction then.
    @exclusivity(unchecked) var shortage: SQLiteError?

    init(seconds: Int, _ run: @escaping @Sendable (Result<SQLiteDatabase, any Error>) -> () -> Void)
    {
      (self.seconds, self.run) = (seconds, run)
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

    /// A query writes only temporary files.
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

    /// Notes how much memory the query has; `false` if it has grown beyond what the others leave.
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

  /// Whether the last query has met no limit, interruption or failure of the disk; it may have caught the error.
  var admitsFurtherQueries: Bool {
    self.connection.failure == nil && !self.connection.isInDoubt && self.rules?.verdict == nil
      && self.connection.isInTransaction
  }
}
#endif
