import RaftConcurrency
import RaftTesting
import Testing

@testable import RaftCluster

@Suite("Failures that repeat are summed up in the log")
struct LogThrottleTests {
  private struct StoppedClock: NodeClock {
    func now() -> Instant { Instant(nanoseconds: 0) }
    func timestamp() -> Timestamp { .epoch }
    func sleep(until deadline: Instant) async {}
  }

  /// An application whose timers throw their own failure.
  private struct Invoices: ReplicatedState {
    struct Plan: ReplicatedOperation {
      var names: [String]

      func apply(to invoices: inout Invoices, in step: Step<Invoices>) {
        for name in self.names { step.schedule(Charge(), after: .seconds(1), id: name) }
      }
    }

    struct Charge: ReplicatedOperation {
      enum Failure: Error, Codable { case declined }

      func apply(to invoices: inout Invoices, in step: Step<Invoices>) throws(Failure) {
        throw .declined
      }
    }

    static let operations: Operations<Invoices> = ["plan": Plan.self, "charge": Charge.self]
  }

  private static let message: String = "effect failed, and will be retried"

  /// The records about failed attempts, and for how many failures they stand.
  private static func failures(in records: [NodeLogger.Record])
    -> (records: [NodeLogger.Record], count: Int)
  {
    let failures: [NodeLogger.Record] = records.filter { $0.message == Self.message }
    let counts: [Int] = failures.map { $0.fields["occurrences"].flatMap { Int($0) } ?? 1 }
    return (failures, counts.reduce(0, +))
  }

  /// Performs the effects of a replica: each fails with the next reason, until there is none.
  private static func fail(at server: RaftServer<Alarms>, with reasons: Guarded<[String]>)
    async throws
  {
    try await server.performEffects { _, _ in
      guard let reason = reasons.withLock({ $0.popLast() }) else { return }
      throw EffectFailure.retry(after: .milliseconds(100), reason)
    }
  }

  /// The records of one effect that fails for these reasons in turn, and then succeeds.
  private static func records(of reasons: [String]) async throws -> [NodeLogger.Record] {
    let remaining = Guarded<[String]>(reasons.reversed())
    return try await TestCluster.run(
      Alarms(), servers: 1, alongside: { try await Self.fail(at: $0, with: remaining) },
      body: { cluster in
        try await cluster[1].write(Alarms.Ring("effect"))
        try await cluster.advance(by: .seconds(70))
        #expect(remaining.withLock { $0.isEmpty })
        return cluster.logRecords
      })
  }

  @Test("A new reason is logged at once, and the repetitions of a minute in one line")
  func reasons() async throws {
    let reasons: [String] = ["down", "full", "down"].flatMap { Array(repeating: $0, count: 100) }
    let (records, count) = Self.failures(in: try await Self.records(of: reasons))
    #expect(records.map { $0.fields["reason"] } == ["down", "full", "down"])
    #expect(records.map { $0.fields["occurrences"] } == [nil, nil, "298"])
    #expect(count == reasons.count)
  }

  @Test("Reasons that never repeat have a limit too")
  func distinctReasons() async throws {
    let reasons: [String] = (0..<300).map { "request \($0) has failed" }
    let (records, count) = Self.failures(in: try await Self.records(of: reasons))
    #expect(records.count == LogThrottle.groupLinesMax + 1)
    #expect(records.last?.fields["reason"] == reasons.last)
    #expect(count == reasons.count)
  }

  @Test("Each timer that has failed for good is named")
  func finalFailures() async throws {
    try await TestCluster.run(Invoices(), servers: 1) { cluster in
      let names: [String] = (0..<LogThrottle.linesMax + 3).map { "invoice \($0)" }
      try await cluster[1].write(Invoices.Plan(names: names))
      try await cluster.advance(by: .seconds(2))
      let records = cluster.logRecords.filter { $0.message == "command of a timer failed" }
      #expect(records.map { $0.fields["timer"] } == names)
      #expect(records.allSatisfy { $0.fields["operation"] == "charge" })
    }
  }

  @Test("An item that fails for ever new reasons hides no other item")
  func recurringItem() {
    let throttle = LogThrottle(clock: StoppedClock())
    let written = Guarded<[String]>([])
    let items = [String](repeating: "recurring", count: LogThrottle.itemLinesMax) + ["invoice"]
    for (number, item) in items.enumerated() {
      throttle.log(.warning, "failed", ["reason": number], of: nil, item: item) { _, _, _ in
        written.withLock { $0.append(item) }
      }
    }
    #expect(written.withLock { $0 } == ["recurring", "invoice"])
  }

  @Test("The lines about items have a limit, and a summary adds up what its lines have counted")
  func totals() {
    let throttle = LogThrottle(clock: StoppedClock())
    let lines = Guarded<[[String: String]]>([])
    for number in 0..<LogThrottle.itemLinesMax + 7 {
      throttle.log(.error, "lost", ["count": 3, "dropped": 2], of: nil, item: "\(number)") {
        _, _, fields in
        let texts: [String: String] = fields.mapValues { "\($0)" }
        lines.withLock { $0.append(texts) }
      }
    }
    throttle.writeSummaries(endsAll: true)
    #expect(lines.withLock { $0.count } == LogThrottle.itemLinesMax + 1)
    #expect(lines.withLock { $0.last } == ["count": "21", "dropped": "14", "occurrences": "7"])
  }

  @Test("A server that stops sums up what it has left out")
  func shutdown() async throws {
    let remaining = Guarded<[String]>(Array(repeating: "down", count: 20))
    try await TestCluster.run(
      Alarms(), servers: 1, alongside: { try await Self.fail(at: $0, with: remaining) },
      body: { cluster in
        try await cluster[1].write(Alarms.Ring("effect"))
        try await cluster.advance(by: .seconds(10))
        try await cluster.stop(1)
        #expect(Self.failures(in: cluster.logRecords).count == 20)
        try await cluster.restart(1)
      })
  }

  @Test("The groups of a host share the limit")
  func groups() async throws {
    let groupCount: Int = LogThrottle.linesMax + 3
    try await TestCluster.runHosts(
      machine: { _ in Alarms() }, servers: 1,
      prepare: { host in
        host.runOnEachReplica { try await Self.fail(at: $1, with: Guarded(["down", "down"])) }
      },
      body: { hosts in
        for number in 0..<groupCount {
          try await hosts[1].createGroup("g\(number)")
          try await hosts[1].group("g\(number)").write(Alarms.Ring("effect"))
        }
        try await hosts.advance(by: .seconds(70))
        let (records, count) = Self.failures(in: hosts.logRecords)
        #expect(records.count == LogThrottle.linesMax + 1)
        #expect(Set(records.dropLast().map { $0.fields["group"] }).count == LogThrottle.linesMax)
        #expect(count == 2 * groupCount)
      })
  }
}
