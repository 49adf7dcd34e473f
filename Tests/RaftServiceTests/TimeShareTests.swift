import RaftConcurrency
import TestPace
import TestServers
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService

@Suite(
  "Observers and subscribers keep to their shares of the time", .realTime, .timeLimit(.minutes(5)))
struct TimeShareTests {
  /// How often each observer evaluates in a hundred seconds of continuous writes, and at how many times.
  private static func simulate(costs: [Duration]) -> (counts: [Int], timeCount: Int) {
    let shared = SharedTime()
    let first = EvaluationPace(overhead: .milliseconds(2), dispatch: .zero, sharing: shared)
    var paces: [EvaluationPace] = costs.map { _ in first }
    var pauseEnds: [Instant] = costs.map { _ in Instant(nanoseconds: 0) }
    var counts: [Int] = costs.map { _ in 0 }
    var times: Set<Int64> = []
    while let now = pauseEnds.min(), now.nanoseconds < 100_000_000_000 {
      for index in costs.indices {
        while pauseEnds[index] == now {
          if let end = paces[index].endOfNextPause(at: now) {
            pauseEnds[index] = end
          } else {
            paces[index].spend(costs[index], at: now)
            counts[index] += 1
            times.insert(now.nanoseconds)
          }
        }
      }
    }
    return (counts, times.count)
  }

  @Test("Occasional work does not pause, and continuous work takes its share")
  func share() {
    var share = TimeShare(onePartIn: 40)
    var now = Instant(nanoseconds: 0)
    for _ in 0..<1000 {
      now = max(now, share.due) + .milliseconds(1)
      share.spend(.milliseconds(1), at: now)
    }
    #expect((39_000_000_000...40_000_000_000).contains(now.nanoseconds))
    now = now + .seconds(1)
    share.spend(.milliseconds(5), at: now)
    #expect(share.due <= now)
    share.spend(.milliseconds(5), at: now)
    #expect(share.due == now + .milliseconds(150))
  }

  @Test("One observer takes a fortieth of the time", arguments: [1, 8, 98])
  func oneObserver(milliseconds: Int) {
    let count: Int = Self.simulate(costs: [.milliseconds(milliseconds)]).counts[0]
    let expected: Int = 100_000 / 40 / (milliseconds + 2)
    #expect((expected...expected + 3).contains(count))
  }

  @Test("Many observers take a tenth of the time in equal parts, and evaluate together")
  func manyObservers() throws {
    let (counts, timeCount) = Self.simulate(costs: Array(repeating: .milliseconds(1), count: 200))
    // The last evaluation of each observer is not paid for yet.
    #expect((10_000...10_000 + 200 + 25).contains(counts.reduce(0, +)))
    #expect(try #require(counts.min()) >= 49)
    #expect(timeCount <= 100_000 / 80)
  }

  @Test("A slow observer does not hold up the others")
  func slowObserver() {
    let counts: [Int] = Self.simulate(costs: [.seconds(20), .milliseconds(1)]).counts
    #expect(counts[0] == 1)
    #expect(counts[1] > 100_000 / 40 / 3 * 9 / 10)
  }

  /// Runs a real server, whose observers and subscribers pause.
  private static func withServer(_ body: (RaftServer<Alarms>) async throws -> Void) async throws {
    try await LoopbackSite.with { site in
      let (server, end) = try await site.start(Alarms(), in: "readers")
      try await server.waitUntilReady(within: .generous)
      try await body(server)
      await server.shutdown()
      try await end.value
    }
  }

  /// Returns once a task has taken a turn after this one.
  private static func waitForTurn(after turn: SharedTime.Turn, in share: SharedTime) async {
    while share.spend(.zero, at: SystemClock().now()).end == turn.end { await Task.yield() }
  }

  @Test("An observer pauses for the others, and gives its turn back when it is cancelled")
  func cancelledObserver() async throws {
    try await Self.withServer { server in
      let share: SharedTime = try #require(server.shared.observerShare)
      let others: SharedTime.Turn = share.spend(.seconds(3600), at: SystemClock().now())
      let observer = Task {
        for try await _ in server.observe(within: .generous, { $0.rung.count }) {}
      }
      await Self.waitForTurn(after: others, in: share)
      observer.cancel()
      await #expect(throws: CancellationError.self) { try await observer.value }
      #expect(share.spend(.zero, at: SystemClock().now()).end == others.end)
    }
  }

  @Test("A subscriber pauses for the others, but not while its own events pile up")
  func longBatch() async throws {
    try await Self.withServer { server in
      let share: SharedTime = try #require(server.forwarding.application?.limits.subscriberShare)
      let others: SharedTime.Turn = share.spend(.seconds(3600), at: SystemClock().now())
      let subscriber = Task { try await server.events(after: .start).take(1) }
      await Self.waitForTurn(after: others, in: share)
      let long = String(repeating: "e", count: EventBuffer.batchBytesMax)
      try await server.write(Alarms.Ring(long), within: .generous)
      #expect(try await subscriber.value.map(\.event) == [long])
      // One that is far behind from the start does not pause at all.
      #expect(try await server.events(after: .start).take(1).map(\.event) == [long])
      #expect(share.spend(.zero, at: SystemClock().now()).end == others.end)
    }
  }

  @Test("A client's poll that ends before its turn gets the events that are there")
  func shortPoll() async throws {
    try await Self.withServer { server in
      let share: SharedTime = try #require(server.forwarding.application?.limits.subscriberShare)
      try await server.write(Alarms.Ring("once"), within: .generous)
      #expect(try await server.events(after: .start).take(1).map(\.event) == ["once"])
      _ = share.spend(.seconds(3600), at: SystemClock().now())
      #expect(try await server.poll(after: .start, within: .milliseconds(1)).count == 1)
    }
  }

  /// Writes to a real server while a thousand readers count their turns, until each has had a few.
  ///
  /// A slow computer lowers the number of turns, so the limit holds on any.
  private static func expectShare(
    ofTurnsCosting cost: Duration,
    _ reader: @escaping @Sendable (RaftServer<Alarms>, _ turn: () -> Void) async throws -> Void
  ) async throws {
    let readerCount: Int = 1000
    try await Self.withServer { server in
      let turns = Guarded<[Int]>(Array(repeating: 0, count: readerCount))
      let start: Instant = SystemClock().now()
      try await withThrowingTaskGroup(of: Void.self) { group in
        for index in 0..<readerCount {
          group.addTask { try await reader(server) { turns.withLock { $0[index] += 1 } } }
        }
        while turns.withLock({ $0.contains { $0 < 8 } }) {
          try await server.write(Alarms.Ring(""), within: .generous)
        }
        group.cancelAll()
      }
      // The first turn of each reader is free, and the idle time before counts.
      let paid: Int = turns.withLock { $0.reduce(0, +) } - readerCount
      #expect(cost * paid * 10 <= SystemClock().now() - start + .milliseconds(250))
    }
  }

  @Test("The observers of a server share their time")
  func observers() async throws {
    let cost: Duration = .microseconds(50)
    try await Self.expectShare(ofTurnsCosting: cost) { server, turn in
      for try await _ in server.observe(within: .generous, { $0.rung.count }) { turn() }
    }
  }

  @Test("The subscribers of a server share their time")
  func subscribers() async throws {
    try await Self.expectShare(ofTurnsCosting: .microseconds(10)) { server, turn in
      var position: EventPosition = .start
      while let last = try await server.replica.application.events(after: position).last {
        position = last.position
        turn()
      }
    }
  }
}
