import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftJSON
import RaftService
import SensorFleetModel

/// Keeps the members of the log's cluster in step with the servers of the fleet.
///
/// A server that leaves becomes a member without a vote at once, since a server that may go away at
/// any moment must not be needed for a majority. It gives up its membership with its last shard. If it
/// is lost before, the leader removes it.
extension FleetNode {
  private static let memberInterval: Duration = .milliseconds(300)
  /// How long a new member may take to become a server of the fleet.
  private static let registrationTime: Duration = .seconds(20)
  private static let changeTimeout: Duration = .seconds(5)
  private static let claimTimeout: Duration = .milliseconds(500)
  /// How long a server must see itself removed before it believes it: one that is taken in again
  /// meets its former removal in the log.
  private static let departureTime: Duration = .seconds(3)

  /// Why this server cannot leave now; `nil` if it can.
  func waitReason(toLeaving id: ServerID) -> FleetRejection? {
    Departure.waitReason(
      to: id, in: self.host.configuration,
      voters: self.node.voterIDs.map { ServerID($0.rawValue) })
  }

  /// Performs the leader's duties whenever this server leads; returns when the node stops.
  func maintainMembers() async {
    await self.node.whileLeading { leadership in
      var strangers: [ServerID: Duration] = [:]
      while !Task.isCancelled {
        try? await ContinuousClock().sleep(for: Self.memberInterval)
        // A new leader may not have read the configuration yet.
        guard !self.host.configuration.name.isEmpty else { continue }
        await self.releaseLeavingServers(under: leadership)
        await self.removeStrangers(&strangers)
        await self.claimReplacedServers()
      }
    }
  }

  /// Takes the vote from servers that leave, and removes those that hold nothing any more.
  private func releaseLeavingServers(under leadership: RaftNode<FleetMachine>.Leadership) async {
    let fleet = self.host.configuration
    for server in fleet.servers where server.state == .leaving {
      let id = NodeID(server.id.rawValue)
      guard self.node.voterIDs.contains(id), self.waitReason(toLeaving: server.id) == nil else {
        continue
      }
      if server.id == self.id {
        // The next leader takes the vote: the log then has no pause without a leader.
        _ = try? await leadership.transferLeadership()
        return
      }
      _ = try? await self.server.release(id, keepingAsLearner: true, within: Self.changeTimeout)
    }
    for id in self.node.learnerIDs where self.node.member(id)?.isPromotedWhenCaughtUp == false {
      switch fleet.server(ServerID(id.rawValue))?.state {
      case nil: _ = try? await self.server.release(id, within: Self.changeTimeout)
      // It was lost while it left, and has come back.
      case .inService: _ = try? await leadership.write(.leave(ServerID(id.rawValue)))
      case .joining, .leaving, .failed: break
      }
    }
  }

  /// Removes voters that have long been no servers of the fleet: they left under a leader of an older
  /// version, or were lost on their way out.
  ///
  /// A server that joins is a voter, too, for a moment before it is registered.
  ///
  /// - Parameter strangers: Since when this leader has seen each of them.
  private func removeStrangers(_ strangers: inout [ServerID: Duration]) async {
    let fleet = self.host.configuration
    let now = SteadyClock.now
    let present = self.node.voterIDs.map { ServerID($0.rawValue) }
      .filter { $0 != self.id && fleet.server($0) == nil }
    strangers = Dictionary(uniqueKeysWithValues: present.map { ($0, strangers[$0] ?? now) })
    for (server, since) in strangers
    where now - since > Self.registrationTime && self.waitReason(toLeaving: server) == nil {
      _ = try? await self.server.release(NodeID(server.rawValue), within: Self.changeTimeout)
    }
  }

  /// Notifies members that run without the data that the log relies on of the fleet they belong to.
  ///
  /// A founder with an empty directory would found a second fleet otherwise.
  private func claimReplacedServers() async {
    let fleet = self.host.configuration
    for id in self.node.metrics.replaced {
      guard let address = self.address(of: ServerID(id.rawValue)) else { continue }
      let claim: JSON = [
        "server": .number(JSONNumber(id.rawValue)), "fleet": .string(fleet.name),
        "leader": .string(self.apiAddress),
      ]
      _ = try? await self.http.send(
        HTTPRequest(.post, "/claim", body: claim.bytes()), to: address, within: Self.claimTimeout)
    }
  }

  // MARK: The end of this server's membership

  /// Gives up the membership, since others have taken over all shards of this server.
  func part() async throws(LeaderError) {
    guard self.node.isLeader else {
      _ = try await self.askLeader("/leader/part?server=\(self.id)", [])
      return
    }
    // Another leader removes this one: the log then has no pause without a leader.
    do throws(TransferError) {
      try await self.node.transferLeadership()
    } catch {
      throw LeaderError("\(error)")
    }
  }

  /// Ends this server if it has left the fleet; returns whether it has.
  func departIfRemoved() async -> Bool {
    let id = self.member.id
    let isMember = WaitCondition("a membership with this server") { metrics in
      metrics.removedAt == nil && metrics.effectiveMembership.membership?.member(id) != nil
    }
    let metrics = self.node.metrics
    // One that others have relieved of its shards expects it.
    let isRelieved = self.host.state.withLock { state in
      state.starts != nil && state.configuration.server(self.id) == nil
    }
    guard let membership = metrics.effectiveMembership.membership,
      metrics.removedAt != nil || membership.member(id) == nil,
      (try? await self.node.wait(for: isMember, within: isRelieved ? .zero : Self.departureTime))
        == nil,
      !Task.isCancelled, self.node.metrics.failure == nil
    else { return false }
    self.depart(reported: FleetRejection.hasLeft(self.id).description)
    return true
  }

  /// Ends this server: with an error if it was started after it had left.
  func depart(reported reason: String) {
    let hasServed = self.host.state.withLock { $0.starts != nil }
    self.end.fulfill(
      hasServed
        ? .success(()) : .failure(Failure(.unusable, "\(reason); \(self.data) is of no more use")))
  }
}
