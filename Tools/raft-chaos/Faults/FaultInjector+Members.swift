import Raft
import RaftCommandLine
import RaftHTTPTransport
import RaftJSON

/// Changes of the membership while all the rest goes on.
extension FaultInjector {
  private static let votersMin = 3
  private static let membersMax = 6
  /// How long one change is asked for.
  private static let timeout: Duration = .seconds(8)

  func change(_ kind: FaultKind, _ random: inout SeededGenerator) async throws(Failure) {
    guard let membership = await self.membership() else { return }
    let learners = membership.members.map(\.id).filter { !membership.isVoter($0) }
    let hasRoom = membership.members.count < Self.membersMax
    switch kind {
    case .learnerAdded where hasRoom:
      let server = try await self.cluster.add()
      await self.attempt(kind, server, "/add-learner", Self.description(of: server))
    case .serverJoined where self.cluster.servers.count < Self.membersMax:
      self.note(kind, "server \(try await self.cluster.add().id)")
    case .learnerPromoted:
      guard let id = learners.randomElement(using: &random), let server = self.cluster.server(id)
      else { return }
      await self.attempt(kind, server, "/join", Self.description(of: server))
    case .memberRemoved where membership.voters.count > Self.votersMin:
      guard let victim = await self.victim(of: membership, &random) else { return }
      defer { self.cluster.release([victim]) }
      await self.remove(victim, kind)
    case .memberReplaced where hasRoom:
      guard let victim = await self.victim(of: membership, &random) else { return }
      defer { self.cluster.release([victim]) }
      let server = try await self.cluster.add()
      guard
        await self.cluster.client.administer(
          "/join", Self.description(of: server), within: Self.timeout)
      else { return self.report("server \(server.id) is not let in for \(victim.id)") }
      await self.remove(victim, kind)
    case .leaderTransferred:
      guard let id = membership.voters.randomElement(using: &random) else { return }
      let number = JSON.number(JSONNumber(id.rawValue))
      if await self.cluster.client.administer(
        "/transfer-leader", ["to": number], within: .seconds(2))
      {
        self.note(kind, "to server \(id)")
      }
    default:
      return
    }
  }

  /// A voter that can be taken out: one that is rebuilt would ask to be let in again.
  private func victim(
    of membership: Membership, _ random: inout SeededGenerator
  ) async -> ChaosServer? {
    await self.cluster.claim(&random) { membership.isVoter($0.id) && $0.flips.isEmpty }
  }

  private func attempt(
    _ kind: FaultKind, _ server: ChaosServer, _ path: String, _ body: JSON
  ) async {
    if await self.cluster.client.administer(path, body, within: Self.timeout) {
      self.note(kind, "server \(server.id)")
    } else {
      self.report("server \(server.id) waits in vain: \(kind.rawValue)")
    }
  }

  private func remove(_ server: ChaosServer, _ kind: FaultKind) async {
    let body: JSON = ["node_id": .number(JSONNumber(server.id.rawValue))]
    guard await self.cluster.client.administer("/leave", body, within: Self.timeout) else {
      return self.report("server \(server.id) stays: \(kind.rawValue)")
    }
    await server.retire()
    self.cluster.client.setServers(self.cluster.servers.map(\.location.api))
    self.note(kind, "server \(server.id)")
  }

  private func membership() async -> Membership? {
    guard let leader = await self.cluster.leader() else { return nil }
    return await self.cluster.client.metrics(of: leader.location.api)?
      .committedMembership.membership
  }

  private static func description(of server: ChaosServer) -> JSON {
    [
      "node_id": .number(JSONNumber(server.id.rawValue)),
      "api_addr": .string("\(server.location.api)"),
      "raft_addr": .string("\(server.location.raft)"),
    ]
  }
}
