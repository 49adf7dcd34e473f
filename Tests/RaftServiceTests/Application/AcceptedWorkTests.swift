import RaftConcurrency
import RaftTesting
import TestServers
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService

@Suite("Work that was accepted is not dropped, and the application learns of its end")
struct AcceptedWorkTests {
  private typealias Charge = Checkout.Charge

  /// Each reading takes 5 ms, so that work between two of them seems slow.
  private struct SteppingClock: ExecutingClock {
    let base: any ExecutingClock
    let readingCount = Guarded(0)

    var executor: any TaskExecutor { self.base.executor }

    func now() -> Instant {
      self.readingCount.withLock { count in
        count += 1
        return self.base.now() + .milliseconds(5 * count)
      }
    }

    func timestamp() -> Timestamp { self.base.timestamp() }
    func sleep(until deadline: Instant) async { await self.base.sleep(until: deadline) }
    func attend<Value: Sendable>(_ call: @Sendable () async -> Value) async -> Value {
      await call()
    }
  }

  @Test("A replaced effect is completed with its true outcome")
  func replacement() async throws {
    try await Checkout.run { cluster, provider in
      try await cluster.charge(Charge(name: "a", seconds: 5, receiptLength: 1))
      try await cluster.wait { provider.calls == ["a"] }
      try await cluster.charge(Charge(name: "a", receiptLength: 2))
      #expect(try await cluster.ends(after: 10) == ["a succeeded 1 r", "a succeeded 1 rr"])
    }
  }

  @Test("Only an effect that needs an operator is an error in the log output, and only once")
  func logOutput() async throws {
    try await Mailroom.run { cluster, _ in
      func errorCount() -> Int { cluster.logRecords.count { $0.message == "effect given up" } }
      try await cluster[1].write(Mailroom.Act.send(["gone, with a completion"]))
      try await cluster.advance(by: .seconds(100))
      #expect(errorCount() == 0)
      try await cluster[1].write(Mailroom.Act.send(["gone"], isRecorded: false))
      try await cluster.advance(by: .seconds(100))
      for id in cluster.ids { try await cluster.crash(id) }
      for id in cluster.ids { try await cluster.restart(id) }
      try await cluster.advance(by: .seconds(100))
      #expect(errorCount() == 1)
    }
  }

  @Test("All dead letters wait for an operator, also through a crash")
  func deadLetters() async throws {
    try await Mailroom.run { cluster, _ in
      let texts: [String] = (0..<1100).map { "gone \($0)" }
      try await cluster[1].write(Mailroom.Act.send(texts, isRecorded: false))
      try await cluster.advance(by: .seconds(10))
      try await cluster.restart(cluster.crash(.leader))
      for id in cluster.ids {
        let pending = try await cluster[id].pendingEffects(limit: 2000)
        #expect(pending.count { $0.hasEnded } == 1100)
      }
    }
  }

  @Test("Dead letters fill the backlog, and then stop only their own queue")
  func deadLetterBacklog() async throws {
    try await Mailroom.run {
      $1.effectCountMax = 4
    } _: { cluster, log in
      let server: RaftServer<Mailroom> = try await cluster.follower
      var acceptedCount: Int = 0
      for number in 0..<120 {
        let send = Mailroom.Act.send(["gone \(number)"], queue: "dead", isRecorded: false)
        if (try? await server.write(send)) != nil { acceptedCount += 1 }
      }
      try await server.write(Mailroom.Act.send(["other"], queue: "other", isRecorded: false))
      try await cluster.advance(by: .seconds(10))
      #expect(acceptedCount == 100 && log.texts.contains("other"))
      #expect(try await server.pendingEffects(limit: 1000).count == acceptedCount)
    }
  }

  @Test("A dead receiver stops only the writes and timers that add to its queue")
  func deadReceiver() async throws {
    try await Checkout.run {
      $1.effectCountMax = 4
    } _: { cluster, provider in
      func charge(_ name: String, in queue: String) -> Charge {
        Charge(name: name, failureCount: queue == "dead" ? 99 : 0, queue: queue)
      }
      for number in 0..<100 { try await cluster.charge(charge("dead \(number)", in: "dead")) }
      await expectError(.overloaded) { try await cluster.charge(charge("rejected", in: "dead")) }
      try await cluster.client().write(Checkout.Act.charge([charge("write", in: "other")]))
      try await cluster[1].write(Checkout.Act.later(charge("waiting", in: "dead")))
      try await cluster[1].write(Checkout.Act.later(charge("timer", in: "other")))
      #expect(try await cluster.ends(after: 30) == ["timer succeeded 1", "write succeeded 1"])
      #expect(try await cluster[1].pendingTimers().count == 1)

      try await cluster[1].write(Checkout.Act.cancel("dead 0", keepsCompletion: false))
      try await cluster.advance(by: .seconds(120))
      #expect(try await cluster[1].pendingTimers().isEmpty)
    }
  }

  @Test("A slow copy is shared only by the trials that have waited for it")
  func sharedCopy() async throws {
    try await Mailroom.run(servers: 1) { cluster, _ in
      let clock = SteppingClock(base: try #require(cluster.clock.executing))
      let trial = try #require(ActionTrial<Mailroom>(on: clock))
      func actionCount(arrivingAt arrival: Instant) -> Int? {
        let commands = [AnyOperation<Mailroom>(Mailroom.Act.send(["a"], isRecorded: false))]
        let request = ActionTrial<Mailroom>.Request(commands: commands, arrival: arrival)
        return trial.actions(of: request, on: Mailroom(), at: .epoch, version: 1)?.count
      }
      let early: Instant = clock.now()
      #expect(actionCount(arrivingAt: early) != nil)
      #expect(actionCount(arrivingAt: early) != nil)
      #expect(actionCount(arrivingAt: clock.now()) == nil)
      await cluster.clock.sleep(for: .seconds(1))
      #expect(actionCount(arrivingAt: clock.now()) != nil)
    }
  }

  @Test("The attempts of effects are measured")
  func metrics() async throws {
    try await Checkout.run(servers: 1) { cluster, _ in
      try await cluster.charge(Charge(name: "a", seconds: 2, failureCount: 2))
      #expect(try await cluster.ends(after: 100) == ["a succeeded 3"])
      let lines: [Substring] = try await cluster[1].prometheusText.split(separator: "\n")
        .filter { $0.contains("kind=\"effect\"") && $0.contains("Charge") }
      #expect(lines.contains { $0.hasPrefix("raft_calls_total") && $0.hasSuffix(" 3") })
      #expect(lines.contains { $0.hasPrefix("raft_call_errors_total") && $0.hasSuffix(" 2") })
    }
  }

  @Test("The effects of one tenant take only their share of the host, by writes or by timers")
  func hostMemory() async throws {
    let bytesMax: Int = 3 * (128 << 10)
    try await TestCluster.runHosts { _ in
      Checkout()
    } configure: { _, options in
      options.configuration.writeBytesMax = 16 << 10
      options.server.eventBytesMax = 16 << 10
      options.memoryBytesMax = bytesMax / 3
    } body: { hosts in
      func charge(_ number: Int) -> Charge {
        Charge(name: "\(number)", padding: String(repeating: "p", count: 1000))
      }
      for name in ["writes", "timers", "quiet"] { try await hosts[1].createGroup(name) }
      let writes: RaftServer<Checkout> = try await hosts[1].group("writes")
      var acceptedCount: Int = 0
      for number in 0..<400
      where (try? await writes.write(Checkout.Act.charge([charge(number)]))) != nil {
        acceptedCount += 1
      }
      #expect((100..<bytesMax * 2 / 3000).contains(acceptedCount))
      try await hosts[1].group("timers").write(Checkout.Act.repeating(charge(0)))
      try await hosts.advance(by: .seconds(400))
      try await hosts[1].group("quiet").write(Checkout.Act.charge([charge(0)]))
      #expect(try await hosts[1].group("timers").pendingEffects(limit: 1000).count > 16)
      #expect(try hosts[1].replicas.factory.budgets.pending.free > 0)
    }
  }

  @Test("Large results are rejected first when clients do not read")
  func unsentResults() throws {
    try CallCounts.checkRoom(forResultOf: 30 << 20, besideUnsent: 60 << 20)
    try CallCounts.checkRoom(forResultOf: 1 << 20, besideUnsent: 100 << 20)
    try CallCounts.checkRoom(forResultOf: 1000, besideUnsent: 200 << 20)
    #expect(throws: ClusterError.self) {
      try CallCounts.checkRoom(forResultOf: 30 << 20, besideUnsent: 100 << 20)
    }
  }
}
