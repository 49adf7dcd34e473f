import RaftCluster
import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftTesting
import Testing

@testable import RaftService

@Suite("Faults while a group is replaced")
struct ReplacementFaultTests {
  typealias Step = ReplacementSite.Step

  @Test(
    "After a crash of the client, one state serves, and a repetition ends", arguments: Step.allCases
  )
  func clientCrashes(step: Step) async throws {
    try await ReplacementSite.run { site in
      await #expect(throws: (any Error).self) {
        try await site.replace { if $0 == step { throw CancellationError() } }
      }
      #expect(try await site.numbers() == (step == .swap ? [1] : [1, 2]))
      try await site.replace()
      #expect(try await site.numbers() == [1])
      try await site.expectNoLeftovers()
    }
  }

  @Test("A successor whose client is gone is discarded")
  func abandoned() async throws {
    try await ReplacementSite.run { site in
      try await site.abandon()
      try await site.cluster.advance(by: RaftHost<Entries>.successorIdleMax - .seconds(30))
      #expect(try await site.registry().successor(of: "a") != nil)
      try await site.cluster.advance(by: .seconds(60))
      try await site.expectNoLeftovers()
      #expect(try await site.numbers() == [1, 2])
    }
  }

  @Test(
    "A replacement outlasts the crash of any host, or of all", arguments: Step.allCases,
    [[1], [2], [3], [1, 2, 3]] as [[NodeID]])
  func hostsCrash(step: Step, crashed: [NodeID]) async throws {
    try await ReplacementSite.run { site in
      try await site.replace(at: crashed == [1] ? 2 : 1) { done in
        guard done == step else { return }
        for id in crashed { try await site.cluster.crash(id) }
        guard crashed.count > 1 else { return }
        for id in crashed { try await site.cluster.restart(id) }
        #expect(try await site.numbers() == (step == .swap ? [1] : [1, 2]))
      }
      #expect(try await site.numbers() == [1])
      if crashed.count == 1 { try await site.cluster.restart(crashed[0]) }
      try await site.expectNoLeftovers()
    }
  }

  @Test(
    "The hosts end a switch by themselves, whenever they all crash in it",
    arguments: [0, 5, 50, 200, 500, 1000, 2000])
  func crashInSwitch(milliseconds: Int) async throws {
    try await ReplacementSite.run { site in
      let successor: GroupRegistry.Group = try await site.abandon()
      try await site.cluster[1].registry.write(.swap("a", number: successor.number))
      await site.cluster.clock.sleep(for: .milliseconds(milliseconds))
      for id in site.cluster.ids { try await site.cluster.crash(id) }
      for id in site.cluster.ids { try await site.cluster.restart(id) }
      try await site.expectNoLeftovers()
      #expect(try await site.numbers() == [1])
    }
  }

  @Test("A replacement outlasts the loss of a disk", arguments: Step.allCases)
  func diskIsLost(step: Step) async throws {
    try await ReplacementSite.run { site in
      try await site.replace(at: 2) { done in
        guard done == step else { return }
        let first: NodeID = try await site.registry().successor(of: "a")?.servers[0] ?? 1
        try await site.cluster.empty(first)
      }
      try await site.expectNoLeftovers()
      #expect(try await site.numbers() == [1])
    }
  }

  @Test("A leader that is cut off neither reads nor writes after the replacement")
  func isolatedLeader() async throws {
    try await ReplacementSite.run { site in
      let cluster: ReplacementSite.Cluster = site.cluster
      let old: RaftServer<Entries> = try await cluster.leader(of: "a")
      let id: NodeID = old.member.id
      try await cluster.isolate(id)
      try await site.replace(at: id == 1 ? 2 : 1)
      await #expect(throws: ClusterError.self) { try await old.read { $0.numbers } }
      await #expect(throws: ClusterError.self) { try await old.write(3) }
      try await cluster.heal()
      try await site.expectNoLeftovers()
      #expect(try await cluster[id].group("a").read { $0.numbers } == [1])
    }
  }

  @Test("A host that has missed the replacement serves no local read before it has the state")
  func emptyReplica() async throws {
    try await ReplacementSite.run(servers: 5) { site in
      let cluster: ReplacementSite.Cluster = site.cluster
      try await cluster.crash(3)
      try await site.replace()
      for id in [1, 2] as [NodeID] { try await cluster.crash(id) }
      try await cluster.restart(3)
      let error = await #expect(throws: ClusterError.self) {
        try await cluster[3].group("a").read(.local) { $0.numbers }
      }
      #expect(error?.kind == .unavailable)
      for id in [1, 2] as [NodeID] { try await cluster.restart(id) }
      #expect(try await cluster[3].group("a").read(.local) { $0.numbers } == [1])
    }
  }

  @Test("A group whose majority is gone for good is replaced when those servers are removed")
  func lostMajority() async throws {
    try await ReplacementSite.run(servers: 5) { site in
      let cluster: ReplacementSite.Cluster = site.cluster
      try await cluster[1].moveGroup("b", to: [1, 4, 5])
      for id in [2, 3] as [NodeID] { try await cluster.crash(id) }
      let early = await #expect(throws: ClusterError.self) { try await site.replace() }
      #expect(
        early?.kind == .unavailable && early?.message.contains("drain") == true, "\(early as Any)")
      for id in [2, 3] as [NodeID] { try? await cluster[1].drainServer(id, within: .seconds(1)) }
      let waiting = await #expect(throws: ClusterError.self) { try await site.replace() }
      #expect(waiting?.kind == .outcomeUnknown && waiting?.message.contains("[2, 3]") == true)
      #expect(try await cluster[1].status.groups.first?.problem?.contains("[2, 3]") == true)
      await #expect(throws: ClusterError.self) { try await cluster[1].group("a") }
      for id in [2, 3] as [NodeID] { try await cluster[1].removeServer(id) }
      try await site.expectNoLeftovers()
      #expect(try await site.numbers() == [1])
      cluster.isCheckedAtEnd = false
    }
  }

  @Test("A group that cannot move off a dead server is replaced when that is removed")
  func stuckMove() async throws {
    try await ReplacementSite.run(servers: 4) { site in
      let cluster: ReplacementSite.Cluster = site.cluster
      try await cluster[1].moveGroup("b", to: [1, 2, 4])
      try await cluster.leader(of: "a").transferLeadership(to: 3)
      for id in [1, 2] as [NodeID] {
        try await cluster[id].group("a").node.switches.isElectionEnabled = false
      }
      try await cluster.crash(3)
      try? await cluster[1].drainServer(3, within: .seconds(5))
      try #require(try await site.registry().unsettled["a"] != nil)
      let waiting = await #expect(throws: ClusterError.self) { try await site.replace() }
      try #require(waiting?.kind == .outcomeUnknown, "\(waiting as Any)")
      try await cluster[1].removeServer(3)
      try await site.expectNoLeftovers()
      #expect(try await site.numbers() == [1])
      cluster.isCheckedAtEnd = false
    }
  }

  @Test("A recovery of the registry forgets a successor, whose replicas are then set aside")
  func recovery() async throws {
    try await ReplacementSite.run { site in
      let successor: GroupRegistry.Group = try await site.abandon()
      var registry: GroupRegistry = try await site.registry()
      let host: RaftHost<Entries> = try site.cluster[successor.servers[0]]
      func unknown() -> [UInt64] {
        registry.unknownReplicas(
          among: host.store.groups.map { ($0.group, $0.identity) }, of: host.member.id,
          in: host.store.incarnation, isContinuous: false)
      }
      #expect(unknown() == [])
      registry.continueAfterRecovery(at: 1000)
      #expect(unknown() == [successor.number])
    }
  }

  @Test("The copy of a successor that is set aside has the mark that FORMATS.md describes")
  func markedCopy() async throws {
    try await ReplacementSite.run { site in
      let earlier: GroupRegistry = try await site.registry()
      let successor: GroupRegistry.Group = try await site.abandon()
      let host: RaftHost<Entries> = try site.cluster[successor.servers[0]]
      #expect(await host.setAsideReplicas(unknownTo: earlier))
      let copy: String = FilePath.parent(of: host.store.path) + "/set-aside/\(successor.number)-1"
      let names: [String] = try host.options.fileSystem.names(in: copy)
      #expect(names.contains("WITHHELD"))
      site.cluster.isCheckedAtEnd = false
    }
  }
}
