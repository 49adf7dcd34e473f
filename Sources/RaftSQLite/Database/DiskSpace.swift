#if SQLite
import CSQLite
import RaftConcurrency
import RaftFiles

/// Lets the writes of committed entries outlast a full disk, which all replicas may meet at once.
final class DiskSpace: Sendable {
  /// Learns whether a write lacks space, and says whether it should wait.
  let handler = Guarded<(@Sendable (_ isFull: Bool) -> Bool)?>(nil)
  /// The free bytes, if they are known.
  let available: Guarded<@Sendable () -> Int?>

  init(of path: String) {
    self.available = Guarded { try? SystemFileSystem().availableBytes(at: path) }
  }

  /// Whether the database file can grow by so much, and leave room for writes in flight.
  func admits(growth: Int) -> Bool {
    growth <= 0 || self.available.withLock { $0 }() ?? .max >= growth + 1 << 20
  }

  /// Repeats a write for as long as it lacks space and the node wants to wait; blocks.
  func retrying<Value>(while isFull: (Value) -> Bool, _ write: () -> Value) -> Value {
    var value = write()
    guard isFull(value), let handler = self.handler.withLock({ $0 }) else { return value }
    defer { _ = handler(false) }
    while true {
      // The node gives up its reserve, so one more attempt is worthwhile in any case.
      let waits = handler(true)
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
