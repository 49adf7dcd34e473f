/// A part of a history.
///
/// Each round makes the same writes under its own name, but they end up in different places.
enum Round: String, Codable, Sendable, CaseIterable {
  /// These writes are in the snapshots and the backup, and are purged from the logs.
  case early
  /// These follow the snapshots in the logs of all servers, up to 0.7.0 under version 1 of the machine.
  case middle
  /// These follow under version 2, where the release has versions. The third server has stopped before,
  /// so it must get these entries from a peer.
  case late

  /// How long after its round a pending timer is due; it is also the interval of the recurring timer.
  static let timerDelay: Duration = .seconds(3600)
  /// The `pause` of the reminder, which is an effect with three attempts.
  static let firstRetryDelay: Duration = .seconds(700)
  /// The reminder's `pauseMax`; it is below twice the first delay, so that both settings show.
  static let secondRetryDelay: Duration = .seconds(1000)
  /// How long the round's lock is held, and how long a session lasts.
  static let lease: Duration = .seconds(1800)

  /// The name of the lock that stays held.
  var lock: String { "\(self) lock" }

  /// A write that succeeds; its name is its idempotency key.
  var note: Entry { Entry("\(self) note", .note(.sample)) }

  /// A write that fails after a change; its name is its idempotency key.
  var failure: Entry { Entry("\(self) failure", .failure) }
}
