import Raft
import Testing

@Suite("Replicas whose states differ are found")
struct DivergenceTests {
  static var configuration: Configuration {
    var configuration = TestCluster.configuration
    configuration.digestInterval = 8
    return configuration
  }

  /// A node finds exactly this one to differ, outvoted by others.
  static func finds(_ node: NodeID) -> WaitCondition {
    WaitCondition("node \(node) found to differ") { metrics in
      metrics.divergences.map(\.node) == [node]
        && metrics.divergences.allSatisfy {
          if case .outvoted = $0.verdict { true } else { false }
        }
    }
  }

  /// Founds a cluster in which the machine of one node misreads this command.
  private static func form(
    _ cluster: TestCluster, misreading command: [UInt8], on wrong: NodeID
  ) async throws -> TestCluster.Node {
    for id in [1, 2, 3] as [NodeID] {
      var machine = Ledger()
      if id == wrong { machine.misread = command }
      try cluster.start(id, machine: machine)
    }
    try await cluster.node(1).bootstrap(with: [1, 2, 3].map(TestCluster.member))
    return try await cluster.leader(among: [1, 2, 3])
  }

  @Test("A follower whose machine applied one command differently is named, with the entry")
  func follower() async throws {
    try await withCluster(Self.configuration) { cluster in
      let leader = try await Self.form(cluster, misreading: [20], on: 3)
      if leader.id == 3 { try await leader.transferLeadership(to: 1) }
      let chosen = try await cluster.leader(among: [1, 2])
      var events = chosen.events().makeAsyncIterator()
      try await chosen.write(each: 0..<20)
      let wrong = try await chosen.write([20])
      try await chosen.write(each: 21..<45)
      let metrics = try await chosen.until(Self.finds(3))
      let found = try #require(metrics.divergences.first)
      // Only the newest digest travels, so under load an aligned entry may be passed over.
      #expect(found.index >= wrong && found.index < wrong + 32)
      #expect(found.index.rawValue.isMultiple(of: 8))
      #expect(found.digest != found.expected)
      #expect(found.verdict == .outvoted(by: [1, 2]))
      var reported: StateDivergence?
      while reported?.verdict != found.verdict, let event = await events.next() {
        if case .stateDiverged(let divergence) = event.change { reported = divergence }
      }
      #expect(reported?.node == 3)
      // The majority serves on.
      _ = try await chosen.write([99])
    }
  }

  @Test("A leader whose own machine went wrong names itself")
  func leader() async throws {
    try await withCluster(Self.configuration) { cluster in
      let first = try await Self.form(cluster, misreading: [10], on: 1)
      if first.id != 1 { try await first.transferLeadership(to: 1) }
      let leader = try await cluster.leader(among: [1])
      try await leader.write(each: 0..<40)
      let metrics = try await leader.until(Self.finds(1))
      #expect(metrics.divergences.map(\.verdict) == [.outvoted(by: [2, 3])])
    }
  }

  @Test("A replica that was emptied and added again is cleared")
  func rebuilt() async throws {
    try await withCluster(Self.configuration) { cluster in
      let first = try await Self.form(cluster, misreading: [10], on: 3)
      if first.id == 3 { try await first.transferLeadership(to: 1) }
      let leader = try await cluster.leader(among: [1, 2])
      try await leader.write(each: 0..<30)
      try await leader.until(Self.finds(3))
      await cluster.stop(3)
      try cluster.startAnew(3)
      try await leader.addVoter(TestCluster.member(3), within: TestCluster.limit)
      try await leader.write(each: 30..<60)
      let last = try #require(leader.metrics.applied)
      try await cluster.node(3).until(.applied(atLeast: last.index))
      try await leader.until("no divergence") { $0.divergences.isEmpty }
    }
  }

  @Test("Equal replicas raise no alarm, through snapshots, restarts and changes of leader")
  func noAlarm() async throws {
    var configuration = Self.configuration
    configuration.snapshotAfter = 20
    configuration.entriesKept = 0
    configuration.entriesKeptForPeers = 0
    try await withCluster(configuration) { cluster in
      var leader = try await cluster.form([1, 2, 3])
      for round in 0..<3 as Range<UInt8> {
        let away = others(than: leader.id)[0]
        await cluster.stop(away)
        try await leader.write(each: 40 * round..<40 * (round + 1))
        try cluster.start(away)
        let last = try #require(leader.metrics.lastLogID)
        for id in [1, 2, 3] as [NodeID] {
          let metrics = try await cluster.node(id).until(.applied(atLeast: last.index))
          #expect(metrics.divergences == [])
        }
        try await leader.transferLeadership(to: away)
        leader = try await cluster.leader(among: [away])
      }
      try await leader.write(each: 120..<140)
      #expect(leader.metrics.divergences == [])
    }
  }

  @Test("No digest is taken or compared if the interval is 0")
  func off() async throws {
    var configuration = TestCluster.configuration
    configuration.digestInterval = 0
    try await withCluster(configuration) { cluster in
      let leader = try await Self.form(cluster, misreading: [1], on: 2)
      try await leader.write(each: 0..<20)
      #expect(leader.metrics.divergences == [])
    }
  }
}
