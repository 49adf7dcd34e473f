import RaftCollections

/// Counts the calls that an ``Outbox`` has sent, and that this server has not applied yet.
///
/// A call whose writer has given up still has to be applied, and so still counts. Batches are
/// applied about in the order of their numbers, so the last applied entry suffices to tell how far
/// the work has got.
struct SentCalls: Sendable {
  private var batches = Deque<(number: UInt64, callCount: Int, entryCount: Int)>()
  /// The calls of ``batches``, and those of the batches that have been applied.
  private var callCount: Int = 0
  private var appliedCount: Int = 0
  /// The serial that follows that of the last applied entry.
  private var nextSerial: UInt64 = 0

  mutating func add(batch number: UInt64, callCount: Int, entryCount: Int) {
    _ = self.settle()
    self.batches.append((number, callCount, entryCount))
    self.callCount += callCount
  }

  @inline(__always)
  mutating func noteApplied(_ serial: UInt64) {
    self.nextSerial = max(self.nextSerial, serial &+ 1)
  }

  /// Forgets a batch that never enters the log.
  mutating func remove(batch number: UInt64) {
    let index: Int = self.batches.indices.partitioningIndex { self.batches[$0].number >= number }
    guard index < self.batches.count, self.batches[index].number == number else { return }
    self.callCount -= self.batches[index].callCount
    self.batches[index].callCount = 0
    while self.batches.first?.callCount == 0 { self.batches.removeFirst() }
  }

  /// Forgets all batches, since their leadership has ended or a snapshot has replaced them.
  mutating func removeAll() {
    self.appliedCount = self.settle().served
    self.batches = Deque()
    self.callCount = 0
  }

  /// Drops the batches that are applied, and returns the counts.
  mutating func settle() -> OverloadDetector.Counts {
    let (number, entry) = self.nextSerial.quotientAndRemainder(
      dividingBy: UInt64(EncodedCall.commandsMax))
    while let first = self.batches.first,
      first.number < number || first.number == number && first.entryCount <= entry
    {
      self.callCount -= first.callCount
      self.appliedCount += first.callCount
      self.batches.removeFirst()
    }
    guard let first = self.batches.first, first.number == number else {
      return (self.callCount, self.appliedCount)
    }
    let done: Int = first.callCount * Int(entry) / first.entryCount
    return (self.callCount - done, self.appliedCount + done)
  }
}
