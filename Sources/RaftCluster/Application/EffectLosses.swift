import Raft

/// A summary of the side effects that one change of the state has given up, for the log output.
///
/// An effect whose completion handles the failure needs no operator, and is left out.
struct EffectLosses: Sendable {
  /// The last effect that was given up, to which `queue` and `failure` also refer.
  let last: Stamp
  let queue: String?
  let failure: String
  /// How many effects were given up.
  let count: Int
  /// How many effects were discarded instead of being kept for an operator.
  var droppedCount: Int
}

extension ApplicationService {
  /// Logs one error for all the side effects in the summary.
  func log(_ losses: EffectLosses) {
    var fields: [String: Any] = [
      "id": self.id(of: losses.last), "reason": losses.failure, "count": losses.count,
      "dropped": losses.droppedCount,
    ]
    fields["queue"] = losses.queue
    self.log(.error, "effect given up", fields)
  }
}
