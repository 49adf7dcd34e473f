import RaftEngine
import Testing

@Suite("When snapshots are built")
struct SnapshotPolicyTests {
  private static func leader(
    _ change: (inout EngineConfiguration) -> Void
  ) -> Fixture {
    var configuration = EngineConfiguration.withoutPreVote
    configuration.snapshotAfter = nil
    change(&configuration)
    return .leader(configuration: configuration)
  }

  /// One more entry is applied, of so many bytes.
  private func apply(_ byteCount: Int, on leader: inout Fixture) -> [Instruction] {
    _ = leader.propose()
    leader.replicate(to: 2)
    return leader.step(.applied(through: leader.engine.committed!, byteCount: byteCount))
  }

  private func built(_ leader: inout Fixture, size: UInt64 = 0) -> [Instruction] {
    leader.step(
      .snapshotBuilt(
        SnapshotMeta(
          lastLogID: leader.engine.applied!, membership: leader.engine.membership.committed,
          byteCount: size)))
  }

  @Test("After so many applied bytes, counted anew from each attempt")
  func bytes() {
    var leader = Self.leader { $0.snapshotAfterBytes = 100 }
    #expect(self.apply(60, on: &leader) == [])
    #expect(self.apply(40, on: &leader) == [.buildSnapshot])
    #expect(self.apply(60, on: &leader) == [])
    #expect(self.built(&leader) == [])
    #expect(self.apply(39, on: &leader) == [])
    #expect(self.apply(1, on: &leader) == [.buildSnapshot])
    // As many again after an attempt that failed.
    #expect(leader.step(.snapshotBuildFailed) == [])
    #expect(self.apply(99, on: &leader) == [])
    #expect(self.apply(1, on: &leader) == [.buildSnapshot])
  }

  @Test(
    "Long entries are kept up to a limit in bytes, or twice the snapshot",
    arguments: [(0, 4), (48, 6)])
  func keptBytes(snapshotMiB: Int, kept: Int) throws {
    var leader = Self.leader { $0.keptBytesMax = 64 << 20 }
    for _ in 0..<20 { _ = self.apply(16 << 20, on: &leader) }
    _ = leader.step(.snapshotRequested)
    _ = self.built(&leader, size: UInt64(snapshotMiB << 20))
    #expect(try #require(leader.engine.log.purged).index + kept == leader.engine.applied?.index)
  }

  @Test("So long after the last one, if anything was applied since")
  func time() {
    var leader = Self.leader { $0.snapshotInterval = 2000 * milliseconds }
    #expect(self.apply(1, on: &leader) == [])
    // The node started at zero.
    leader.time = 1999
    #expect(!leader.step(.elapsed).contains(.buildSnapshot))
    leader.time = 2000
    #expect(leader.engine.deadline <= leader.now)
    #expect(leader.step(.elapsed).contains(.buildSnapshot))
    #expect(self.built(&leader) == [])
    leader.time = 10_000
    #expect(!leader.step(.elapsed).contains(.buildSnapshot))
    _ = leader.acknowledge(2)
    #expect(self.apply(1, on: &leader).contains(.buildSnapshot))
  }

  @Test("A follower that nothing else wakes is woken for it")
  func wakes() {
    var configuration = EngineConfiguration.withoutPreVote
    configuration.snapshotInterval = 5000 * milliseconds
    configuration.isElectionEnabled = false
    var follower = Fixture.follower(configuration: configuration)
    #expect(follower.engine.deadline == Instant(nanoseconds: 5000 * milliseconds))
    follower.time = 5000
    #expect(follower.step(.elapsed) == [.buildSnapshot])
    #expect(follower.engine.deadline == .distantFuture)
  }

  @Test("When the log has outgrown the last one, which follows what was applied since its state")
  func growth() {
    var leader = Self.leader {
      $0.snapshotGrowth = SnapshotGrowth(factor: 2, byteCountMin: 100)
      $0.entryOverhead = 10
    }
    // The fixture's first entry as leader counts ten bytes.
    #expect(self.apply(79, on: &leader) == [])
    #expect(self.apply(0, on: &leader) == [.buildSnapshot])
    #expect(self.apply(30, on: &leader) == [])
    #expect(self.built(&leader, size: 100) == [])
    #expect(self.apply(149, on: &leader) == [])
    #expect(self.apply(0, on: &leader) == [.buildSnapshot])
    // The state has become small.
    #expect(self.built(&leader, size: 3) == [])
    #expect(self.apply(89, on: &leader) == [])
    #expect(self.apply(0, on: &leader) == [.buildSnapshot])
  }

  @Test("An attempt that fails is made again before the log has doubled")
  func growthAfterFailure() {
    var leader = Self.leader {
      $0.snapshotGrowth = SnapshotGrowth(factor: 2, byteCountMin: 100)
    }
    #expect(self.apply(100, on: &leader) == [.buildSnapshot])
    #expect(self.built(&leader, size: 1000) == [])
    #expect(self.apply(2000, on: &leader) == [.buildSnapshot])
    #expect(leader.step(.snapshotBuildFailed) == [])
    #expect(self.apply(99, on: &leader) == [])
    #expect(self.apply(1, on: &leader) == [.buildSnapshot])
    // What came while the second attempt went on counts for the next, what was before does not.
    #expect(self.apply(1, on: &leader) == [])
    #expect(self.built(&leader, size: 1000) == [])
    #expect(self.apply(1998, on: &leader) == [])
    #expect(self.apply(1, on: &leader) == [.buildSnapshot])
  }

  @Test("The size of a snapshot counts that was found at the start, or taken over")
  func growthElsewhere() {
    var configuration = EngineConfiguration.withoutPreVote
    configuration.snapshotAfter = nil
    configuration.snapshotGrowth = SnapshotGrowth(factor: 2, byteCountMin: 100)
    let (zero, one) = (LeaderID.led(0, by: 1), LeaderID.led(1, by: 2))
    var recovered = Engine.Recovered()
    recovered.cluster = .test
    recovered.vote = Vote(leader: one, isCommitted: true)
    recovered.log = .init([zero, one, one, one])
    recovered.log.purge(through: zero.at(0))
    let membership = LoggedMembership(logID: zero.at(0), membership: .voters(1, 2, 3))
    recovered.membership = MembershipState(committed: membership, effective: membership)
    recovered.snapshot = zero.at(0)
    recovered.snapshotSize = 200
    recovered.applied = zero.at(0)
    recovered.committed = one.at(3)
    var node = Fixture(1, recovered, configuration)
    #expect(node.step(.applied(through: one.at(1), byteCount: 399)) == [])
    #expect(node.step(.applied(through: one.at(2), byteCount: 1)) == [.buildSnapshot])
    #expect(node.step(.snapshotBuildFailed) == [])

    let meta = SnapshotMeta(lastLogID: one.at(9), membership: membership, byteCount: 300)
    let requestID = node.nextRequestID()
    _ = node.step(
      .snapshotOffered(one.chosen, meta, from: Sender(node: 2, cluster: .test), requestID))
    #expect(node.step(.snapshotReceived(meta, requestID)).contains(.installSnapshot(meta)))
    // The machine was not yet as far.
    #expect(node.step(.applied(through: one.at(3), byteCount: 500)) == [])
    _ = node.step(.snapshotInstalled(through: one.at(9)))
    _ = node.append([one.run(10...11)], after: one.at(9), under: one, committed: one.at(11))
    _ = node.flush()
    #expect(node.step(.applied(through: one.at(10), byteCount: 599)) == [])
    #expect(node.step(.applied(through: one.at(11), byteCount: 1)) == [.buildSnapshot])
  }

  @Test("Whichever rule is met first decides")
  func first() {
    var leader = Self.leader {
      $0.snapshotAfter = 4
      $0.snapshotAfterBytes = 100
    }
    // Two entries are the fixture's own.
    #expect(self.apply(1, on: &leader) == [])
    #expect(self.apply(1, on: &leader) == [.buildSnapshot])
    #expect(self.built(&leader) == [])
    #expect(self.apply(100, on: &leader) == [.buildSnapshot])
  }
}
