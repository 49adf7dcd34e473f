import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import SensorFleetModel

/// How a server gets into its fleet, and how its fleet finds it again at another address.
extension FleetNode {
  /// Another fleet that has this server as a member.
  struct Claim: Sendable {
    let fleet: String
    /// The API address of its leader.
    let leader: String
  }

  private static let joinTimeout: Duration = .seconds(45)
  /// How long a founder waits for the claim of another fleet: longer than a leader pauses before it
  /// sends to a lost member again.
  private static let claimTime: Duration = .milliseconds(1500)
  /// How long one server may take to pass new addresses on.
  private static let announcementTimeout: Duration = .seconds(5)

  /// Founds a cluster or joins one, if the server belongs to none yet.
  func enter(
    _ options: ServeOptions, _ logger: NodeLogger
  ) async throws(Failure) {
    guard let isInitialized = try? await self.node.isInitialized, !isInitialized else {
      return try await self.checkFleet(options)
    }
    switch options.entrance {
    case .known: return
    case .founds: try await self.found()
    case .joins(let address): try await self.join(at: address, logger)
    }
  }

  // MARK: Founding

  private func found() async throws(Failure) {
    if let claim = await self.claim.value(within: Self.claimTime) {
      throw self.rejection(of: claim, hasFounded: false)
    }
    if Task.isCancelled { return }
    do throws(BootstrapError) {
      try await self.node.bootstrap(with: [self.member])
    } catch {
      throw Failure(.failed, "the cluster could not be bootstrapped: \(error)")
    }
  }

  private func rejection(of claim: Claim, hasFounded: Bool) -> Failure {
    Failure(
      .unusable,
      "server \(self.id) is a member of the fleet '\(claim.fleet)', whose data is not in "
        + "\(self.data): it will not bootstrap a second fleet. To bring it back, "
        + (hasFounded ? "empty that directory, and " : "")
        + "start it with --join \(claim.leader) instead of --found")
  }

  /// Handles the claim of a fleet that has this server as a member, but misses its data.
  ///
  /// A claim may come after the founding. It then ends a server whose own fleet is still empty.
  func receive(_ claim: Claim) {
    self.claim.fulfill(claim)
    let own = self.host.configuration
    guard !own.name.isEmpty, own.name != claim.fleet, own.shards.isEmpty,
      own.servers.allSatisfy({ $0.id == self.id })
    else { return }
    self.end.fulfill(.failure(self.rejection(of: claim, hasFounded: true)))
  }

  // MARK: Joining

  /// Checks that the directory belongs to the fleet of the server in `--join`.
  private func checkFleet(_ options: ServeOptions) async throws(Failure) {
    let own = self.identity.fleet
    guard case .joins(let address) = options.entrance, !own.isEmpty,
      let response = try? await self.http.send(
        HTTPRequest(.get, "/configuration"), to: address, within: .seconds(5)),
      let document = try? JSONDocument(response.body),
      let name = try? document.root["name"].string(), !name.isEmpty, name != own
    else { return }
    throw Failure(
      .unusable,
      "the directory \(self.data) belongs to the fleet '\(own)', and \(address) to '\(name)': "
        + "correct --data or --join")
  }

  /// The request to become a voter, or to be reached at other addresses as a member.
  private func joinRequest(isMember: Bool) -> HTTPRequest {
    let body: JSON = [
      "id": .number(JSONNumber(self.id.rawValue)), "raft_addr": .string(self.member.address),
      "api_addr": .string(self.apiAddress), "is_member": .bool(isMember),
    ]
    return HTTPRequest(.post, "/join", body: body.bytes(), repetition: .harmful)
  }

  private func join(
    at address: SocketAddress, _ logger: NodeLogger
  ) async throws(Failure) {
    let deadline = SteadyClock.now + Self.joinTimeout
    var last = "no response" {
      didSet { if last != oldValue { logger.log(.info, "waiting to join", ["reason": last]) } }
    }
    while SteadyClock.now < deadline, !Task.isCancelled {
      do {
        let response = try await self.http.send(
          self.joinRequest(isMember: false), to: address, within: Self.joinTimeout)
        if response.status == .ok { return }
        last = response.text.trimmed
      } catch {
        last = "\(error)"
      }
      try? await ContinuousClock().sleep(for: .milliseconds(200))
    }
    if Task.isCancelled { return }
    throw Failure(.failed, "\(address) does not take this server in: \(last)")
  }

  // MARK: New addresses

  /// Makes sure that the other members reach this server, so that it gets the log.
  ///
  /// A server that was started at other addresses gives these to the leader.
  ///
  /// - Throws: ``LeaderError`` if the server does not get the log, or no other server passes its
  ///   addresses on.
  func makeReachable() async throws(LeaderError) {
    guard let known = self.node.member(self.member.id) else { return }
    let isFound = known.isReached(as: self.member)
    if isFound, await self.getsLog() { return }
    if self.node.isLeader { return try await self.readdress(self.member) }
    var last = "no other server is known"
    for address in self.otherAddresses {
      do {
        let response = try await self.http.send(
          self.joinRequest(isMember: true), to: address, within: Self.announcementTimeout)
        guard response.status == .ok else {
          last = response.text.trimmed
          continue
        }
        try response.checkForRejection()
        guard await self.getsLog() else {
          throw LeaderError("this server does not get the log yet")
        }
        return
      } catch let error as ClientError {
        return self.depart(reported: error.description)
      } catch {
        last = "\(error)"
      }
    }
    throw LeaderError("this server does not get the log: \(last)")
  }

  /// Whether this server has got the log since its start; waits a second for it.
  private func getsLog() async -> Bool {
    if self.hasLog.withLock({ $0 }) { return true }
    guard (try? await self.node.wait(for: .anyLeader, within: .seconds(1))) != nil else {
      return false
    }
    if !self.node.isLeader {
      guard (try? await self.node.waitForRecovery(within: .seconds(1))) != nil else { return false }
    }
    self.hasLog.withLock { $0 = true }
    return true
  }

  /// The API addresses of the other members, as this server's log has them.
  private var otherAddresses: [SocketAddress] {
    let members = self.node.metrics.effectiveMembership.membership?.members ?? []
    return members.filter { $0.id != self.member.id }.compactMap { member in
      member.metadata[NodeInfo.apiKey].flatMap { try? SocketAddress(parsing: $0) }
    }
  }

  /// Gives a member its new addresses, if this server leads.
  func readdress(_ member: Member) async throws(LeaderError) {
    guard var known = self.node.member(member.id) else {
      throw LeaderError("server \(member.id) is not a member")
    }
    guard !known.isReached(as: member) else { return }
    known.address = member.address
    known.metadata.merge(member.metadata) { _, new in new }
    do throws(MembershipChangeError) {
      try await self.node.changeMembership(.updateMembers([known]))
    } catch {
      throw LeaderError("\(error)")
    }
  }
}

extension Member {
  /// Whether both descriptions have the same addresses.
  fileprivate func isReached(as other: Member) -> Bool {
    self.address == other.address
      && self.metadata[NodeInfo.apiKey] == other.metadata[NodeInfo.apiKey]
  }
}
