import RaftConcurrency
import RaftTesting
import Testing

@Suite("Side effects")
struct SideEffectTests {
  private typealias Attempt = (effect: String, id: String, server: NodeID)

  private struct Unreachable: Error {}

  /// Runs a cluster whose handler fails for the effect "fails", hangs once for "hangs", and writes
  /// for "writes".
  private static func run(
    effectCountMax: Int = 100, writesFirst: Bool = false,
    _ body:
      @escaping @Sendable (TestCluster<RaftServer<Alarms>>, Guarded<[Attempt]>) async throws ->
      Void
  ) async throws {
    let attempts = Guarded<[Attempt]>([])
    let work: @Sendable (RaftServer<Alarms>) async throws -> Void = { server in
      if writesFirst, !attempts.withLock({ $0.isEmpty }) {
        try await server.waitUntilReady()
        try await server.write(Alarms.Ring("started"))
      }
      try await server.performEffects { effect, id in
        let isFirst = attempts.withLock { attempts in
          attempts.append((effect, id, server.node.id))
          return attempts.count { $0.id == id } == 1
        }
        if effect == "writes" { try await server.write(Alarms.Disarm(name: "none")) }
        if effect == "hangs", isFirst { _ = await Promise<Void>().value() }
        if effect == "fails" || Task.isCancelled { throw Unreachable() }
      }
    }
    try await TestCluster.run(
      Alarms(), configure: { $1.effectCountMax = effectCountMax }, alongside: work,
      body: { try await body($0, attempts) })
  }

  @Test("A retry ends the pause after a failure, on all replicas")
  func retry() async throws {
    try await Self.run { cluster, attempts in
      try await cluster.leader.write(Alarms.Ring("fails"))
      try await cluster.wait(within: .seconds(200)) {
        try await cluster.leader.pendingEffects().first?.failureCount == 7
      }
      let id = try await cluster.leader.pendingEffects()[0].id
      #expect(try await cluster.follower.retryEffect(id))
      try await cluster.advance(by: .seconds(1))
      #expect(attempts.withLock { $0.map(\.id) } == Array(repeating: id, count: 8))
      #expect(try await cluster.follower.pendingEffects().map(\.failureCount) == [8])
      #expect(try await cluster.follower.removeEffect(id))
      #expect(try await !cluster.follower.retryEffect(id))
    }
  }

  @Test("Restarts and new servers do not repeat effects (rabbitmq/ra#387, redpanda#13614)")
  func once() async throws {
    try await Self.run { cluster, attempts in
      let names = (0..<40).map { "\($0)" }
      for name in names { try await cluster.follower.write(Alarms.Ring(name)) }
      try await cluster.wait { try await cluster.follower.pendingEffects().isEmpty }
      for id in cluster.ids { try await cluster.crash(id) }
      for id in cluster.ids { try await cluster.restart(id) }
      let added = try await cluster.add()
      try await cluster[added].waitUntilReady()
      try await cluster[added].transferLeadership(to: added)
      try await cluster.advance(by: .seconds(600))
      let all = attempts.withLock { $0 }
      #expect(all.map(\.effect).sorted() == names.sorted())
      #expect(Set(all.map(\.id)).count == names.count)
    }
  }

  @Test(
    "An attempt that a crash or a timeout ends is repeated with its ID", arguments: [true, false])
  func repetition(crashes: Bool) async throws {
    try await Self.run { cluster, attempts in
      try await cluster.follower.write(Alarms.Ring("hangs"))
      try await cluster.wait { attempts.withLock { $0.count } == 1 }
      if crashes { try await cluster.crash(.leader) }
      try await cluster.advance(by: .seconds(crashes ? 30 : 70))
      let all = attempts.withLock { $0 }
      try #require(all.count == 2)
      #expect(all[0].id == all[1].id)
      #expect((all[0].server != all[1].server) == crashes)
      #expect(try await cluster.leader.pendingEffects().isEmpty)
    }
  }

  @Test("A leader without a majority begins no attempt")
  func isolation() async throws {
    try await Self.run { cluster, attempts in
      try await cluster.leader.write(Alarms.Ring("fails"))
      try await cluster.wait { try await cluster.leader.pendingEffects().first?.failureCount == 1 }
      let isolated = try await cluster.isolate(.leader)
      try await cluster.advance(by: .seconds(20))
      let servers = attempts.withLock { $0.dropFirst().map(\.server) }
      #expect(!servers.isEmpty && !servers.contains(isolated))
    }
  }

  @Test("A full backlog passes the writes of handlers and of starting servers, and known keys")
  func passesBacklog() async throws {
    try await Self.run(effectCountMax: 1, writesFirst: true) { cluster, attempts in
      try await cluster.leader.write(Alarms.Ring("writes"))
      try await cluster.wait { try await cluster.leader.pendingEffects().isEmpty }

      for id in cluster.ids { _ = try await cluster[id].pendingEffects() }
      for id in cluster.ids { try await cluster[id].write(Alarms.Ring("fails"), key: "known") }
      await expectError(.overloaded) { try await cluster[1].write(Alarms.Ring("x"), key: "new") }

      try await cluster.restart(try await cluster.crash(.follower))
      try await cluster.wait { attempts.withLock { $0.contains { $0.effect == "started" } } }
      #expect(try await cluster.leader.read { $0.names } == ["writes", "fails", "started"])
    }
  }

  @Test("Neither timers nor clients overfill the backlog of servers without a handler")
  func timersWait() async throws {
    try await TestCluster.run(Alarms()) {
      ($1.effectCountMax, $1.allowsClients) = (3, true)
    } body: { cluster in
      let alarms = (0..<10).map { Alarms.Arm(name: "\($0)", seconds: 1) }
      _ = try await cluster.leader.write(contentsOf: alarms)
      try await cluster.advance(by: .seconds(5))
      #expect(try await cluster.leader.pendingEffects().count == 3)
      await expectError(.overloaded) { try await cluster.client().write(Alarms.Ring("x")) }
    }
  }

  @Test("Failing effects back off and are visible, hold up writes and timers, and can be removed")
  func backlog() async throws {
    try await Self.run(effectCountMax: 2) { cluster, attempts in
      let server = try await cluster.follower
      try await server.write(Alarms.Arm(name: "timer", seconds: 30))
      for name in ["fails", "works"] { try await server.write(Alarms.Ring(name)) }
      try await cluster.wait { try await server.pendingEffects().count == 1 }
      try await server.write(Alarms.Ring("fails"))
      let error = await #expect(throws: ClusterError.self) {
        try await server.write(Alarms.Ring("x"))
      }
      #expect(error?.kind == .overloaded)

      try await cluster.advance(by: .seconds(100))
      let pending = try await server.pendingEffects()
      #expect(pending.map(\.effect) == ["fails", "fails"])
      // After 0, 1, 3, 7, 15, 31 and 63 seconds.
      #expect(pending.map(\.failureCount) == [7, 7])
      #expect(pending.map(\.lastFailure) == ["Unreachable()", "Unreachable()"])
      #expect(await server.prometheusText.contains("raft_effects_failing 2\n"))
      #expect(try await server.read { $0.names } == ["fails", "works", "fails"])

      for effect in pending { #expect(try await server.removeEffect(effect.id)) }
      #expect(try await !server.removeEffect(pending[0].id))
      try await cluster.advance(by: .seconds(600))
      #expect(attempts.withLock { $0.dropFirst(15).map(\.effect) } == ["timer"])
    }
  }
}
