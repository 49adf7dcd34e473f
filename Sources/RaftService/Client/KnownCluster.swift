import Raft

/// The cluster to which a client belongs, and the evidence that a restore has replaced it.
///
/// A restore and a test copy both come from a backup, and the cluster may be down beside either. Only a
/// restore has the cluster's name, and occupies the addresses that the cluster needs for a majority.
struct KnownCluster {
  /// A cluster of the same origin and name, at an address of the client's own.
  private struct Successor {
    let id: String
    let since: Instant
    var greetings = 0
  }

  /// The ID without its generation.
  let id: String
  private(set) var generation: UInt32?
  /// `nil` if no server has reported it.
  private var name: String?
  /// The addresses of the last greeting.
  private(set) var servers: [String] = []
  private var voters: Set<String> = []
  /// The addresses at which the cluster has responded.
  private var reached: Set<String> = []
  /// Those of them that were no member's then: balancers, and other names of members.
  private var fronts: Set<String> = []
  /// What has responded at each address since the cluster last did.
  private var successors: [String: Successor] = [:]
  /// The clusters that restores have replaced.
  private var replaced: Set<String> = []

  init(_ id: String) { self.id = id }

  /// Whether the client may soon follow a restore.
  var seesRestore: Bool { !self.successors.isEmpty }

  /// Notes a greeting, and returns whether it is from this cluster.
  mutating func admit(_ greeting: ClientGreeting, from address: String, at now: Instant) -> Bool {
    let former = self.successors.removeValue(forKey: address)
    guard greeting.cluster == self.id else {
      if self.maySucceed(greeting, at: address) {
        let first = Successor(id: greeting.cluster, since: now)
        self.successors[address] = former?.id == first.id ? former : first
        self.successors[address]?.greetings += 1
      }
      return false
    }
    guard self.isOriginal(greeting, at: address) else { return false }
    self.generation = greeting.generation.map { max($0, self.generation ?? 0) } ?? self.generation
    // While a running cluster is given a name, some of its servers have none yet.
    if self.name == nil || greeting.name?.isEmpty == false { self.name = greeting.name }
    (self.servers, self.voters) = (greeting.servers, Set(greeting.voters ?? greeting.servers))
    self.reached.insert(address)
    if !greeting.servers.contains(address) { self.fronts.insert(address) }
    self.successors = [:]
    return true
  }

  /// The restore that has replaced this cluster, if that is evident.
  func restore(at now: Instant) -> KnownCluster? {
    let proven = self.successors.first { address, successor in
      // A balancer may have both clusters behind it, so one greeting proves nothing.
      guard self.voters.contains(address) else {
        return successor.greetings >= 8 && successor.since + .seconds(3) <= now
      }
      return self.hasMajority { self.successors[$0]?.id == successor.id }
    }
    guard let proven else { return nil }
    var restore = KnownCluster(proven.value.id)
    restore.replaced = self.replaced.union([self.id])
    return restore
  }

  /// Copied directories have the cluster's ID, but they run at other addresses than its members.
  private func isOriginal(_ greeting: ClientGreeting, at address: String) -> Bool {
    let hasMember = (greeting.voters ?? greeting.servers).contains(where: self.servers.contains)
    let isAtMember = self.servers.isEmpty || self.servers.contains(address)
    guard let own = self.generation, let generation = greeting.generation, generation > own else {
      return isAtMember || hasMember || self.fronts.contains(address)
    }
    // The recovery of a copy gives it a new generation, too.
    return self.hasSameName(greeting)
      && (isAtMember
        || hasMember && (greeting.servers.contains(address) || self.isBalancer(address)))
  }

  private func maySucceed(_ greeting: ClientGreeting, at address: String) -> Bool {
    // A restored cluster takes over the first half of the ID.
    greeting.cluster.prefix(16) == self.id.prefix(16) && !self.replaced.contains(greeting.cluster)
      && self.hasSameName(greeting)
      && (self.voters.contains(address)
        || self.isBalancer(address) && self.hasMajority(where: greeting.servers.contains))
  }

  /// Whether the client reaches the voters only through such addresses, and so cannot ask each.
  private func isBalancer(_ address: String) -> Bool {
    self.reached.contains(address) && !self.servers.contains(address)
      && self.reached.isDisjoint(with: self.voters)
  }

  private func hasSameName(_ greeting: ClientGreeting) -> Bool {
    self.name == nil || greeting.name == nil || greeting.name == self.name
  }

  private func hasMajority(where holds: (String) -> Bool) -> Bool {
    2 * self.voters.count(where: holds) > self.voters.count
  }
}
