import RaftConcurrency
import RaftTesting
import Testing

@Suite struct TimeTests {
  @Test func survivesACrashAndAnHour() async throws {
    try await TestCluster.run(Alarms()) { cluster in
      let due = cluster.now + .seconds(3600)
      try await cluster.follower.write(Alarms.Set(name: "once", time: due))
      try await cluster.crash(.leader)
      try await cluster.advance(by: .seconds(3600))
      #expect(try await cluster.leader.read { $0.rings } == [.init(name: "once", time: due)])
    }
  }

  @Test func firesTimersAtTheirOwnTimesUnderOneLeader() async throws {
    try await TestCluster.run(Alarms()) { cluster in
      let (start, leader) = (cluster.now, try await cluster.leader)
      let term = leader.node.metrics.term
      try await leader.write(Alarms.Set(name: "b", time: start + .milliseconds(90_007)))
      try await leader.write(Alarms.Set(name: "late", time: start + .seconds(601)))
      try await leader.write(
        Alarms.Set(name: "a", time: start + .seconds(60), period: .seconds(60)))
      try await cluster.advance(by: .seconds(600))
      var expected = (1...10).map { Alarms.Ring(name: "a", time: start + .seconds(60 * $0)) }
      expected.insert(Alarms.Ring(name: "b", time: start + .milliseconds(90_007)), at: 1)
      #expect(cluster.now == start + .seconds(600))
      for id in cluster.ids {
        #expect(try await cluster[id].node.read(.local) { $0.rings } == expected)
        #expect(try cluster[id].node.metrics.term == term)
      }
      #expect(cluster.logRecords.filter { $0.level >= .warning } == [])
    }
  }

  @Test func skipsHeartbeats() async throws {
    try await TestCluster.run(Counter()) { cluster in
      let start = cluster.now
      try await cluster.crash(.leader)
      // These would be a billion heartbeats.
      try await cluster.advance(by: .seconds(10 * 365 * 86400))
      #expect(cluster.now == start + .seconds(10 * 365 * 86400))
      #expect(try cluster.running.count { try cluster[$0].node.metrics.state == .leader } == 1)
    }
  }

  @Test func endsCallsWithoutAMajority() async throws {
    try await TestCluster.run(Counter()) { cluster in
      let (leader, start) = try await (cluster.leader, cluster.now)
      for id in cluster.ids where id != leader.member.id { try await cluster.crash(id) }
      let error = await #expect(throws: ClusterError.self) { try await leader.write(1) }
      #expect(error?.kind == .outcomeUnknown)
      #expect(cluster.now < start + .seconds(11))
      await #expect(throws: ClusterError.self) { try await leader.read(within: .seconds(1)) { $0 } }
      try await cluster.advance(by: .seconds(86400))
    }
  }

  @Test func standsStillWhileTheTestWaitsForSomethingElse() async throws {
    try await TestCluster.run(Alarms()) { cluster in
      let (follower, start) = try await (cluster.follower, cluster.now)
      let events = try await follower.events()
      async let first = events.first { _ in true }
      try await follower.write(Alarms.Set(name: "a", time: start + .milliseconds(1)))
      _ = await Promise<Void>().value(within: .milliseconds(20), isForThread: true)
      await MainActor.run {}
      #expect(cluster.now == start)
      try await cluster.advance(by: .seconds(1))
      #expect(try await first?.event == "a")
    }
  }

  @Test func standsStillWhileAMachineWaitsForAnotherThread() async throws {
    struct Slow: StateMachine, Codable {
      func apply(_ command: Int, in context: ApplyContext) async {
        _ = await Promise<Void>().value(within: .milliseconds(10), isForThread: true)
      }
    }
    try await TestCluster.run(Slow()) { cluster in
      let (follower, start) = try await (cluster.follower, cluster.now)
      try await follower.write(1, within: .milliseconds(1))
      #expect(cluster.now == start)
    }
  }

  @Test func movesWhileTheTestWaitsForAnEvent() async throws {
    try await TestCluster.run(Alarms()) { cluster in
      let (follower, due) = try await (cluster.follower, cluster.now + .seconds(2))
      let events = try await follower.events()
      try await follower.write(Alarms.Set(name: "a", time: due))
      #expect(try await events.first { _ in true }?.event == "a")
      #expect(cluster.now == due)
    }
  }

  @Test @MainActor func movesForCallsOfOtherTasks() async throws {
    try await TestCluster.run(Counter()) { cluster in
      let follower = try await cluster.follower
      try await cluster.isolate(.leader)
      #expect(try await Task.detached { try await follower.write(1) }.value == 1)
      try await cluster.heal()
      let other = try await cluster.follower
      try await cluster.isolate(.leader)
      #expect(try await Task { @MainActor in try await other.read { $0.count } }.value == 1)
    }
  }

  private struct Score: ReplicatedState {
    static let operations: Operations<Score> = ["get": GetScore.self]
    var value = 7
  }

  private struct GetScore: ReplicatedQuery {
    func run(on score: Score) -> Int { score.value }
  }

  @Test func movesForQueriesOfOtherTasks() async throws {
    try await TestCluster.run(Score()) { cluster in
      let follower = try await cluster.follower
      try await cluster.isolate(.leader)
      #expect(try await Task.detached { try await follower.read(GetScore()) }.value == 7)
    }
  }

  @Test func movesUntilATaskHasEnded() async throws {
    try await TestCluster.run(Alarms()) { cluster in
      let (follower, due) = try await (cluster.follower, cluster.now + .seconds(2))
      let events = try await follower.events()
      let first = cluster.task { try await events.first { _ in true }?.event }
      try await follower.write(Alarms.Set(name: "a", time: due))
      let text = await failure {
        try await cluster.wait(for: first, within: .seconds(1), file: "Here", line: 7)
      }
      #expect(text == "the task at Here:7 does not end within 1.0 seconds")
      #expect(try await cluster.wait(for: first) == "a")
    }
  }

  @Test func expiresKeys() async throws {
    try await TestCluster.run(Counter()) { cluster in
      let server = try await cluster.follower
      #expect(try await server.write(1, key: "k") == 1)
      try await cluster.advance(by: .seconds(86_399))
      #expect(try await server.write(1, key: "k") == 1)
      try await cluster.advance(by: .seconds(2))
      #expect(try await server.write(1, key: "k") == 2)
    }
  }

  @Test func renewsTheLockOfALiveHolderAndExpiresThatOfACrashedOne() async throws {
    let holders = Guarded<[NodeID]>([])
    try await TestCluster.run(
      Counter(),
      alongside: { server in
        try await server.runOnOneServer("job") { _ in
          holders.withLock { $0.append(server.member.id) }
          _ = await Promise<Void>().value()
          throw CancellationError()
        }
      },
      body: { cluster in
        try await cluster.advance(by: .seconds(40))
        let first = holders.withLock { $0 }
        try #require(first.count == 1)
        try await cluster.crash(first[0])
        try await cluster.advance(by: .seconds(5))
        #expect(holders.withLock { $0 } == first)
        try await cluster.advance(by: .seconds(20))
        #expect(holders.withLock { $0.count } == 2)
      })
  }

  @Test func retriesEffectsAtTheNextLeader() async throws {
    struct Rejection: Error {}
    let state = Guarded((works: false, attempts: 0, done: [String]()))
    try await TestCluster.run(
      Alarms(),
      alongside: { server in
        try await server.performEffects { name, _ in
          try state.withLock {
            $0.attempts += 1
            guard $0.works else { throw Rejection() }
            $0.done.append(name)
          }
        }
      },
      body: { cluster in
        try await cluster.leader.write(Alarms.Fire(name: "a", period: nil))
        try await cluster.advance(by: .seconds(10))
        #expect(state.withLock { $0.attempts } > 2)
        try await cluster.crash(.leader)
        state.withLock { $0.works = true }
        try await cluster.advance(by: .seconds(3600))
        #expect(state.withLock { $0.done } == ["a"])
      })
  }

  @Test func saysWhichConditionDoesNotHold() async throws {
    let text = await failure {
      try await TestCluster.run(Counter(), servers: 1) { cluster in
        let due = cluster.now + .milliseconds(500)
        try await cluster.wait { cluster.now >= due }
        try await cluster.wait(within: .seconds(1), file: "Here", line: 7) { false }
      }
    }
    #expect(text == "the condition at Here:7 does not hold within 1.0 seconds")
  }
}
