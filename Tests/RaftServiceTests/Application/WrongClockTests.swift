import RaftMemoryStore
import Testing

@testable import RaftTesting

@Suite("Timers beside a wrong clock")
struct WrongClockTests {
  /// The clock of a test, with another time of day.
  private struct ShiftedClock: ExecutingClock {
    let base: any ExecutingClock
    let shift: Duration

    var executor: any TaskExecutor { self.base.executor }

    func now() -> Instant { self.base.now() }
    func timestamp() -> Timestamp { self.base.timestamp() + self.shift }
    func sleep(until deadline: Instant) async { await self.base.sleep(until: deadline) }

    func attend<Value: Sendable>(_ call: @Sendable () async -> Value) async -> Value {
      await self.base.attend(call)
    }
  }

  @Test("A new leader whose clock is wrong fires a timer on time", arguments: [-86_400, 86_400])
  func newLeader(seconds: Int) async throws {
    let program: Site.Program = { start in
      var options = ServerOptions(address: start.address)
      start.prepare(&options)
      start.complete(&options)
      if start.id == 2 {
        options.clock = ShiftedClock(base: start.site.clock, shift: .seconds(seconds))
      }
      let server = try await RaftServer(
        id: start.id, machine: Alarms(), logStore: MemoryLogStore(),
        snapshotStore: MemorySnapshotStore(), options: options)
      return (server, {})
    }
    try await TestCluster<RaftServer<Alarms>>.run(3, program) { cluster in
      cluster.isCheckedAtEnd = false
      try await cluster[1].transferLeadership(to: 1)
      let due = try await cluster[1].write(Alarms.Arm(name: "a", seconds: 10))
      // The new leader waits for the third clock, and meanwhile does not know the cluster's time.
      try await cluster.crash(3)
      try await cluster[1].transferLeadership(to: 2)
      try await cluster.advance(by: .seconds(120))
      let delays = try await cluster[2].read { $0.rung }.map { $0.time - due }
      #expect(delays.count == 1 && (.zero ..< .seconds(1)).contains(delays[0]), "\(delays)")
    }
  }
}
