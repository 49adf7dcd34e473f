import Raft
import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftStoreTesting
import TestPace
import Testing

@Suite("Cold files are read again, and corruption is reported")
struct ScrubbingTests {
  private static let first = "/data/node/log/00000000000000000001.log"

  @Test("What decays while the log is open is reported, with the file, the offset and the entry")
  func reports() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    let store = try await FileStore.open(
      directory: OpenStore.directory, node: 7, fileSystem: disk,
      configuration: FileStoreConfiguration(
        segmentSize: 2048, sealDelay: nil, scrubRate: 1 << 30))
    let open = OpenStore(store: store, loaded: try await store.log.load())
    var model = StoreModel()
    for _ in 0..<20 { try await open.take(.append(term: 1, sizes: [100]), updating: &model) }
    #expect(try await store.log.verify().damage == [])
    #expect(store.log.damage == [])
    let (reports, report) = AsyncStream.makeStream(of: StorageError.self)
    store.log.reportDamage { report.yield($0) }
    // In the second of the first file's records of entries.
    try disk.flip(bit: 0, at: 128 + 64 + 216 + 150, in: Self.first)
    var found = reports.makeAsyncIterator()
    let corruption = try #require(await found.next())
    #expect(corruption.kind == .corrupted)
    #expect(corruption.message.contains(Self.first), "\(corruption)")
    #expect(corruption.message.contains("entry T1-N1.0"), "\(corruption)")
    #expect(store.log.damage == [corruption])
    #expect(try await store.log.verify().damage == [corruption])
    await store.close()
  }

  @Test("A snapshot that decays is reported too, before anybody needs it")
  func snapshot() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    let store = try await FileStore.open(
      directory: OpenStore.directory, node: 7, fileSystem: disk,
      configuration: FileStoreConfiguration(scrubRate: 1 << 30))
    _ = try await store.log.load()
    let last = LogID(term: 1, node: 1, index: 9)
    let writer = try await store.snapshots.begin(
      SnapshotMeta(lastLogID: last, membership: .none, timestamp: .epoch))
    try await writer.write([UInt8](repeating: 7, count: 300_000))
    _ = try await writer.commit()
    let (reports, report) = AsyncStream.makeStream(of: StorageError.self)
    store.log.reportDamage { report.yield($0) }
    let path = "/data/node/snapshots/00000000000000000001.snapshot"
    try disk.flip(bit: 3, at: 200_000, in: path)
    var found = reports.makeAsyncIterator()
    let corruption = try #require(await found.next())
    #expect(corruption.kind == .corrupted && corruption.message.contains(path), "\(corruption)")
    #expect(store.log.damage == [corruption])
    await store.close()
  }
}

@Suite("The space of a removed snapshot", .realTime, .timeLimit(.minutes(10)))
struct RemovedSnapshotTests {
  @Test("Neither a slow scrub nor a closed store keeps it")
  func removedSnapshot() async throws {
    let (disk, clock) = (SimulatedFileSystem(journal: .nothing), SystemClock())
    let store = try await FileStore.open(
      directory: OpenStore.directory, node: 7, fileSystem: disk,
      configuration: FileStoreConfiguration(snapshotCount: 1, scrubRate: 64 << 10))
    _ = try await store.log.load()
    // A whole read of the first one takes over four minutes.
    for (index, size) in [(LogIndex(9), 16 << 20), (10, 1)] {
      let last = LogID(term: 1, node: 1, index: index)
      let writer = try await store.snapshots.begin(SnapshotMeta(lastLogID: last, membership: .none))
      try await writer.write([UInt8](repeating: 7, count: size))
      _ = try await writer.commit()
      await clock.sleep(for: .milliseconds(500))
    }
    let deadline = clock.deadline(in: .seconds(120))
    while !disk.removedOpenFiles.isEmpty, await deadline.pause(for: .milliseconds(100)) {}
    #expect(disk.removedOpenFiles == [])
    await store.close()
    try disk.remove("/data/node/snapshots/00000000000000000002.snapshot")
    withExtendedLifetime(store) { #expect(disk.removedOpenFiles == []) }
  }
}
