import Raft
import RaftCluster

/// The servers that a client knows, in the order in which it tries them.
struct ServerList {
  /// A server's greeting, and when it arrived.
  struct Session {
    let greeting: ClientGreeting
    let receivedAt: Instant

    var keyLifetime: Duration { .nanoseconds(max(self.greeting.keyLifetime, 0)) }

    /// A time that the server's clock has certainly reached.
    func serverTime(at now: Instant) -> Instant {
      Instant(nanoseconds: self.greeting.now) + (now - self.receivedAt)
    }

    func departure(at now: Instant) -> ClientRequest.Departure? {
      guard let run = self.greeting.run, let time = self.greeting.time else { return nil }
      return .init(run: run, time: time + (now - self.receivedAt))
    }

    /// An instant on the client's clock, and on those of the greeting.
    func readings(at now: Instant, of address: String) -> RetryWindow.Readings {
      let (age, server) = (now - self.receivedAt, self.greeting.run.map { "\($0)" } ?? address)
      var readings: RetryWindow.Readings = [
        .client: .nanoseconds(now.nanoseconds),
        .server(server): .nanoseconds(self.greeting.now) + age,
      ]
      readings[.cluster] = self.greeting.time.map { .nanoseconds($0.nanoseconds) + age }
      return readings
    }
  }

  /// After this time a server is greeted again, since clocks drift and members change.
  private static let sessionLifetime = Duration.seconds(30)
  /// The same for queries, whose replies do not tell of a new leader.
  private static let querySessionLifetime = Duration.seconds(3)
  private static let probeInterval = Duration.seconds(5)
  /// How often an idle client asks for the members.
  static let idleInterval = Duration.seconds(10)

  /// The given servers, which are never forgotten.
  private let peers: [String]
  private(set) var addresses: [String]
  private var sessions: [String: Session] = [:]
  /// The cluster of the first server that has accepted the client.
  private(set) var cluster: KnownCluster?
  private var reached: Set<String> = []
  /// When each unproven address that is slow or silent was last greeted.
  private var slow: [String: Instant] = [:]
  /// The leader, if it has responded to a greeting; writes and local queries go there first.
  private(set) var leader: String?
  /// When each server was last greeted because another had named it as the leader.
  private var probes: [String: Instant] = [:]

  /// Since when callers have cancelled all attempts at each server.
  private var abandoned: [String: Instant] = [:]

  init(_ peers: [String]) { (self.peers, self.addresses) = (peers, peers) }

  func session(with address: String, isForQuery: Bool, at now: Instant) -> Session? {
    let lifetime = isForQuery ? Self.querySessionLifetime : Self.sessionLifetime
    return self.sessions[address].flatMap { now < $0.receivedAt + lifetime ? $0 : nil }
  }

  /// Whether no server has named this address as its own, so that it may be that of a balancer.
  func mayBeBalancer(_ address: String) -> Bool {
    self.peers.contains(address) && self.cluster?.servers.contains(address) != true
  }

  /// Whether the client has been told the address, and has never reached it.
  func isUnproven(_ address: String) -> Bool {
    !self.peers.contains(address) && !self.reached.contains(address)
  }

  /// Notes that an unproven address has let a request wait in vain.
  mutating func noteSlow(_ address: String, at now: Instant) { self.slow[address] = now }

  /// Whether to greet an unproven address now, and whether to wait for that.
  mutating func plan(for address: String, at now: Instant) -> (greets: Bool, waits: Bool) {
    guard let last = self.slow[address] else { return (true, true) }
    guard last + ClientRouter.firstLimit <= now else { return (false, false) }
    self.slow[address] = now
    return (true, false)
  }

  /// Turns to the restore that has replaced the client's cluster; `false` if none is evident.
  mutating func followRestore(at now: Instant) -> Bool {
    guard let restore = self.cluster?.restore(at: now) else { return false }
    (self.cluster, self.sessions, self.leader) = (restore, [:], nil)
    return true
  }

  /// Takes over the servers of a greeting; `false` if it is from another cluster.
  mutating func begin(_ session: Session, with address: String) -> Bool {
    let greeting = session.greeting
    var cluster = self.cluster ?? KnownCluster(greeting.cluster)
    defer { self.cluster = cluster }
    guard cluster.admit(greeting, from: address, at: session.receivedAt) else { return false }
    self.addresses.removeAll { !self.peers.contains($0) && !greeting.servers.contains($0) }
    self.addresses += greeting.servers.filter { !self.addresses.contains($0) }
    self.sessions = self.sessions.filter { self.addresses.contains($0.key) }
    self.sessions[address] = session
    self.reached = self.reached.union([address]).intersection(self.addresses)
    self.slow = self.slow.filter { self.addresses.contains($0.key) }
    return true
  }

  /// The servers to ask for the members, working members first; none if a request has just asked.
  func addressesToAsk(at now: Instant) -> [String] {
    guard self.sessions.values.allSatisfy({ $0.receivedAt + Self.idleInterval / 2 <= now }) else {
      return []
    }
    let members = self.addresses.filter {
      self.cluster?.servers.contains($0) == true && !self.isUnproven($0)
    }
    return members + self.addresses.filter { !members.contains($0) }
  }

  /// Takes over the servers of a greeting that no request has asked for; `false` if it is foreign.
  ///
  /// Such a greeting is no evidence of a restore, which would be stale by the next request.
  mutating func noteMembers(in session: Session, of address: String) -> Bool {
    guard session.greeting.cluster == self.cluster?.id else { return false }
    // A request greets a server itself, so that one which has hung since puts no write in doubt.
    let former = self.sessions[address]
    defer { self.sessions[address] = former }
    return self.begin(session, with: address)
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

  /// Moves a server that has failed to the end, and those that it has named to the front.
  mutating func note(failureOf address: String, preferring others: [String]) {
    // One that has named others works, and behind a balancer the next call may reach one of them.
    if others.isEmpty { self.sessions[address] = nil }
    if self.leader == address { self.leader = nil }
    let own = self.addresses.filter { $0 == address && !others.contains($0) }
    self.addresses = others + self.addresses.filter { $0 != address && !others.contains($0) } + own
  }
}
