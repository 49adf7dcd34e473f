import Raft
import RaftFileStore
import RaftMemoryStore
import RaftStoreTesting
import TestPace
import Testing

@Suite("A restored cluster uses no index again", .realTime, .timeLimit(.minutes(5)))
struct RestoreTests {
  /// Keeps the indexes of its commands.
  private struct Indexes: SynchronousStateMachine, Codable {
    var all: [UInt64] = []

    mutating func apply(_ command: Int, in context: ApplyContext) -> [UInt64] {
      self.all.append(context.logID.index.rawValue)
      return self.all
    }
  }

  private struct WithoutSnapshots: SynchronousStateMachine, Codable {
    var indexes = Indexes()

    mutating func apply(_ command: Int, in context: ApplyContext) -> [UInt64] {
      self.indexes.apply(command, in: context)
    }
    func freeze() throws -> any FrozenState { throw CancellationError() }
  }

  private static func open(_ disk: SimulatedFileSystem) async throws -> FileStore {
    var configuration = FileStoreConfiguration()
    configuration.segmentSize = 1 << 16
    configuration.reserveSize = 0
    return try await FileStore.open(
      directory: "/raft", node: 1, fileSystem: disk, configuration: configuration)
  }

  /// Starts the only voter, writes a command, and stops it.
  @discardableResult
  private static func write<Machine: StateMachine>(
    _ command: Machine.Command, to machine: Machine, on disk: SimulatedFileSystem,
    configuration: Configuration = Configuration()
  ) async throws -> Machine.Response {
    let store = try await self.open(disk)
    let node = try RaftNode(
      id: 1, machine: machine, logStore: store.log, snapshotStore: store.snapshots,
      transport: InProcessNetwork().transport(for: 1), configuration: configuration)
    return try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await node.run() }
      defer { group.cancelAll() }
      try await node.bootstrapOnce(with: [TestCluster.member(1)])
      try await node.until(.servingLeader)
      return try await node.write(command)
    }
  }

  private static func restore(_ backup: SimulatedFileSystem) async throws -> SimulatedFileSystem {
    let disk = backup.copy()
    let store = try await self.open(disk)
    let recovery = try await UnsafeRecovery.examineBackup(
      1, logStore: store.log, snapshotStore: store.snapshots)
    try await recovery.perform(
      acknowledging: .everythingAfterMayBeLost(recovery.lastLogID), reason: "a test")
    return disk
  }

  @Test("Each restore of one backup continues above all indexes, once, and keeps the old ones")
  func twice() async throws {
    let backup = SimulatedFileSystem()
    let old = try await Self.write(0, to: Indexes(), on: backup)[0]
    var highest = UnsafeRecovery.indexMin
    for _ in 0..<2 {
      let disk = try await Self.restore(backup)
      try await Self.write(0, to: Indexes(), on: disk)
      let all = try await Self.write(0, to: Indexes(), on: disk)
      try #require(all.count == 3)
      #expect(all[0] == old && all[1] > highest && all[2] - all[1] < 10)
      highest = all[2]
      let store = try await Self.open(disk)
      var meta = try #require(try await store.snapshots.latest()).meta
      await store.close()
      #expect(meta.isRecoveryPoint)
      meta.lastLogID = LogID(term: 99, node: 1, index: LogIndex(highest))
      #expect(!meta.isRecoveryPoint)
    }
  }

  @Test("A crash at any point of the first start loses nothing")
  func crashes() async throws {
    let backup = SimulatedFileSystem()
    let old = try await Self.write(0, to: Indexes(), on: backup)[0]
    let base = try await Self.restore(backup)
    let whole = base.copy()
    try await Self.write(0, to: Indexes(), on: whole)
    for operation in (base.operationCount + 1)...whole.operationCount {
      let disk = base.copy()
      disk.crashBefore(operation: operation)
      _ = try? await Self.write(0, to: Indexes(), on: disk)
      disk.crash(.dropUnsynced)
      let all = try await Self.write(0, to: Indexes(), on: disk)
      #expect(all[0] == old && all[1] > UnsafeRecovery.indexMin, "operation \(operation)")
    }
  }

  @Test("A durable machine, and one without snapshots, apply each command once")
  func otherMachines() async throws {
    var disk = SimulatedFileSystem()
    let durable = PersistentLedger(disk: LedgerDisk())
    try await Self.write([1], to: durable, on: disk)
    disk = try await Self.restore(disk)
    #expect(try await Self.write([2], to: durable, on: disk).rawValue > UnsafeRecovery.indexMin)
    try await Self.write([3], to: durable, on: disk)
    #expect(durable.disk.now.lines.map(\.command) == [[1], [2], [3]])

    disk = SimulatedFileSystem()
    try await Self.write(0, to: WithoutSnapshots(), on: disk)
    #expect(try await Self.write(0, to: WithoutSnapshots(), on: Self.restore(disk)).count == 2)
  }

  @Test("With snapshots turned off, the log stays whole")
  func snapshotsOff() async throws {
    var configuration = Configuration()
    configuration.snapshotAfter = nil
    let backup = SimulatedFileSystem()
    try await Self.write(0, to: Indexes(), on: backup)
    let disk = try await Self.restore(backup)
    #expect(
      try await Self.write(0, to: Indexes(), on: disk, configuration: configuration).count == 2)
    let store = try await Self.open(disk)
    #expect(try await store.log.load().purged == nil)
    await store.close()
  }

  @Test("With any clock the log skips many indexes, and stays below 2^53")
  func wrongClocks() {
    for time in [Timestamp.epoch, Timestamp(nanoseconds: .max)] {
      var last = LogIndex(1000)
      for _ in 0..<1000 {
        let next = UnsafeRecovery.index(after: last, at: time)
        #expect(next.rawValue >= last.rawValue + 1 << 40 && next.rawValue < 1 << 53)
        last = next
      }
    }
  }
}
