internal import Raft
internal import RaftFiles
internal import Synchronization

/// Whether the disk has room for more entries; only the log's thread ends a shortage.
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

  /// Begins a shortage if less than the reserve is free, and removes the reserve if the disk is full.
  func check(in directory: LockedDirectory, isFull: Bool) {
    let (files, layout) = (directory.fileSystem, directory.layout)
    guard let size = try? files.status(of: layout.reserve)?.size,
      isFull || (try? files.availableBytes(at: layout.root)) ?? .max < size
    else { return }
    if isFull { try? files.remove(layout.reserve) }
    self.isLow = true
  }

  /// Ends a check of the disk.
  func endCheck() {
    self.checking.store(false, ordering: .relaxed)
  }
}
