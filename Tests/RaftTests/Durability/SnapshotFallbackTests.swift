import Raft
import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftStoreTesting
import Testing

@Suite(
  "A node whose newest snapshot is corrupt starts from the one before, if its log goes on there"
)
struct SnapshotFallbackTests {
  private static let snapshots = "/data/snapshots"

  private static func names(on disk: SimulatedFileSystem) throws -> [String] {
    try disk.names(in: self.snapshots).filter { !$0.hasSuffix(".parity") }
  }

  /// Runs a node alone on the disk while the body uses it.
  private static func withNode(
    on disk: SimulatedFileSystem, entriesKept: Int,
    _ body: (RaftNode<Ledger>) async throws -> Void
  ) async throws -> Result<Void, NodeFailure> {
    let store = try await FileStore.open(
      directory: "/data", node: 1, fileSystem: disk,
      configuration: FileStoreConfiguration(segmentSize: 4096, reserveSize: 0, scrubRate: nil))
    var configuration = TestCluster.steady
    configuration.snapshotAfter = nil
    configuration.entriesKept = entriesKept
    return try await withLoneNode(
      Ledger(), configuration, log: store.log, snapshots: store.snapshots, body)
  }

  /// A disk with a node's log and two snapshots, and where the content of the newest one is
  /// corrupt and has no parity.
  private static func corruptDisk(entriesKept: Int) async throws -> SimulatedFileSystem {
    let disk = SimulatedFileSystem(journal: .nothing)
    _ = try await self.withNode(on: disk, entriesKept: entriesKept) { node in
      try await node.bootstrap(with: [TestCluster.member(1)])
      try await node.until(.servingLeader)
      for number in 1...2 as ClosedRange<UInt8> {
        let index = try await node.write([number, number])
        node.triggers.buildSnapshot()
        try await node.until(.snapshot(atLeast: index))
      }
      _ = try await node.write([3])
    }
    let newest = try #require(try self.names(on: disk).last)
    let path = FilePath.joining(self.snapshots, newest)
    let size = try #require(try disk.status(of: path)).size
    // The last byte of the content, before the end section of 48 bytes.
    try disk.flip(bit: 2, at: size - 49, in: path)
    try disk.remove(path + ".parity")
    return disk
  }

  @Test("With the entries behind it, the node has its whole state again, and keeps the evidence")
  func startsFromEarlier() async throws {
    let disk = try await Self.corruptDisk(entriesKept: 1000)
    #expect(try Self.names(on: disk).count == 2)
    let ending = try await Self.withNode(on: disk, entriesKept: 1000) { node in
      try await node.until(.servingLeader)
      let lines = try await node.read(.local) { $0.lines.map(\.command) }
      #expect(lines == [[1, 1], [2, 2], [3]])
      let index = try await node.write([4])
      #expect(try Self.names(on: disk).count == 2)
      node.triggers.buildSnapshot()
      try await node.until(.snapshot(atLeast: index))
    }
    #expect(ending.failure == .shutdown || ending.failure == nil)
    // There are two sound ones again, so the corrupt one is gone.
    #expect(try Self.names(on: disk).count == 2)
    let view = try FileStoreView.open(directory: "/data", fileSystem: disk)
    #expect(try view.snapshots(.everything).allSatisfy { $0.damage == nil })
  }

  @Test("Without them it does not start, and says which file is corrupt")
  func rejectsGap() async throws {
    let disk = try await Self.corruptDisk(entriesKept: 0)
    let newest = try #require(try Self.names(on: disk).last)
    let ending = try await Self.withNode(on: disk, entriesKept: 0) { node in
      await #expect(throws: WaitError.self) {
        try await node.until(.servingLeader)
      }
    }
    let error = try #require(ending.failure?.storageError)
    #expect(error.kind == .corrupted && error.message.contains(newest), "\(error)")
  }
}
