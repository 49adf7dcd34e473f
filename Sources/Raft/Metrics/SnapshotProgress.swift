import RaftConcurrency

/// How much of a snapshot a node has received.
package struct SnapshotProgress: Sendable {
  package let byteCount: UInt64
  package let totalByteCount: UInt64
  /// The time since the transfer began.
  package let elapsed: Duration

  /// Whether the rest takes longer than this at the rate so far; `false` until that rate is known.
  package func outlasts(_ limit: Duration) -> Bool {
    guard self.byteCount > 0, self.elapsed >= .seconds(1) else { return false }
    let rest: Double = Double(self.totalByteCount - self.byteCount) / Double(self.byteCount)
    return rest > limit / self.elapsed
  }
}

extension RaftNode {
  /// `nil` unless this node is receiving a snapshot.
  package var incomingSnapshot: SnapshotProgress? { self.core.reception.withLock { $0 }?.progress }
}
