#if SQLite
import Raft
import RaftConcurrency

/// A large change that keeps a database busy, which is no sign of a fault.
final class LongWork: Sendable {
  /// After this time, the disk may as well hang.
  private static let limit = Duration.seconds(120)
  /// A change that drops more pages is large, since they are cut off the file, and may have to be read.
  static let droppedPagesMin = 256

  private let state = Guarded<(since: ContinuousClock.Instant, threads: ThreadPool?)?>(nil)

  deinit { self.end() }

  var isRunning: Bool { self.state.withLock { $0.map { .now - $0.since < Self.limit } ?? false } }

  /// Begins it unless it runs; a host gets another thread meanwhile, so that its other databases go on.
  func begin(in budget: DatabaseBudget?) {
    self.state.withLock { state in
      guard state == nil else { return }
      state = (.now, budget?.machineThreads)
      state?.threads?.changeLimit(by: 1)
    }
  }

  func end() { self.state.withLock { $0.take()?.threads }?.changeLimit(by: -1) }
}
#endif
