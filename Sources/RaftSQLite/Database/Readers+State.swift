#if SQLite
import Raft
import RaftCollections
import RaftConcurrency
import RaftService

extension Readers {
  /// A connection, which only the thread of its query uses unless the reader is idle.
  final class Reader: @unchecked Sendable {
    var connection: Connection?
    /// The number of schema changes before the connection was opened.
    var schemaChanges = 0
    /// The number of the last job that had arrived before the transaction began.
    var lastJobNumber: UInt64 = 0
  }

  /// The queries, connections and turns of a database, which one lock guards.
  struct State {
    var waiting = Deque<Job>()
    var running: [(job: Job, reader: Reader)] = []
    var idle: [Reader] = []
    /// The turns that wait for a thread, wait for the database, or run a query.
    var turnCount = 0
    var hasSpareTurn = false
    var threads: ThreadPool?
    var host: (account: DatabaseAccount, requestWaking: @Sendable () -> Void)?
    var isPaused = true
    var isAsleep = false
    /// Whether a turn has asked for the sleeping database, and has not got it yet.
    var isWanted = false
    var failure: StorageError?
    var lastJobNumber: UInt64 = 0

    var countMax: Int { self.host == nil ? 8 : DatabaseBudget.queriesMax.database }

    /// Whether other databases of a host wait for a thread.
    var isThreadNeeded: Bool { self.host != nil && self.threads?.isSaturated != false }

    /// Replaces a query that has ended by the next one, if that may use the same transaction.
    ///
    /// A job sees all that was applied before it arrived, so it must have arrived before the transaction began.
    mutating func takeSuccessor(of job: Job, on reader: Reader, isSpare: Bool) -> Job? {
      guard let next = self.waiting.first, next.number <= reader.lastJobNumber, next.proceed(),
        job.proceed(), !self.isPaused, self.failure == nil, !isSpare, !self.isThreadNeeded,
        let index = self.running.firstIndex(where: { $0.job === job })
      else { return nil }
      self.waiting.removeFirst()
      self.running[index].job = next
      return next
    }

    /// Only one query of each database counts towards a host's limit.
    func changeThreadLimit(by count: Int) {
      if !self.running.isEmpty {
        try? self.host?.account.budget.queryThreads().changeLimit(by: count)
      }
    }
  }
}
#endif
