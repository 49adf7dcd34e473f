import RaftTesting
import Testing

/// Responds with the version in force.
private struct Rules: SynchronousStateMachine, Codable {
  static let version = 3

  func apply(_ command: Int, in context: ApplyContext) -> Int { context.version }
}

@Suite("A new cluster or group starts at the highest version that all its members support")
struct FirstVersionTests {
  @Test("The first write has that version", arguments: [1, 2, 3], [1, 3] as [NodeID])
  func cluster(version: Int, limited: NodeID) async throws {
    try await TestCluster.run(Rules()) { id, options in
      if id == limited { options.configuration.machineVersionMax = version }
    } body: { cluster async throws in
      for id in cluster.ids { #expect(try await cluster[id].write(0) == version) }
    }
  }

  @Test("A cluster that exists keeps its version, even without a write")
  func existingCluster() async throws {
    try await TestCluster.run(Counter()) { cluster in
      let upgraded = try await cluster.upgrade(1, to: Rules())
      for id: NodeID in [2, 3] { try await cluster.upgrade(id, to: Rules()) }
      #expect(try await upgraded.leader.write(0) == 1)
    }
  }

  @Test("So does the first group of new hosts", arguments: [1, 2, 3])
  func group(version: Int) async throws {
    try await TestCluster.runHosts { _ in
      Rules()
    } configure: { id, options in
      if id == 3 { options.configuration.machineVersionMax = version }
    } body: { hosts in
      try await hosts[1].createGroup("a")
      #expect(try await hosts[1].group("a").write(0) == version)
    }
  }

  @Test("A host that lacks the version, or is down, keeps it from groups on the other hosts")
  func rollingUpgrade() async throws {
    try await TestCluster.runHosts { _ in
      Counter()
    } body: { hosts in
      let upgraded = try await hosts.upgrade(1) { _ in Rules() }
      try await hosts.upgrade(2) { _ in Rules() }
      func version(ofNew name: String) async throws -> Int {
        try await upgraded[1].createGroup(name, on: [1])
        return try await upgraded[1].group(name).write(0)
      }
      #expect(try await version(ofNew: "beside") == 1)
      try await hosts.stop(NodeID(3))
      #expect(try await version(ofNew: "meanwhile") == 1)
      try await hosts.upgrade(3) { _ in Rules() }
      #expect(try await version(ofNew: "afterwards") == 3)
      #expect(try await upgraded[1].group("beside").write(0) == 1)
    }
  }
}
