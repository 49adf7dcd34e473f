import Raft
import Synchronization

/// Decides when the leader logs a ``Confirmation`` of commands that have asked for nothing.
///
/// If a write comes in time, the record shares its append, since a round of its own costs as much as a write.
struct RecordSchedule: ~Copyable, Sendable {
  /// After how long a write takes the record along, and after how long it goes alone.
  private static let delays: (shared: Duration, alone: Duration) = (
    .milliseconds(100), .milliseconds(900)
  )
  private static let never = Int64.max

  /// Since when the leader's task has known of a command without a record.
  private let since = Atomic(Self.never)

  /// When the record goes alone; the wait begins now unless it has begun.
  func deadline(at now: Instant) -> Instant {
    let since = self.since.min(now.nanoseconds, ordering: .relaxed).newValue
    return Instant(nanoseconds: since) + Self.delays.alone
  }

  /// Ends the wait.
  func reset() { self.since.store(Self.never, ordering: .relaxed) }

  /// Begins the wait anew if it has been long enough for a write to take the record along.
  func takeShared(at now: @autoclosure () -> Instant) -> Bool {
    let since = self.since.load(ordering: .relaxed)
    guard since != Self.never, case let now = now(),
      Instant(nanoseconds: since) + Self.delays.shared <= now
    else { return false }
    return self.since.compareExchange(expected: since, desired: now.nanoseconds, ordering: .relaxed)
      .exchanged
  }
}
