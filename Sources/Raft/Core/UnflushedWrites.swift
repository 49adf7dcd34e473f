import RaftCollections

/// The writes that the log store has taken but not reported as durable, with their sizes.
struct UnflushedWrites {
  private var writes = Deque<(sequence: UInt64, byteCount: Int, since: Instant)>()
  /// The bytes of all these writes.
  private(set) var byteCount = 0

  /// Adds a write that the store will report later.
  mutating func add(_ byteCount: Int, under sequence: UInt64, at now: Instant) {
    self.writes.append((sequence, byteCount, now))
    self.byteCount += byteCount
  }

  /// Removes all writes through this number, which are durable.
  mutating func flushed(through sequence: UInt64, at now: Instant, _ monitor: WriteMonitor?) {
    while !self.writes.isEmpty, self.writes[0].sequence <= sequence {
      let write = self.writes.removeFirst()
      self.byteCount -= write.byteCount
      monitor?.record(.sync, from: write.since, to: now)
    }
  }
}
