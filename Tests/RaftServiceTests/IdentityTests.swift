import RaftFileStore
import RaftFiles
import RaftHTTP
import TestPace
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("A server takes part only in its own cluster", .realTime, .timeLimit(.minutes(5)))
struct IdentityTests {
  private static let limit = PeerGroup.limit

  private static func copy(_ source: Int, to destination: Int, in group: PeerGroup) throws {
    try SystemFileSystem().copyDirectory(
      "\(group.directory)/\(source)", to: "\(group.directory)/\(destination)")
  }

  private static func recoverFirst(in group: PeerGroup) async throws {
    let store = try await FileStore.open(directory: "\(group.directory)/0", node: 1)
    let recovery = try await UnsafeRecovery.examine(
      1, logStore: store.log, snapshotStore: store.snapshots)
    try await recovery.perform(
      acknowledging: .everythingAfterMayBeLost(recovery.lastLogID), reason: "no power")
    await store.close()
  }

  @Test("Copies of the directories at other addresses leave the first cluster alone")
  func copies() async throws {
    try await PeerGroup.with { group in
      try await group[0].write(1, within: Self.limit)
      // Each is stopped while another leads, so that its copy knows a leader.
      for index in 0...2 {
        try await group.stop(index)
        try Self.copy(index, to: index + 3, in: group)
        try await group.start(index).waitUntilReady(within: Self.limit)
      }
      for index in 3...5 {
        try await group.start(index) { $0.peers = Array(group.addresses[3...5]) }
        try await group.expect(index, isNotReady: "data may be a copy")
        #expect(try group[index].node.leader == nil)
        await #expect(throws: ClusterError.self) {
          try await group[index].write(2, within: .milliseconds(300))
        }
        await #expect(throws: ClusterError.self) {
          try await group[index].removeMember(1, within: .milliseconds(100))
        }
      }
      #expect(try await group[0].read(within: Self.limit) { $0.numbers } == [1])
      #expect(try group[0].node.voterIDs == [1, 2, 3])

      // Nor do they keep new servers at the first addresses from forming a cluster.
      for index in 0...2 { try await group.stop(index, losingDisk: true) }
      for index in 0...2 { try await group.start(index) }
      #expect(try await group[0].write(3, within: Self.limit) == 1)
    }
  }

  @Test("The copy of a single server grows without its newcomers joining the original")
  func grownCopy() async throws {
    try await PeerGroup.with(starting: 0) { group in
      let alone = { (options: inout ServerOptions) in
        (options.peers, options.metadata) = ([group.addresses[0]], ["api": "original"])
      }
      try await group.start(0, alone).write(1, within: Self.limit)
      try await group.stop(0)
      try Self.copy(0, to: 3, in: group)
      try await group.start(0, alone).waitUntilReady(within: Self.limit)
      for index in 3...4 {
        try await group.start(index) {
          ($0.peers, $0.metadata) = (Array(group.addresses[3...4]), ["api": "copy"])
        }
      }
      #expect(try await group[4].write(2, within: Self.limit) == 2)
      #expect(try await group[3].status.members.allSatisfy { $0.member.metadata["api"] == "copy" })
      #expect(
        try await group[3].status.members.map(\.member.address) == Array(group.addresses[3...4]))
      #expect(try await group[0].status.members.count == 1)
      #expect(try await group[0].read(within: Self.limit) { $0.numbers } == [1])
    }
  }

  @Test("The copy of a single server without peers grows apart from the original")
  func copyGrownByOperator() async throws {
    try await PeerGroup.with(starting: 0) { group in
      let first = try await group.start(0, id: 1)
      _ = try await first.bootstrap(with: [first.member])
      try await first.write(1, within: Self.limit)
      try await group.stop(0)
      try Self.copy(0, to: 3, in: group)
      let (original, copy) = try await (group.start(0, id: 1), group.start(3, id: 1))
      try await PeerGroup.until { copy.node.member(1)?.address == group.addresses[3] }
      let newcomer = try await group.start(4, id: 2)
      try await copy.node.addVoter(newcomer.member, within: Self.limit)
      #expect(try await newcomer.write(2, within: Self.limit) == 2)
      #expect(try await original.read(within: Self.limit) { $0.numbers } == [1])
    }
  }

  @Test(
    "A newcomer waits while the original or a stranger has its leader's address, until that is joined",
    arguments: [true, false])
  func misplacedLeader(isCopy: Bool) async throws {
    try await PeerGroup.with(starting: 0) { group in
      let first = try await group.start(0, id: 1)
      _ = try await first.bootstrap(with: [first.member])
      try await first.write(1, within: Self.limit)
      try await group.stop(0)
      try Self.copy(0, to: 3, in: group)
      if !isCopy { try SystemFileSystem().removeAll("\(group.directory)/0") }
      let moved = try await group.start(3, id: 1)
      // Earlier releases keep the former address.
      try await PeerGroup.until {
        moved.node.metrics.committedMembership.membership?.member(1)?.address == group.addresses[3]
      }
      var former = try #require(moved.node.member(1))
      former.address = group.addresses[0]
      try await moved.node.changeMembership(.updateMembers([former]))
      let other = try await group.start(0) { $0.peers = [group.addresses[0]] }
      try await other.waitUntilReady(within: Self.limit)

      let newcomer = try await group.start(4) { $0.peers = Array(group.addresses[3...4]) }
      try await group.expect(4, isNotReady: "the cluster knows its leader as")
      try await group.expect(4, isNotReady: "join node 1 with its present address")
      try await moved.node.addVoter(moved.member, within: Self.limit)
      try await newcomer.waitUntilReady(within: Self.limit)
      #expect(try await newcomer.write(2, within: Self.limit) == 2)
      #expect(await moved.status.members.map(\.member.address) == Array(group.addresses[3...4]))
      #expect(await other.status.members.count == 1)
    }
  }

  @Test("A server that has moved takes part again once the leader has its new address")
  func moved() async throws {
    try await PeerGroup.with { group in
      try await group[0].transferLeadership(to: 1, within: Self.limit)
      try await group.stop(2)
      try Self.copy(2, to: 3, in: group)
      let moved = try await group.start(3)
      try await group.expect(3, isNotReady: "join it at a leader")
      try await group[0].node.addVoter(moved.member, within: Self.limit)
      #expect(try await moved.write(1, within: Self.limit) == 1)
    }
  }

  @Test("Servers that all spell their addresses anew find out that these lead to them")
  func respelled() async throws {
    try await PeerGroup.with { group in
      for index in 0...2 { try await group.stop(index) }
      for index in 0...2 {
        let port = try SocketAddress(parsing: group.addresses[index]).port
        try await group.start(index) { $0.advertisedAddress = "localhost:\(port)" }
      }
      #expect(try await group[0].write(1, within: Self.limit) == 1)
    }
  }

  @Test("A directory keeps its ID when the peers are reordered or pruned")
  func reordered() async throws {
    try await PeerGroup.with { group in
      for peers in [[2, 1, 0], [1, 2]] {
        try await group.stop(2)
        let server = try await group.start(2) { $0.peers = peers.map { group.addresses[$0] } }
        try await server.waitUntilReady(within: Self.limit)
        #expect(server.node.id == 3)
      }
    }
  }

  @Test("Servers that have taken one ID form a cluster after the remedy that they name")
  func sameID() async throws {
    try await PeerGroup.with(starting: 0) { group in
      for index in 0...2 { try await group.start(index) { $0.peers.swapAt(0, index) } }
      try await group.expect(0, isNotReady: "and empty their directories")
      for index in 0...2 { try await group.stop(index, losingDisk: true) }
      for index in 0...2 { try await group.start(index) }
      #expect(try await group[0].write(1, within: Self.limit) == 1)
    }
  }

  @Test("A newcomer with the ID of a stopped member gets it only when that one is removed")
  func takenID() async throws {
    try await PeerGroup.with { group in
      try await group.start(3) { $0.peers.append(group.addresses[3]) }
        .waitUntilReady(within: Self.limit)
      try await group.stop(3)
      try await group.start(4) { $0.peers.append(group.addresses[4]) }
      try await group.expect(4, isNotReady: "remove it if it is gone for good")
      try await group[0].removeMember(4, within: Self.limit)
      try await group[4].waitUntilReady(within: Self.limit)
      try await group.start(3)
      try await group.expect(3, isNotReady: "was removed")
    }
  }

  @Test("New servers at an address that a cluster still claims wait until it is removed there")
  func reusedAddress() async throws {
    try await PeerGroup.with { group in
      try await group.stop(2, losingDisk: true)
      let peers = [3, 4, 2].map { group.addresses[$0] }
      try await group.start(2) { $0.peers = peers }
      try await group.expect(2, isNotReady: "remove this address from that cluster")
      for index in [3, 4] { try await group.start(index) { $0.peers = peers } }
      try await group[0].removeMember(3, within: Self.limit)
      try await group[0].write(1, within: Self.limit)
      #expect(try await group[2].write(2, within: Self.limit) == 1)
    }
  }

  @Test("Clusters with names share addresses without meeting")
  func named() async throws {
    try await PeerGroup.with {
      $0.clusterName = "production"
    } body: { group in
      try await group[0].write(1, within: Self.limit)
      try await group.stop(2, losingDisk: true)
      for name in [nil, "test"] {
        try await group.start(2) { $0.clusterName = name }
        try await group.expect(2, isNotReady: "has the name 'production'")
        try await group.stop(2)
      }
      try await group.start(2) { options in
        options.clusterName = "production"
        options.peers = [3, 4, 2].map { group.addresses[$0] }
      }
      try await group.expect(2, isNotReady: "give the two clusters different names")
      try await group.stop(2)
      for index in [3, 4, 2] {
        try await group.start(index) { options in
          (options.clusterName, options.peers) = ("test", [3, 4, 2].map { group.addresses[$0] })
        }
      }
      #expect(try await group[2].write(2, within: Self.limit) == 1)
      #expect(try await group[0].readiness.passes)
    }
  }

  @Test("A running cluster takes a name from all its members, and its data then rejects others")
  func naming() async throws {
    try await PeerGroup.with { group in
      for (index, name) in [(0, "ordres"), (1, "orders"), (2, "orders"), (0, "orders")] {
        try await group.stop(index, losingDisk: name == "ordres")
        try await group.start(index) { $0.clusterName = name }.waitUntilReady(within: Self.limit)
      }
      try await PeerGroup.until {
        try group[2].node.metrics.committedMembership.membership?.name == "orders"
      }
      try await group.stop(2)
      try await group.start(2) { $0.clusterName = "test" }
      try await group.expect(2, isNotReady: "belongs to the cluster 'orders', not to 'test'")
      await #expect(throws: NodeFailure.self) { try await group.stop(2) }
    }
  }

  @Test("A server that has bootstrapped anew is unready when it meets its former cluster")
  func bootstrappedAnew() async throws {
    try await PeerGroup.with(starting: 0) { group in
      let alone: (inout ServerOptions) -> Void = { $0.peers = [group.addresses[0]] }
      try await group.start(0, alone).write(1, within: Self.limit)
      for index in 1...2 { try await group.start(index).waitUntilReady(within: Self.limit) }
      for index in [2, 1, 0] { try await group.stop(index, losingDisk: index == 0) }
      try await group.start(0, alone).waitUntilReady(within: Self.limit)

      // One server with old data does not take it out of service.
      try await group.start(1)
      try await PeerGroup.until { group.count(ofMessage: "another cluster claims this server") > 0 }
      #expect(try await group[0].readiness.passes)

      try await group.start(2)
      try await group.expect(0, isNotReady: "empty the directories of this cluster")
      try await group.stop(0, losingDisk: true)
      #expect(try await group.start(0, alone).read(within: Self.limit) { $0.numbers } == [1])
    }
  }

  @Test("A recovered server stays ready when the majority that it left behind returns")
  func leftBehind() async throws {
    try await PeerGroup.with { group in
      for index in 0...2 { try await group.stop(index) }
      try await Self.recoverFirst(in: group)
      try await group.start(0).write(1, within: Self.limit)
      for index in 1...2 { try await group.start(index) }
      try await group[1].write(2, within: Self.limit)
      let formation = try #require(try group[0].formation)
      try await PeerGroup.until { formation.claims.contains { $0.leader != nil } }
      await formation.watch(formation.node.metrics)
      #expect(try await group[0].readiness.passes)
      #expect(group.count(ofMessage: "another cluster claims this server") > 0)
    }
  }

  @Test("Servers without peers are ready again when the recovery that left them behind is given up")
  func abandonedRecovery() async throws {
    try await PeerGroup.with { group in
      for index in 0...2 { try await group.stop(index) }
      try await Self.recoverFirst(in: group)
      try await group.start(0)
      try await group.start(1, id: 2)
      try await group.expect(1, isNotReady: "left behind")
      try await group.stop(0)
      try await group.start(2, id: 3)
      try await group.waitUntilReady()
    }
  }

  @Test(
    "A server that a recovery left behind says so, and rejoins with an empty directory",
    arguments: [true, false])
  func returnsAfterRecovery(hasPeers: Bool) async throws {
    try await PeerGroup.with { group in
      for index in 0...2 { try await group.stop(index) }
      try await Self.recoverFirst(in: group)
      try await group.start(0).write(1, within: Self.limit)
      try await group.start(1, id: hasPeers ? nil : 2)
      try await group.expect(1, isNotReady: "left behind")
      try await group.stop(1, losingDisk: true)
      #expect(try await group.start(1).write(2, within: Self.limit) == 2)
    }
  }

  @Test("A recovered server begins a cluster with another name")
  func renamedByRecovery() async throws {
    try await PeerGroup.with {
      $0.clusterName = "production"
    } body: { group in
      try await group[0].write(1, within: Self.limit)
      for index in 0...2 { try await group.stop(index, losingDisk: index > 0) }
      try await Self.recoverFirst(in: group)
      for index in 0...2 { try await group.start(index) { $0.clusterName = "test" } }
      #expect(try await group[2].write(2, within: Self.limit) == 2)
      try await PeerGroup.until {
        try group[0].node.metrics.committedMembership.membership?.name == "test"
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
