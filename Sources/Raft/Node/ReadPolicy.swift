/// How a leader makes sure, before it serves a linearizable read, that no other node leads.
public enum ReadPolicy: Hashable, Sendable {
  /// A quorum must respond to a message that was sent after the read was requested (read index,
  /// thesis §6.4).
  ///
  /// It does not depend on clocks. Reads that arrive while a round is in flight share the next one.
  case readIndex
  /// The leader's lease is enough while it holds (thesis §6.4.1); otherwise as ``readIndex``.
  ///
  /// It needs no message. It is as safe as the bound on clock drift,
  /// ``Configuration/clockDriftPerMillion``: if a clock drifts by more, a read can be stale.
  case lease
  /// As ``lease``, if the newest message that a quorum responded to is also at most `ageMax` old.
  ///
  /// - Parameters:
  ///   - ageMax: The longest time since that message was sent.
  ///   - staleAction: What to do if the lease has ended or the message is older.
  ///   - limit: How long to wait for a quorum; with zero, the read is served or rejected at once.
  case custom(ageMax: Duration, ifStale: StaleAction, within: Duration)

  /// What to do for a read if quorum contact is too old.
  public enum StaleAction: Hashable, Sendable {
    /// Ask the quorum at once.
    case ask
    /// Wait for the responses to earlier messages and to the next heartbeats.
    case wait
  }

  func options(within limit: Duration) -> ReadOptions {
    switch self {
    case .readIndex:
      ReadOptions(ageMax: nil, requestsQuorum: true, timeout: limit.nanoseconds)
    case .lease:
      ReadOptions(ageMax: .max, requestsQuorum: true, timeout: limit.nanoseconds)
    case .custom(let ageMax, let action, let limit):
      ReadOptions(
        ageMax: max(0, ageMax.nanoseconds), requestsQuorum: action == .ask,
        timeout: max(0, limit.nanoseconds))
    }
  }
}

/// The engine's permission for a read.
struct ReadPermit: Hashable, Sendable {
  /// The position that must be applied before the read.
  let barrier: LogID
  /// When the permit ends; `nil` if it does not.
  let end: Instant?

  func holds(at time: Instant) -> Bool {
    self.end.map { time < $0 } ?? true
  }
}
