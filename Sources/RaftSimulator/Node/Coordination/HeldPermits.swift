import Raft
import RaftCoordination

/// No name has more holders than permits.
///
/// **Invariant:** at any time of the log, a name has at most as many holders as it has permits.
///
/// While all clocks are right, no more clients than that work under it either, unless they stand still
/// or do not stop when they are cancelled.
///
/// Holders are the claims that the state names, and all that were granted the name, until the lease
/// of that grant ends. So a lease that ends too early is found, too. Nobody becomes a holder
/// between two commands, so it is enough to count after each.
struct HeldPermits {
  private struct Name {
    let name: String
    var permits: Int
    /// When the lease ends that each claim was granted.
    var promises: [UInt64: UInt64] = [:]
    /// How many clients work under the name.
    var works = 0
  }

  private var names: [Name] = []

  /// A command took effect.
  mutating func applied(
    _ outcome: CoordinationOutcome, leaving state: Coordination
  ) throws(Finding) {
    let now = outcome.context.timestamp.nanoseconds
    switch (outcome.command, outcome.response) {
    case (.acquire(let request), .holds(let claim, _)):
      self.change(request.name, permits: request.permits) {
        $0.promises[claim] = now + Self.nanoseconds(request.lease)
      }
    case (.acquire(let request), .waits):
      self.change(request.name, permits: request.permits) { _ in }
    case (.renew(let name, let claim, let lease), .holds):
      self.change(name) {
        $0.promises[claim] = max($0.promises[claim] ?? 0, now + Self.nanoseconds(lease))
      }
    case (.release(let name, let claim), .released):
      self.change(name) { $0.promises[claim] = nil }
    default: break
    }
    for position in self.names.indices {
      self.names[position].promises = self.names[position].promises.filter { $0.value > now }
      let name = self.names[position]
      let shown = state.holders(of: name.name, at: outcome.context.timestamp).map(\.claim)
      let holders = Set(shown).union(name.promises.keys)
      guard holders.count > name.permits else { continue }
      throw Finding(
        .heldPermits, "\(name.name) has \(name.permits) permits, and is held by \(holders.sorted())"
      )
    }
  }

  /// A client begins to work under a name.
  mutating func workBegan(under name: String) throws(Finding) {
    self.change(name) { $0.works += 1 }
    guard let name = self.names.first(where: { $0.name == name }), name.works > name.permits
    else { return }
    throw Finding(
      .heldPermits,
      "\(name.works) clients work under \(name.name), which has \(name.permits) permits")
  }

  /// It has ended its work, or is not to be counted any more.
  mutating func workEnded(under name: String) {
    self.change(name) { $0.works -= 1 }
  }

  private mutating func change(
    _ name: String, permits: Int? = nil, _ body: (inout Name) -> Void
  ) {
    let position =
      self.names.firstIndex { $0.name == name }
      ?? {
        self.names.append(Name(name: name, permits: permits ?? 1))
        return self.names.count - 1
      }()
    if let permits { self.names[position].permits = permits }
    body(&self.names[position])
  }

  private static func nanoseconds(_ lease: Duration) -> UInt64 {
    UInt64(lease / .nanoseconds(1))
  }
}
