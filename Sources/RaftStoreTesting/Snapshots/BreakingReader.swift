package import Raft
import RaftConcurrency

/// Returns the first half of the content, then throws.
package final class BreakingReader: SnapshotReader {
  private let half: Guarded<[UInt8]?>
  private let thrown = Guarded(false)

  package init(_ content: [UInt8]) {
    self.half = Guarded(Array(content.prefix(content.count / 2)))
  }

  /// Whether the error was thrown.
  var hasThrown: Bool { self.thrown.withLock { $0 } }

  package func next() async throws(StorageError) -> [UInt8]? {
    if let half = self.half.withLock({ $0.take() }), !half.isEmpty { return half }
    self.thrown.withLock { $0 = true }
    throw StorageError(.io, "the content breaks off here, on purpose")
  }
}
