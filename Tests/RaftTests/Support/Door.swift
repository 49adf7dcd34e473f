import RaftConcurrency

/// A door that holds up the thread that comes to it, as a slow piece of an application does.
final class Door: Sendable {
  private let isOpen = Monitor(false)

  /// Waits until the door is open, at most a minute.
  func pass() {
    _ = self.isOpen.wait(atMost: 60_000_000_000) { $0 ? true : nil }
  }

  func open() {
    self.isOpen.withLock { $0 = true }
    self.isOpen.wake()
  }
}
