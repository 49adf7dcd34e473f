import Raft
import RaftCollections
import RaftConcurrency

/// The batches of an ``Outbox``: those in its queue, and those that were sent.
///
/// The serial of an envelope is the number of its batch followed by its position there. So a write that is
/// sent again gets a new one.
struct WaitingWrites {
  /// The longest batch of several calls.
  static var batchBytesMax: Int { 1 << 18 }

  /// All their calls wait.
  private var queue = Deque<OutboxBatch>()
  private var isInOrder = true
  /// By their numbers; one that has ended stays as an empty batch until it is the first.
  private var sent = Deque<OutboxBatch>()
  private var sentCalls = SentCalls()
  /// How many calls wait, and how many of them are in the queue.
  private(set) var count = 0
  private(set) var queuedCount = 0
  /// The bytes of all batches.
  private(set) var byteCount = 0
  /// No deadline is before this.
  private var earliest = Instant.distantFuture
  /// The memory of the host, in which ``byteCount`` counts.
  var budget: Budget?

  /// The calls that wait to be applied, whether or not their writers still wait.
  mutating func backlog() -> OverloadDetector.Counts {
    let sent: OverloadDetector.Counts = self.sentCalls.settle()
    return (self.queuedCount + sent.waiting, sent.served)
  }

  /// Whether a batch in the queue is complete.
  var hasFullBatch: Bool { self.queue.count > 1 || self.queue.count == 1 && !self.queue[0].isOpen }

  /// Queues a call; returns whether it has made a batch complete.
  @discardableResult
  mutating func add(_ write: consuming WaitingWrite, _ entries: EncodedEntries) -> Bool {
    let (range, last) = (0..<entries.count, self.queue.count - 1)
    let joins =
      last >= 0 && self.queue[last].hasRoom(for: range, of: entries, bytesMax: Self.batchBytesMax)
    if !joins { self.queue.append(OutboxBatch()) }
    self.earliest = min(self.earliest, write.deadline)
    self.queue[self.queue.count - 1].add(write, range, of: entries)
    (self.count, self.queuedCount) = (self.count + 1, self.queuedCount + 1)
    self.charge(entries.bytes.count)
    guard entries.bytes.count >= Self.batchBytesMax else { return !joins && last >= 0 }
    self.queue[self.queue.count - 1].isOpen = false
    return true
  }

  /// Takes the first batch of the queue, and gives its envelopes their serials.
  ///
  /// The batch has the earliest deadline of its calls.
  mutating func send(as number: UInt64, to leadership: LeaderID, bytesMax: Int)
    -> PreparedEntries?
  {
    if !exchange(&self.isInOrder, with: true) {
      let batches = self.queue.sorted { $0.order < $1.order }
      self.queue.removeAll()
      for batch in batches { self.queue.append(batch) }
    }
    guard var batch = self.queue.popFirst() else { return nil }
    self.queuedCount -= batch.waitingCount
    if batch.entries.bytes.count > bytesMax, batch.waitingCount > 1 {
      self.requeue(batch, bytesMax: bytesMax)
      return self.send(as: number, to: leadership, bytesMax: bytesMax)
    }
    (batch.number, batch.leadership) = (number, leadership)
    batch.entries.number(
      from: number &* UInt64(EncodedCall.commandsMax), at: WriteEnvelope.serialOffset)
    self.sent.append(batch)
    self.sentCalls.add(
      batch: number, callCount: batch.writes.count, entryCount: batch.entries.count)
    var entries = PreparedEntries(batch.entries, version: batch.version, as: leadership)
    for index in batch.writes.indices {
      entries.deadline = min(entries.deadline, batch.writes[index].deadline)
    }
    return entries
  }

  /// Whether a call in this batch waits.
  func isAwaited(_ number: UInt64) -> Bool { self.index(of: number) != nil }

  private func index(of number: UInt64) -> Int? {
    let index = self.sent.indices.partitioningIndex { self.sent[$0].number >= number }
    guard index < self.sent.count, self.sent[index].number == number else { return nil }
    return self.sent[index].waitingCount > 0 ? index : nil
  }

  // MARK: Ending

  /// Notes the outcome of a command; after the last one of a call, returns its writer and replaces
  /// the outcome by that of the call.
  mutating func complete(_ serial: UInt64, with outcome: inout Outbox.Outcome)
    -> WaitingWrite.Writer?
  {
    self.sentCalls.noteApplied(serial)
    let (number, entry) = serial.quotientAndRemainder(dividingBy: UInt64(EncodedCall.commandsMax))
    guard let index = self.index(of: number),
      let writer = self.sent[index].complete(Int(entry), with: &outcome)
    else { return nil }
    self.count -= 1
    if self.sent[index].waitingCount == 0 { self.charge(-self.take(index).entries.bytes.count) }
    return writer
  }

  /// Handles a batch that never enters the log: its calls fail, or are queued again.
  ///
  /// - Returns: Whether the next attempt should wait.
  mutating func reject(_ number: UInt64, with error: ClusterError, retryingUpTo version: Int = 0)
    -> Bool
  {
    self.sentCalls.remove(batch: number)
    guard let index = self.index(of: number) else { return false }
    var batch = self.take(index)
    // If one bad command may be the reason, each call gets a batch of its own.
    let isSuspect = (!error.isTransient || error.kind == .storageFull) && batch.writes.count > 1
    let waits = error.kind == .unavailable || !isSuspect && batch.version <= version
    if !waits, !isSuspect {
      self.count -= batch.waitingCount
      batch.fail { _ in error }
    }
    self.requeue(batch, bytesMax: isSuspect ? 0 : Self.batchBytesMax)
    return waits
  }

  /// Queues the batches again that were sent to earlier leaderships, unless a snapshot may hide them.
  mutating func requeueBatches(before leadership: LeaderID) {
    self.sentCalls.removeAll()
    for batch in exchange(&self.sent, with: Deque()) {
      if batch.leadership < leadership, !batch.mayBeInSnapshot {
        self.requeue(batch, bytesMax: Self.batchBytesMax)
      } else if batch.waitingCount > 0 {
        self.sent.append(batch)
      }
    }
  }

  /// Notes that a snapshot may hide the batches of leaderships up to this one, which end by the deadline.
  mutating func hideBatches(through leadership: LeaderID, until deadline: Instant) {
    self.sentCalls.removeAll()
    for index in self.sent.indices where self.sent[index].leadership <= leadership {
      self.sent[index].mayBeInSnapshot = true
      self.sent[index].fail { write in
        write.deadline = min(write.deadline, deadline)
        return nil
      }
      self.earliest = min(self.earliest, deadline)
    }
  }

  /// Visits all calls, and ends those for which the body returns an error.
  mutating func fail(_ error: (inout WaitingWrite, _ isSent: Bool) -> ClusterError?) {
    var (earliest, count) = (Instant.distantFuture, 0)
    func visit(_ write: inout WaitingWrite, isSent: Bool) -> ClusterError? {
      if let error = error(&write, isSent) { return error }
      (earliest, count) = (min(earliest, write.deadline), count + 1)
      return nil
    }
    self.queuedCount = 0
    for var batch in exchange(&self.queue, with: Deque()) {
      batch.fail { visit(&$0, isSent: false) }
      guard batch.waitingCount == batch.writes.count else {
        self.requeue(batch, bytesMax: Self.batchBytesMax)
        continue
      }
      self.queuedCount += batch.waitingCount
      self.queue.append(batch)
    }
    for var batch in exchange(&self.sent, with: Deque()) {
      batch.fail { visit(&$0, isSent: true) }
      if batch.waitingCount > 0 {
        self.sent.append(batch)
      } else {
        self.charge(-batch.entries.bytes.count)
      }
    }
    (self.earliest, self.count) = (earliest, count)
  }

  /// Ends these calls if they are in the queue.
  mutating func failQueued(_ isIncluded: (WaitingWrite) -> Bool, _ error: ClusterError) {
    guard self.queue.contains(where: { $0.writes.contains(where: isIncluded) }) else { return }
    self.fail { write, isSent in !isSent && isIncluded(write) ? error : nil }
  }

  /// Ends the calls that are overdue, and frees the memory if none is left.
  ///
  /// - Parameter cancelled: The IDs of calls that end by `limit` at the latest.
  mutating func expire(
    at now: Instant, cancelled: Set<UInt64>, by limit: Instant, _ reason: @autoclosure () -> String
  ) {
    guard self.count > 0 else {
      (self.queue, self.sent) = (Deque(), Deque())
      return
    }
    guard self.earliest <= now || !cancelled.isEmpty else { return }
    self.fail { write, isSent in
      if cancelled.contains(write.id) { write.deadline = min(write.deadline, limit) }
      return write.deadline <= now ? ClusterError(givingUp: reason(), isSent: isSent) : nil
    }
  }

  /// Removes a sent batch.
  private mutating func take(_ index: Int) -> OutboxBatch {
    var empty = OutboxBatch()
    empty.number = self.sent[index].number
    let batch = exchange(&self.sent[index], with: empty)
    while !self.sent.isEmpty, self.sent[0].waitingCount == 0 { _ = self.sent.removeFirst() }
    return batch
  }

  /// Queues the waiting calls of a batch that is neither queued nor sent any more.
  private mutating func requeue(_ batch: OutboxBatch, bytesMax: Int) {
    self.charge(-batch.entries.bytes.count)
    for part in batch.repacked(bytesMax: bytesMax) {
      self.charge(part.entries.bytes.count)
      self.queuedCount += part.waitingCount
      self.queue.append(part)
      self.isInOrder = false
    }
  }

  private mutating func charge(_ byteCount: Int) {
    self.byteCount += byteCount
    self.budget?.add(byteCount)
  }
}

extension ClusterError {
  /// The error of a call that ends whatever has become of it.
  init(givingUp reason: String, isSent: Bool) {
    self.init(isSent ? .outcomeUnknown : .unavailable, reason)
  }
}
