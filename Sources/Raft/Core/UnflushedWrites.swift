import RaftCollections

/// The writes that the log store has taken but not reported as durable, with their sizes.
struct UnflushedWrites {
  private var writes = Deque<(sequence: UInt64, byteCount: Int)>()
  /// The bytes of all these writes.
  private(set) var byteCount = 0

  /// Adds a write that the store will report later.
  mutating func add(_ byteCount: Int, under sequence: UInt64) {
    self.writes.append((sequence, byteCount))
    self.byteCount += byteCount
  }

  /// Removes all writes through this number, which are durable.
  mutating func flushed(through sequence: UInt64) {
    while !self.writes.isEmpty, self.writes[0].sequence <= sequence {
      self.byteCount -= self.writes.removeFirst().byteCount
    }
  }
}
