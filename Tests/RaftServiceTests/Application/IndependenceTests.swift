import RaftConcurrency
import RaftTesting
import Testing

@Suite("Work is independent, and time limits hold")
struct IndependenceTests {
  private typealias Store = Shop<BuildWithoutMail>
  private typealias Work = @Sendable (RaftServer<Store>) async throws -> Void

  /// Waits without noticing a cancellation.
  private static func block(for time: Duration, on clock: any NodeClock) async {
    await Task(executorPreference: clock.taskExecutor) { await clock.sleep(for: time) }.value
  }

  @Test("A full backlog holds back only the writes and timers that ask for effects")
  func backlog() async throws {
    try await TestCluster.run(Store()) {
      $1.effectCountMax = 2
    } body: { cluster in
      let server = try await cluster.follower
      for name in ["a", "b", "c"] { try await server.write(Store.Order(name: name, delay: 1)) }
      try await server.write(Store.Count(delay: 2))
      try await cluster.advance(by: .seconds(5))
      await expectError(.overloaded) { try await cluster.client().write(Store.Order(name: "d")) }
      try await cluster.client().write(Store.Count())
      #expect(try await server.read { $0.count == 2 && $0.orders == ["a", "b"] })
      try await server.removeEffect(server.pendingEffects()[0].id)
      try await cluster.wait { try await server.read { $0.orders.count } == 3 }
    }
  }

  @Test("A handler that ignores its timeout holds up no other, and its late success counts")
  func timeout() async throws {
    let receiver = Receiver()
    let work: Work = receiver.work { effect, clock in
      if effect != "charge quick" { await Self.block(for: .seconds(100), on: clock) }
    }
    try await TestCluster.run(Store(), alongside: work) { cluster in
      let names = (0..<16).map { "\($0)" } + ["quick"]
      for name in names { try await cluster.leader.write(Store.Order(name: name)) }
      try await cluster.advance(by: .seconds(70))
      #expect(receiver.effects.contains("charge quick"))
      #expect(
        try await cluster.leader.pendingEffects().map(\.failureCount)
          == Array(repeating: 1, count: 16))
      try await cluster.advance(by: .seconds(35))
      #expect(try await cluster.leader.pendingEffects().isEmpty)
    }
  }

  @Test("A new effect does not wait for all that time out before it")
  func silentReceiver() async throws {
    let receiver = Receiver()
    let work: Work = receiver.work { effect, clock in
      if effect != "charge quick" { await clock.sleep(for: .seconds(100)) }
      try Task.checkCancellation()
    }
    try await TestCluster.run(Store(), servers: 1, alongside: work) { cluster in
      for name in (0..<100).map({ "\($0)" }) + ["quick"] {
        try await cluster[1].write(Store.Order(name: name))
      }
      try await cluster.advance(by: .seconds(70))
      #expect(receiver.effects.contains("charge quick"))
    }
  }

  @Test("Effects that outlast an orderly stop do not count as crashes", arguments: [true, false])
  func longEffects(isHost: Bool) async throws {
    let receiver = Receiver()
    let work: Work = receiver.work { _, clock in
      await clock.sleep(for: .seconds(25))
      try Task.checkCancellation()
    }
    @Sendable func stop<Server>(_ cluster: TestCluster<Server>, watchedBy server: RaftServer<Store>)
      async throws
    {
      try await server.transferLeadership(to: 1)
      for number in 0..<8 { try await server.write(Store.Order(name: "\(number)")) }
      try await cluster.wait { receiver.effects.count == 8 }
      try await cluster.stop(NodeID(1))
      try await cluster.wait { receiver.effects.count > 8 }
      let failures = try await server.pendingEffects().map { $0.lastFailure ?? "" }
      #expect(failures.count == 8 && !failures.contains { $0.contains("crashed") })
    }
    guard isHost else {
      return try await TestCluster.run(Store(), alongside: work) {
        try await stop($0, watchedBy: $0[2])
      }
    }
    try await TestCluster.runHosts { _ in
      Store()
    } prepare: {
      $0.runOnEachReplica { try await work($1) }
    } body: { hosts in
      try await hosts[1].createGroup("a")
      try await stop(hosts, watchedBy: hosts[2].group("a"))
    }
  }

  @Test("An orderly stop lets running effects finish", arguments: [true, false])
  func orderlyStop(isHost: Bool) async throws {
    let receiver = Receiver()
    let work: Work = receiver.work { _, clock in
      await clock.sleep(for: .seconds(3))
      try Task.checkCancellation()
    }
    @Sendable func stop<Server>(_ cluster: TestCluster<Server>, at server: RaftServer<Store>)
      async throws
    {
      try await server.transferLeadership(to: 1)
      try await server.write(Store.Order(name: "a"))
      try await cluster.wait { receiver.effects.count == 1 }
      try await cluster.stop(NodeID(1))
      try await cluster.advance(by: .seconds(30))
      #expect(receiver.effects == ["charge a"])
    }
    guard isHost else {
      return try await TestCluster.run(Store(), alongside: work) { try await stop($0, at: $0[1]) }
    }
    try await TestCluster.runHosts { _ in
      Store()
    } prepare: {
      $0.runOnEachReplica { try await work($1) }
    } body: { hosts in
      try await hosts[1].createGroup("a")
      try await stop(hosts, at: hosts[1].group("a"))
    }
  }

  @Test("Work that ignores its cancellation does not keep a server from ending")
  func drainTimeout() async throws {
    let work: Work = { await Self.block(for: .seconds(50), on: $0.node.clock) }
    try await TestCluster.run(Store(), servers: 1) {
      $1.drainTimeout = .seconds(2)
    } alongside: {
      try await work($0)
    } body: { cluster in
      let start = cluster.now
      try await cluster.stop(NodeID(1))
      #expect(cluster.now - start < .seconds(10))
    }
  }

  @Test("A read keeps its limit while the machine is busy, and then never runs")
  func busyMachine() async throws {
    try await TestCluster.run(Store()) { cluster in
      let (server, hasRun) = (try await cluster.leader, Guarded(false))
      let slow = cluster.task {
        try await server.node.withStateMachine { _ in
          await server.node.clock.sleep(for: .seconds(30))
        }
      }
      try await cluster.advance(by: .seconds(1))
      await expectError(.unavailable) {
        try await server.read(within: .seconds(2)) { _ in hasRun.withLock { $0 = true } }
      }
      #expect(try await server.read(within: .seconds(60)) { $0.count } == 0)
      try await cluster.wait(for: slow)
      #expect(hasRun.withLock { !$0 })
    }
  }

  @Test("Transfers of the leadership make no effect a suspect")
  func transfers() async throws {
    let receiver = Receiver()
    let work: Work = receiver.work {
      await $1.sleep(for: .seconds(6))
      try Task.checkCancellation()
    }
    try await TestCluster.run(Store(), alongside: work) { cluster in
      for name in ["a", "b", "c"] { try await cluster[1].write(Store.Order(name: name)) }
      for _ in 1...4 {
        try await cluster.advance(by: .seconds(2))
        // The server would wait for the attempts.
        try await cluster.leader.node.transferLeadership(to: cluster.follower.node.id)
      }
      try await cluster.advance(by: .seconds(8))
      #expect(try await cluster.leader.pendingEffects().isEmpty && receiver.effects.count == 15)
    }
  }

  @Test("An attempt whose leader was cut off stays a failure when that leader returns")
  func isolatedLeader() async throws {
    let receiver = Receiver()
    let work: Work = receiver.work {
      await $1.sleep(for: .seconds(50))
      try Task.checkCancellation()
    }
    try await TestCluster.run(Store(), alongside: work) { cluster in
      try await cluster[1].write(Store.Order(name: "a"))
      try await cluster.advance(by: .seconds(1))
      try await cluster.isolate(.leader)
      try await cluster.advance(by: .seconds(3))
      try await cluster.heal()
      try await cluster.advance(by: .seconds(5))
      let pending = try await cluster.leader.pendingEffects()
      #expect(pending.map(\.failureCount) == [1])
      #expect(receiver.effects.count == 2)
    }
  }

  @Test("An attempt that ends its server counts as a failure, with pauses that grow quickly")
  func fatalEffect() async throws {
    let receiver = Receiver()
    let work: Work = receiver.work { await $1.sleep(for: .seconds(50)) }
    try await TestCluster.run(Store(), alongside: work) { cluster in
      try await cluster.leader.write(Store.Order(name: "harmless"))
      try await cluster.advance(by: .seconds(55))
      try await cluster.leader.write(Store.Order(name: "a"))
      for count in 2...4 {
        try await cluster.wait { receiver.effects.count == count }
        try await cluster.restart(cluster.crash(.leader))
      }
      try await cluster.advance(by: .seconds(50))
      let pending = try await cluster.leader.pendingEffects()
      #expect(receiver.effects.count == 4 && pending.map(\.failureCount) == [3])
      #expect(pending[0].lastFailure?.contains("crashed") == true)
    }
  }
}
