import Raft
import RaftCluster

/// What a client knows about its cluster and the servers, shared by all of its groups.
///
/// The list starts with the peers that the application has given, and follows the members that
/// greetings report. Learned addresses are dropped when their servers leave, but the given peers
/// are always kept. Only greetings from the client's own cluster change the members; see
/// `KnownCluster`.
///
/// A learned address may be routable only inside the servers' network. It is *unproven* until it
/// has responded, and requests wait only briefly for it.
struct ServerList {
  /// A server's greeting, and when it arrived.
  struct Session {
    let greeting: ClientGreeting
    let receivedAt: Instant

    /// How long the server remembers idempotency keys, or zero if it keeps none.
    var keyLifetime: Duration { .nanoseconds(max(self.greeting.keyLifetime, 0)) }

    /// Returns a lower bound for the server's monotonic clock at the client's time `now`.
    func serverTime(at now: Instant) -> Instant {
      Instant(nanoseconds: self.greeting.now) + (now - self.receivedAt)
    }

    /// Returns the send time of a write in the cluster's time, or `nil` if the server does not
    /// report it.
    func departure(at now: Instant) -> ClientRequest.Departure? {
      guard let run = self.greeting.run, let time = self.greeting.time else { return nil }
      return .init(run: run, time: time + (now - self.receivedAt))
    }

    /// Converts `now` into readings of the client's clock, the server's clock and the cluster's
    /// clock.
    func readings(at now: Instant, of address: String) -> RetryWindow.Readings {
      let age = now - self.receivedAt
      let server = self.greeting.run.map { "\($0)" } ?? address
      var readings: RetryWindow.Readings = [
        .client: .nanoseconds(now.nanoseconds),
        .server(server): .nanoseconds(self.greeting.now) + age,
      ]
      readings[.cluster] = self.greeting.time.map { .nanoseconds($0.nanoseconds) + age }
      return readings
    }
  }

  /// The part of the list that each ``GroupRoute`` copies.
  struct Members {
    var addresses: [String]
    /// The ID of the cluster.
    var cluster: String?
    /// A counter that increases when the set of addresses or the cluster changes.
    var revision: Int = 0
  }

  /// How often an idle client asks for the members.
  static let idleInterval = Duration.seconds(10)

  /// The addresses that the application has given, which are never dropped.
  private let peers: [String]
  private(set) var members: Members
  /// When a request last greeted a server successfully.
  private var greetedAt: Instant?
  /// The cluster of the first server that has accepted the client.
  private(set) var cluster: KnownCluster?
  /// The addresses at which the client's cluster has responded to a greeting.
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

  /// Returns whether an address may be a load balancer: it is a given peer, but not a member's
  /// address.
  func mayBeBalancer(_ address: String) -> Bool {
    self.peers.contains(address) && self.cluster?.servers.contains(address) != true
  }

  /// Whether a server of the client's cluster has responded to a greeting at this address.
  func hasReached(_ address: String) -> Bool { self.reached.contains(address) }

  /// Returns whether the client learned an address from a server and has never reached it.
  func isUnproven(_ address: String) -> Bool {
    !self.peers.contains(address) && !self.reached.contains(address)
  }

  /// Records that a request timed out while it waited for an unproven address.
  mutating func noteSlow(_ address: String, at now: Instant) { self.slow[address] = now }

  /// Decides whether to greet an unproven address now, and whether the request waits for the
  /// response.
  ///
  /// Once the address has been slow, it is greeted only in the background, and at most once per
  /// `ClientRouter.firstLimit`.
  mutating func plan(for address: String, at now: Instant) -> (greets: Bool, waits: Bool) {
    guard let last = self.slow[address] else { return (true, true) }
    guard last + ClientRouter.firstLimit <= now else { return (false, false) }
    self.slow[address] = now
    return (true, false)
  }

  /// Switches to the restored cluster that has replaced the client's own.
  ///
  /// Returns `false` if there is not enough evidence of a restore.
  mutating func followRestore(at now: Instant) -> Bool {
    guard let restore = self.cluster?.restore(at: now) else { return false }
    self.cluster = restore
    self.members.cluster = restore.id
    self.members.revision += 1
    return true
  }

  /// Adopts the servers that a greeting lists, or returns `false` if it is from another cluster.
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

  /// Returns the addresses to ask for the member list, with proven members first.
  ///
  /// The result is empty if a request has greeted a server recently.
  func addressesToAsk(among addresses: [String], at now: Instant) -> [String] {
    if let greetedAt, now < greetedAt + Self.idleInterval / 2 { return [] }
    let members = addresses.filter {
      self.cluster?.servers.contains($0) == true && !self.isUnproven($0)
    }
    return members + addresses.filter { !members.contains($0) }
  }

  /// Adopts the servers from a background greeting, or returns `false` if it is from another
  /// cluster.
  ///
  /// Such a greeting does not count as evidence of a restore, because that evidence could be stale
  /// by the next request.
  mutating func noteMembers(in session: Session, of address: String) -> Bool {
    guard session.greeting.cluster == self.cluster?.id else { return false }
    let greetedAt: Instant? = self.greetedAt
    defer { self.greetedAt = greetedAt }
    return self.begin(session, with: address)
  }

  /// Records that a server has not responded to a greeting.
  ///
  /// At a possible load balancer, the next greeting may reach another server. Such an address only
  /// moves to the end of the list, which affects the routes that are created later.
  mutating func noteSilence(of address: String) {
    guard self.mayBeBalancer(address) else {
      self.silent.insert(address)
      return
    }
    guard let index = self.members.addresses.firstIndex(of: address) else { return }
    self.members.addresses.append(self.members.addresses.remove(at: index))
  }

  /// Records that a host responds again.
  mutating func noteResponse(of address: String) { self.silent.remove(address) }
}
