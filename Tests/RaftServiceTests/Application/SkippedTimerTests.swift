import RaftCommandLine
import RaftConcurrency
import RaftTesting
import TestServers
import Testing

@testable import Raft
@testable import RaftCluster
@testable import RaftService

/// Notes the entries in which its timer has fired.
private struct Alarm: ReplicatedState {
  struct Wind: ReplicatedOperation {
    let recurs: Bool

    func apply(to alarm: inout Alarm, in step: Step<Alarm>) {
      guard self.recurs else { return step.schedule(Ring(), after: .seconds(10), id: "bell") }
      step.schedule(Ring(), every: .seconds(10), id: "bell")
    }
  }

  struct Ring: ReplicatedOperation {
    func apply(to alarm: inout Alarm, in step: Step<Alarm>) {
      alarm.rings.append(step.context.logID.index.rawValue)
    }
  }

  static var operations: Operations<Self> { ["wind": Wind.self, "ring": Ring.self] }

  var rings: [UInt64] = []
}

@Suite("A timer whose entry is skipped")
struct SkippedTimerTests {
  private typealias Cluster = TestCluster<RaftServer<Alarm>>

  /// Lets all servers start after two traps in the first run of the timer, and lets further runs become due.
  ///
  /// - Returns: What the servers have logged.
  @discardableResult
  private static func run(
    recurs: Bool = true, _ body: @escaping @Sendable (Cluster, LogIndex) async throws -> Void
  ) async throws -> [String] {
    let root = try TemporaryDirectory(prefix: "raft-markers-")
    defer { root.remove() }
    let lines = Guarded<[String]>([])
    try await TestCluster.run(Alarm()) { id, options in
      options.configuration.applyMarker = "\(root.path)/\(id)"
      // The entry is applied before its traps are staged, and no digest may record that.
      options.configuration.digestInterval = 0
      options.logger = NodeLogger { record in lines.withLock { $0.append("\(record)") } }
    } body: { cluster in
      try await cluster[1].write(Alarm.Wind(recurs: recurs))
      try await cluster.advance(by: .seconds(12))
      let index = LogIndex(try #require(try await cluster[1].read { $0.rings.first }))
      for id in cluster.ids { try await cluster.crash(id) }
      for id in 1...3 {
        try SkippingTests.crashTwice(in: index, at: "\(root.path)/\(id)")
        try await cluster.start(id)
      }
      try await cluster.wait {
        try (1...3).allSatisfy { try cluster[$0].problemKinds == [.paused] }
      }
      try await cluster.advance(by: .seconds(30))
      try await body(cluster, index)
    }
    return lines.withLock { $0 }
  }

  @Test(
    "It is removed although its next run is due, and the status, the response and the log say so",
    arguments: [true, false])
  func removed(recurs: Bool) async throws {
    let kind: String = recurs ? "the recurring timer " : "the timer "
    let lines: [String] = try await Self.run(recurs: recurs) { cluster, index in
      let status: String = try #require(try cluster[2].node.problems[.paused]).description
      #expect(status.contains("'raftctl skip \(index) ADDR', which removes \(kind)"), "\(status)")
      let change = OperatorCall.Change(node: nil, milliseconds: 20_000, item: "\(index)")
      guard case .skipped(let timer?) = try await cluster[2].skip(change) else {
        throw ClusterError(.notFound, "the response names no timer")
      }
      #expect(timer.fate.hasPrefix(kind) && timer.fate.hasSuffix(" 'bell' is removed"))
      try await cluster.waitUntilReady()
      try await cluster.restart(cluster.crash(.leader))
      try await cluster.advance(by: .seconds(30))
      try await cluster.add()
      for id in cluster.ids {
        #expect(try await cluster[id].read { $0.rings } == [])
        #expect(try await cluster[id].pendingTimers() == [])
      }
    }
    #expect(lines.count { $0.contains("timer is removed") && $0.contains("'bell'") } == 1)
    #expect(lines.count { $0.contains("entry is skipped") && $0.contains("'bell'") } >= 3)
  }

  @Test("It goes on after a skip that release 0.6.0 has logged")
  func releasedSkip() async throws {
    try await Self.run { cluster, index in
      let node = try await cluster.leader.node
      let membership = try #require(node.metrics.effectiveMembership.membership)
      try await node.changeMembership(.updateMembers(membership.members(skipping: [index: true])))
      try await cluster.waitUntilReady()
      try await cluster.advance(by: .seconds(1))
      for id in cluster.ids {
        let rings: [UInt64] = try await cluster[id].read { $0.rings }
        #expect(!rings.isEmpty && !rings.contains(index.rawValue))
      }
    }
  }

  @Test("Beside release 0.6.0, only a timer that fires once is said to be removed")
  func mixedReleases() throws {
    struct ReleasedStanding: Codable {
      var mayHaveApplied = false
      var isWaiting = true
      var isListed = true
    }
    let old = try [UInt8](encoding: ReleasedStanding()).decoded(as: SkipStanding.self)
    #expect(SkippedTimer([old, old]) == nil)
    for recurs in [true, false] {
      var new: SkipStanding = old
      new.timer = "the timer 1-2"
      new.timerRecurs = recurs
      #expect(SkippedTimer([old, new])?.isRemoved == !recurs)
      #expect(try [UInt8](encoding: new).decoded(as: ReleasedStanding.self).isWaiting)
    }
  }

  @Test("Release 0.6.0 and this one read each other's response to a skip")
  func releasedOutcome() throws {
    enum Released: Codable { case skipped, removed }
    let timer = SkippedTimer(name: "the timer 1-2", isRemoved: true)
    let new = [UInt8](encoding: OperatorCall.Outcome.skipped(timer: timer))
    #expect(try new.decoded(as: Released.self) == .skipped)
    let old = [UInt8](encoding: Released.skipped)
    #expect(try old.decoded(as: OperatorCall.Outcome.self) == .skipped(timer: nil))
  }
}
