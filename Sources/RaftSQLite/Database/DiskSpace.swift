#if SQLite
import CSQLite
import Raft
import RaftConcurrency
import RaftFiles
import Synchronization

/// Lets the writes of committed entries outlast a full disk, which all replicas may meet at once.
final class DiskSpace: Sendable {
  /// Of all databases, since many small ones fill a disk too.
  private static let writtenBytes = Atomic(0)

  /// Whether checkpoints must come early, while they still fit.
  let isTight = Atomic(false)
  /// Learns how the disk is used, and says whether a write should wait for space.
  let handler = Guarded<(@Sendable (DiskEvent) -> Bool)?>(nil)
  /// The free bytes, if they are known.
  let available: Guarded<@Sendable () -> Int?>

  init(of path: String) {
    self.available = Guarded {
      try? SystemFileSystem().availableBytes(at: FilePath.parent(of: path))
    }
  }

  /// Whether the database file can grow by so much, and leave room for writes in flight.
  func admits(growth: Int) -> Bool {
    growth <= 0 || self.available.withLock { $0 }() ?? .max >= growth + 1 << 20
  }

  /// Looks at the disk after each MiB, since a short entry can change many pages.
  func noteWritten(_ count: Int) {
    let (before, after) = Self.writtenBytes.wrappingAdd(count, ordering: .relaxed)
    guard before >> 20 != after >> 20 else { return }
    self.isTight.store(!self.admits(growth: 128 << 20), ordering: .relaxed)
    _ = self.handler.withLock { $0 }?(.written)
  }

  /// Repeats a write for as long as it lacks space and the node wants to wait; blocks.
  func retrying<Value>(while isFull: (Value) -> Bool, _ write: () -> Value) -> Value {
    var value = write()
    guard isFull(value), let handler = self.handler.withLock({ $0 }) else { return value }
    defer { _ = handler(.resumed) }
    while true {
      // The node gives up its reserve, so one more attempt is worthwhile in any case.
      let waits = handler(.full)
      sqlite3_sleep(50)
      value = write()
      guard isFull(value), waits else { return value }
    }
  }

  /// The same for a write that does not go through SQLite.
  func retrying(_ write: () throws -> Void) throws {
    try self.retrying { (result: Result<Void, any Error>) in
      guard case .failure(let error as FileError) = result else { return false }
      return error.code == .noSpace && [.open, .write].contains(error.operation)
    } _: {
      Result(catching: write)
    }.get()
  }
}
#endif
