import RaftConcurrency
import RaftTesting
import Testing

@Suite struct FaultTests {
  @Test func onlyAStopHandsTheLeadershipOver() async throws {
    try await TestCluster.run(Counter()) { cluster in
      func leaders() throws -> Int {
        try cluster.running.count { try cluster[$0].node.metrics.state == .leader }
      }
      let stopped = try await cluster.stop(.leader)
      #expect(try leaders() == 1)
      try await cluster.restart(stopped)
      let (term, start) = try await (cluster.leader.node.metrics.term, cluster.now)
      try await cluster.crash(.leader)
      #expect(try leaders() == 0)
      #expect(cluster.now == start)
      for id in cluster.running { #expect(try cluster[id].node.metrics.term == term) }
      #expect(try await cluster[cluster.running[0]].write(1) == 1)
    }
  }

  /// The log stores how far it is committed without a sync, and with one when it is closed.
  @Test(arguments: [true, false]) func aCrashLosesWhatIsNotSynced(crashes: Bool) async throws {
    try await TestCluster.run(Counter()) { cluster in
      let id = try await cluster.id(of: .follower)
      try await cluster[id].write(1)
      try await cluster[id].write(10)
      try await cluster.isolate(id)
      if crashes { try await cluster.crash(id) } else { try await cluster.stop(id) }
      try await cluster.restart(id)
      #expect(try await cluster[id].node.read(.local) { $0.count } == (crashes ? 1 : 11))
    }
  }

  @Test func keepsAcknowledgedWritesWhenAllCrashAmidWrites() async throws {
    try await TestCluster.run(Counter()) { cluster in
      let (server, tenth) = try await (cluster.follower, Promise<Void>())
      async let acknowledged = {
        var count = 0
        while let next = try? await server.write(1) {
          count = next
          if count == 10 { tenth.fulfill(()) }
          if count == 50 { break }
        }
        return count
      }()
      await tenth.wait()
      for id in cluster.ids { try await cluster.crash(id) }
      let count = await acknowledged
      #expect(count < 50)
      for id in cluster.ids { try await cluster.restart(id) }
      #expect((count...count + 1).contains(try await cluster.leader.read { $0.count }))
    }
  }

  @Test func refillsAnEmptiedServerAndAFurtherOne() async throws {
    try await TestCluster.run(Counter()) {
      $1.configuration.entriesKept = 0
    } body: { cluster in
      let leader = try await cluster.leader
      try await leader.write(5)
      for id in cluster.ids { try cluster[id].node.triggers.buildSnapshot() }
      let id = leader.member.id
      func incarnation() async throws -> Incarnation? {
        try await cluster.leader.node.metrics.effectiveMembership.membership?.member(id)?
          .incarnation
      }
      let former = try await incarnation()
      try await cluster.empty(id)
      #expect(try await incarnation() != former)
      #expect(try await cluster.add() == 4)
      for id in [id, 4] { #expect(try await cluster[id].node.read(.local) { $0.count } == 5) }
      #expect(
        try await cluster.leader.node.metrics.effectiveMembership.membership?.voters.count == 4)
    }
  }

  @Test func isolatesALeaderUntilItIsHealed() async throws {
    try await TestCluster.run(Counter()) { cluster in
      let id = try await cluster.isolate(.leader)
      #expect(try await cluster.id(of: .leader) != id)
      try await cluster.follower.write(1)
      try await cluster.advance(by: .seconds(3600))
      #expect(try await cluster[id].node.read(.local) { $0.count } == 0)
      try await cluster.heal()
      #expect(try await cluster[id].node.read(.local) { $0.count } == 1)
    }
  }

  @Test func upgradesServersOneByOne() async throws {
    try await TestCluster.run(Counter()) { cluster in
      try await cluster[2].write(3)
      let upgraded = try await cluster.upgrade(1, to: SecondCounter())
      #expect(await failure { _ = try cluster[1] }.contains("RaftServer<SecondCounter>"))
      await #expect(throws: ClusterError.self) { try await upgraded[1].write(-2) }
      for id: NodeID in [2, 3] { try await cluster.upgrade(id, to: SecondCounter()) }
      #expect(try await upgraded.follower.write(-2) == 6)
      try await cluster.crash(1)
      try await cluster.restart(1)
      #expect(try await upgraded[1].read { $0.count } == 6)
    }
  }

  @Test func runsTheWorkAtEachStartAndKeepsNothing() async throws {
    let counts = Guarded((started: 0, ended: 0))
    struct Weak { weak var server: RaftServer<Counter>? }
    let servers = Guarded<[Weak]>([])
    try await TestCluster.run(
      Counter(),
      alongside: { server in
        servers.withLock { $0.append(Weak(server: server)) }
        counts.withLock { $0.started += 1 }
        _ = await Promise<Void>().value()
        counts.withLock { $0.ended += 1 }
      },
      body: { cluster in
        try await cluster.follower.write(1, key: "k")
        try await cluster.restart(cluster.crash(.leader))
        #expect(counts.withLock { $0 } == (4, 1))
      })
    #expect(counts.withLock { $0 } == (4, 4))
    #expect(servers.withLock { $0.allSatisfy { $0.server == nil } })
  }

  @Test func endsWhenItsTaskIsCancelled() async throws {
    let began = Promise<Void>()
    let test = Task {
      try await TestCluster.run(Counter()) { cluster in
        began.fulfill(())
        try await cluster.wait(within: .seconds(1_000_000)) { false }
      }
    }
    await began.wait()
    test.cancel()
    await #expect(throws: CancellationError.self) { try await test.value }
  }

  @Test func rejectsMistakes() async throws {
    final class Shared: StateMachine, Codable {
      func apply(_ command: Int, in context: ApplyContext) {}
    }
    #expect(await failure { try await TestCluster.run(Shared()) { _ in } }.contains("'machine:'"))
    #expect(
      await failure { try await TestCluster.run(Counter(), servers: 0) { _ in } }.contains(
        "at least one"))
    try await TestCluster.run(Counter(), servers: 1) { cluster in
      #expect(await failure { try await cluster.crash(2) }.hasPrefix("there is no server 2"))
      #expect(await failure { try await cluster.restart(1) }.hasPrefix("server 1 is running"))
      #expect(await failure { try await cluster.advance(by: .seconds(-1)) }.contains("zero to"))
      try await cluster.crash(1)
      #expect(await failure { _ = try cluster[1] }.hasPrefix("server 1 is not running"))
      #expect(await failure { _ = try await cluster.leader }.hasPrefix("there is no leader"))
    }
  }
}
