import Raft
import RaftCoordination

/// Fencing tokens only grow.
///
/// **Invariant:** each grant of a name has a greater fencing token than all grants before it, and
/// keeps it. So a resource that rejects smaller tokens than it has seen takes the holders in their
/// order, and never rejects one who still holds the name.
struct FencingTokens {
  private struct Name {
    /// The token of each claim that ever held the name.
    var granted: [UInt64: UInt64] = [:]
    var greatest: UInt64 = 0
    /// The greatest token that the resource behind the name has seen.
    var seen: UInt64 = 0
  }

  private var names: [String: Name] = [:]

  /// A command took effect: looks at whom it gave a name, and at what it says of that.
  mutating func applied(
    _ outcome: CoordinationOutcome, leaving state: Coordination
  ) throws(Finding) {
    for name in CoordinatingClient.names {
      var grants = self.names[name, default: Name()]
      let before = grants.greatest
      for holder in state.holders(of: name) {
        let known = grants.granted.updateValue(holder.token, forKey: holder.claim)
        guard known.map({ $0 == holder.token }) ?? (holder.token > before) else {
          throw Finding(
            .fencingTokens,
            "claim \(holder.claim) of \(name) has token \(holder.token) after \(known ?? before)")
        }
        grants.greatest = max(grants.greatest, holder.token)
      }
      self.names[name] = grants
    }
    guard case .holds(let claim, let token) = outcome.response else { return }
    let granted = self.names[outcome.command.name ?? ""]?.granted[claim]
    guard granted != token else { return }
    throw Finding(
      .fencingTokens, "claim \(claim) is told token \(token) and has \(granted ?? 0)")
  }

  /// Somebody comes to the resource with a token; returns whether it lets them in.
  mutating func present(
    _ token: UInt64, of name: String, heldIn state: Coordination
  ) throws(Finding) -> Bool {
    guard let known = self.names[name], known.granted.values.contains(token) else {
      throw Finding(.fencingTokens, "a client of \(name) has token \(token), which nobody got")
    }
    if token >= known.seen {
      self.names[name]?.seen = token
      return true
    }
    guard !state.holders(of: name).contains(where: { $0.token == token }) else {
      throw Finding(
        .fencingTokens, "the holder of \(name) comes with token \(token) after \(known.seen)")
    }
    return false
  }
}

extension Coordination.Command {
  /// The lock or semaphore; `nil` if the command is about keys.
  fileprivate var name: String? {
    switch self {
    case .acquire(let request): request.name
    case .renew(let name, _, _), .release(let name, _): name
    default: nil
    }
  }
}
