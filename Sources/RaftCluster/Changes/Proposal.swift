import Raft
import RaftConcurrency

/// Entries that the ``ChangeSequencer`` has proposed together.
final class Proposal: Sendable {
  enum Content: Equatable {
    /// The commands themselves, which every replica runs.
    case commands
    /// A placeholder; once it is applied, so is the log before it.
    case barrier
    /// The ``ChangeEntry`` with this number; the last one completes the change of its group.
    case entry(number: UInt64, isLast: Bool)
  }

  enum Outcome: Equatable {
    case pending
    case applied
    /// It is committed, but all replicas have skipped it, since the entry before it is missing.
    case skipped
    case failed(WriteError)
  }

  let content: Content
  let group: JobGroup
  let byteCount: Int
  /// What its part of a change may take on a disk.
  let cost: Int
  private let state = Guarded(Outcome.pending)

  init(_ entries: EncodedEntries, _ content: Content, _ group: JobGroup = JobGroup(), cost: Int = 0)
  {
    self.cost = cost
    (self.content, self.group, self.byteCount) = (content, group, entries.bytes.count)
  }

  var outcome: Outcome { self.state.withLock { $0 } }
  var number: UInt64? { if case .entry(let number, _) = self.content { number } else { nil } }
  var isLast: Bool { if case .entry(_, let isLast) = self.content { isLast } else { true } }
  var error: WriteError? { if case .failed(let error) = self.outcome { error } else { nil } }

  /// Whether the sequencer has given up waiting for it to be applied.
  var isLost: Bool {
    switch self.outcome {
    case .pending, .applied: false
    case .skipped, .failed: true
    }
  }

  /// Notes that its entry has continued the chain, which can still happen after `outcomeUnknown`.
  func noteApplied(at logID: LogID) {
    self.state.withLock { $0 = .applied }
    if self.isLast { self.group.complete(with: .success(logID)) }
  }

  /// Takes the node's result; returns whether the sequencer has to learn of it.
  func finish(with result: Result<LogID, WriteError>, _ queue: ChangeQueue) -> Bool {
    guard self.outcome == .pending else { return false }
    let outcome: Outcome
    switch (result, self.content) {
    case (.failure(let error), _):
      self.group.complete(with: result)
      outcome = .failed(error)
    case (.success, .commands), (.success, .barrier):
      self.group.complete(with: result)
      outcome = .applied
    case (.success, .entry):
      if !self.group.isPreparatory { queue.noteSkipped(self.group) }
      outcome = .skipped
    }
    self.state.withLock { if $0 == .pending { $0 = outcome } }
    return self.content != .commands
  }
}
