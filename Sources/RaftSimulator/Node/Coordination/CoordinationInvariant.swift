/// What RaftSessions and RaftCoordination promise; a breach is one of ``Property/invariant``.
enum CoordinationInvariant: String {
  /// Commands of client sessions take effect once, and every response holds.
  case exactlyOnce = "exactly once"
  /// No name has more holders than permits.
  case heldPermits = "held permits"
  /// Fencing tokens only grow.
  case fencingTokens = "fencing tokens"
  /// A watch leaves nothing out unless it says so.
  case watchedChanges = "watched changes"
}

extension Finding {
  init(_ promise: CoordinationInvariant, _ evidence: String) {
    self.init(.invariant, "\(promise.rawValue): \(evidence)")
  }
}
