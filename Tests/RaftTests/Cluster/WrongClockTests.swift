import RaftConcurrency
import Testing

@testable import Raft

@Suite("A minority's wrong clock does not move the log's time", .timeLimit(.minutes(30)))
struct WrongClockTests {
  private static let shifts: [Duration] = [
    .seconds(86_400), .seconds(-86_400), .seconds(3_000_000_000),
  ]

  /// Writes a command, whose timestamp must be that of a correct clock.
  private static func expectTrueTime(on leader: RaftNode<Ledger>, of cluster: TestCluster)
    async throws
  {
    let before = cluster.time.nanoseconds
    _ = try await leader.write([1])
    let times = [try await leader.read(.local) { $0.stamps.last }, leader.clusterTime]
    let range = before - 1_000_000_000...cluster.time.nanoseconds + 1_000_000_000
    for time in times { #expect(range.contains(try #require(time).nanoseconds)) }
  }

  @Test(
    "Whether it bootstraps and leads or follows, it is only reported",
    arguments: [1, 3] as [NodeID], shifts)
  func reported(wrong: NodeID, shift: Duration) async throws {
    try await TestCluster.withManualElections { cluster in
      let leader = try await cluster.deploy(1, Ledger(), shift: wrong == 1 ? shift : .zero)
      try await cluster.deploy(2, Ledger())
      try await cluster.deploy(3, Ledger(), shift: wrong == 3 ? shift : .zero)
      try await cluster.form(at: leader)
      try await Self.expectTrueTime(on: leader, of: cluster)
      let skew = ClockSkew(node: wrong, offset: shift)
      try await leader.until { $0.clockSkews == [skew] }
      #expect(cluster.warnings.withLock { $0 } == [skew.description])
      guard wrong == 3 else { return }
      try await cluster.deploy(3, Ledger())
      try await leader.until { $0.clockSkews.isEmpty }
    }
  }

  @Test(
    "Between one correct and one wrong clock, the log decides", arguments: [2, 3] as [NodeID],
    shifts)
  func tie(wrong: NodeID, shift: Duration) async throws {
    try await TestCluster.withManualElections { cluster in
      let first = try await cluster.deploy(1, Ledger())
      let second = try await cluster.deploy(2, Ledger(), shift: wrong == 2 ? shift : .zero)
      try await cluster.deploy(3, Ledger(), shift: wrong == 3 ? shift : .zero)
      try await cluster.form(at: first)
      try await second.waitUntilApplied(through: first.writeBarrier())
      try await cluster.stopCleanly(1)
      try await cluster.elect(second)
      try await Self.expectTrueTime(on: second, of: cluster)
    }
  }

  @Test(
    "After a restart of two, a clock that is behind the log does not count",
    arguments: [1, 2] as [NodeID])
  func restart(wrong: NodeID) async throws {
    try await TestCluster.withManualElections { cluster in
      let anHourAgo = Duration.seconds(-3600)
      let first = try await cluster.deploy(1, Ledger(), shift: anHourAgo)
      for id in [2, 3] as [NodeID] { try await cluster.deploy(id, Ledger(), shift: anHourAgo) }
      try await cluster.form(at: first)
      _ = try await first.write([1])
      for id in [1, 2, 3] as [NodeID] { try await cluster.stopCleanly(id) }
      let leader = try await cluster.deploy(1, Ledger(), shift: wrong == 1 ? Self.shifts[1] : .zero)
      try await cluster.deploy(2, Ledger(), shift: wrong == 2 ? Self.shifts[1] : .zero)
      try await cluster.elect(leader)
      try await Self.expectTrueTime(on: leader, of: cluster)
      try await leader.until { $0.clockSkews.map(\.node) == [wrong] && !$0.clockSkews[0].isCertain }
    }
  }

  @Test("A cluster that grows from one server does not inherit its clock")
  func growing() async throws {
    try await TestCluster.withManualElections { cluster in
      let leader = try await cluster.deploy(1, Ledger(), shift: Self.shifts[0])
      try await cluster.form(at: leader)
      for id in [2, 3] as [NodeID] {
        try await leader.writeBarrier()
        try await cluster.deploy(id, Ledger())
        try await leader.addVoter(TestCluster.member(id))
      }
      try await Self.expectTrueTime(on: leader, of: cluster)
    }
  }

  @Test("Whatever a minority's clocks show, the time lies between the correct ones")
  func anyMinority() throws {
    var random = SeededGenerator(seed: 1)
    let now = Instant(nanoseconds: 0)
    let correct: ClosedRange<UInt64> = 1 << 60...1 << 60 + 500_000_000
    for _ in 0..<2000 {
      let ids = (1...UInt64.random(in: 1...7, using: &random)).map { NodeID($0) }
      let wrong = ids.shuffled(using: &random).prefix((ids.count - 1) / 2)
      var ledger = ClusterClock(of: 1)
      ledger.note(logged: Timestamp(nanoseconds: random.next()), at: now)
      for id in ids {
        let time = UInt64.random(in: wrong.contains(id) ? 0...UInt64.max : correct, using: &random)
        ledger.note(Timestamp(nanoseconds: time), of: id, readBetween: now, and: now)
      }
      ledger.review(in: try Membership(voters: ids.map(TestCluster.member)), at: now, canWait: true)
      #expect(correct.contains(UInt64(try #require(ledger.offset))))
      #expect(ledger.skews.map(\.node) == wrong.sorted())
    }
  }
}
