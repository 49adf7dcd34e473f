import RaftConcurrency
import RaftTesting
import TestServers
import Testing

@Suite("The guarantees of locks")
struct LockGuaranteeTests {
  @Test(
    "A change of the leader moves a job only if it takes most of the lease",
    arguments: [(15, true), (1, false)])
  func newLeader(seconds: Int, isKept: Bool) async throws {
    try await TestCluster.run(Entries()) { cluster in
      let (holder, starts) = (try await cluster.follower, Guarded(0))
      let job = cluster.task {
        try await holder.runOnOneServer("job", lease: .seconds(seconds)) { _ in
          starts.withLock { $0 += 1 }
          _ = await Promise<Void>().value()
          throw CancellationError()
        }
      }
      defer { job.cancel() }
      try await cluster.wait { starts.withLock { $0 } == 1 }

      try await cluster.isolate(.leader)
      let start = cluster.now
      try await cluster.wait { cluster.now - start >= .seconds(40) }
      let count = starts.withLock { $0 }
      #expect((count == 1) == isKept)
    }
  }

  @Test(
    "A waiter gets the lock of a crashed holder within its limit, however long its own lease is")
  func longLease() async throws {
    try await TestCluster.run(Entries()) { cluster in
      _ = try? await cluster[1].withLock("a", lease: .seconds(15)) { _ in
        try await cluster.crash(1)
      }
      try await cluster[2].withLock("a", lease: .seconds(600), within: .seconds(60)) { _ in }
    }
  }

  @Test("A waiter that crashes with the holder adds seconds, and a live one gets its whole lease")
  func crashedWaiter() async throws {
    try await TestCluster.run(Entries()) { cluster in
      let (first, second, lease) = try (cluster[1], cluster[2], Duration.seconds(600))
      let jobs = (1...2).map { _ in
        cluster.task {
          try await first.withLock("a", lease: lease, within: .seconds(3600)) { _ in
            _ = await Promise<Void>().value()
          }
        }
      }
      defer { for job in jobs { job.cancel() } }
      await cluster.clock.sleep(for: .seconds(30))
      try await cluster.crash(1)
      try await second.withLock("a", lease: lease, within: lease + .seconds(30)) { lock in
        await cluster.clock.sleep(for: .seconds(60))
        try await lock.write(1)
      }
    }
  }

  @Test("The candidates for a job with a long lease write seldom")
  func quietCandidates() async throws {
    try await TestCluster.run(Entries()) { cluster in
      let starts = Guarded(0)
      let jobs = try cluster.ids.map { try cluster[$0] }.map { server in
        cluster.task {
          try await server.runOnOneServer("job", lease: .seconds(600)) { _ in
            starts.withLock { $0 += 1 }
            _ = await Promise<Void>().value()
            throw CancellationError()
          }
        }
      }
      defer { for job in jobs { job.cancel() } }
      await cluster.clock.sleep(for: .seconds(2))
      let before = try cluster[1].node.metrics.lastLogID
      await cluster.clock.sleep(for: .seconds(20))
      let after = try cluster[1].node.metrics.lastLogID
      #expect(after == before)
      #expect(starts.withLock { $0 } == 1)
    }
  }

  @Test("After an unsafe recovery, tokens exceed those that the survivor has missed")
  func recovery() async throws {
    try await TestCluster.run(Entries()) { cluster in
      try await cluster[1].write(0)
      try await cluster.stop(1)
      let missed = try await Self.lastToken(at: cluster[2])
      try await cluster.stopAll()

      try await cluster.recoverFirst()
      try await cluster.start(1).write(1)
      let token = try await cluster[1].withLock("a") { $0.token }
      #expect(token > missed)
      try await cluster.abandon()
    }
  }

  @Test("After the recovery of a group, tokens exceed those that the survivor has missed")
  func groupRecovery() async throws {
    try await Hosts.with(5) { hosts in
      try await hosts[1].createGroup("a", on: [1, 2, 3])
      try await hosts.write(0, to: "a", at: 1)
      try await hosts.stop(1)
      let missed = try await Self.lastToken(at: hosts[2].group("a"))
      for id in [2, 3] { try await hosts.stop(id) }

      try await hosts.start(1)
      var found: GroupRecovery?
      try await hosts.wait {
        found = try? await hosts[1].examineGroup("a", lostServers: [2, 3])
        return found != nil
      }
      let last = try #require(found).lastLogID
      try await hosts[1].recoverGroup(
        "a", lostServers: [2, 3], acknowledging: .everythingAfterMayBeLost(last), reason: "Ann")
      try await hosts.write(1, to: "a", at: 1)
      let token = try await hosts[1].group("a").withLock("a") { $0.token }
      #expect(token > missed)
      try await hosts.abandon()
    }
  }

  /// Takes the lock so often that a log which only continued would give out a smaller token.
  private static func lastToken(at server: RaftServer<Entries>) async throws -> UInt64 {
    var token: UInt64 = 0
    for _ in 0..<30 { token = try await server.withLock("a") { $0.token } }
    return token
  }
}
