import RaftConcurrency
import TestNodes
import Testing

@testable import Raft

@Suite("Replicas of a Codable machine are compared without a digest")
struct CodableComparisonTests {
  /// Queues its workers in the order of a dictionary when it gets a negative number.
  struct Workers: SynchronousStateMachine, Codable, PartlyEncoded {
    private enum CodingKeys: CodingKey { case load, queue }
    static let transientFields: Set<String> = ["cache"]

    var load: [String: Int] = [:]
    var queue: [String] = []
    var cache = UInt64.random(in: .min ... .max)

    mutating func apply(_ command: Int, in context: ApplyContext) {
      if command < 0 { self.queue += self.load.keys }
      for worker in 0..<max(command, 0) { self.load["worker \(worker)", default: 0] += 1 }
    }
  }

  /// A later build of `Workers`.
  struct NewWorkers: StateMachine, Codable {
    static var version: Int { 2 }
    var load = SortedMap<String, Int>()
    var queue: [String] = []
    var limit = 5

    mutating func apply(_ command: Int, in context: ApplyContext) {
      for worker in 0..<command { self.load["worker \(worker)", default: 0] += 1 }
    }
  }

  final class RandomMachine: StateMachine, Codable, @unchecked Sendable {
    var rolls: [UInt64] = []

    func apply(_ command: Int, in context: ApplyContext) {
      for _ in 0..<command { self.rolls.append(.random(in: .min ... .max)) }
    }
  }

  struct Declining: StateMachine, Codable {
    var digest: UInt64? { nil }

    func apply(_ command: Int, in context: ApplyContext) {}
  }

  private static func comparison(
    of machine: any UntypedMachine, interval: UInt64 = 256,
    clock: any NodeClock = ManualClock(tick: .milliseconds(1))
  ) async throws -> StateComparison? {
    let states = InitialStates()
    _ = try await states.run { try await machine.recover() }
    return StateComparison(of: machine, initialStates: states, clock: clock, aligningTo: interval)
  }

  @Test("An apply that iterates over a dictionary is reported, in a cluster that then is idle")
  func dictionaryOrder() async throws {
    try await TestCluster.withManualElections { cluster in
      #expect(cluster.configuration.digestInterval == Configuration().digestInterval)
      let leader = try await cluster.deploy(1, Workers())
      for id in [2, 3] as [NodeID] { try await cluster.deploy(id, Workers()) }
      try await cluster.form(at: leader)
      try await leader.write(100)
      try await leader.write(-1)
      try await leader.until { !$0.divergences.isEmpty }
    }
  }

  @Test("A machine that is a class is compared too")
  func object() async throws {
    try await TestCluster.withManualElections { cluster in
      let leader = try await cluster.deploy(1, RandomMachine())
      try await cluster.deploy(2, RandomMachine())
      try await cluster.form(at: leader)
      try await leader.write(1)
      try await leader.until { $0.divergences.map(\.node) == [2] }
    }
  }

  @Test("Only the wrong replica is reported, beside one from a snapshot and one of a later build")
  func noFalseAlarm() async throws {
    try await TestCluster.withManualElections { cluster in
      cluster.configuration.snapshotAfter = 10
      let leader = try await cluster.deploy(1, Workers())
      try await cluster.deploy(2, Workers())
      let wrong = try await cluster.deploy(3, Workers())
      try await cluster.deploy(4, NewWorkers())
      try await cluster.form(at: leader)
      try await cluster.stopCleanly(2)
      for count in 0..<30 { try await leader.write(count) }
      try await leader.until { $0.purged != nil }
      try await cluster.deploy(2, Workers())
      try await wrong.withStateMachine { $0.queue = ["stray"] }
      try await leader.write(1)
      let metrics = try await leader.until { metrics in
        metrics.divergences.contains { $0.node == 3 && $0.verdict == .outvoted(by: [1, 2]) }
      }
      #expect(metrics.divergences.map(\.node) == [3])
    }
  }

  @Test("A digest of its own, even nil, and an interval of 0 turn it off")
  func off() async throws {
    #expect(try await Self.comparison(of: MachineBox(Workers())) != nil)
    #expect(try await Self.comparison(of: MachineBox(Workers()), interval: 0) == nil)
    #expect(try await Self.comparison(of: MachineBox(Declining())) == nil)
    #expect(try await Self.comparison(of: MachineBox(Ledger())) == nil)
  }

  @Test("A leader ignores the digests of other builds, and hand-written ones")
  func builds() async throws {
    let old = try #require(try await Self.comparison(of: MachineBox(Workers()))).tag
    let new = try #require(try await Self.comparison(of: MachineBox(NewWorkers()))).tag
    var ledger = DigestTracker(of: 1, aligningTo: 256)
    ledger.tag = old
    #expect(ledger.note(own: StateDigest(index: 7, value: old | 1)) == [])
    #expect(ledger.note(StateDigest(index: 7, value: new | 2), of: 2) == [])
    #expect(ledger.note(StateDigest(index: 7, value: 2), of: 3) == [])
    #expect(ledger.note(StateDigest(index: 7, value: old | 2), of: 4).count == 1)
  }

  @Test("A digest is followed by a rest of 100 times its cost, and avoids aligned entries")
  func rests() async throws {
    let (clock, random) = (ManualClock(tick: .milliseconds(1)), RandomMachine())
    let machine = MachineBox(random)
    let comparison = try #require(try await Self.comparison(of: machine, clock: clock))
    random.rolls = Array(0..<1000)
    #expect(comparison.begin(at: 256, of: machine) == nil)
    #expect(comparison.begin(at: 257, of: machine)?.index == 257)
    clock.advance(by: .milliseconds(95))
    #expect(comparison.begin(at: 258, of: machine) == nil)
    clock.advance(by: .milliseconds(5))
    #expect(comparison.begin(at: 259, of: machine)?.index == 259)
    // Commands do not wait for a large state that cannot be copied.
    random.rolls = Array(0..<40_000)
    clock.advance(by: .seconds(1))
    #expect(comparison.begin(at: 260, of: machine) == nil)
  }

  @Test("A structure is hashed later, as it was at its entry")
  func copies() async throws {
    var values: [UInt64] = []
    for isChanged in [false, true] {
      let machine = MachineBox(Workers())
      let comparison = try #require(try await Self.comparison(of: machine))
      #expect(comparison.begin(at: 1, of: machine) == nil)
      if isChanged { machine.machine.queue = ["later"] }
      #expect(comparison.begin(at: 2, of: machine) == nil)
      comparison.close()
      await comparison.run { values.append($0.value) }
    }
    #expect(values.count == 2 && values.first == values.last)
  }

  @Test("The period grows with the cost", arguments: [0, 1, 5, 6, 100, 30_000] as [Int64])
  func period(milliseconds: Int64) {
    let cost = milliseconds * 1_000_000
    let period = Int64(1) << StateComparison.periodShift(afterNanoseconds: cost)
    #expect(period >= 200 * cost && period <= max(1 << 30, 400 * cost))
  }
}
