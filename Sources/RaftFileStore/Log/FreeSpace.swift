internal import Raft
internal import Synchronization

/// Whether the disk has room for more entries; written by the log's thread, read by any thread.
final class FreeSpace: Sendable {
  private let short = Atomic<Bool>(false)
  private let checking = Atomic<Bool>(false)

  /// Whether the disk is nearly full.
  var isLow: Bool {
    get { self.short.load(ordering: .relaxed) }
    set { self.short.store(newValue, ordering: .relaxed) }
  }

  /// Returns `true` if the caller must start a check of the disk; `false` while another one is
  /// waiting.
  func beginCheck() -> Bool {
    !self.checking.exchange(true, ordering: .relaxed)
  }

  /// Ends a check of the disk.
  func endCheck() {
    self.checking.store(false, ordering: .relaxed)
  }
}
