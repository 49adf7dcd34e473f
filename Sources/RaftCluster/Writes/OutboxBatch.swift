import Raft
import RaftConcurrency

/// The commands of one call, ready for the log.
struct EncodedCall: Sendable {
  /// The most commands of a call, and of a batch.
  static var commandsMax: Int { 1 << 16 }

  /// Each envelope with its command.
  let entries: EncodedEntries
  var version = 1
  var needsState = false
  /// Whether it is a command of the library, such as the renewal of a lock, which no overload may reject.
  var isOfLibrary = false
}

/// A call that waits in the ``Outbox``.
struct WaitingWrite: Sendable {
  /// Who gets the outcome.
  enum Writer: Sendable {
    case task(UnsafeContinuation<Outbox.Outcome, Never>)
    /// The call has this position among several for which one task waits.
    case member(of: CallGroup, at: Int)

    func resume(returning outcome: Outbox.Outcome) {
      switch self {
      case .task(let continuation): continuation.resume(returning: outcome)
      case .member(let group, let position): group.complete(position, with: outcome)
      }
    }
  }

  /// Identifies it when its task is cancelled.
  let id: UInt64
  var deadline: Instant
  /// `nil` once the call has ended.
  var writer: Writer?
  let commandCount: Int
  let version: Int
  let needsState: Bool
  /// Its entries in the batch: all commands, or the last ones if a change of the leader has cut it.
  var range = 0..<0
  /// The outcomes of the first of several commands.
  var outcomes: [Outbox.Outcome] = []

  init(_ call: EncodedCall, id: UInt64, deadline: Instant, writer: Writer) {
    (self.id, self.deadline, self.writer) = (id, deadline, writer)
    (self.commandCount, self.version, self.needsState) = (
      call.entries.count, call.version, call.needsState
    )
  }

  /// The entries that are not applied.
  var rest: Range<Int> { self.range.suffix(self.commandCount - self.outcomes.count) }
}

/// Independent calls, whose writer is resumed when the last one has ended.
final class CallGroup: Sendable {
  private let writer: UnsafeContinuation<[Outbox.Outcome], Never>
  private let state: Guarded<(outcomes: [Outbox.Outcome], openCount: Int)>

  init(count: Int, writer: UnsafeContinuation<[Outbox.Outcome], Never>) {
    precondition(count > 0, "a group without calls would never end")
    self.writer = writer
    self.state = Guarded((Array(repeating: .several([]), count: count), count))
  }

  fileprivate func complete(_ position: Int, with outcome: Outbox.Outcome) {
    let outcomes = self.state.withLock { state in
      state.outcomes[position] = outcome
      state.openCount -= 1
      return state.openCount == 0 ? state.outcomes : nil
    }
    if let outcomes { self.writer.resume(returning: outcomes) }
  }
}

/// Calls whose entries are in one buffer, and enter the log together.
struct OutboxBatch: Sendable {
  /// The ID of the first call, by which batches keep their order when they are sent again.
  var order: UInt64 { self.writes.first?.id ?? 0 }
  var entries = EncodedEntries()
  var writes: [WaitingWrite] = []
  /// How many of the calls have not ended.
  private(set) var waitingCount = 0
  private(set) var version = 1
  /// Whether further calls may join it.
  var isOpen = true
  /// Set when it is sent.
  var number: UInt64 = 0
  var leadership = Vote.initial.leader
  /// Whether it may be among entries that this server got only as a snapshot.
  var mayBeInSnapshot = false
  /// No call before this one has entries that can still be applied.
  private var next = 0

  func hasRoom(for range: Range<Int>, of entries: EncodedEntries, bytesMax: Int) -> Bool {
    self.isOpen && self.entries.bytes.count + entries.byteCount(of: range) <= bytesMax
      && self.entries.count + range.count <= EncodedCall.commandsMax
  }

  mutating func add(
    _ write: consuming WaitingWrite, _ range: Range<Int>, of entries: EncodedEntries
  ) {
    write.range = self.entries.count..<self.entries.count + range.count
    if self.writes.isEmpty, range.count == entries.count {
      self.entries = entries
    } else {
      self.entries.append(range, of: entries)
    }
    self.version = max(self.version, write.version)
    self.writes.append(write)
    self.waitingCount += 1
  }

  /// New batches with what is left of the calls; one that is longer than `bytesMax` gets its own.
  func repacked(bytesMax: Int) -> [OutboxBatch] {
    var batches: [OutboxBatch] = []
    for write in self.writes where write.writer != nil {
      if batches.last?.hasRoom(for: write.rest, of: self.entries, bytesMax: bytesMax) != true {
        batches.append(OutboxBatch())
      }
      batches[batches.count - 1].add(write, write.rest, of: self.entries)
    }
    for index in batches.indices { batches[index].isOpen = false }
    return batches
  }

  /// Notes the outcome of an entry; after the last one of a call, returns its writer and replaces
  /// the outcome by that of the call.
  mutating func complete(_ entry: Int, with outcome: inout Outbox.Outcome) -> WaitingWrite.Writer? {
    // A change reports the outcomes of locks after those of commands.
    if self.writes[self.next].range.lowerBound > entry { self.next = 0 }
    while self.writes[self.next].range.upperBound <= entry {
      guard self.next + 1 < self.writes.count else { return nil }
      self.next += 1
    }
    let index = self.next
    if case let count = self.writes[index].commandCount, count > 1 {
      let offset = count - (self.writes[index].range.upperBound - entry)
      while self.writes[index].outcomes.count < offset {
        self.writes[index].outcomes.append(.failed(.skippedBySnapshot))
      }
      self.writes[index].outcomes.append(outcome)
      guard offset == count - 1 else { return nil }
      outcome = .several(exchange(&self.writes[index].outcomes, with: []))
    }
    return self.end(index)
  }

  /// Ends the calls for which the body returns an error.
  mutating func fail(_ error: (inout WaitingWrite) -> ClusterError?) {
    for index in self.writes.indices where self.writes[index].writer != nil {
      guard let error = error(&self.writes[index]) else { continue }
      let isUntouched = self.writes[index].outcomes.isEmpty
      self.end(index)?.resume(returning: .failed(isUntouched ? error : error.inPart))
    }
  }

  private mutating func end(_ index: Int) -> WaitingWrite.Writer? {
    guard let writer = self.writes[index].writer.take() else { return nil }
    self.waitingCount -= 1
    return writer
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
