import RaftConcurrency
import Synchronization

/// Lets the leader's ``TimerTask`` keep new writes out of the log for a few commits.
final class WriteGate: Sendable {
  private let opening = Guarded<Promise<Void>?>(nil)
  /// Whether there is an opening to wait for, so that a write takes no lock.
  private let hasOpening = Atomic(false)

  var isOpen: Bool { !self.hasOpening.load(ordering: .acquiring) }

  func close() {
    self.opening.withLock { $0 = $0 ?? Promise() }
    self.hasOpening.store(true, ordering: .releasing)
  }

  func open() {
    self.hasOpening.store(false, ordering: .releasing)
    self.opening.withLock { $0.take() }?.fulfill(())
  }

  func pass() async {
    if !self.isOpen { await self.opening.withLock { $0 }?.wait() }
  }
}
