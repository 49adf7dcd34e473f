import Raft
import RaftConcurrency

/// The commands of one call, ready for the log.
struct EncodedCall: Sendable {
  /// The commands of a call have consecutive serials, from a multiple of this number on.
  static var commandsMax: Int { 1 << 16 }

  /// The bytes of each envelope with its command.
  let entries: [[UInt8]]
  let byteCount: Int
  /// The serial of the first command.
  let serial: UInt64
  let version: Int
  let needsState: Bool

  init(_ entries: [[UInt8]], serial: UInt64, version: Int = 1, needsState: Bool = false) {
    (self.entries, self.byteCount) = (entries, entries.reduce(0) { $0 + $1.count })
    (self.serial, self.version, self.needsState) = (serial, version, needsState)
  }
}

/// A call that waits in the ``Outbox``.
struct WaitingWrite: Sendable {
  let call: EncodedCall
  var deadline: Instant
  let writer: UnsafeContinuation<Outbox.Outcome, Never>
  /// The outcomes of the first of several commands.
  var outcomes: [Outbox.Outcome] = []
  /// `nil` while it is queued.
  var batch: (number: UInt64, leadership: LeaderID)?
  /// Whether it may be among entries that this server got only as a snapshot.
  var mayBeInSnapshot = false
  /// Whether it needs a batch of its own, since it may be the reason why one was rejected.
  var needsOwnBatch = false

  /// The entries that are not applied; a change of the leader can cut off the last ones of a call.
  var rest: ArraySlice<[UInt8]> { self.call.entries[self.outcomes.count...] }
}

/// The writes of an ``Outbox`` by the serials of their first commands, and the queue of unsent ones.
struct WaitingWrites {
  private var writes: [UInt64: WaitingWrite] = [:]
  /// Valid after ``tidy()``.
  private(set) var queue: [UInt64] = []
  private var isTidy = true
  private(set) var byteCount = 0
  /// No deadline is before this.
  private var earliest = Instant.distantFuture
  /// The memory of the host, in which ``byteCount`` counts.
  var budget: Budget?

  var count: Int { self.writes.count }

  /// The number of the batch in which a write was sent.
  func batch(of serial: UInt64) -> UInt64? { self.writes[serial]?.batch?.number }

  /// The serials of some writes, oldest first.
  func serials(where isIncluded: (WaitingWrite) -> Bool) -> [UInt64] {
    self.writes.compactMap { isIncluded($1) ? $0 : nil }.sorted()
  }

  mutating func add(_ write: consuming WaitingWrite) {
    let serial = write.call.serial
    self.byteCount += write.call.byteCount
    self.budget?.add(write.call.byteCount)
    self.earliest = min(self.earliest, write.deadline)
    self.queue.append(serial)
    self.writes.updateValue(write, forKey: serial)
  }

  /// Removes writes from the front of the queue while the body takes them.
  mutating func dequeue(while takes: (UInt64, inout WaitingWrite) -> Bool) {
    var count = 0
    for serial in self.queue {
      if let index = self.writes.index(forKey: serial), !takes(serial, &self.writes.values[index]) {
        break
      }
      count += 1
    }
    self.queue.removeFirst(count)
  }

  mutating func requeue(_ serial: UInt64, alone: Bool = false) {
    self.writes[serial]?.batch = nil
    self.writes[serial]?.mayBeInSnapshot = false
    if alone { self.writes[serial]?.needsOwnBatch = true }
    self.queue.append(serial)
    self.isTidy = false
  }

  /// Puts the queue in order, once for any number of writes that have returned to it or left it.
  mutating func tidy() {
    guard !exchange(&self.isTidy, with: true) else { return }
    self.queue = self.queue.filter { self.writes[$0] != nil }.sorted()
  }

  /// Moves the deadline of a write forward.
  mutating func limit(_ serial: UInt64, to deadline: Instant, mayBeInSnapshot: Bool = false) {
    guard let former = self.writes[serial]?.deadline else { return }
    self.writes[serial]?.deadline = min(former, deadline)
    if mayBeInSnapshot { self.writes[serial]?.mayBeInSnapshot = true }
    self.earliest = min(self.earliest, deadline)
  }

  // MARK: Ending

  /// Notes the outcome of a command; after the last one of a call, returns its writer and replaces
  /// the outcome by that of the call.
  mutating func complete(_ serial: UInt64, with outcome: inout Outbox.Outcome)
    -> UnsafeContinuation<Outbox.Outcome, Never>?
  {
    let offset = Int(serial % UInt64(EncodedCall.commandsMax))
    guard let index = self.writes.index(forKey: serial - UInt64(offset)) else { return nil }
    if case let count = self.writes.values[index].call.entries.count, count > 1 {
      while self.writes.values[index].outcomes.count < offset {
        self.writes.values[index].outcomes.append(.failed(.skippedBySnapshot))
      }
      self.writes.values[index].outcomes.append(outcome)
      guard offset == count - 1 else { return nil }
      outcome = .several(self.writes.values[index].outcomes)
    }
    return self.remove(at: index).writer
  }

  /// Ends a write whose remaining commands never enter the log.
  mutating func fail(_ serial: UInt64, with error: ClusterError) {
    guard let index = self.writes.index(forKey: serial) else { return }
    let write = self.remove(at: index)
    write.writer.resume(returning: .failed(write.outcomes.isEmpty ? error : error.inPart))
  }

  /// Ends a write whatever has become of it.
  mutating func giveUp(_ serial: UInt64, _ reason: String) {
    let isSent = self.batch(of: serial) != nil
    self.fail(serial, with: ClusterError(isSent ? .outcomeUnknown : .unavailable, reason))
  }

  /// Ends the writes that are overdue, and frees the memory if none is left.
  mutating func expire(at now: Instant, _ reason: @autoclosure () -> String) {
    if self.earliest <= now {
      for serial in self.serials(where: { $0.deadline <= now }) { self.giveUp(serial, reason()) }
      self.earliest = self.writes.values.lazy.map(\.deadline).min() ?? .distantFuture
    }
    if self.writes.isEmpty { (self.writes, self.queue) = ([:], []) }
  }

  private mutating func remove(at index: [UInt64: WaitingWrite].Index) -> WaitingWrite {
    let write = self.writes.remove(at: index).value
    if write.batch == nil { self.isTidy = false }
    self.byteCount -= write.call.byteCount
    self.budget?.add(-write.call.byteCount)
    return write
  }
}

extension ClusterError {
  fileprivate static let skippedBySnapshot = ClusterError(
    .responseDiscarded, "the commands took effect, but this server got some only in a snapshot")

  /// This error of one command, as that of a call whose other commands may have taken effect.
  var inPart: ClusterError {
    self.mayHaveTakenEffect
      ? self
      : ClusterError(.outcomeUnknown, "only some commands may have taken effect: \(self.message)")
  }
}
