import RaftConcurrency

/// How much of a snapshot a node has received.
package struct SnapshotProgress: Sendable {
  package let byteCount: UInt64
  package let totalByteCount: UInt64
  /// The time since the transfer began.
  package let elapsed: Duration

  /// Whether the rest of the transfer would take longer than `limit` at the rate so far.
  ///
  /// It is `false` until some bytes have arrived and a second has passed.
  package func outlasts(_ limit: Duration) -> Bool {
    guard self.byteCount > 0, self.elapsed >= .seconds(1) else { return false }
    let rest: Double = Double(self.totalByteCount - self.byteCount) / Double(self.byteCount)
    return rest > limit / self.elapsed
  }
}

extension RaftNode {
  /// The progress of the snapshot that this node is receiving; `nil` if there is none.
  package var incomingSnapshot: SnapshotProgress? { self.core.reception.withLock { $0 }?.progress }
}
