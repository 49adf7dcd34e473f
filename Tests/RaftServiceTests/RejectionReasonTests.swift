import RaftConcurrency
import RaftMemoryStore
import RaftService
import RaftStoreTesting
import TestNodes
import TestPace
import Testing

@Suite("Both logs say why a peer rejects a message", .realTime, .timeLimit(.minutes(10)))
struct RejectionReasonTests {
  /// A leader whose log is purged, and a second node that is no member yet.
  private struct Pair {
    let leader: RaftNode<TrialMachine>
    let followerLog = GatedLogStore()
    let followerSnapshots = PlainSnapshotStore(hashing: .none)
    let records = AsyncStream.makeStream(of: NodeLogger.Record.self)

    /// Waits until each node has warned of the other with this reason.
    func expectWarnings(_ reason: String) async {
      var missing: [String?: String] = [
        "1": "replication to peer failed", "2": "message from peer rejected",
      ]
      let timeout = Task { [records] in
        await SystemTimers.sleep(for: .generous)
        records.continuation.finish()
      }
      for await record in self.records.stream
      where record.fields["reason"]?.contains(reason) == true {
        if missing[record.fields["node"]] == record.message { missing[record.fields["node"]] = nil }
        if missing.isEmpty { break }
      }
      timeout.cancel()
      #expect(missing.isEmpty)
    }
  }

  private func withPair(_ body: (Pair) async throws -> Void) async throws {
    let network = InProcessNetwork(clock: SystemClock())
    let leader = try RaftNode(
      id: 1, machine: TrialMachine(), logStore: MemoryLogStore(),
      snapshotStore: MemorySnapshotStore(),
      transport: network.transport(for: 1))
    let pair = Pair(leader: leader)
    let follower = try RaftNode(
      id: 2, machine: TrialMachine(), logStore: pair.followerLog,
      snapshotStore: pair.followerSnapshots,
      transport: network.transport(for: 2))
    try await withThrowingTaskGroup(of: Void.self) { group in
      for node in [leader, follower] {
        node.logEvents(to: NodeLogger(level: .warning) { pair.records.continuation.yield($0) })
        network.attach(node)
        group.addTask { try await node.run() }
      }
      try await leader.bootstrap(with: [Member(id: 1, address: "node-1")])
      try await leader.wait(for: .servingLeader, within: .generous)
      try await leader.write([1])
      let end: LogIndex = try await leader.readBarrier().index
      leader.triggers.buildSnapshot()
      try await leader.wait(for: .snapshot(atLeast: end), within: .generous)
      leader.triggers.purgeLog(through: end)
      try await leader.wait(for: .purged(atLeast: end), within: .generous)
      try await body(pair)
      group.cancelAll()
    }
  }

  private static let second = Member(id: 2, address: "node-2")

  @Test("A snapshot that the store cannot commit")
  func snapshot() async throws {
    try await self.withPair { pair in
      pair.followerSnapshots.failure.withLock { $0 = StorageError(.io, "the bucket is read-only") }
      _ = try await pair.leader.changeMembership(.addLearners([Self.second]))
      await pair.expectWarnings("the bucket is read-only")
    }
  }

  @Test("An append for which the store has no room")
  func append() async throws {
    try await self.withPair { pair in
      _ = try await pair.leader.addLearner(Self.second)
      pair.followerLog.setShortage(StorageError(.full, "the table space is used up"))
      // The node looks at its store in each turn.
      _ = try await pair.leader.writeBarrier()
      try await pair.leader.write([2])
      await pair.expectWarnings("the table space is used up")
    }
  }
}
