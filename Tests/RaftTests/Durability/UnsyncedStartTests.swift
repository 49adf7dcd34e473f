import Raft
import RaftMemoryStore
import TestNodes
import Testing

@Suite("A node relies on a loaded log only when it is durable", .timeLimit(.minutes(30)))
struct UnsyncedStartTests {
  /// Restarts a follower on a disk that syncs nothing, as if its last entry were only in the page cache.
  private static func withUnsyncedFollower(
    _ body: (TestCluster, RaftNode<Ledger>, GatedLogStore) async throws -> Void
  ) async throws {
    try await withLeader(of: [1, 2, 3], TestCluster.steady) { cluster, leader in
      let id: NodeID = others(than: leader.id)[0]
      _ = try await leader.write([1])
      _ = try await cluster.node(id).read { $0.lines.count }
      await cluster.stop(id)
      let disk = GatedLogStore(cluster.log(of: id))
      disk.hold()
      let follower = try RaftNode(
        id: id, machine: Ledger(), logStore: disk, snapshotStore: cluster.snapshots(of: id),
        transport: cluster.network.transport(for: id), configuration: cluster.configuration,
        clock: cluster.clock)
      cluster.network.attach(follower)
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try? await follower.run() }
        defer { group.cancelAll() }
        while disk.heldCount == 0, follower.metrics.lastLogID == nil {
          await cluster.clock.sleep(for: .milliseconds(1))
        }
        try await body(cluster, follower, disk)
      }
    }
  }

  @Test("It takes no part in its cluster before a write of its own is durable")
  func waits() async throws {
    try await Self.withUnsyncedFollower { cluster, follower, disk in
      await cluster.clock.sleep(for: cluster.configuration.heartbeatInterval * 5)
      #expect(disk.heldCount == 1)
      #expect(follower.metrics.lastLogID == nil)
      disk.release()
      try await follower.waitForRecovery(within: TestCluster.limit)
      #expect(try await follower.read(.local) { $0.lines.count } == 1)
    }
  }

  @Test("It does not start if that write fails")
  func fails() async throws {
    try await Self.withUnsyncedFollower { _, follower, disk in
      try #require(disk.heldCount == 1)
      let error = StorageError(.io, "the sync has failed")
      disk.fail(error)
      await #expect(throws: ReadError.stopped(.storage(error))) {
        try await follower.read { $0.lines.count }
      }
    }
  }
}
