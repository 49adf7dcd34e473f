import RaftStoreTesting
import RaftTesting
import TestServers
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("The greetings of a copy")
struct RelocatedGreetingTests {
  @Test("A copy lists none of the original's addresses, even before it is relocated")
  func relocatedCopy() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].write(1)
      try cluster.install(cluster.disk(1).copy(), at: 4)
      let peers = cluster.addresses(4...6)
      let held = try await cluster.start(4) { $0.peers = peers }
      try await cluster.expect(4, isNotReady: "data may be a copy")
      await expectError(.unavailable) { _ = try await held.greeting(of: "", at: held) }
      try await cluster.stop(4)
      let moves = try (1...3).map { number -> Relocation.Move in
        let moved = Member(id: try cluster[number].node.id, address: peers[number - 1])
        return .init(from: cluster.address(number), to: moved)
      }
      let copy = try await cluster.start(4) {
        ($0.peers, $0.relocation) = (peers, Relocation(moves))
      }
      #expect(try await copy.greeting(of: "", at: copy).voters?.sorted() == peers)
      try await cluster.abandon()
    }
  }

  @Test("A group lists the registry's addresses, since its own membership keeps the former ones")
  func relocatedHosts() async throws {
    try await Hosts.with { hosts in
      try await hosts[1].createGroup("a")
      let leader = try await hosts.leader(of: "a")
      let other = try await hosts.follower(of: "a").node.id
      var member = try #require(leader.node.member(other))
      member.address = "original:1"
      try await leader.node.changeMembership(.updateMembers([member]))
      let greeting = try await leader.greeting(of: "", at: hosts[1].registry)
      #expect(greeting.servers.sorted() == (1...3).map(hosts.address))
    }
  }
}
