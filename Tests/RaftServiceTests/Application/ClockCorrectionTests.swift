import RaftCluster
import RaftTesting
import TestServers
import Testing

@Suite("Lifetimes keep their length after the clocks were ahead")
struct ClockCorrectionTests {
  enum Disturbance: CaseIterable { case none, leaderChanges, restartOfAll }

  /// Leaves the log's time ahead of the clocks.
  private static func mislead<Server>(
    _ cluster: TestCluster<Server>, _ server: RaftServer<Alarms>,
    by lead: Duration = .seconds(86_400)
  ) async throws {
    for error in [lead, .zero] {
      cluster.setClocks(offBy: error)
      for _ in 0..<3 {
        try await server.write(Alarms.Disarm(name: ""))
        try await cluster.advance(by: .seconds(1))
      }
    }
  }

  @Test("A timer is neither early nor late", arguments: Disturbance.allCases)
  func timer(disturbance: Disturbance) async throws {
    try await TestCluster.run(Alarms()) { cluster in
      try await Self.mislead(cluster, cluster[1])
      let start = cluster.now
      let due = try await cluster[1].write(Alarms.Arm(name: "a", seconds: 100))
      #expect(due - start > .seconds(86_400))
      let gauges = try await cluster.leader.prometheusText
      #expect(["863", "864"].contains { gauges.contains("\nraft_log_time_ahead_seconds \($0)") })
      for _ in 0..<2 {
        try await cluster.advance(by: .seconds(40))
        if disturbance == .leaderChanges { try await cluster.restart(cluster.crash(.leader)) }
        guard disturbance == .restartOfAll else { continue }
        for id in cluster.ids { try await cluster.crash(id) }
        for id in cluster.ids { try await cluster.restart(id) }
      }
      try await cluster.wait { try await cluster[2].read { $0.names } == ["a"] }
      #expect(cluster.now - start >= .seconds(100))
      #expect(cluster.now - start < .seconds(disturbance == .restartOfAll ? 110 : 102))
    }
  }

  @Test("A group still becomes quiescent, and its timer outlasts a crash of all hosts")
  func group() async throws {
    try await TestCluster.runHosts { _ in
      Alarms()
    } body: { hosts in
      try await hosts[1].createGroup("a")
      try await Self.mislead(hosts, hosts[1].group("a"))
      let start = hosts.now
      try await hosts[1].group("a").write(Alarms.Arm(name: "a", seconds: 200))
      try await hosts.wait { try await hosts[1].status.awakeCount == 0 }
      for _ in 0..<38 { try await hosts.advance(by: .seconds(5)) }
      for id in hosts.ids { try await hosts.crash(id) }
      for id in hosts.ids { try await hosts.restart(id) }
      try await hosts.wait { try await hosts[2].group("a").read { $0.names } == ["a"] }
      #expect((Duration.seconds(200)...Duration.seconds(230)).contains(hosts.now - start))
    }
  }

  @Test("The lock of a crashed server ends with its lease, and a key with its lifetime")
  func lockAndKey() async throws {
    try await TestCluster.run(Alarms()) {
      $1.keyLifetime = .seconds(10)
      $1.keyRetention = .zero
    } body: { cluster in
      try await Self.mislead(cluster, cluster[1])
      let start = cluster.now
      try await cluster[2].write(Alarms.Ring("a"), key: "k")
      _ = try? await cluster[1].withLock("l", lease: .seconds(20)) { _ in try await cluster.crash(1)
      }
      try await cluster[2].withLock("l") { _ in }
      #expect((Duration.seconds(20)...Duration.seconds(27)).contains(cluster.now - start))
      try await cluster[2].write(Alarms.Ring("b"), key: "k")
    }
  }

  @Test("The clocks catch up with the log's time, which never goes back, and then the log rests")
  func convergence() async throws {
    try await TestCluster.run(Alarms()) { cluster in
      try await Self.mislead(cluster, cluster[1], by: .seconds(20))
      #expect(try await cluster.leader.node.majorityTime == cluster.now)
      for round in 1...5 {
        try await cluster.advance(by: .seconds(500))
        try await cluster[1].write(Alarms.Ring("a"))
        let time = try await cluster[1].read { $0.rung[round - 1].time }
        #expect(abs((time - cluster.now) / .seconds(1) - Double(max(20 - 5 * round, 0))) < 0.5)
      }
      // The record and the digest of the last write follow it.
      try await cluster.advance(by: .seconds(2))
      let end = try cluster[1].node.metrics.lastLogID
      try await cluster.advance(by: .seconds(20))
      #expect(try cluster[1].node.metrics.lastLogID == end)
    }
  }
}
