import RaftCluster
import RaftTesting
import TestServers
import Testing

@Suite("Each feature needs its own version of the members")
struct PeerVersionTests {
  /// Starts three servers that read these versions.
  private static func start<Machine>(
    _ cluster: TestCluster<RaftServer<Machine>>, _ versions: [UInt8]
  ) async throws {
    for (number, version) in zip(1...3, versions) {
      let server = try await cluster.start(number, as: NodeID(UInt64(number))) {
        $0.keyCountMax = 1
      }
      server.forwarding.versions[server.node.id] = version
    }
    try await cluster.waitUntilReady()
  }

  @Test("A build with a newer format takes an application's writes beside older members")
  func newerFormat() async throws {
    try await TestCluster.stage(Alarms()) { cluster in
      try await Self.start(cluster, [ServiceState.version + 1, 4, 4])
      var names: [String] = []
      for (leader, id): (NodeID, NodeID) in [(1, 1), (1, 2), (2, 1)] {
        try await cluster[1].transferLeadership(to: leader)
        names.append("\(leader) \(id)")
        try await cluster[id].write(Alarms.Arm(name: "\(leader) \(id)", seconds: 1))
        try await cluster.advance(by: .seconds(3))
        #expect(try await cluster[3].read { $0.names } == names)
      }
      #expect(try cluster[1].forwarding.versions[2] == 4)
      #expect(try cluster[2].forwarding.versions[1] == ServiceState.version + 1)
    }
  }

  @Test("A limit of keys needs version 2, and no later one", arguments: [1, 2, 3] as [UInt8])
  func keyLimit(version: UInt8) async throws {
    try await TestCluster.stage(Entries()) { cluster in
      try await Self.start(cluster, [version, 4, 4])
      try await cluster[2].write(0, key: "0")
      #expect(await ((try? cluster[2].write(1, key: "1")) == nil) == (version >= 2))
    }
  }

  @Test("An application needs version 4")
  func actions() async throws {
    try await TestCluster.stage(Alarms()) { cluster in
      try await Self.start(cluster, [3, 4, 4])
      await expectError(.unsupported) { try await cluster[2].write(Alarms.Ring("a")) }
    }
  }
}
