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
  /// Until this is true, encoding a counter that is not zero blocks, and so does its digest.
  static var isOpen: Monitor<Bool> { get }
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
  static let isOpen = Monitor(false)
}

private enum OtherRule: Build {
  static let version: Int = 2
  static let increment: Int = 10
  static let isOpen = Monitor(false)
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
    if self.count != 0 { _ = Rule.isOpen.wait(atMost: 120_000_000_000) { $0 ? true : nil } }
    var container = encoder.container(keyedBy: CodingKeys.self)
    try container.encode(self.count, forKey: .count)
  }
}

@Suite(
  "A write raises the version only after the history is checked", .realTime,
  .timeLimit(.minutes(30)))
struct SlowHistoryCheckTests {
  /// Submits a write that needs version 2 while the leader hashes its state, and then lets the hashing end.
  private static func raiseWhileHashing<Rule: Build>(on node: RaftNode<SlowCounter<Rule>>)
    async throws
  {
    defer {
      Rule.isOpen.withLock { $0 = true }
      Rule.isOpen.wake()
    }
    try await LoopbackSite.until {
      await node.core.withDriver { $0.engine.availability(ofVersion: 2) == .available } == true
    }
    try node.submit(AnyOperation(SlowCounter<Rule>.UseVersion2()))
    // The turn that runs this has also seen the write.
    await node.core.withDriver { _ in }
    #expect(await node.core.withDriver { $0.engine.effective?.terms.machineVersion ?? 0 } == 1)
  }

  @Test("A new leader that still checks the digest of its predecessor raises it afterwards")
  func handover() async throws {
    try await LoopbackSite.with { site in
      _ = try await site.cluster(SlowCounter<First>(), in: "counter", of: 2)
      await site.stopAll()
      let quick = try await site.start(SlowCounter<Quick>(), in: "counter", at: 0, of: 2).server
      let slow = try await site.start(SlowCounter<SameRule>(), in: "counter", at: 1, of: 2).server
      try await site.waitUntilReady()
      try await quick.transferLeadership(to: 1, within: LoopbackSite.limit)
      try await quick.write(SlowCounter<Quick>.Add(), within: LoopbackSite.limit)
      try await quick.transferLeadership(to: 2, within: LoopbackSite.limit)
      try await slow.node.writeBarrier()

      try await Self.raiseWhileHashing(on: slow.node)
      try await LoopbackSite.until { slow.node.metrics.machineVersion == 2 }
    }
  }

  @Test("A replay that contradicts the history does not raise it, so the former build can return")
  func replay() async throws {
    try await LoopbackSite.with { site in
      let first = try await site.cluster(SlowCounter<First>(), in: "counter", of: 1)[0]
      try await first.write(SlowCounter<First>.Add(), within: LoopbackSite.limit)
      first.node.omitSnapshotAtStop()
      try await site.stop(0)

      let changed = try await site.start(SlowCounter<OtherRule>(), in: "counter").server
      try await Self.raiseWhileHashing(on: changed.node)
      try await LoopbackSite.until { changed.node.problems[.diverged] != nil }
      try await site.stop(0)

      let former = try await site.cluster(SlowCounter<First>(), in: "counter", of: 1)[0]
      #expect(try await former.read(within: LoopbackSite.limit) { $0.count } == 1)
    }
  }
}
