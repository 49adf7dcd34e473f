import TestPace
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite(
  "A server takes part only in its own cluster", .realTime, .serialized, .timeLimit(.minutes(5)))
struct IdentityTests {
  @Test("Copies of the directories at other addresses leave the first cluster alone")
  func copies() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].write(1)
      // Each is stopped while another leads, so that its copy knows a leader.
      for id in 1...3 {
        try await cluster.stop(id)
        try cluster.install(cluster.disk(id), at: id + 3)
        try await cluster.start(id).waitUntilReady()
      }
      for id in 4...6 {
        try await cluster.start(id) { $0.peers = cluster.addresses(4...6) }
        try await cluster.expect(id, isNotReady: "data may be a copy")
        #expect(try cluster[id].node.leader == nil)
        await #expect(throws: ClusterError.self) {
          try await cluster[id].write(2, within: .milliseconds(300))
        }
        await #expect(throws: ClusterError.self) {
          try await cluster[id].removeMember(1, within: .milliseconds(100))
        }
      }
      #expect(try await cluster[1].read { $0.numbers } == [1])
      #expect(try cluster[1].node.voterIDs == [1, 2, 3])

      // Nor do they keep new servers at the first addresses from forming a cluster.
      for id in 1...3 { try await cluster.stop(id, losingDisk: true) }
      for id in 1...3 { try await cluster.start(id) }
      #expect(try await cluster[1].write(3) == 1)
      try await cluster.abandon()
    }
  }

  @Test("The copy of a single server grows without its newcomers joining the original")
  func grownCopy() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      let alone = { @Sendable (options: inout ServerOptions) in
        (options.peers, options.metadata) = ([cluster.address(1)], ["api": "original"])
      }
      try await cluster.start(1, alone).write(1)
      try await cluster.stop(1)
      try cluster.install(cluster.disk(1), at: 4)
      try await cluster.start(1, alone).waitUntilReady()
      for id in 4...5 {
        try await cluster.start(id) {
          ($0.peers, $0.metadata) = (cluster.addresses(4...5), ["api": "copy"])
        }
      }
      #expect(try await cluster[5].write(2) == 2)
      #expect(
        try await cluster[4].status.members.allSatisfy { $0.member.metadata["api"] == "copy" })
      #expect(
        try await cluster[4].status.members.map(\.member.address) == cluster.addresses(4...5))
      #expect(try await cluster[1].status.members.count == 1)
      #expect(try await cluster[1].read { $0.numbers } == [1])
      try await cluster.abandon()
    }
  }

  @Test("The copy of a single server without peers grows apart from the original")
  func copyGrownByOperator() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      let first = try await cluster.start(1, alone: 1)
      _ = try await first.bootstrap(with: [first.member])
      try await first.write(1)
      try await cluster.stop(1)
      try cluster.install(cluster.disk(1), at: 4)
      let (original, copy) = try await (cluster.start(1, alone: 1), cluster.start(4, alone: 1))
      try await cluster.wait { copy.node.member(1)?.address == cluster.address(4) }
      let newcomer = try await cluster.start(5, alone: 2)
      try await copy.node.addVoter(newcomer.member)
      #expect(try await newcomer.write(2) == 2)
      #expect(try await original.read { $0.numbers } == [1])
      try await cluster.abandon()
    }
  }

  @Test(
    "A newcomer waits while the original or a stranger has its leader's address, until that is joined",
    arguments: [true, false])
  func misplacedLeader(isCopy: Bool) async throws {
    try await TestCluster.stage(Entries()) { cluster in
      let first = try await cluster.start(1, alone: 1)
      _ = try await first.bootstrap(with: [first.member])
      try await first.write(1)
      try await cluster.stop(1)
      try cluster.install(cluster.disk(1), at: 4)
      if !isCopy { try cluster.erase(1) }
      let moved = try await cluster.start(4, alone: 1)
      // Earlier releases keep the former address.
      try await cluster.wait {
        moved.node.metrics.committedMembership.membership?.member(1)?.address == cluster.address(4)
      }
      var former = try #require(moved.node.member(1))
      former.address = cluster.address(1)
      try await moved.node.changeMembership(.updateMembers([former]))
      let other = try await cluster.start(1) { $0.peers = [cluster.address(1)] }
      try await other.waitUntilReady()

      let newcomer = try await cluster.start(5) { $0.peers = cluster.addresses(4...5) }
      try await cluster.expect(5, isNotReady: "the cluster knows its leader as")
      try await cluster.expect(5, isNotReady: "join node 1 with its present address")
      try await moved.node.addVoter(moved.member)
      try await newcomer.waitUntilReady()
      #expect(try await newcomer.write(2) == 2)
      #expect(await moved.status.members.map(\.member.address) == cluster.addresses(4...5))
      #expect(await other.status.members.count == 1)
      try await cluster.abandon()
    }
  }

  @Test("A server that has moved takes part again once the leader has its new address")
  func moved() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].transferLeadership(to: 1)
      try await cluster.stop(3)
      try cluster.install(cluster.disk(3), at: 4)
      let moved = try await cluster.start(4)
      try await cluster.expect(4, isNotReady: "join it at a leader")
      try await cluster[1].node.addVoter(moved.member)
      #expect(try await moved.write(1) == 1)
      try await cluster.abandon()
    }
  }

  @Test("Servers that all spell their addresses anew find out that these lead to them")
  func respelled() async throws {
    try await LoopbackSite.with { site in
      _ = try await site.cluster(Entries(), in: "data")
      await site.stopAll()
      let servers = try await site.cluster(Entries(), in: "data") {
        $0.advertisedAddress = "localhost" + $0.address.drop { $0 != ":" }
      }
      #expect(try await servers[0].write(1, within: LoopbackSite.limit) == 1)
    }
  }

  @Test("A directory keeps its ID when the peers are reordered or pruned")
  func reordered() async throws {
    try await TestCluster.run(Entries()) { cluster in
      for peers in [[3, 2, 1], [2, 3]] {
        try await cluster.stop(3)
        let server = try await cluster.start(3) { $0.peers = cluster.addresses(peers) }
        try await server.waitUntilReady()
        #expect(server.node.id == 3)
      }
    }
  }

  @Test("Servers that have taken one ID form a cluster after the remedy that they name")
  func sameID() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      for id in 1...3 { try await cluster.start(id) { $0.peers.swapAt(0, id - 1) } }
      try await cluster.expect(1, isNotReady: "and empty their directories")
      for id in 1...3 { try await cluster.stop(id, losingDisk: true) }
      for id in 1...3 { try await cluster.start(id) }
      #expect(try await cluster[1].write(1) == 1)
    }
  }

  @Test("A newcomer with the ID of a stopped member gets it only when that one is removed")
  func takenID() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster.start(4) { $0.peers.append(cluster.address(4)) }
        .waitUntilReady()
      try await cluster.stop(4)
      try await cluster.start(5) { $0.peers.append(cluster.address(5)) }
      try await cluster.expect(5, isNotReady: "remove it if it is gone for good")
      try await cluster[1].removeMember(4)
      try await cluster[5].waitUntilReady()
      try await cluster.start(4)
      try await cluster.expect(4, isNotReady: "was removed")
      try await cluster.abandon()
    }
  }

  @Test("New servers at an address that a cluster still claims wait until it is removed there")
  func reusedAddress() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster.stop(3, losingDisk: true)
      let peers = cluster.addresses([4, 5, 3])
      try await cluster.start(3) { $0.peers = peers }
      try await cluster.expect(3, isNotReady: "remove this address from that cluster")
      for id in [4, 5] { try await cluster.start(id) { $0.peers = peers } }
      try await cluster[1].removeMember(3)
      try await cluster[1].write(1)
      #expect(try await cluster[3].write(2) == 1)
      try await cluster.abandon()
    }
  }

  @Test("Clusters with names share addresses without meeting")
  func named() async throws {
    try await TestCluster.run(Entries()) {
      $1.clusterName = "production"
    } body: { cluster in
      try await cluster[1].write(1)
      try await cluster.stop(3, losingDisk: true)
      for name in [nil, "test"] {
        try await cluster.start(3) { $0.clusterName = name }
        try await cluster.expect(3, isNotReady: "has the name 'production'")
        try await cluster.stop(3)
      }
      try await cluster.start(3) { options in
        options.clusterName = "production"
        options.peers = cluster.addresses([4, 5, 3])
      }
      try await cluster.expect(3, isNotReady: "give the two clusters different names")
      try await cluster.stop(3)
      for id in [4, 5, 3] {
        try await cluster.start(id) { options in
          (options.clusterName, options.peers) = ("test", cluster.addresses([4, 5, 3]))
        }
      }
      #expect(try await cluster[3].write(2) == 1)
      #expect(try await cluster[1].readiness.passes)
      try await cluster.abandon()
    }
  }

  @Test("A running cluster takes a name from all its members, and its data then rejects others")
  func naming() async throws {
    try await TestCluster.run(Entries()) { cluster in
      for (id, name) in [(1, "ordres"), (2, "orders"), (3, "orders"), (1, "orders")] {
        try await cluster.stop(id, losingDisk: name == "ordres")
        try await cluster.start(id) { $0.clusterName = name }.waitUntilReady()
      }
      try await cluster.wait {
        try cluster[3].node.metrics.committedMembership.membership?.name == "orders"
      }
      try await cluster.stop(3)
      try await cluster.start(3) { $0.clusterName = "test" }
      try await cluster.expect(3, isNotReady: "belongs to the cluster 'orders', not to 'test'")
      await #expect(throws: NodeFailure.self) { try await cluster.stop(3) }
      try await cluster.abandon()
    }
  }

  @Test("A server that has bootstrapped anew is unready when it meets its former cluster")
  func bootstrappedAnew() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      let alone: @Sendable (inout ServerOptions) -> Void = { $0.peers = [cluster.address(1)] }
      try await cluster.start(1, alone).write(1)
      for id in 2...3 { try await cluster.start(id).waitUntilReady() }
      for id in [3, 2, 1] { try await cluster.stop(id, losingDisk: id == 1) }
      try await cluster.start(1, alone).waitUntilReady()

      // One server with old data does not take it out of service.
      try await cluster.start(2)
      try await cluster.wait { cluster.count(ofMessage: "another cluster claims this server") > 0 }
      #expect(try await cluster[1].readiness.passes)

      try await cluster.start(3)
      try await cluster.expect(1, isNotReady: "empty the directories of this cluster")
      try await cluster.stop(1, losingDisk: true)
      #expect(try await cluster.start(1, alone).read { $0.numbers } == [1])
    }
  }

  @Test("A recovered server begins a cluster with another name")
  func renamedByRecovery() async throws {
    try await TestCluster.run(Entries()) {
      $1.clusterName = "production"
    } body: { cluster in
      try await cluster[1].write(1)
      for id in 1...3 { try await cluster.stop(id, losingDisk: id > 1) }
      try await cluster.recoverFirst()
      for id in 1...3 { try await cluster.start(id) { $0.clusterName = "test" } }
      #expect(try await cluster[3].write(2) == 2)
      try await cluster.wait {
        try cluster[1].node.metrics.committedMembership.membership?.name == "test"
      }
    }
  }

  @Test("One host name for all peers is rejected, even while it leads to this server alone")
  func oneName() {
    var own = DiscoveryMessage(
      member: Member(id: 1234, address: "10.0.0.1:7000", incarnation: Incarnation(1)),
      peers: ["kv-peers:7000"])
    own.canBootstrap = true
    let step = FormationStep(own, [("kv-peers:7000", .success(own))], others: [])
    #expect(step == .wait(.sharedName("kv-peers:7000")))
    own.member.address = "KV-peers:7000"
    #expect(
      FormationStep(own, [("kv-peers:7000", .success(own))], others: []) == .bootstrap([own.member])
    )
  }

  @Test("A name that is empty or has spaces is rejected", arguments: ["", "orders ", "a\nb"])
  func invalidName(name: String) {
    var options = ServerOptions(address: "127.0.0.1:0")
    options.clusterName = name
    #expect(throws: ClusterError.self) { try options.checkClusterName() }
  }
}
