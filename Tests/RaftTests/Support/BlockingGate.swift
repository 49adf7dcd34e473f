import RaftConcurrency

/// A latch that blocks the calling thread, as slow application code does.
final class BlockingGate: Sendable {
  private let isOpen = Monitor(false)

  /// Waits until it is open, at most a minute.
  func pass() {
    _ = self.isOpen.wait(atMost: 60_000_000_000) { $0 ? true : nil }
  }

  func open() {
    self.isOpen.withLock { $0 = true }
    self.isOpen.wake()
  }
}
