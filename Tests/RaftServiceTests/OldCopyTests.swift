import RaftStoreTesting
import TestPace
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("An old copy does not act on its stored membership", .timeLimit(.minutes(30)))
struct OldCopyTests {
  private typealias Cluster = TestCluster<RaftServer<Entries>>

  /// Starts servers that list these peers.
  private static func start(
    _ numbers: some Sequence<Int>, of peers: some Sequence<Int>, in cluster: Cluster
  ) async throws {
    let peers = cluster.addresses(peers)
    for number in numbers { try await cluster.start(number) { $0.peers = peers } }
  }

  /// What has happened to the founder's membership before the copy.
  enum History: CaseIterable {
    case none, laterChange
    /// It has no record of removals, as under earlier releases.
    case noRecord
  }

  /// Copies the founder while it is alone, grows to three, writes 2, and stops all on that copy.
  private static func rollBackFounder(of cluster: Cluster, after history: History = .none)
    async throws
  {
    if history == .noRecord {
      let founder = try await cluster.start(1, alone: 1)
      _ = try await founder.bootstrap(with: [founder.member])
    } else {
      try await Self.start([1], of: [1], in: cluster)
    }
    try await cluster[1].write(1)
    if history == .laterChange {
      var member = try #require(cluster[1].node.member(1))
      member.metadata["rack"] = "7"
      try await cluster[1].node.changeMembership(.updateMembers([member]))
    }
    let copy = try cluster.disk(1).copy()
    for number in 2...3 { try await cluster.start(number).waitUntilReady() }
    try await cluster[2].write(2)
    try await cluster.advance(by: .seconds(1))
    try await cluster.stopAll()
    cluster.install(copy, at: 1)
  }

  private static func expectNoService(at number: Int, in cluster: Cluster) async throws {
    await expectError(.unavailable) { _ = try await cluster[number].read { $0.numbers } }
    #expect(try await !cluster[number].readiness.passes)
  }

  @Test(
    "A founder's copy waits for silent peers, and is then refilled", arguments: History.allCases)
  func founder(history: History) async throws {
    try await TestCluster.stage(Entries()) { cluster in
      try await Self.rollBackFounder(of: cluster, after: history)
      try await cluster.start(1)
      try await Self.expectNoService(at: 1, in: cluster)
      try await cluster.expect(1, isNotReady: "remove them from the peers")
      try await cluster.start(2)
      try await cluster.expect(1, isNotReady: "old copy")
      try await Self.expectNoService(at: 1, in: cluster)
      try await cluster.start(3)
      try await cluster.waitUntilReady()
      #expect(try await cluster[1].read { $0.numbers } == [1, 2])
    }
  }

  @Test("A copy without a record of removals waits for its own learners")
  func founderWithLearners() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      cluster.isCheckedAtEnd = false
      let founder = try await cluster.start(1, alone: 1)
      _ = try await founder.bootstrap(with: [founder.member])
      try await founder.write(1)
      for number in 2...3 {
        let learner = Member(id: NodeID(UInt64(number)), address: cluster.address(number))
        try await founder.node.changeMembership(.addLearners([learner]))
      }
      try await cluster.stop(1)
      try await cluster.start(1)
      try await Self.expectNoService(at: 1, in: cluster)
    }
  }

  @Test("Two of three hosts serve their groups, although a listed fourth has never started")
  func hostsBesideSpare() async throws {
    try await Hosts.with { hosts in
      hosts.isCheckedAtEnd = false
      try await hosts[1].createGroup("a")
      try await hosts.write(1, to: "a", at: 1)
      try await hosts.stopAll()
      let peers: [String] = (1...4).map(hosts.address)
      for number in 1...2 { try await hosts.start(number) { $0.peers = peers } }
      #expect(try await hosts.read("a", at: 1) == [1])
    }
  }

  @Test("A founder's copy that lists no peers stops for good when a member greets it")
  func founderWithOldPeers() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      try await Self.rollBackFounder(of: cluster)
      try await Self.start([1], of: [1], in: cluster)
      try await cluster.start(2)
      try await cluster.expect(1, isNotReady: "old copy")
      try await Self.expectNoService(at: 1, in: cluster)
      try await cluster.stopAll()
      try await Self.start([1], of: [1], in: cluster)
      try await Self.expectNoService(at: 1, in: cluster)
      try await cluster.stop(1)
      // It is the last resort if the others are lost.
      try await cluster.recoverFirst()
      #expect(try await cluster.start(1).read { $0.numbers } == [1])
      try await cluster.abandon()
    }
  }

  @Test("Two of three voters serve, although a listed fourth peer has never started")
  func majorityBesideSpare() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].write(1)
      try await cluster.crash(NodeID(3))
      for number in 1...2 {
        try await cluster.stop(number)
        try await Self.start([number], of: 1...4, in: cluster)
      }
      #expect(try await cluster[1].write(2) == 2)
      try await cluster.abandon()
    }
  }

  @Test("A copy from the time of three voters elects nobody with a voter that knows of the growth")
  func grownToFive() async throws {
    try await TestCluster.run(Entries()) { cluster in
      let copy = try cluster.disk(1).copy()
      for number in 4...5 {
        try await Self.start([number], of: 1...number, in: cluster)
        try await cluster[number].waitUntilReady()
      }
      try await cluster[2].write(1)
      try await cluster.stopAll()
      cluster.install(copy, at: 1)
      try await Self.start(1...2, of: 1...5, in: cluster)
      for number in 1...2 { try await Self.expectNoService(at: number, in: cluster) }
      try await Self.start(3...5, of: 1...5, in: cluster)
      try await cluster.waitUntilReady()
      #expect(try await cluster[1].read { $0.numbers } == [1])
    }
  }

  @Test("A copy from the time of two voters that knows of its loss does not re-elect the other")
  func grownFromTwo() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      try await Self.start(1...2, of: 1...2, in: cluster)
      try await cluster.waitUntilReady()
      try await cluster[1].transferLeadership(to: 1)
      try await cluster[2].write(1)
      let copy = try cluster.disk(2).copy()
      try await cluster.start(3).waitUntilReady()
      try await cluster[2].write(2)
      try await cluster.advance(by: .seconds(1))
      try await cluster.isolate(NodeID(1))
      try await cluster[2].write(3)
      for id: NodeID in [2, 3] { try await cluster.crash(id) }
      cluster.install(copy, at: 2)
      try await cluster.heal()
      try await cluster.start(2)
      try await cluster.wait { try cluster[2].node.metrics.isRolledBack }
      try await cluster.crash(NodeID(1))
      try await cluster.start(1)
      for number in 1...2 { try await Self.expectNoService(at: number, in: cluster) }
      try await cluster.start(3)
      #expect(try await cluster[3].read { $0.numbers } == [1, 2, 3])
    }
  }

  @Test("A voter that only missed the growth still completes a majority")
  func missedGrowth() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster.stop(1)
      for number in 4...5 {
        try await Self.start([number], of: 1...number, in: cluster)
        try await cluster[number].waitUntilReady()
      }
      try await cluster[4].write(1)
      try await cluster.stopAll()
      try await Self.start([1, 2, 4], of: 1...5, in: cluster)
      #expect(try await cluster[1].read { $0.numbers } == [1])
      try await cluster.abandon()
    }
  }

  @Test(
    "A cluster that was shrunk starts with a bare majority, although it lists the removed servers",
    arguments: [(3, 1), (5, 3)])
  func shrunk(from size: Int, to rest: Int) async throws {
    try await TestCluster.stage(Entries(), peers: size) { cluster in
      try await Self.start([1], of: [1], in: cluster)
      try await cluster[1].write(1)
      for number in 2...size { try await cluster.start(number).waitUntilReady() }
      for number in rest + 1...size {
        try await cluster[1].removeMember(NodeID(UInt64(number)))
        try await cluster.stop(number)
      }
      try await cluster.stopAll()
      for number in 1...rest / 2 + 1 { try await cluster.start(number) }
      #expect(try await cluster[1].write(2) == 2)
      try await cluster.abandon()
    }
  }

  @Test("So does one whose removals were not recorded, with all its voters", arguments: [1, 3])
  func shrunkWithoutRecord(to rest: Int) async throws {
    try await TestCluster.stage(Entries(), peers: 4) { cluster in
      for number in 1...4 { try await cluster.start(number) }
      try await cluster.waitUntilReady()
      try await cluster[1].transferLeadership(to: 1)
      for number in rest + 1...4 { try await cluster[1].node.removeMember(NodeID(UInt64(number))) }
      try await cluster.stopAll()
      for number in 1...rest { try await cluster.start(number) }
      #expect(try await cluster[1].write(1) == 1)
      try await cluster.abandon()
    }
  }

  @Test("So does one that has recorded only one of its removals", arguments: [2, 3] as [NodeID])
  func shrunkWithPartialRecord(recorded: NodeID) async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].transferLeadership(to: 1)
      for id: NodeID in [2, 3] {
        if id == recorded {
          try await cluster[1].removeMember(id)
        } else {
          try await cluster[1].node.removeMember(id)
        }
      }
      try await cluster.stopAll()
      #expect(try await cluster.start(1).write(1) == 1)
      try await cluster.abandon()
    }
  }

  @Test("A copy of a shrunk cluster does not lead if it reaches one that has grown again")
  func grownAgain() async throws {
    try await TestCluster.run(Entries()) { cluster in
      for id: NodeID in [2, 3] { try await cluster[1].removeMember(id) }
      let copy = try cluster.disk(1).copy()
      for number in 2...3 {
        try await cluster.stop(number, losingDisk: true)
        try await cluster.start(number).waitUntilReady()
      }
      try await cluster[2].write(1)
      try await cluster.stop(1)
      cluster.install(copy, at: 1)
      #expect(try await cluster.start(1).read { $0.numbers } == [1])
    }
  }

  @Test("A single server that is given more peers leads when these have started")
  func growing() async throws {
    try await TestCluster.stage(Entries()) { cluster in
      try await Self.start([1], of: [1], in: cluster)
      try await cluster[1].write(1)
      try await cluster.stop(1)
      for number in 1...3 { try await cluster.start(number) }
      try await cluster.waitUntilReady()
      #expect(try await cluster[3].write(2) == 2)
    }
  }

  @Test("Only a sole voter asks its listed peers", arguments: 1...3)
  func soleVoter(voterCount: Int) throws {
    let members: [Member] = (1...4).map { Member(id: NodeID($0), address: "10.0.0.\($0):7000") }
    let logged = try LoggedMembership(
      logID: LogID(term: 1, node: 1, index: 1),
      membership: Membership(voters: Array(members.prefix(voterCount))))
    let identity = ServerIdentity(address: members[0].address, peers: members.map(\.address))
    let asked: [String]? = MembershipCheck(logged, identity, 1, nil)?.addresses
    #expect(asked == (voterCount == 1 ? members.dropFirst().map(\.address) : nil))
  }

  @Test("Two voters wait after a rollback and a restart, and a recovery keeps all writes")
  func twoVoters() async throws {
    try await TestCluster.stage(Entries(), peers: 2) { cluster in
      for number in 1...2 { try await cluster.start(number) }
      try await cluster.waitUntilReady()
      try await cluster[1].transferLeadership(to: 1)
      try await cluster[2].write(1)
      let copy = try cluster.disk(2).copy()
      try await cluster[2].write(2)
      try await cluster.crash(NodeID(2))
      cluster.install(copy, at: 2)
      // The refill would follow within two heartbeats.
      let node = try await cluster.start(2).node
      _ = await node.watch(\.reportedProblems).contains { $0[.rolledBack] != nil }
      try await cluster.crash(NodeID(1))
      try await cluster.start(1)
      try await Self.expectNoService(at: 1, in: cluster)
      try await cluster.stopAll()
      try await cluster.recoverFirst()
      try cluster.erase(2)
      for number in 1...2 { try await cluster.start(number) }
      try await cluster.waitUntilReady()
      #expect(try await cluster[2].read { $0.numbers } == [1, 2])
    }
  }

  // MARK: Hosts

  private static func expectNoRead(of name: String, at number: Int, in hosts: Hosts) async throws {
    await #expect(throws: ClusterError.self) {
      try await hosts[number].group(name, within: .seconds(10)).read { $0.numbers }
    }
  }

  @Test("The copy of a single host serves neither its registry nor its groups after a growth")
  func singleHost() async throws {
    try await Hosts.stageHosts(peers: 3) { _ in
      Entries()
    } body: { hosts in
      try await hosts.start(1) { $0.peers = [hosts.address(1)] }.waitUntilReady()
      try await hosts[1].createGroup("a", on: [1])
      try await hosts.write(1, to: "a", at: 1)
      let copy = try hosts.disk(1).copy()
      for number in 2...3 { try await hosts.start(number).waitUntilReady() }
      try await hosts[1].moveGroup("a", to: [1, 2, 3])
      try await hosts.write(2, to: "a", at: 2)
      try await hosts.stopAll()
      hosts.install(copy, at: 1)
      try await hosts.start(1)
      try await Self.expectNoRead(of: "a", at: 1, in: hosts)
      #expect(try !hosts[1].registry.node.isLeader)
      for number in 2...3 { try await hosts.start(number) }
      try await hosts.waitUntilReady()
      #expect(try await hosts.read("a", at: 1) == [1, 2])
    }
  }

  @Test("A single host that knows that it is a copy serves no group, although it lists no peers")
  func singleHostWithOldPeers() async throws {
    try await Hosts.stageHosts(peers: 3) { _ in
      Entries()
    } body: { hosts in
      hosts.isCheckedAtEnd = false
      let alone = [hosts.address(1)]
      try await hosts.start(1) { $0.peers = alone }.waitUntilReady()
      try await hosts[1].createGroup("a", on: [1])
      try await hosts.write(1, to: "a", at: 1)
      let copy = try hosts.disk(1).copy()
      for number in 2...3 { try await hosts.start(number).waitUntilReady() }
      try await hosts.advance(by: .seconds(1))
      try await hosts.stopAll()
      hosts.install(copy, at: 1)
      for number in 1...2 { try await hosts.start(number) }
      try await hosts.wait { try hosts[1].registry.node.problems[.rolledBack] != nil }
      try await hosts.stopAll()
      try await hosts.start(1) { $0.peers = alone }
      try await Self.expectNoRead(of: "a", at: 1, in: hosts)
    }
  }

  @Test("A group's only replica waits for the registry, which may have moved the group")
  func movedGroup() async throws {
    try await Hosts.with { hosts in
      for name in ["grown", "moved", "kept"] {
        try await hosts[1].createGroup(name, on: [1])
        try await hosts.write(1, to: name, at: 1)
      }
      let copy = try hosts.disk(1).copy()
      try await hosts[1].moveGroup("grown", to: [1, 2, 3])
      try await hosts[1].moveGroup("moved", to: [2])
      for name in ["grown", "moved"] { try await hosts.write(2, to: name, at: 2) }
      try await hosts.stopAll()
      hosts.install(copy, at: 1)
      try await hosts.start(1)
      for name in ["grown", "moved"] { try await Self.expectNoRead(of: name, at: 1, in: hosts) }
      try await hosts.start(2)
      #expect(try await hosts.read("kept", at: 1) == [1])
      try await Self.expectNoRead(of: "grown", at: 1, in: hosts)
      try await hosts.start(3)
      #expect(try await hosts.read("grown", at: 1) == [1, 2])
      #expect(try await hosts.read("moved", at: 2) == [1, 2])
    }
  }
}
