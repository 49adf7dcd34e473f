package import Raft
import RaftSessions

extension Formation {
  private static var joinCall: String { "join" }

  /// Asks the leader to make the server a voter; returns the reason if it is none yet.
  func ask(_ leader: Member, toAdd member: Member) async -> ClusterError? {
    do throws(TransportError) {
      return try await self.caller.call(
        Self.joinCall, with: member, at: leader.address, member: leader.id,
        within: Self.timeout * 3)
    } catch {
      return ClusterError(.unavailable, "the leader \(leader): \(error)")
    }
  }

  func respondToJoin(_ request: ServiceRequest) async throws -> [UInt8]? {
    guard request.name == Self.joinCall else { return nil }
    let member: Member = try request.body.decoded()
    guard request.sender ?? member.id == member.id else {
      throw ClusterError(.invalid, "the certificate does not name node \(member.id)")
    }
    return [UInt8](encoding: await self.add(member))
  }

  /// Adds a server as a learner that will be promoted, in place of a former incarnation.
  private func add(_ member: Member) async -> ClusterError? {
    guard self.node.isLeader, let own = await self.greeting(),
      let membership = self.node.metrics.effectiveMembership.membership
    else { return ClusterError(.unavailable, "the leader is changing") }
    let known = membership.member(member.id)
    let responses = await self.greet(
      [member.address] + [known?.address].compactMap { $0 == member.address ? nil : $0 }, own)
    let servers = responses.compactMap { try? $0.result.get().member }
    if case .failure(let error) = responses[0].result {
      return ClusterError(.invalid, "the leader does not reach \(member.address): \(error)")
    }
    // A late request of a lost incarnation must not remove the present one.
    guard servers[0] == member else {
      return ClusterError(.invalid, "another server responds at \(member.address)")
    }
    if let rival = servers.first(where: {
      $0.id == member.id && $0.incarnation != member.incarnation
    }) {
      return ClusterError(.invalid, "the server at \(rival.address) has the node ID \(member.id)")
    }
    if let rival = membership.members.first(where: {
      $0.address == member.address && $0.id != member.id
    }) {
      return ClusterError(
        .invalid, "node \(rival.id) has this address: use that node ID, or remove that member")
    }
    // It is a member, and has not received that entry yet.
    guard known?.incarnation != member.incarnation else { return nil }
    // A late request must not undo the removal of its sender.
    guard (try? responses[0].result.get())?.isJoining == true else {
      return ClusterError(.unavailable, "node \(member.id) has been a member since it asked")
    }
    do throws(MembershipChangeError) {
      try await self.node.addVoter(member, within: .seconds(1))
      return nil
    } catch {
      // The leader promotes it later.
      if case .notCaughtUp = error { return nil }
      return ClusterError(error)
    }
  }

  /// Bootstraps a cluster in such a way that all its members may do the same, at any time.
  ///
  /// Their logs are compatible, because the cluster's ID is derived from the members.
  package func bootstrap(with members: [Member]) async throws(BootstrapError) {
    let others = members.filter { $0.id != self.node.id }.map(\.address)
    guard !others.isEmpty, let own = await self.greeting(), own.canBootstrap else {
      return try await self.node.bootstrap(with: members)
    }
    let names = members.sorted { $0.id < $1.id }.map { "\($0)".lowercased() }.joined(separator: ",")
    let halves = ["high", "low"].map {
      Array("\($0) \(names)".utf8).withUnsafeBytes(Fingerprint.of)
    }
    // A server that lost its disk must not start the cluster again.
    let responses = await self.greet(others, own, within: .milliseconds(500))
    if responses.contains(where: { (try? $0.result.get())?.hasHistory == true }) {
      throw .notAllowed(last: nil, vote: self.node.metrics.vote)
    }
    try await self.node.bootstrap(
      with: members, cluster: ClusterID(high: halves[0], low: halves[1]))
  }
}
