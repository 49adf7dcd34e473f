import Raft

/// The side effects that were given up since the last line about them in the server's log.
struct EffectLosses: Sendable {
  /// The last of them, with its queue and the reason.
  let last: Stamp
  let queue: String?
  let failure: String
  let count: Int
  /// How many effects were discarded instead of being kept for an operator.
  var droppedCount: Int
}

extension ApplicationService {
  func log(_ losses: EffectLosses) {
    var fields: [String: Any] = [
      "id": self.id(of: losses.last), "reason": losses.failure, "count": losses.count,
      "dropped": losses.droppedCount,
    ]
    fields["queue"] = losses.queue
    self.log(.error, "effect given up", fields)
  }
}
