import RaftTesting
import TestServers
import Testing

@Suite("What works without a majority")
struct MajorityGuaranteeTests {
  @Test(
    "A server that is cut off gives its old state only to local reads", arguments: [true, false])
  func cutOff(wasLeader: Bool) async throws {
    try await TestCluster.run(Entries()) { cluster in
      let id = try await cluster.id(of: wasLeader ? .leader : .follower)
      let server = try cluster[id]
      try await server.write(1)
      var earlier = server.observe { $0.numbers }.makeAsyncIterator()
      #expect(try await earlier.next() == [1])
      try await cluster.isolate(id)
      try await cluster.leader.write(2)

      for policy: ReadPolicy in [.lease, .readIndex] {
        await expectError(.unavailable) {
          _ = try await server.read(.linearizable(policy), within: .seconds(2)) { $0.numbers }
        }
      }
      await expectError(.unavailable) {
        var values = server.observe(within: .seconds(2)) { $0.numbers }.makeAsyncIterator()
        _ = try await values.next()
      }
      #expect(try await server.read(.local) { $0.numbers } == [1])

      try await cluster.heal()
      #expect(try await earlier.next() == [1, 2])
    }
  }

  @Test("A server that starts alone serves local reads and no writes, and nothing is lost")
  func alone() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].write(1)
      try await cluster.stopAll()
      let server = try await cluster.start(1)
      let local = try await server.read(.local) { $0.numbers }
      #expect([1].starts(with: local))
      await expectError(.unavailable) { _ = try await server.read { $0.numbers } }
      await #expect(throws: ClusterError.self) { try await server.write(2, key: "k") }

      try await cluster.start(2)
      #expect(try await server.write(2, key: "k", within: .seconds(30)) == 2)
      #expect(try await server.read { $0.numbers } == [1, 2])
    }
  }

  @Test("A group takes writes while the registry has no majority, also after a restart")
  func registry() async throws {
    try await Hosts.with(5) { hosts in
      try await hosts[1].createGroup("a", on: [1, 2, 3])
      for id in 1...2 { try await hosts.write(id, to: "a", at: id) }
      for id in 3...5 { try await hosts.stop(id) }
      await #expect(throws: ClusterError.self) {
        try await hosts[1].createGroup("b", within: .seconds(5))
      }
      #expect(try await hosts.write(3, to: "a", at: 2) == 3)

      try await hosts.stop(1)
      try await hosts.start(1)
      #expect(try await hosts.write(4, to: "a", at: 1) == 4)
      #expect(try await hosts.client(group: "a").write(5, within: .seconds(30)) == 5)
      #expect(try await hosts.read("a", at: 2) == [1, 2, 3, 4, 5])
    }
  }
}
