import Raft
import RaftCluster

/// The order in which a client tries the servers for one group, or for a cluster without groups.
///
/// It has what differs between groups, so that the errors and redirects of one change nothing for another. The
/// servers themselves, and which of them are silent, come from the ``ServerList`` that all groups of the client share.
struct GroupRoute {
  /// After this time a server is greeted again, since clocks drift and members change.
  private static let sessionLifetime = Duration.seconds(30)
  /// The same for queries, whose replies do not tell of a new leader.
  private static let querySessionLifetime = Duration.seconds(3)
  private static let probeInterval = Duration.seconds(5)

  private(set) var addresses: [String]
  /// What the list had when the route last took it over.
  private var members: ServerList.Members
  private var sessions: [String: ServerList.Session] = [:]
  /// The leader, if it has responded to a greeting; writes and local queries go there first.
  private(set) var leader: String?
  /// When each server was last greeted because another had named it as the leader.
  private var probes: [String: Instant] = [:]
  /// Since when callers have cancelled all attempts at each server.
  private var abandoned: [String: Instant] = [:]

  init(_ members: ServerList.Members) {
    self.members = members
    self.addresses = members.addresses
  }

  func session(with address: String, isForQuery: Bool, at now: Instant) -> ServerList.Session? {
    let lifetime = isForQuery ? Self.querySessionLifetime : Self.sessionLifetime
    return self.sessions[address].flatMap { now < $0.receivedAt + lifetime ? $0 : nil }
  }

  /// Takes over what the greetings of any group have changed in the list; `false` if that is nothing.
  mutating func follow(_ members: ServerList.Members) -> Bool {
    guard members.revision > self.members.revision else { return false }
    if members.cluster != self.members.cluster {
      self.sessions = [:]
      self.leader = nil
    }
    self.members = members
    self.keepOnlyMembers()
    return true
  }

  /// Keeps a greeting that the list has accepted.
  mutating func begin(_ session: ServerList.Session, with address: String) {
    self.keepOnlyMembers()
    self.sessions[address] = session
  }

  /// Drops the servers that have left or that only a redirect has named, and appends the new ones.
  private mutating func keepOnlyMembers() {
    let known: [String] = self.members.addresses
    self.addresses.removeAll { !known.contains($0) }
    self.addresses += known.filter { !self.addresses.contains($0) }
    self.sessions = self.sessions.filter { known.contains($0.key) }
  }

  /// Whether to greet a server that is said to lead; the client may be unable to reach it.
  mutating func shouldProbe(_ address: String, at now: Instant) -> Bool {
    self.probes = self.probes.filter { now < $0.value + Self.probeInterval }
    guard self.addresses.contains(address), self.probes[address] == nil else { return false }
    self.probes[address] = now
    return true
  }

  mutating func noteReached(leader address: String) { self.leader = address }

  mutating func noteResult(of address: String) {
    if !self.abandoned.isEmpty { self.abandoned[address] = nil }
  }

  /// Notes a cancelled attempt, and returns whether it counts as a failure of the server.
  ///
  /// Otherwise callers with short timeouts of their own would never leave a server that hangs.
  mutating func noteCancellation(at address: String, from start: Instant, to now: Instant) -> Bool {
    let since = self.abandoned[address] ?? start
    self.abandoned[address] = now < since + ClientRouter.firstLimit ? since : nil
    return self.abandoned[address] == nil
  }

  /// Moves the hosts that another group has found silent to the end, as if they had failed this one.
  ///
  /// The group thus stays with its next server when they return, and its local queries do not go back in time.
  mutating func leave(_ silent: Set<String>) {
    guard !silent.isEmpty else { return }
    for address in self.addresses where silent.contains(address) {
      self.note(failureOf: address, preferring: [])
    }
  }

  /// Moves a server that has failed to the end, and those that it has named to the front.
  mutating func note(failureOf address: String, preferring others: [String]) {
    // One that has named others works, and behind a balancer the next call may reach one of them.
    if others.isEmpty { self.sessions[address] = nil }
    if self.leader == address { self.leader = nil }
    let own = self.addresses.filter { $0 == address && !others.contains($0) }
    self.addresses = others + self.addresses.filter { $0 != address && !others.contains($0) } + own
  }
}
