import RaftConcurrency
import RaftStoreTesting
import TestPace
import Testing

@testable import Raft
@testable import RaftService

@Suite(
  "Ready servers give their share of redundancy", .realTime, .serialized, .timeLimit(.minutes(5)))
struct ReadinessTests {
  @Test("A server that lacks one entry for seconds is unready, and an empty one reads nothing")
  func catchingUp() async throws {
    let isStarving = Guarded(false)
    try await TestCluster.run(Entries()) {
      $1.filterAppends { _, peer in peer != 3 || !isStarving.withLock { $0 } }
    } body: { cluster in
      let leader = try cluster[1]
      try await leader.transferLeadership(to: 1)
      isStarving.withLock { $0 = true }
      try await leader.write(1)
      try await cluster.expect(3, isNotReady: "catching up")
      try await cluster.wait { leader.failuresTolerated == 0 }
      #expect(try await !leader.canStop(2).passes)
      await #expect(throws: ClusterError.self) { try await leader.removeMember(2, within: .zero) }

      try await cluster.stop(3, losingDisk: true)
      let empty = try await cluster.start(3)
      await expectError(.unavailable) {
        _ = try await empty.read(.local, within: .milliseconds(300)) { $0.numbers }
      }
      isStarving.withLock { $0 = false }
    }
  }

  @Test("The gauge and the check before a stop follow the servers that are ready")
  func stopping() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].transferLeadership(to: 1)
      try await cluster.wait {
        try await cluster[1].prometheusText.contains("\nraft_failures_tolerated 1\n")
      }
      try await cluster.wait { try await cluster[2].canStop(1).passes }
      try await cluster.stop(3)
      let result = try await cluster[2].canStop(2)
      #expect(result.description.hasSuffix("the servers [3] are not ready"))
      #expect(try await cluster[2].canStop(3).passes)
      try await cluster.wait { try cluster[1].failuresTolerated == 0 }
      await expectError(.notFound) { _ = try await cluster[2].canStop(9) }
    }
  }

  @Test("A rolled-back server is unready while the others are no majority, and then heals")
  func rollback() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].transferLeadership(to: 1)
      try await cluster.stop(3)
      let copy = try cluster.disk(3).copy()
      try await cluster.start(3)
      try await cluster.stop(2)
      try await cluster[3].write(1)
      try await cluster.stop(3)
      cluster.install(copy, at: 3)
      try await cluster.start(3)
      try await cluster.expect(3, isNotReady: "old copy")
      try await cluster.start(2)
      try await cluster[3].waitUntilReady()
      #expect(try await cluster[3].read(.local) { $0.numbers } == [1])
    }
  }

  @Test("A server on a copy from before its disk was replaced rejoins by itself")
  func superseded() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster.stop(3)
      let copy = try cluster.disk(3).copy()
      try cluster.erase(3)
      try await cluster.start(3).write(1)
      try await cluster[3].waitUntilReady()
      try await cluster.stop(3)
      cluster.install(copy, at: 3)
      try await cluster.start(3).waitUntilReady()
      #expect(try await cluster[3].read(.local) { $0.numbers } == [1])
    }
  }

  @Test("A server on a copy from before the others' disks were replaced reports no lost majority")
  func outdatedMembership() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster.stop(3)
      let copy = try cluster.disk(3).copy()
      try await cluster.start(3).waitUntilReady()
      for id in [1, 2] {
        try await cluster.stop(id, losingDisk: true)
        try await cluster.start(id).write(id - 1)
        try await cluster.waitUntilReady()
      }
      try await cluster.stop(3, losingDisk: true)
      cluster.install(copy, at: 3)
      try await cluster.start(3).waitUntilReady()
      #expect(try await cluster[3].read(.local) { $0.numbers } == [0, 1])
      #expect(cluster.count(ofMessage: "majority lost") == 0)
    }
  }

  @Test("Of two removals at once that together would cost the majority, one is rejected")
  func concurrentRemovals() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster.start(4).waitUntilReady()
      try await cluster.stop(4)
      try await cluster[1].write(1)
      let id = try #require(try cluster[1].node.leader?.id)
      let leader = try cluster[id]
      let others = ([1, 2, 3] as [NodeID]).filter { $0 != id }
      async let first: Void? = try? leader.removeMember(others[0], within: .seconds(3))
      async let second: Void? = try? leader.removeMember(others[1], within: .seconds(3))
      _ = await (first, second)
      try await leader.write(2)
      #expect(leader.node.voterIDs.count == 3)
    }
  }

  @Test("A ready cluster takes its first write before an election timeout", arguments: [1, 3])
  func firstWrite(count: Int) async throws {
    try await TestCluster.stage(Entries(), peers: count) { cluster in
      for id in 1...count {
        try await cluster.start(id) { options in
          options.configuration.electionTimeoutMin = .seconds(59)
          options.configuration.electionTimeoutMax = .seconds(60)
        }
      }
      try await cluster.waitUntilReady()
      #expect(try await cluster[1].write(1, within: .seconds(40)) == 1)
    }
  }

  // MARK: Hosts

  private static let names = (0..<TestDepth.count(40, sample: 6)).map { "tenant \($0)" }

  private static func fill(_ hosts: Hosts, with number: Int) async throws {
    for name in Self.names {
      try await hosts[1].createGroup(name)
      try await hosts.write(number, to: name, at: 1)
    }
  }

  /// Checks, without waiting, that all replicas of a ready host have these numbers and a vote.
  private static func expectReady(_ host: RaftHost<Entries>, with numbers: [Int]) async throws {
    try await host.waitUntilReady()
    for name in Self.names {
      let node = try await host.group(name, within: .zero).node
      #expect(try await node.read(.local) { $0.numbers } == numbers)
      #expect(node.voterIDs.contains(node.id))
    }
  }

  @Test("Hosts that get new disks one by one, each when the last is ready, lose no group")
  func newDisks() async throws {
    try await Hosts.with { hosts in
      try await Self.fill(hosts, with: 7)
      for id in 1...3 {
        try await hosts.stop(id, losingDisk: true)
        try await hosts.start(id)
        try await Self.expectReady(hosts[id], with: [7])
      }
    }
  }

  @Test("A host is not ready just because the directory still lists a refilled replica as lost")
  func staleLoss() async throws {
    try await Hosts.with { hosts in
      try await Self.fill(hosts, with: 7)
      try await hosts.stop(2, losingDisk: true)
      try await hosts.start(2)
      // An empty replica first applies memberships in which its predecessor votes.
      func waitForVote(of node: RaftNode<some StateMachine>) async {
        _ = await node.watch(\.server).contains {
          guard let membership = $0.committedMembership.membership else { return false }
          return membership.configurations == [[1, 2, 3]]
            && membership.incarnation(of: 2) == node.identity?.incarnation
        }
      }
      await waitForVote(of: try hosts[2].registry.node)
      // The replicas vote before their leaders have told the directory.
      for name in Self.names { await waitForVote(of: try await hosts[2].group(name).node) }
      try await hosts.stop(3, losingDisk: true)
      try await hosts.start(3)
      try await Self.expectReady(hosts[3], with: [7])
    }
  }

  @Test("A host that missed writes, or was rolled back, is ready only with all of them")
  func missedWrites() async throws {
    try await Hosts.with { hosts in
      try await Self.fill(hosts, with: 1)
      try await hosts.stop(3)
      let copy = try hosts.disk(3).copy()
      try await Self.fill(hosts, with: 2)
      for _ in 1...2 {
        try await hosts.start(3)
        try await Self.expectReady(hosts[3], with: [1, 2])
        try await hosts.untilWellAndQuiescent()
        try await hosts.stop(3)
        hosts.install(copy, at: 3)
      }
    }
  }

  @Test("A host on a copy from before its disk was replaced gets new replicas")
  func supersededHost() async throws {
    try await Hosts.with { hosts in
      try await Self.fill(hosts, with: 1)
      try await hosts.stop(3)
      let copy = try hosts.disk(3).copy()
      try hosts.erase(3)
      try await hosts.start(3)
      try await Self.fill(hosts, with: 2)
      try await hosts.untilWellAndQuiescent()
      try await hosts.stop(3)
      hosts.install(copy, at: 3)
      try await hosts.start(3)
      try await Self.expectReady(hosts[3], with: [1, 2])
    }
  }

  @Test("A host that serves its groups is ready without the directory's majority or a broken group")
  func faultElsewhere() async throws {
    try await Hosts.with { hosts in
      try await hosts[1].createGroup("own", on: [1])
      try await hosts[1].createGroup("shared")
      for name in ["own", "shared"] { try await hosts.write(1, to: name, at: 1) }
      try await hosts.wait { try await hosts[2].canStop(3).passes }
      let result = try await hosts[2].canStop(1)
      #expect(result.description.contains("the group 'own' has no majority"))
      #expect(try hosts[1].failuresTolerated == 0)

      for id in [3, 2] { try await hosts.stop(id) }
      try await hosts.wait { try await !hosts[1].registry.node.hasLeaderContact }
      #expect(try await hosts[1].readiness.passes)
    }
  }

  @Test("A host that lacks a write is unready while the new leader has committed nothing")
  func uncommittedLeader() async throws {
    let isStarving = Guarded(false)
    try await Hosts.with { options in
      options.balancesLeaders = false
      options.server.filterAppends { request, peer in
        request.contact.group == 0 || peer != 3 || !isStarving.withLock { $0 }
      }
    } body: { hosts in
      try await hosts[1].createGroup("a")
      try await hosts[1].group("a").transferLeadership(to: 1)
      try await hosts.write(1, to: "a", at: 3)
      let node = try await hosts[3].group("a").node
      try await hosts.wait { node.metrics.hasCaughtUp }
      isStarving.withLock { $0 = true }
      try await hosts.write(2, to: "a", at: 2)
      // Only 2 can win, and it commits nothing without 3.
      try await hosts.crash(1)
      try await hosts.wait { node.metrics.leader == 2 && node.metrics.dueIndex == nil }
      try await hosts.wait {
        try await hosts[3].readiness.description.contains("'a' is catching up")
      }
      isStarving.withLock { $0 = false }
      try await hosts[3].waitUntilReady()
      #expect(try await hosts.read("a", at: 3) == [1, 2])
    }
  }

  @Test("A host that restarts serves its groups without the directory's majority")
  func restartWithoutRegistry() async throws {
    try await Hosts.with(4) { hosts in
      try await hosts[1].createGroup("pair", on: [1, 2])
      try await hosts.write(1, to: "pair", at: 1)
      for id in [4, 3, 1] { try await hosts.stop(id) }
      try await hosts.start(1).waitUntilReady()
      #expect(try await hosts.write(2, to: "pair", at: 1) == 2)
    }
  }
}

@Suite("Lag is measured by time")
struct CatchUpTests {
  @Test("A member must have what was committed when contact began, and later what was a period ago")
  func due() {
    var catchUp = CatchUp()
    func note(committed: LogIndex, at seconds: Double, isInformed: Bool = true) -> LogIndex? {
      let now = Instant(nanoseconds: Int64(seconds * 1e9))
      catchUp.note(
        committed: isInformed ? committed : nil, applied: nil, contactEnd: now + .seconds(2),
        at: now)
      return catchUp.dueIndex
    }
    #expect(note(committed: 1, at: 0, isInformed: false) == nil)
    #expect(note(committed: 9, at: 0.5) == 10)
    #expect([note(committed: 19, at: 2), note(committed: 29, at: 3)] == [10, 10])
    #expect([note(committed: 39, at: 4.5), note(committed: 49, at: 5.5)] == [10, 30])
    #expect(note(committed: 99, at: 8) == 100)
    // What was due before a time without a leader shows nothing about the time after it.
    #expect(note(committed: 99, at: 20, isInformed: false) == nil)
    #expect(note(committed: 499, at: 20.5) == 500)
    #expect(!catchUp.hasCaughtUp)
  }
}
