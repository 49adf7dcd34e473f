#if SQLite
import Raft
import RaftCollections
import RaftConcurrency
import RaftService

extension Readers {
  /// A read-only connection; while a query runs, only that query's thread uses it.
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
    /// The number of turns that wait for a thread, wait for the database, or run a query.
    var turnCount = 0
    /// Whether a turn has been submitted to the host's spare threads.
    var hasSpareTurn = false
    var threads: ThreadPool?
    var host: (account: DatabaseAccount, requestWaking: @Sendable () -> Void)?
    var isPaused = true
    var isAsleep = false
    /// Whether a turn has asked for the sleeping database to be woken, and still waits for that.
    var isWanted = false
    var failure: StorageError?
    var lastJobNumber: UInt64 = 0

    /// How many queries may run at once.
    var countMax: Int { self.host == nil ? Readers.countMax : DatabaseBudget.queriesMax.database }

    /// Whether other databases of a host wait for a thread.
    var isThreadNeeded: Bool { self.host != nil && self.threads?.isSaturated != false }

    /// Replaces a finished query by the next waiting one, if that may use the same transaction.
    ///
    /// A query must see everything that was applied before it arrived. So it may continue only a
    /// transaction that began after its arrival.
    mutating func takeSuccessor(of job: Job, on reader: Reader, isSpare: Bool) -> Job? {
      guard let next = self.waiting.first, next.number <= reader.lastJobNumber, next.proceed(),
        job.proceed(), !self.isPaused, self.failure == nil, !isSpare, !self.isThreadNeeded,
        let index = self.running.firstIndex(where: { $0.job === job })
      else { return nil }
      self.waiting.removeFirst()
      self.running[index].job = next
      return next
    }

    /// Adjusts the limit of the host's query threads for a second or later query of this database.
    ///
    /// Only the first running query of each database counts towards that limit.
    func changeThreadLimit(by count: Int) {
      if !self.running.isEmpty {
        try? self.host?.account.budget.queryThreads().changeLimit(by: count)
      }
    }
  }
}
#endif
