import Raft
import RaftConcurrency
import Synchronization

/// Decides when the leader logs a ``Confirmation`` of commands that have asked for nothing.
///
/// If a write comes in time, the record shares its append, since a round of its own costs as much as a write.
struct RecordSchedule: Sendable {
  private struct State {
    /// No command without a record was applied before this; `nil` if there is none.
    var since: Instant?
    /// The last record that was proposed; it counts only once it is applied.
    var proposed: (through: LogIndex, at: Instant)?

    mutating func note(confirmed: LogIndex?) {
      guard let proposed, proposed.through <= confirmed ?? 0 else { return }
      self.since = proposed.at
      self.proposed = nil
    }
  }

  /// After how long a write takes the record along, and after how long it goes alone.
  private static let delays: (shared: Duration, alone: Duration) = (
    .milliseconds(100), .milliseconds(900)
  )

  private let state = Guarded(State())

  /// When the record goes alone; the wait begins now unless it has begun.
  func deadline(at now: Instant, confirmed: LogIndex?) -> Instant {
    self.state.withLock { state in
      state.note(confirmed: confirmed)
      let since = state.since ?? now
      state.since = since
      return since + Self.delays.alone
    }
  }

  /// Whether a write should take a record along.
  func isShared(at now: @autoclosure () -> Instant) -> Bool {
    self.state.withLock { $0.proposed?.at ?? $0.since }.map { $0 + Self.delays.shared <= now() }
      ?? false
  }

  /// Notes a record of all commands that were applied by now.
  func noteProposed(through last: LogIndex, at now: Instant, confirmed: LogIndex?) {
    self.state.withLock { state in
      state.note(confirmed: confirmed)
      if state.since != nil { state.proposed = (last, now) }
    }
  }

  /// Ends the wait.
  func reset() { self.state.withLock { $0 = State() } }
}

extension ApplicationService {
  /// Notes that a ``Confirmation`` of all applied commands is about to be proposed.
  ///
  /// - Returns: The log index of the last applied command.
  func beginRecord(at now: Instant) -> LogIndex {
    let last = LogIndex(self.lastCommand.load(ordering: .acquiring))
    self.recordSchedule.noteProposed(through: last, at: now, confirmed: self.read(\.confirmed))
    return last
  }
}
