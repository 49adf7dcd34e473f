import Raft
import RaftConcurrency
import Testing

@Suite("Versions of the state machine", .timeLimit(.minutes(30)))
struct VersionTests {
  /// The first build.
  private struct Old: StateMachine, Codable {
    struct Order: Codable { var seats: Int }
    var sold = 0
    var offer: Int? = 1

    mutating func apply(_ order: Order, in context: ApplyContext) -> Int {
      self.offer = nil
      if order.seats <= 8 { self.sold += order.seats }
      return self.sold
    }
  }

  /// The second build: a new field, and a lower limit.
  private struct New: StateMachine, Codable {
    struct Order: Codable {
      var seats: Int
      var extra: Int?
      /// A field that `version(of:)` forgets.
      var note: String?
    }
    struct NoSeats: Error {}
    static let version = 2
    var sold = 0
    var offer: Int? = 1
    var limit: Int? = 4
    var notes: [String] = []

    static func version(of order: Order) -> Int { order.extra == nil ? 1 : 2 }

    static func validate(_ order: Order) throws {
      if order.seats < 1 { throw NoSeats() }
    }

    mutating func apply(_ order: Order, in context: ApplyContext) -> Int {
      self.offer = nil
      if let note = order.note { self.notes.append(note) }
      if order.seats <= (context.version >= 2 ? self.limit ?? 8 : 8) {
        self.sold += order.seats + (order.extra ?? 0)
      }
      return self.sold
    }
  }

  private static func upgraded(_ cluster: TestCluster) async throws -> [RaftNode<New>] {
    let nodes = try await [
      cluster.deploy(1, New()), cluster.deploy(2, New()), cluster.deploy(3, New()),
    ]
    try await cluster.form(at: nodes[0])
    return nodes
  }

  @Test("A rollback holds the version back, and only commands that need it are rejected")
  func rollback() async throws {
    try await TestCluster.withManualElections { cluster in
      let leader = try await Self.upgraded(cluster)[0]
      #expect(try await leader.write(.init(seats: 8)) == 8)
      let old = try await cluster.deploy(3, Old())
      try await leader.until { $0.replication.last?.machineVersion == 1 }
      let lacking = WriteError.unsupportedVersion(VersionShortfall(version: 2, members: [3]))
      for extra in [nil, 100, nil] { try leader.submit(.init(seats: 1, extra: extra)) }
      await #expect(throws: lacking) { try await leader.write(.init(seats: 1, extra: 1)) }
      await #expect(throws: lacking) { try await leader.raiseMachineVersion() }
      #expect(try await leader.write(.init(seats: 5)) == 15)
      #expect(try await old.read(.linearizable) { $0.sold } == 15)
      #expect(leader.metrics.machineVersion == 1)
    }
  }

  @Test("Each command keeps the version of its position, in replays and after snapshots")
  func position() async throws {
    try await TestCluster.withManualElections { cluster in
      let leader = try await Self.upgraded(cluster)[0]
      #expect(try await leader.write(.init(seats: 8)) == 8)
      #expect(try await leader.write(.init(seats: 1, extra: 1)) == 10)
      #expect(try await leader.write(.init(seats: 8)) == 10)
      let replayed = try await cluster.deploy(2, New())
      #expect(try await replayed.read(.linearizable) { $0.sold } == 10)
      replayed.triggers.buildSnapshot()
      try await replayed.until { $0.purged != nil }
      let restored = try await cluster.deploy(2, New())
      #expect(try await leader.write(.init(seats: 8)) == 10)
      #expect(try await restored.read(.linearizable) { $0.sold } == 10)
      #expect(restored.metrics.machineVersion == 2)
    }
  }

  @Test("A new leader raises the version by what the log says of a member that is down")
  func memberDown() async throws {
    try await TestCluster.withManualElections { cluster in
      let nodes = try await Self.upgraded(cluster)
      try await nodes[1].waitUntilApplied(through: nodes[0].writeBarrier())
      try await cluster.stopCleanly(1)
      try await cluster.elect(nodes[1])
      #expect(try await nodes[1].write(.init(seats: 1, extra: 1)) == 2)
    }
  }

  @Test(
    "A build that is too old pauses, still completes the quorum, and continues after its upgrade",
    arguments: ["log", "own snapshot", "leader's snapshot"])
  func pause(source: String) async throws {
    try await TestCluster.withManualElections { cluster in
      let nodes = try await Self.upgraded(cluster)
      if source == "leader's snapshot" { try await cluster.stopCleanly(3) }
      try await nodes[0].raiseMachineVersion()
      if source != "log" {
        let node = nodes[source == "own snapshot" ? 2 : 0]
        try await node.waitUntilApplied(through: nodes[0].writeBarrier())
        node.triggers.buildSnapshot()
        try await node.until { $0.purged != nil }
      }
      let old = try await cluster.deploy(3, Old())
      let pause = try #require(try await old.until { $0.pause != nil }.pause)
      #expect(pause.reason.contains("uses version 2"))
      #expect(cluster.warnings.withLock { $0 } == [pause.reason])
      try await cluster.stopCleanly(2)
      #expect(try await nodes[0].write(.init(seats: 1, extra: 1)) == 2)
      try await nodes[0].until { $0.replication.last?.isPaused == true }
      await #expect(throws: ReadError.stopped(.stateMachine(pause.description))) {
        try await old.read(.local) { $0.sold }
      }
      await #expect(throws: ReadError.self) { try await old.read(.linearizable) { $0.sold } }
      await #expect(throws: ReadError.self) {
        try await old.waitUntilApplied(through: nodes[0].writeBarrier())
      }
      #expect(try await cluster.deploy(3, New()).read(.linearizable) { $0.sold } == 2)
    }
  }

  @Test("A paused node with the only complete log passes it on, and the leadership too")
  func pausedLeader() async throws {
    try await TestCluster.withManualElections { cluster in
      let leader = try await Self.upgraded(cluster)[0]
      try await cluster.stopCleanly(2)
      _ = try await leader.write(.init(seats: 1, extra: 1))
      try await cluster.stopCleanly(1)
      let behind = try await cluster.deploy(2, New())
      cluster.configuration = TestCluster.configuration
      try await cluster.deploy(3, Old())
      try await behind.until(.servingLeader)
      #expect(try await behind.read(.linearizable) { $0.sold } == 2)
    }
  }

  @Test("A build that is too old gets its vote only after its upgrade")
  func noVote() async throws {
    try await TestCluster.withManualElections { cluster in
      let leader = try await cluster.deploy(1, New())
      try await cluster.form(at: leader)
      try await leader.raiseMachineVersion()
      try await cluster.deploy(2, Old())
      let outdated = MembershipChangeError.invalid(.outdatedMember(2))
      await #expect(throws: outdated) { try await leader.addVoter(TestCluster.member(2)) }
      await #expect(throws: outdated) { try await leader.changeMembership(.addVoters([2])) }
      #expect(try await leader.write(.init(seats: 1, extra: 1)) == 2)
      #expect(leader.metrics.effectiveMembership.membership?.voters == [1])
      try await cluster.deploy(2, New())
      #expect(try await leader.addVoter(TestCluster.member(2)).membership.voters == [1, 2])
    }
  }

  @Test("A field without a new version pauses the old build, which would drop it")
  func forgottenVersion() async throws {
    try await TestCluster.withManualElections { cluster in
      let leader = try await Self.upgraded(cluster)[0]
      let old = try await cluster.deploy(3, Old())
      _ = try await leader.write(.init(seats: 1, note: "aisle"))
      #expect(try await old.until { $0.pause != nil }.pause?.reason.contains("note") == true)
    }
  }

  @Test("Snapshots pass between builds while new properties have their initial values")
  func snapshots() async throws {
    func snapshot<Machine>(_ node: RaftNode<Machine>) async throws {
      let index = try await node.writeBarrier().index
      node.triggers.buildSnapshot()
      try await node.until(.snapshot(atLeast: index))
    }
    try await TestCluster.withManualElections { cluster in
      let old = try await cluster.deploy(1, Old())
      try await cluster.form(at: old)
      _ = try await old.write(.init(seats: 1))
      try await snapshot(old)
      for note in [nil, "aisle"] {
        let new = try await cluster.deploy(1, New())
        try await cluster.elect(new)
        #expect(try await new.read(.local) { [$0.offer, $0.limit] } == [nil, 4])
        _ = try await new.write(.init(seats: 1, note: note))
        try await snapshot(new)
        let pause = try await cluster.deploy(1, Old()).metrics.pause
        #expect(pause?.reason.contains("notes") == note.map { _ in true })
      }
    }
  }

  @Test("An invalid command does not enter the log, nor do those written together with it")
  func validation() async throws {
    try await TestCluster.withManualElections { cluster in
      let leader = try await Self.upgraded(cluster)[0]
      let invalid = WriteError.invalid("NoSeats()")
      await #expect(throws: invalid) { try await leader.write(.init(seats: 0)) }
      await #expect(throws: invalid) {
        try await leader.write(contentsOf: [.init(seats: 1), .init(seats: 0)])
      }
      #expect(throws: invalid) { try leader.submit(.init(seats: -1)) }
      #expect(try await leader.write(.init(seats: 2)) == 2)
    }
  }
}
