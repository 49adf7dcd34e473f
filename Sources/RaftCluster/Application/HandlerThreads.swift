import RaftCollections
import RaftConcurrency

/// One replica's share of the threads on which the handlers of side effects run.
///
/// They have threads of their own, so they neither wait for the global pool nor delay the library. A handler may
/// block its thread, even beyond its timeout. So each replica can have one as long as a thread of the pool is free,
/// and all take turns for the further ones.
final class HandlerThreads: @unchecked Sendable {
  private typealias Work = (job: UnownedJob, executor: AttemptExecutor)

  private struct Shared {
    var furtherCount = 0
    var turns = Deque<HandlerThreads>()
  }

  /// The threads that replicas share beyond their first, so that blocked handlers cannot add more.
  private static let furtherMax = 63
  private static let pool = try? ThreadPool(named: "raft-effect", threadsMax: 128, idleMax: 4)
  /// Its lock also guards the properties of each instance.
  private static let shared = Guarded(Shared())

  private var jobs = Deque<Work>()
  private var (runningCount, hasTurn) = (0, false)

  /// `nil` if the system provides no thread.
  init?() { guard Self.pool != nil else { return nil } }

  /// Lets the executor run its job as soon as this replica gets a thread for it.
  func submit(_ job: UnownedJob, of executor: AttemptExecutor) {
    self.change { _ in self.jobs.append((job, executor)) }
  }

  private func change(_ body: (inout Shared) -> Void) {
    let starts = Self.shared.withLock { shared in
      body(&shared)
      var starts: [(HandlerThreads, Work)] = []
      if self.runningCount == 0, let job = self.jobs.popFirst() {
        self.runningCount = 1
        starts.append((self, job))
      }
      if !self.jobs.isEmpty, !exchange(&self.hasTurn, with: true) { shared.turns.append(self) }
      while shared.furtherCount < Self.furtherMax, let next = shared.turns.popFirst() {
        guard let job = next.jobs.popFirst() else {
          next.hasTurn = false
          continue
        }
        next.runningCount += 1
        shared.furtherCount += 1
        shared.turns.append(next)
        starts.append((next, job))
      }
      return starts
    }
    for (owner, work) in starts {
      Self.pool?.submit {
        work.executor.run(work.job)
        owner.change { shared in
          owner.runningCount -= 1
          if owner.runningCount > 0 { shared.furtherCount -= 1 }
        }
      }
    }
  }
}
