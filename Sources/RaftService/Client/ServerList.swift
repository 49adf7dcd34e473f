import Raft
import RaftCluster

/// The servers and the cluster that a client knows, which are the same for all its groups.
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

  /// What each ``GroupRoute`` takes over.
  struct Members {
    var addresses: [String]
    /// The ID of the cluster.
    var cluster: String?
    /// It grows when the set of addresses or the cluster changes.
    var revision: Int = 0
  }

  /// How often an idle client asks for the members.
  static let idleInterval = Duration.seconds(10)

  /// The given servers, which are never forgotten.
  private let peers: [String]
  private(set) var members: Members
  /// When a request has last greeted a server.
  private var greetedAt: Instant?
  /// The cluster of the first server that has accepted the client.
  private(set) var cluster: KnownCluster?
  private var reached: Set<String> = []
  /// When each unproven address that is slow or silent was last greeted.
  private var slow: [String: Instant] = [:]
  /// The hosts that have not responded to their last greeting, which all groups try last.
  ///
  /// Otherwise each of thousands of groups would wait for the same host that hangs.
  private(set) var silent: Set<String> = []

  init(_ peers: [String]) {
    self.peers = peers
    self.members = Members(addresses: peers)
  }

  /// Whether no server has named this address as its own, so that it may be that of a balancer.
  func mayBeBalancer(_ address: String) -> Bool {
    self.peers.contains(address) && self.cluster?.servers.contains(address) != true
  }

  /// Whether a server of the client's cluster has responded to a greeting at this address.
  func hasReached(_ address: String) -> Bool { self.reached.contains(address) }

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
    self.cluster = restore
    self.members.cluster = restore.id
    self.members.revision += 1
    return true
  }

  /// Takes over the servers of a greeting; `false` if it is from another cluster.
  mutating func begin(_ session: Session, with address: String) -> Bool {
    let greeting = session.greeting
    var cluster = self.cluster ?? KnownCluster(greeting.cluster)
    defer { self.cluster = cluster }
    guard cluster.admit(greeting, from: address, at: session.receivedAt) else { return false }
    let former: Members = self.members
    var addresses: [String] = former.addresses.filter {
      self.peers.contains($0) || greeting.servers.contains($0)
    }
    addresses += greeting.servers.filter { !addresses.contains($0) }
    if addresses != former.addresses || cluster.id != former.cluster {
      self.members = Members(
        addresses: addresses, cluster: cluster.id, revision: former.revision + 1)
    }
    self.greetedAt = session.receivedAt
    self.reached = self.reached.union([address]).intersection(addresses)
    self.slow = self.slow.filter { addresses.contains($0.key) }
    self.silent.formIntersection(addresses)
    return true
  }

  /// Those of a route to ask for the members, working members first; none if a request has just asked.
  func addressesToAsk(among addresses: [String], at now: Instant) -> [String] {
    if let greetedAt, now < greetedAt + Self.idleInterval / 2 { return [] }
    let members = addresses.filter {
      self.cluster?.servers.contains($0) == true && !self.isUnproven($0)
    }
    return members + addresses.filter { !members.contains($0) }
  }

  /// Takes over the servers of a greeting that no request has asked for; `false` if it is foreign.
  ///
  /// Such a greeting is no evidence of a restore, which would be stale by the next request.
  mutating func noteMembers(in session: Session, of address: String) -> Bool {
    guard session.greeting.cluster == self.cluster?.id else { return false }
    let greetedAt: Instant? = self.greetedAt
    defer { self.greetedAt = greetedAt }
    return self.begin(session, with: address)
  }

  /// Notes that a server has not responded to a greeting.
  ///
  /// Behind a balancer, the next greeting may reach another server, so only groups that are new try that address last.
  mutating func noteSilence(of address: String) {
    guard self.mayBeBalancer(address) else {
      self.silent.insert(address)
      return
    }
    guard let index = self.members.addresses.firstIndex(of: address) else { return }
    self.members.addresses.append(self.members.addresses.remove(at: index))
  }

  mutating func noteResponse(of address: String) { self.silent.remove(address) }
}
