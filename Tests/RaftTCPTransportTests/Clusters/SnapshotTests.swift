import Raft
import TestNetwork
import TestPace
import Testing

@testable import RaftTCPTransport

@Suite("Snapshots over TCP", .realTime, .serialized, .timeLimit(.minutes(10)))
struct SnapshotTests {
  private static var configuration: Configuration {
    var configuration = RaftServer.configuration
    configuration.snapshotAfter = 20
    configuration.entriesKept = 0
    configuration.appendBytesMax = 20_000
    return configuration
  }

  /// Half a megabyte, which frames of 64 KiB carry in twenty pieces.
  private static let commands = (0..<50).map {
    "\($0) " + String(repeating: "x", count: 10_000)
  }
  private static let frameBytesMax = 64 << 10

  /// Founds a cluster of one server whose log has begun to forget.
  private static func foundAlone(_ server: RaftServer) async throws -> RaftNode<Journal> {
    let leader = server.node
    try await leader.bootstrap(with: [server.member])
    for command in Self.commands { _ = try await leader.write(command) }
    _ = try await leader.wait(for: .purged(atLeast: 20), within: RaftServer.limit)
    return leader
  }

  private static func catchUp(_ server: RaftServer, _ leader: RaftNode<Journal>) async throws {
    _ = try await leader.write("last")
    #expect(try await server.lines(caughtUpWith: leader) == Self.commands + ["last"])
    #expect(server.node.metrics.snapshot != nil)
  }

  @Test("A learner that comes late gets a snapshot in pieces, and then the log behind it")
  func lateLearner() async throws {
    let change: @Sendable (NodeID, inout TCPTransport.Configuration) -> Void = {
      $1.messageBytesMax = Self.frameBytesMax
    }
    try await withServers(2, Self.configuration, over: change) { servers in
      let leader = try await Self.foundAlone(servers[0])
      try await leader.addLearner(servers[1].member)
      try await Self.catchUp(servers[1], leader)
    }
  }

  @Test("A snapshot goes on where it was when its connection breaks")
  func resumed() async throws {
    try await withServers(2, Self.configuration) {
      $1.messageBytesMax = Self.frameBytesMax
    } _: { servers in
      let leader = try await Self.foundAlone(servers[0])
      // No connection carries more than a fifth of the snapshot.
      let relay = try await Relay(
        to: servers[1].member.address, on: servers[0].loop, cutAfter: 100_000)
      try await leader.addLearner(Member(id: 2, address: relay.address))
      try await Self.catchUp(servers[1], leader)
      #expect(relay.cutCount >= 4)
      #expect(servers[0].transport.troubleCount >= 4)
    }
  }

  @Test("A snapshot without content arrives")
  func empty() async throws {
    try await withServers(1) { servers in
      let leader = try await found(servers)
      let cluster = leader.metrics.cluster
      let connection = servers[0].transport.connection(to: servers[0].member)
      let vote = Vote(leader: LeaderID(term: 1000, node: 2), isCommitted: true)
      let logID = LogID(leader: vote.leader, index: 100)
      let membership = try Membership(voters: [
        servers[0].member, Member(id: 2, address: "127.0.0.1:9"),
      ])
      let response = try await connection.installSnapshot(
        SnapshotRequest(
          contact: Contact(cluster: cluster, sender: 2, receiver: 1), vote: vote,
          snapshot: SnapshotMeta(
            lastLogID: logID, membership: LoggedMembership(logID: logID, membership: membership)),
          content: PieceReader([])),
        within: RaftServer.limit)
      #expect(response.vote == vote)
      #expect(try await servers[0].node.read(.local) { $0.lines } == [])
      connection.close()
    }
  }
}
