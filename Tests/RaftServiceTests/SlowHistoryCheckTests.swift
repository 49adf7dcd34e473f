import RaftConcurrency
import TestPace
import TestServers
import Testing

@testable import Raft
@testable import RaftService

/// What differs between the builds of a counter.
private protocol Build: Sendable {
  static var version: Int { get }
  static var increment: Int { get }
  /// While this is false, encoding a counter that is not zero blocks, and so does its digest.
  static var isOpen: Monitor<Bool> { get }
}

extension Build {
  /// Blocks this build's digests until the body has ended.
  static func blockingDigests(during body: () async throws -> Void) async rethrows {
    Self.isOpen.withLock { $0 = false }
    defer {
      Self.isOpen.withLock { $0 = true }
      Self.isOpen.wake()
    }
    try await body()
  }
}

private enum First: Build {
  static let version: Int = 1
  static let increment: Int = 1
  static let isOpen = Monitor(true)
}

private enum Quick: Build {
  static let version: Int = 2
  static let increment: Int = 1
  static let isOpen = Monitor(true)
}

private enum SameRule: Build {
  static let version: Int = 2
  static let increment: Int = 1
  static let isOpen = Monitor(true)
}

private enum OtherRule: Build {
  static let version: Int = 2
  static let increment: Int = 10
  static let isOpen = Monitor(true)
}

private struct SlowCounter<Rule: Build>: ReplicatedState {
  struct Add: ReplicatedOperation {
    func apply(to counter: inout SlowCounter, in step: Step<SlowCounter>) {
      counter.count += Rule.increment
    }
  }

  struct UseVersion2: ReplicatedOperation {
    static var requiredVersion: Int { 2 }

    func apply(to counter: inout SlowCounter, in step: Step<SlowCounter>) {}
  }

  enum CodingKeys: CodingKey { case count }

  static var version: Int { Rule.version }
  static var operations: Operations<SlowCounter> { ["add": Add.self, "use": UseVersion2.self] }

  var count: Int = 0

  func encode(to encoder: any Encoder) throws {
    if self.count != 0 { _ = Rule.isOpen.wait { $0 ? true : nil } }
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode(self.count, forKey: .count)
  }
}

@Suite(
  "A write raises the version only after the history is checked", .realTime,
  .timeLimit(.minutes(30)))
struct SlowHistoryCheckTests {
  private typealias Server<Rule: Build> = RaftServer<SlowCounter<Rule>>

  /// Adds to the counter on the leader, and waits until the log has a digest of the result.
  private static func add<Rule: Build>(on leader: Server<Rule>) async throws {
    try await leader.write(SlowCounter<Rule>.Add(), within: LoopbackSite.limit)
    try await LoopbackSite.until { leader.node.stateCheck?.isDue == false }
  }

  /// Submits a write that needs version 2 once nothing but the history's check can hold it, and expects that it waits.
  private static func expectRaiseToWait<Rule: Build>(on server: Server<Rule>) async throws {
    let core: RaftCore = server.node.core
    try await LoopbackSite.until {
      await core.withDriver { $0.engine.availability(ofVersion: 2) == .available } == true
    }
    try server.node.submit(AnyOperation(SlowCounter<Rule>.UseVersion2()))
    // The turn that runs this has also seen the write.
    await core.withDriver { _ in }
    #expect(await core.withDriver { $0.engine.effective?.terms.machineVersion ?? 0 } == 1)
  }

  @Test("A new leader that still checks the digest of its predecessor raises it afterwards")
  func handover() async throws {
    try await LoopbackSite.with { site in
      _ = try await site.cluster(SlowCounter<First>(), in: "counter", of: 2)
      await site.stopAll()
      let quick: Server<Quick> = try await site.start(SlowCounter(), in: "counter", of: 2) {
        $0.configuration.diskStallLimit = nil
      }.server
      let slow: Server<SameRule> = try await site.start(SlowCounter(), in: "counter", at: 1, of: 2)
        .server
      try await site.waitUntilReady()
      slow.node.switches.isElectionEnabled = false
      try await quick.transferLeadership(to: 1, within: LoopbackSite.limit)

      try await SameRule.blockingDigests {
        try await Self.add(on: quick)
        // As the only voter, the new leader keeps its leadership however slow the machine is.
        slow.node.switches.isElectionEnabled = true
        try await quick.demoteMember(1, within: LoopbackSite.limit)
        try await LoopbackSite.until {
          let metrics: Metrics = slow.node.metrics
          return metrics.leadership != nil && metrics.applied?.leader == metrics.leadership
        }
        try await Self.expectRaiseToWait(on: slow)
      }
      try await LoopbackSite.until { slow.node.metrics.machineVersion == 2 }
    }
  }

  @Test("A replay that contradicts the history does not raise it, so the former build can return")
  func replay() async throws {
    try await LoopbackSite.with { site in
      let first = try await site.cluster(SlowCounter<First>(), in: "counter", of: 1)[0]
      try await Self.add(on: first)
      first.node.omitSnapshotAtStop()
      try await site.stop(0)

      try await OtherRule.blockingDigests {
        let changed = try await site.start(SlowCounter<OtherRule>(), in: "counter").server
        try await Self.expectRaiseToWait(on: changed)
      }
      let changed = try #require(try site[0] as? Server<OtherRule>)
      try await LoopbackSite.until { changed.node.problems[.diverged] != nil }
      try await site.stop(0)

      let former = try await site.cluster(SlowCounter<First>(), in: "counter", of: 1)[0]
      #expect(try await former.read(within: LoopbackSite.limit) { $0.count } == 1)
    }
  }
}
