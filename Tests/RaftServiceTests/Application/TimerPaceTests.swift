import RaftConcurrency
import RaftService
import TestPace
import TestServers
import Testing

@testable import RaftCluster

/// What the operations of one test share with it, outside of the replicated state.
private struct Probe {
  /// How many slow timers have begun.
  var slowCount: Int = 0
  var isSlow: Bool = true
  var isBroken: Bool = false

  static let all = Guarded<[String: Probe]>([:])

  @discardableResult
  static func with<Value: Sendable>(_ name: String, _ body: (inout Probe) -> Value) -> Value {
    Self.all.withLock { body(&$0[name, default: Probe()]) }
  }

  /// Blocks for longer than a batch of timers may take.
  static func block() { _ = Monitor(()).wait(atMost: 60_000_000) { _ in Bool?.none } }

  static func work(_ name: String) {
    let isSlow: Bool = Self.with(name) { probe in
      probe.slowCount += 1
      return probe.isSlow
    }
    if isSlow { Self.block() }
  }
}

private struct Reports: ReplicatedState {
  /// Sets timers for one moment, in the order of the properties.
  struct Plan: ReplicatedOperation {
    var probe: String
    var quickCount: Int = 0
    /// These have the operation of the slow ones, but nothing to do.
    var emptyCount: Int = 0
    var slowCount: Int = 0
    var time: Timestamp?

    func apply(to state: inout Reports, in step: Step<Reports>) {
      let time: Timestamp = self.time ?? step.now
      for number in 0..<self.quickCount { step.schedule(Note(number: number), at: time) }
      for offset in 0..<self.emptyCount + self.slowCount {
        let probe: String? = offset < self.emptyCount ? nil : self.probe
        step.schedule(Report(number: self.quickCount + offset, probe: probe), at: time)
      }
      // The leader keeps its measurements while it has a timer.
      step.schedule(Note(number: -1), after: .seconds(3600))
    }
  }

  struct Note: ReplicatedOperation {
    var number: Int

    func apply(to state: inout Reports, in step: Step<Reports>) { state.runs.append(self.number) }
  }

  struct Report: ReplicatedOperation {
    var number: Int
    var probe: String?

    func apply(to state: inout Reports, in step: Step<Reports>) {
      if let probe { Probe.work(probe) }
      state.runs.append(self.number)
    }
  }

  /// Sets itself as a timer, which then blocks for as long as the probe is slow.
  struct Hang: ReplicatedOperation {
    var probe: String
    var time: Timestamp

    func apply(to state: inout Reports, in step: Step<Reports>) {
      guard step.dueTime != nil else { return step.schedule(self, at: self.time) }
      Probe.work(self.probe)
      while Probe.with(self.probe, { $0.isSlow }) { Probe.block() }
    }
  }

  /// Sets three timers that fail while the probe is broken, and two endless chains of slow ones.
  struct PlanChains: ReplicatedOperation {
    var probe: String

    func apply(to state: inout Reports, in step: Step<Reports>) {
      for _ in 0..<3 { step.schedule(Fragile(probe: self.probe), at: step.now) }
      for _ in 0..<2 { step.schedule(Link(probe: self.probe), at: step.now + .milliseconds(1)) }
      // Only now, since a timer that cannot be decoded at once is dropped.
      Probe.with(self.probe) { $0.isBroken = true }
    }
  }

  struct Link: ReplicatedOperation {
    var probe: String

    func apply(to state: inout Reports, in step: Step<Reports>) {
      Probe.work(self.probe)
      step.schedule(self, at: step.dueTime ?? step.now)
    }
  }

  struct Fragile: ReplicatedOperation {
    private struct Broken: Error {}

    var probe: String

    init(probe: String) { self.probe = probe }

    init(from decoder: any Decoder) throws {
      self.probe = try decoder.container(keyedBy: CodingKeys.self)
        .decode(String.self, forKey: .probe)
      if Probe.with(self.probe, { $0.isBroken }) { throw Broken() }
    }

    func apply(to state: inout Reports, in step: Step<Reports>) { state.runs.append(0) }
  }

  /// Returns how many slow timers have begun before it, and makes the others quick.
  struct Pass: ReplicatedOperation {
    var probe: String

    func apply(to state: inout Reports, in step: Step<Reports>) -> Int {
      Probe.with(self.probe) { probe in
        probe.isSlow = false
        return probe.slowCount
      }
    }
  }

  static let operations: Operations<Reports> = [
    "plan": Plan.self, "note": Note.self, "report": Report.self, "planChains": PlanChains.self,
    "link": Link.self, "fragile": Fragile.self, "pass": Pass.self, "hang": Hang.self,
  ]

  var runs: [Int] = []
}

@Suite("Slow timers in memory", .realTime, .timeLimit(.minutes(5)))
struct TimerPaceTests {
  private static func withServer(_ body: (RaftServer<Reports>) async throws -> Void) async throws {
    try await LoopbackSite.with { site in
      try await body(try await site.cluster(Reports(), in: "reports", of: 1)[0])
    }
  }

  /// How many slow timers begin while one write waits, which is made once the first has begun.
  private static func slowTimers(
    of probe: String, duringWriteTo server: RaftServer<Reports>
  ) async throws -> Int {
    try await LoopbackSite.until { Probe.with(probe) { $0.slowCount } > 0 }
    let before: Int = Probe.with(probe) { $0.slowCount }
    return try await server.write(Reports.Pass(probe: probe), within: .generous) - before
  }

  private static func runs(_ count: Int, at server: RaftServer<Reports>) async throws -> [Int] {
    try await LoopbackSite.until { try await server.read { $0.runs.count } >= count }
    return try await server.read { $0.runs }
  }

  @Test(
    "A write passes the timers that are due, which keep their order",
    arguments: [(0, 0), (2000, 0), (2000, 1)])
  func writePasses(quickCount: Int, emptyCount: Int) async throws {
    let probe: String = "passes \(quickCount) \(emptyCount)"
    try await Self.withServer { server in
      try await server.write(
        Reports.Plan(probe: probe, quickCount: quickCount, emptyCount: emptyCount, slowCount: 100),
        within: .generous)
      let slowCount: Int = try await Self.slowTimers(of: probe, duringWriteTo: server)
      #expect(slowCount <= 20)
      let count: Int = quickCount + emptyCount + 100
      #expect(try await Self.runs(count, at: server) == Array(0..<count))
    }
  }

  @Test("A write passes the timers of an operation that was quick the last time")
  func slowerThanBefore() async throws {
    let probe: String = "slower"
    try await Self.withServer { server in
      try await server.write(Reports.Plan(probe: probe, emptyCount: 2000), within: .generous)
      _ = try await Self.runs(2000, at: server)
      try await server.write(
        Reports.Plan(probe: probe, slowCount: 100, time: SystemClock().timestamp() + .seconds(1)),
        within: .generous)
      let slowCount: Int = try await Self.slowTimers(of: probe, duringWriteTo: server)
      #expect(slowCount <= 20)
    }
  }

  /// Starts a host with so many groups; its loop applies commands itself, as that of a program does.
  private static func withGroups(
    _ count: Int, _ body: ([RaftServer<Reports>]) async throws -> Void
  ) async throws {
    try await LoopbackCluster<RaftHost<Reports>>.run(addresses: 1) { site in
      let host: RaftHost<Reports> = try await site.startAll { address, directory in
        try await RaftHost(
          at: address, in: directory, peers: site.addresses, machine: { _ in Reports() }
        ) { $0.server.logger = site.logger }
      }[0]
      var groups: [RaftServer<Reports>] = []
      for number in 0..<count {
        try await host.createGroup("g\(number)", within: .generous)
        groups.append(try await host.group("g\(number)", within: .generous))
        try await groups[number].write(Reports.Plan(probe: ""), within: .generous)
      }
      try await body(groups)
    }
  }

  @Test("A write passes the slow timers of the other groups of its host, and that of its own")
  func manyGroups() async throws {
    let probe: String = "groups"
    try await Self.withGroups(64) { groups in
      let time: Timestamp = SystemClock().timestamp() + .seconds(2)
      for (number, group) in groups.enumerated() {
        try await group.write(
          Reports.Plan(probe: probe, slowCount: 1, time: time + .microseconds(100 * number)),
          within: .generous)
      }
      try await LoopbackSite.until { Probe.with(probe) { $0.slowCount } >= 10 }
      let slowCount: Int = try await Self.slowTimers(of: probe, duringWriteTo: groups[63])
      #expect(slowCount <= 35)
      for group in groups { #expect(try await Self.runs(1, at: group) == [0]) }
    }
  }

  @Test("Timers that hang stop neither the writes nor the timers of other groups")
  func hangingGroups() async throws {
    let probe: String = "hanging"
    let count: Int = TurnSchedule(coreCount: TaskThreads.work.width).freeCount * 2
    try await Self.withGroups(count + 1) { groups in
      defer { Probe.with(probe) { $0.isSlow = false } }
      let time: Timestamp = SystemClock().timestamp() + .seconds(1)
      for group in groups.dropFirst() {
        try await group.write(Reports.Hang(probe: probe, time: time), within: .generous)
      }
      try await LoopbackSite.until { Probe.with(probe) { $0.slowCount } == count }
      try await groups[0].write(Reports.Plan(probe: probe, quickCount: 1), within: .generous)
      #expect(try await Self.runs(1, at: groups[0]) == [0])
    }
  }

  @Test("Failed timers are retried although others keep setting timers in the past")
  func retriesBesideChains() async throws {
    let probe: String = "chains"
    try await Self.withServer { server in
      try await server.write(Reports.PlanChains(probe: probe), within: .generous)
      try await LoopbackSite.until { Probe.with(probe) { $0.slowCount } > 0 }
      Probe.with(probe) { $0.isBroken = false }
      #expect(try await Self.runs(3, at: server).count == 3)
    }
  }
}
