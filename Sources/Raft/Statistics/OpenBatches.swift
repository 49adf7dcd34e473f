import RaftCollections

/// The batches that a node with a ``WriteMonitor`` has begun to commit or to apply.
struct OpenBatches {
  /// A machine that hangs must not make this grow without a limit.
  private static var countMax: Int { 1024 }

  private var uncommitted = Deque<(last: LogIndex, count: Int, since: Instant)>()
  private var unapplied = Deque<(last: LogIndex, since: Instant)>()
  private var lastApplied: UInt64 = 0

  mutating func appended(_ count: Int, through last: LogIndex, at now: Instant) {
    self.uncommitted.append((last, count, now))
  }

  /// Forgets the batches of a leadership that has ended.
  mutating func abandon() { self.uncommitted = Deque() }

  /// Notes a commit; `isTimed` says whether the time of applying its entries is recorded.
  mutating func committed(
    through last: LogIndex, isTimed: Bool = true, at now: Instant, _ monitor: WriteMonitor
  ) {
    while let batch = self.uncommitted.first, batch.last <= last {
      self.uncommitted.removeFirst()
      monitor.record(.commit, from: batch.since, to: now, writeCount: batch.count)
    }
    if isTimed, self.unapplied.count < Self.countMax { self.unapplied.append((last, now)) }
  }

  mutating func applied(through last: LogIndex, at now: Instant, _ monitor: WriteMonitor) {
    while let batch = self.unapplied.first, batch.last <= last {
      self.unapplied.removeFirst()
      let count = batch.last.rawValue - min(batch.last.rawValue, self.lastApplied)
      self.lastApplied = batch.last.rawValue
      monitor.record(.apply, from: batch.since, to: now, appliedCount: count)
    }
  }
}
