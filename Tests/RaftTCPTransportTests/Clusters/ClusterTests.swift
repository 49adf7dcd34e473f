import Raft
import TestNetwork
import TestPace
import Testing

@testable import RaftTCPTransport

@Suite("Clusters over TCP", .realTime, .serialized, .timeLimit(.minutes(10)))
struct ClusterTests {
  @Test(
    "Three servers elect a leader and apply its writes in the same order",
    arguments: [0, 7] as [UInt64])
  func replication(group: UInt64) async throws {
    try await withServers(3, group: group) { servers in
      let leader = try await found(servers)
      let commands = (0..<200).map { "line \($0)" }
      let places = try await withThrowingTaskGroup(of: (String, Int).self) { group in
        for command in commands {
          group.addTask { (command, try await leader.write(command)) }
        }
        return try await group.reduce(into: [:]) { $0[$1.1] = $1.0 }
      }
      for server in servers {
        let lines = try await server.lines(caughtUpWith: leader)
        #expect(lines.count == commands.count)
        #expect(places.allSatisfy { lines[$0 - 1] == $1 })
      }
    }
  }

  @Test("Followers show what is acknowledged, over frames and over JSON")
  func reads() async throws {
    let change: @Sendable (NodeID, inout TCPTransport.Configuration) -> Void = {
      $1.usesFrames = $0 != 3
    }
    try await withServers(3, over: change) { servers in
      let leader = try await found(servers)
      for count in 1...10 {
        _ = try await leader.write("\(count)")
        for server in servers {
          let consistency: ReadConsistency =
            count.isMultiple(of: 2) ? .linearizable : .linearizable(.lease)
          #expect(try await server.node.read(consistency) { $0.lines.count } == count)
        }
      }
    }
  }

  @Test("A follower that was away gets what it missed")
  func restart() async throws {
    try await withServers(3) { servers in
      let leader = try await found(servers)
      _ = try await leader.write("1")
      let away = servers[2].member.address
      await servers[2].stop()
      _ = try await leader.write("2")
      await servers[0].lines.next(with: away)
      try await servers[2].start()
      #expect(try await servers[2].lines(caughtUpWith: leader) == ["1", "2"])
    }
  }

  @Test("Leadership goes to another server when its leader stops")
  func takeOver() async throws {
    try await withServers(3) { try await expectFailover($0) }
  }

  @Test("A message that reaches the wrong server or cluster is refused as such")
  func wrongServer() async throws {
    try await withServers(2) { servers in
      try await expectMisdirectedVotesRejected(servers)
      let connection = servers[0].connection(to: servers[1].member)
      let request = VoteRequest(vote: .initial, lastLogID: nil)
      var contact = Contact(cluster: servers[1].node.metrics.cluster, sender: 1, receiver: 2)
      contact.group = 7
      await #expect(throws: TransportError.remote("there is no group 7 here")) {
        try await connection.vote(request, contact: contact, within: RaftServer.limit)
      }
      connection.close()
    }
  }

  @Test("A member that speaks JSON alone takes part, and gets frames when a newer one replaces it")
  func mixed() async throws {
    try await withLoop { loop in
      try await withServers(3, over: { $1.usesFrames = $0 != 3 }) { servers in
        let relay = try await Relay(to: servers[2].member.address, on: loop)
        let leader = servers[0].node
        try await leader.bootstrap(
          with: servers.prefix(2).map(\.member) + [Member(id: 3, address: relay.address)])
        _ = try await leader.wait(for: .servingLeader, within: RaftServer.limit)
        await servers[0].lines.next(with: "it does not support frames: messages are sent as JSON")
        let commands = (0..<20).map { "line \($0)" }
        for command in commands { _ = try await leader.write(command) }
        #expect(try await servers[2].lines(caughtUpWith: leader) == commands)

        await servers[2].stop()
        try await servers[2].start()
        await relay.nextUpgrade()
        #expect(try await leader.write("last") == 21)
        #expect(try await servers[2].lines(caughtUpWith: leader) == commands + ["last"])
      }
    }
  }
}
