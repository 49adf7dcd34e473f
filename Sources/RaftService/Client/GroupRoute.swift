import Raft
import RaftCluster

/// The order in which a client tries the servers for one group, or for a cluster without groups.
///
/// The client stays with the first server until that fails, and then moves it to the end. Writes
/// and local queries go to the leader first, once it is known to be reachable. During an overload,
/// an ``OverloadRoute`` has the last word.
///
/// A route holds only the state that differs between groups, so that one group's errors and
/// redirects do not affect another. The set of servers, and which of them are unresponsive, comes
/// from the ``ServerList`` that all groups of the client share.
struct GroupRoute {
  /// How long a greeting stays valid, which is limited because clocks drift and members change.
  private static let sessionLifetime = Duration.seconds(30)
  /// How long a greeting stays valid for queries.
  ///
  /// It is shorter because replies to queries do not report a change of leader.
  private static let querySessionLifetime = Duration.seconds(3)
  /// The minimum time between two probes of the same server.
  private static let probeInterval = Duration.seconds(5)

  /// The servers, in the order in which to try them.
  private(set) var addresses: [String]
  /// The members of the shared list at the last update of this route.
  private var members: ServerList.Members
  /// The last accepted greeting from each address.
  private var sessions: [String: ServerList.Session] = [:]
  /// The leader, if it has responded to a greeting; writes and local queries go there first.
  private(set) var leader: String?
  /// When each server was last greeted in the background.
  private var probes: [String: Instant] = [:]
  /// For each server, the start of the current run of attempts that callers have cancelled.
  private var abandoned: [String: Instant] = [:]
  /// `nil` unless requests have lately been rejected because they came too fast.
  var overload: OverloadRoute?

  init(_ members: ServerList.Members) {
    self.members = members
    self.addresses = members.addresses
  }

  /// Returns the session with a server, or `nil` if there is none or it has expired.
  func session(with address: String, isForQuery: Bool, at now: Instant) -> ServerList.Session? {
    let lifetime = isForQuery ? Self.querySessionLifetime : Self.sessionLifetime
    return self.sessions[address].flatMap { now < $0.receivedAt + lifetime ? $0 : nil }
  }

  /// Adopts a newer revision of the shared member list, and returns whether there was one.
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

  /// Stores a session whose greeting the shared list has accepted.
  mutating func begin(_ session: ServerList.Session, with address: String) {
    self.keepOnlyMembers()
    self.sessions[address] = session
    self.overload?.avoided.remove(address)
  }

  /// Drops the servers that have left or that only a redirect has named, and appends the new ones.
  private mutating func keepOnlyMembers() {
    let known: [String] = self.members.addresses
    self.addresses.removeAll { !known.contains($0) }
    self.addresses += known.filter { !self.addresses.contains($0) }
    self.sessions = self.sessions.filter { known.contains($0.key) }
  }

  /// Returns whether to greet a reported leader or an avoided server now, and records the probe if so.
  ///
  /// Probes are rate-limited because the client may be unable to reach that server.
  mutating func shouldProbe(_ address: String, at now: Instant) -> Bool {
    self.probes = self.probes.filter { now < $0.value + Self.probeInterval }
    guard self.addresses.contains(address), self.probes[address] == nil else { return false }
    self.probes[address] = now
    return true
  }

  /// Records that a reported leader has responded to a greeting.
  mutating func noteReached(leader address: String) { self.leader = address }

  /// Records that a server has returned a result, which ends its run of cancelled attempts.
  mutating func noteResult(of address: String) {
    if !self.abandoned.isEmpty { self.abandoned[address] = nil }
  }

  /// Records that a server, or the client itself, has rejected a request because too many came.
  mutating func noteOverload(at now: Instant) {
    self.overload = self.overload ?? OverloadRoute(at: now)
    self.overload?.noteRejection(at: now)
  }

  /// Records a cancelled attempt, and returns whether it counts as a failure of the server.
  ///
  /// It counts once cancellations without a result span `ClientRouter.firstLimit`. Otherwise,
  /// callers with short timeouts of their own would never leave a server that hangs.
  mutating func noteCancellation(at address: String, from start: Instant, to now: Instant) -> Bool {
    let since = self.abandoned[address] ?? start
    self.abandoned[address] = now < since + ClientRouter.firstLimit ? since : nil
    return self.abandoned[address] == nil
  }

  /// Moves unresponsive hosts to the end, even if it was another group that found them so.
  ///
  /// The new order is permanent. The group stays with its next server when those hosts return, so
  /// its local queries do not go back in time.
  mutating func leave(_ silent: Set<String>) {
    guard !silent.isEmpty else { return }
    for address in self.addresses where silent.contains(address) {
      self.note(failureOf: address, preferring: [])
    }
  }

  /// Moves a failed server to the end, and the servers to which it redirected to the front.
  mutating func note(failureOf address: String, preferring others: [String]) {
    // A server that redirects is working, so keep its session. Behind a load balancer, the next
    // call to the same address may reach the right server.
    if others.isEmpty { self.sessions[address] = nil }
    if self.leader == address { self.leader = nil }
    let own = self.addresses.filter { $0 == address && !others.contains($0) }
    self.addresses = others + self.addresses.filter { $0 != address && !others.contains($0) } + own
  }
}
