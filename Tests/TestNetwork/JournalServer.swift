package import Raft
package import RaftStoreTesting
import TestPace
import Testing

/// A node with a ``Journal`` behind a port of some transport.
package protocol JournalServer: Sendable {
  var node: RaftNode<Journal> { get }
  var member: Member { get }
  func connection(to member: Member) -> any PeerConnection
  func stop() async
}

private let sharedClock = {
  let clock = PatientClock()
  Task { await clock.run() }
  return clock
}()

extension JournalServer {
  package static var configuration: Configuration {
    var configuration = Configuration()
    configuration.heartbeatInterval = .milliseconds(50)
    configuration.electionTimeoutMin = .milliseconds(500)
    configuration.electionTimeoutMax = .milliseconds(1000)
    configuration.readTimeout = .seconds(2)
    // In real time, and for a machine that is busy with other tests.
    configuration.appendTimeout = .seconds(10)
    return configuration
  }

  package static var limit: Duration { .seconds(20).patient }

  /// The nodes' clock; it waits while the machine is busy with other tests.
  package static var clock: PatientClock { sharedClock }

  /// Waits for the node's recovery, during which it rejects messages as busy.
  package func waitUntilServing() async {
    // This request has no effect, and waits for the core's first turn.
    try? await self.node.allowLogReversion(of: self.node.id)
  }

  /// Waits until this server has applied the leader's whole log, and returns its lines.
  package func lines(caughtUpWith leader: RaftNode<Journal>) async throws -> [String] {
    let last = try #require(leader.metrics.lastLogID)
    try await self.node.wait(for: .applied(atLeast: last.index), within: Self.limit)
    return try await self.node.read { $0.lines }
  }
}

/// Bootstraps a cluster of all servers; the first one leads it.
package func found<Server: JournalServer>(_ servers: [Server]) async throws -> RaftNode<Journal> {
  let leader = servers[0].node
  try await leader.bootstrap(with: servers.map(\.member))
  // Only the founder has a membership, so no other campaigns before it leads.
  _ = try await leader.wait(for: .servingLeader, within: Server.limit)
  return leader
}

/// Checks that another server accepts writes after the leader has stopped.
package func expectFailover<Server: JournalServer>(_ servers: [Server]) async throws {
  let leader = try await found(servers)
  _ = try await leader.write("1")
  await servers[0].stop()
  let successor = try await withThrowingTaskGroup(of: NodeID?.self) { group in
    for server in servers.dropFirst() {
      let node = server.node
      group.addTask {
        (try? await node.wait(for: .servingLeader, within: Server.limit))?.id
      }
    }
    let first = try await group.next() ?? nil
    group.cancelAll()
    return first
  }
  let node = try #require(servers.dropFirst().first { $0.node.id == successor }).node
  #expect(try await node.write("2") == 2)
}

/// Checks that the second server rejects requests for another cluster or node.
package func expectMisdirectedVotesRejected<Server: JournalServer>(_ servers: [Server]) async throws
{
  for server in servers {
    // Each is a cluster of its own.
    try await server.node.bootstrap(with: [server.member])
    _ = try await server.node.wait(for: .servingLeader, within: Server.limit)
  }
  let clusters = try servers.map { try #require($0.node.metrics.cluster) }
  let connection = servers[0].connection(to: servers[1].member)
  let request = VoteRequest(vote: .initial, lastLogID: nil)
  await #expect(
    throws: TransportError.refused(.wrongCluster(theirs: clusters[0], ours: clusters[1]))
  ) {
    try await connection.vote(
      request, contact: Contact(cluster: clusters[0], sender: 1, receiver: 2),
      within: Server.limit)
  }
  let contact = Contact(cluster: clusters[1], sender: 1, receiver: 3)
  let wrongNode = TransportError.refused(.wrongNode(meant: 3, reached: 2))
  await #expect(throws: wrongNode) {
    try await connection.vote(request, contact: contact, within: Server.limit)
  }
  await #expect(throws: wrongNode) {
    try await connection.preVote(request, contact: contact, within: Server.limit)
  }
  connection.close()
}
