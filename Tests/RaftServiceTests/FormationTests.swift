import RaftConcurrency
import RaftFiles
import RaftMemoryStore
import RaftTCPTransport
import TestPace
import Testing

@testable import RaftService

@Suite(
  "Servers with peers form and heal their cluster", .realTime, .serialized, .timeLimit(.minutes(5)))
struct FormationTests {
  @Test("One cluster forms when the last peer starts, and a further server joins and leaves it")
  func formsAndGrows() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      for id in [4, 3, 1] { try await cluster.start(id) }
      try await cluster.expect(1, isNotReady: "waiting for peers: \(cluster.address(2))")
      #expect(try cluster[1].liveness.passes)
      await expectError(.unavailable) { try await cluster[1].write(1, within: .milliseconds(50)) }

      try await cluster.start(2)
      for id in 1...4 {
        try await cluster[id].waitUntilReady()
        #expect(try await cluster[id].write(id) == id)
      }
      #expect(cluster.count(ofMessage: "cluster bootstrapped") == 1)
      let further = try cluster[4].node.id
      #expect(try cluster[4].node.voterIDs == [1, 2, 3, further])

      // It keeps its ID when it is listed, until it loses its disk.
      for isEmptied in [false, true] {
        try await cluster.stop(4, losingDisk: isEmptied)
        let server = try await cluster.start(4) { $0.peers.append(cluster.address(4)) }
        try await server.waitUntilReady()
        #expect(server.node.voterIDs == [1, 2, 3, isEmptied ? 4 : further])
      }

      try await cluster[2].transferLeadership(to: 3)
      try await cluster[2].removeMember(4)
      try await cluster.stop(4)
      try await cluster.start(4) { $0.peers.append(cluster.address(4)) }
      try await cluster.expect(4, isNotReady: "was removed")
      #expect(try cluster[2].node.member(4) == nil)
    }
  }

  @Test("The bootstrapping server rejoins without its disk; without a majority's the cluster stops")
  func lostDisks() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].write(7)
      try await cluster.stop(1, losingDisk: true)
      try await cluster.start(1).waitUntilReady()
      #expect(try await cluster[1].read { $0.numbers } == [7])
      try await cluster[2].node.wait(for: .voters([1, 2, 3]), within: .seconds(30))

      for id in 1...2 { try await cluster.stop(id, losingDisk: true) }
      for id in 1...2 { try await cluster.start(id) }
      for id in 1...3 { try await cluster.expect(id, isNotReady: "node 1 and node 2 is gone") }
      let error = await #expect(throws: ClusterError.self) {
        try await cluster[3].write(8, within: .zero)
      }
      #expect(error?.message.hasPrefix("majority lost") == true)
      #expect(cluster.count(ofMessage: "cluster bootstrapped") == 1)
      try await cluster.abandon()
    }
  }

  @Test("Initial peers that all lose their disks rejoin a cluster that has outgrown them")
  func outgrown() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].write(7)
      for id in 4...7 { try await cluster.start(id) { $0.peers = cluster.addresses(1...7) } }
      try await cluster[4].node.wait(for: .voters((1...7).map { NodeID($0) }), within: .seconds(30))
      try await cluster[4].transferLeadership(to: 4)
      for id in 1...3 { try await cluster.stop(id, losingDisk: true) }
      for id in 1...3 { try await cluster.start(id) }
      #expect(try await cluster[1].read { $0.numbers } == [7])
      #expect(cluster.count(ofMessage: "cluster bootstrapped") == 1)
    }
  }

  @Test("Requests to bootstrap on all servers make one cluster, and later another one")
  func requested() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      let members = (1...3).map { Member(id: NodeID(UInt64($0)), address: cluster.address($0)) }
      func bootstrap(_ ids: [Int]) async throws -> ClusterID? {
        for id in ids {
          let server = try await cluster.start(id, alone: members[id - 1].id)
          // A server that hears of the cluster first rejects the request.
          _ = cluster.task { try await server.bootstrap(with: members) }
        }
        for id in ids { try await cluster[id].waitUntilReady() }
        return try cluster[1].node.metrics.cluster
      }
      let first = try await bootstrap([3, 2, 1])
      #expect(try await cluster[3].write(1) == 1)
      try await cluster.stop(1, losingDisk: true)
      await #expect(throws: BootstrapError.self) {
        try await cluster.start(1, alone: 1).bootstrap(with: members)
      }
      // With the same ID, the third server would mix the logs of both clusters.
      for id in 1...3 { try await cluster.stop(id, losingDisk: id < 3) }
      #expect(try await bootstrap([1, 2]) != first)
      try await cluster.abandon()
    }
  }

  @Test("A request to bootstrap that has no majority blocks no other, and can be corrected")
  func wrongRequest() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      let all = (1...7).map { Member(id: NodeID(UInt64($0)), address: cluster.address($0)) }
      for id in 1...3 { try await cluster.start(id, alone: all[id - 1].id) }
      for id in [1, 2] { #expect(try await !cluster[id].bootstrap(with: all)) }
      _ = try await cluster[2].bootstrap(with: Array(all.prefix(3)))
      try await cluster[1].waitUntilReady()
      #expect(try cluster[1].node.voterIDs == [1, 2, 3])
    }
  }

  @Test("Servers that find corruption together give up their votes before their data")
  func corruption() async throws {
    try await TestCluster.run(Entries()) {
      $1.stopsOnCorruption = true
    } body: { cluster in
      try await cluster[1].transferLeadership(to: 1)
      for id in 2...3 { try cluster[id].corruption.fulfill(StorageError(.corrupted, "a flip")) }
      func stopped() throws -> [NodeID] {
        try (2...3).map { try cluster[$0].node.metrics }.filter { $0.failure != nil }.map(\.id)
      }
      try await cluster.wait { try !stopped().isEmpty }
      #expect(try await cluster[1].write(1) == 1)
      #expect(try stopped().allSatisfy { try !cluster[1].node.voterIDs.contains($0) })
      for id in 2...3 { try? await cluster.stop(id) }
    }
  }

  @Test("A server that is being rebuilt starts no cluster with empty peers")
  func rebuilding() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      let disk = SimulatedFileSystem()
      try disk.createDirectoryDurably("/data")
      try disk.replaceFile(at: "/data/rebuilding", with: [])
      cluster.install(disk, at: 3)
      for id in 1...3 { try await cluster.start(id) }
      try await cluster.expect(1, isNotReady: "no peer has a copy")
      try await cluster.abandon()
    }
  }

  @Test("A removal that would leave no working majority is rejected")
  func harmfulRemoval() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].transferLeadership(to: 1)
      try await cluster.stop(3)
      try await cluster.wait {
        try cluster[1].node.metrics.replication.contains { $0.id == 3 && $0.trouble != nil }
          || cluster[2].node.metrics.replication.contains { $0.id == 3 && $0.trouble != nil }
      }
      await #expect(throws: ClusterError.self) {
        try await cluster[2].removeMember(2, within: .zero)
      }
      try await cluster[2].removeMember(3)
      #expect(try await cluster[2].write(1) == 1)
      #expect(try cluster[2].node.voterIDs == [1, 2])
    }
  }

  @Test("Peers that disagree form nothing, and say why")
  func disagreement() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      for id in 1...2 { try await cluster.start(id) }
      try await cluster.start(3) { $0.peers.reverse() }
      try await cluster.expect(2, isNotReady: "both have the node ID 1")
      try await cluster.stop(3, losingDisk: true)
      try await cluster.start(3) { $0.peers.append(cluster.address(4)) }
      try await cluster.expect(1, isNotReady: "give all servers the same peers")
      #expect(cluster.count(ofMessage: "cluster bootstrapped") == 0)
      try await cluster.abandon()
    }
  }

  @Test("Peers are read in any spelling, and wrong ones are named")
  func spelling() throws {
    var options = ServerOptions(address: "Beta.example:7000")
    options.peers = [" alpha.example:7000, BETA.example:7000", "alpha.example:7000\n", ""]
    #expect(try options.nodeID() == 2)
    options.address = "gamma.example:7000"
    #expect(try options.nodeID() > 1000)
    for peer in ["alpha.example", "0.0.0.0:7000", "alpha.example:0"] {
      options.peers = [peer]
      let error = #expect(throws: TCPTransportError.self) { try options.nodeID() }
      #expect(error?.description.contains(peer) == true)
    }
  }
}
