import Raft
import RaftCodec
import RaftConcurrency
import RaftFiles
import RaftPlatform
import RaftStoreTesting
import TestPace
import Testing

@testable import RaftFileStore

@Suite("The log that groups share", .longRun)
struct SharedStoreTests {
  private static let logs = "\(SharedRun.directory)/log"

  /// A store whose group 1 has the steps of the fixtures, and whose group 2 is empty.
  private static func start(
    on disk: any FileSystem, directory: String = SharedRun.directory, reserve: Int = 0
  )
    async throws -> SharedRun
  {
    let run = try await SharedRun(on: disk, directory: directory, reserve: reserve)
    for group in UInt64(1)...2 { try await run.create(group) }
    for step in FixtureTests.steps { try await run.take(step, in: 1) }
    return run
  }

  private static func storeSnapshot(in log: GroupLog) async throws {
    let meta = SnapshotMeta(lastLogID: LogID(term: 1, node: 1, index: 3), membership: .none)
    _ = try await log.snapshots.begin(meta).commit()
  }

  private static func size(of disk: SimulatedFileSystem) throws -> Int {
    let names = try disk.dataNames(in: Self.logs)
    #expect(try disk.names(in: Self.logs).count <= 2 * names.count)
    // The last segment also has the stripes behind its records.
    let last = try #require(try disk.records().last)
    return try names.map { "\(Self.logs)/\($0)" }.reduce(0) {
      $0 + ($1 == last.path ? last.record.header.end.offset : try disk.status(of: $1)?.size ?? 0)
    }
  }

  @Test("A crash before any operation loses nothing, also while records are copied")
  func crashes() async throws {
    let (crashes, oldest) = try await SharedRun.crashEverywhere(seed: 1) {
      CrashScale.sample($0, oneIn: 17)
    }
    #expect(crashes > 200 && oldest > 8)
  }

  @Test("Writes that wait at the same time share one sync")
  func oneSync() async throws {
    let gated = GatedFileSystem()
    let run = try await SharedRun(on: gated)
    for group in UInt64(1)...10 { try await run.create(group) }
    gated.syncs.shut()
    let results = try (UInt64(1)...10).map { group in
      let result = Promise<Int>()
      _ = try run.log(group).adopt(
        ClusterID(high: 1, low: group),
        completion: IOCompletion(io: IOID(sequence: 1, vote: .initial, logID: nil)) { _, _ in
          result.fulfill(gated.simulated.operationCount)
        })
      return result
    }
    gated.syncs.open()
    var times: Set<Int> = []
    for result in results { times.insert(await result.wait()) }
    // The first write may have begun before the others arrived.
    #expect(times.count <= 2)
    await run.store.close()
  }

  @Test("Space comes back although a group lags, and no files pile up over kills")
  func space() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    var run = try await Self.start(on: disk)
    let lagging = run.models[1]
    var sizes: [Int] = []
    // tikv/raft-engine#407
    for _ in 0..<12 {
      try await run.churn(25, in: 2)
      disk.crashBefore(operation: 0)
      await run.store.close()
      disk.crash(.keepAll)
      run = try await SharedRun(on: disk)
      sizes.append(try Self.size(of: disk))
    }
    #expect(run.models[1] == lagging)
    #expect(sizes.allSatisfy { $0 < 32 << 10 }, "\(sizes)")
    await run.store.close()
  }

  @Test("A group with a long old log is asked for a snapshot")
  func asksForSnapshots() async throws {
    let run = try await Self.start(on: SimulatedFileSystem(journal: .nothing))
    let asked = Guarded<Set<UInt64>>([])
    run.store.observe { group, _ in
      asked.withLock { _ = $0.insert(group) }
    } corruption: { _ in
    }
    try await run.create(3)
    for _ in 0..<40 { try await run.take(.append(term: 1, sizes: [500]), in: 3) }
    try await run.churn(10, in: 2)
    await run.store.close()
    #expect(asked.withLock { $0 } == [3])
  }

  @Test("A group that has built no snapshot is asked again whenever its entries have doubled")
  func asksAgain() async throws {
    let run = try await Self.start(on: SimulatedFileSystem(journal: .nothing))
    let count = Guarded(0)
    run.store.observe { group, request in
      if group == 3, request == .snapshot { count.withLock { $0 += 1 } }
    } corruption: { _ in
    }
    try await run.create(3)
    for _ in 0..<200 { try await run.take(.append(term: 1, sizes: [500]), in: 3) }
    await run.store.close()
    #expect(count.withLock { $0 } >= 3)
  }

  @Test("A store starts on a full disk, says so, and takes writes when there is space")
  func fullDisk() async throws {
    // tikv/raft-engine#344
    let disk = SimulatedFileSystem(capacity: 1 << 30, journal: .nothing)
    let first = try await Self.start(on: disk, reserve: 64 << 10)
    await first.store.close()
    disk.capacity = (1 << 30) - (try disk.availableBytes(at: SharedRun.directory))
    let run = try await SharedRun(on: disk, reserve: 64 << 10)
    #expect(run.models == first.models)
    try await run.take(.vote(9), in: 1)
    try await run.churn(2, in: 2)
    #expect(run.store.shortage?.kind == .full)
    disk.capacity = nil
    try await run.store.probe()
    #expect(run.store.shortage == nil)
    await run.store.close()
  }

  @Test("A bad block in the file of the probe stops no log")
  func badProbe() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    let (run, path) = (try await Self.start(on: disk), SharedRun.directory + "/PROBE")
    for _ in 0..<3 { try await run.store.probe() }
    try disk.failReads(ofBlock: 0, in: path)
    for _ in 0..<3 { try await run.store.probe() }
    #expect(try !disk.readFile(at: path).isEmpty)
    await run.store.close()
  }

  @Test("A corrupt body costs only its group, also after its segment is gone")
  func corruptBody() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    var run = try await Self.start(on: disk)
    try await run.take(.append(term: 5, sizes: [100]), in: 2)
    try await run.take(.vote(9), in: 1)
    let (intact, payload) = (run.models[1], try #require(run.models[2]?.entries.first?.payload))
    await run.store.close()
    for name in try disk.names(in: Self.logs) {
      guard let range = try disk.readFile(at: "\(Self.logs)/\(name)").firstRange(of: payload) else {
        continue
      }
      try disk.flip(bit: 0, at: range.lowerBound + 50, in: "\(Self.logs)/\(name)")
      // With its count intact, the record would be a gap.
      try disk.flip(bit: 0, at: range.lowerBound - 20, in: "\(Self.logs)/\(name)")
    }
    for group in UInt64(3)...4 {
      run = try await SharedRun(on: disk)
      #expect(run.models[1] == intact)
      #expect(try run.log(2).corruption?.kind == .corrupted)
      try await run.create(group)
      try await run.churn(40, in: group)
      await run.store.close()
    }
  }

  @Test("The header of a log without writes is restored, also after a restart")
  func emptyLog() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    let incarnation = try await SharedRun(on: disk).closed().incarnation
    for _ in 0..<2 {
      try disk.open("\(Self.logs)/00000000000000000001.log", .readWrite)
        .write([UInt8](repeating: 0, count: 4096), at: 0)
      #expect(try await SharedRun(on: disk).closed().incarnation == incarnation)
    }
    // Its only stripe.
    try disk.failReads(ofBlock: 2, in: "\(Self.logs)/00000000000000000001.log")
    #expect(try await SharedRun(on: disk).closed().incarnation == incarnation)
  }

  @Test("A view shows where a hole may have replaced entries", arguments: 0...2)
  func breaks(hole: Int) {
    func entries(_ term: Term, _ first: LogIndex) -> EntryRun {
      EntryRun(
        leader: LeaderID(term: term, node: 1), first: first, count: 5, byteCount: 0, kind: .blank,
        timestamp: .epoch)
    }
    var index = GroupIndex()
    let location = GroupIndex.Location(segment: 1, offset: 0, size: 0)
    func vote(_ term: Term) {
      index.apply(
        .vote(Vote(leader: LeaderID(term: term, node: 1), isCommitted: true)), at: location)
    }
    vote(1)
    index.add(entries(1, 0), at: location)
    // The hole is before the next leader's vote, includes it, or follows it.
    if hole == 2 { vote(2) }
    index.noteHole()
    if hole != 1 { vote(hole == 0 ? 2 : 3) }
    index.add(entries(3, 5), at: location)
    index.add(entries(4, 10), at: location)
    #expect(index.breaks == (hole == 0 ? [] : [5]))
  }

  @Test("A start that misses a file keeps the files before it")
  func missingFile() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    let run = try await SharedRun(on: disk, sizeMax: 1 << 20)
    try await run.create(1)
    for _ in 0..<20 { try await run.take(.append(term: 1, sizes: [500]), in: 1) }
    await run.store.close()
    var names = try disk.dataNames(in: Self.logs)
    try disk.remove("\(Self.logs)/\(names.remove(at: 1))")
    let error = await #expect(throws: StorageError.self) { try await SharedRun(on: disk) }
    #expect(error?.kind == .corrupted)
    #expect(try disk.dataNames(in: Self.logs) == names)
  }

  @Test("A new replica of a group gets nothing of the former one")
  func newIncarnation() async throws {
    // cockroachdb/cockroach#7600
    let disk = SimulatedFileSystem(journal: .nothing)
    let run = try await Self.start(on: disk)
    let former = try run.log(1)
    try await Self.storeSnapshot(in: former)
    try await run.remove(1)
    try await run.create(1, incarnation: 2)
    former.purge(through: LogID(term: 9, node: 1, index: 99))
    await run.store.close()
    let again = try await SharedRun(on: disk)
    #expect(again.models[1] == StoreModel())
    #expect(try await again.log(1).snapshots.latest() == nil)
    #expect(try disk.status(of: former.directory) == nil)
    await again.store.close()
  }

  @Test("Neither kind of store opens the directory of the other")
  func kinds() async throws {
    let (shared, single) = (SimulatedFileSystem(), SimulatedFileSystem())
    try await Self.start(on: shared).store.close()
    try await OpenStore.open(single).store.close()
    await #expect(throws: StorageError.self) { try await OpenStore.open(shared) }
    await #expect(throws: StorageError.self) { try await SharedRun(on: single) }
  }

  @Test("The fixture of the format is read")
  func fixture() async throws {
    if let directory = getenv("RAFT_WRITE_FIXTURE").map({ String(cString: $0) }) {
      let run = try await Self.start(on: SystemFileSystem(), directory: "\(directory)/shared-1")
      try await Self.storeSnapshot(in: run.log(1))
      try await run.churn(30, in: 2)
      try await run.remove(2)
      return await run.store.close()
    }
    let run = try await SharedRun(on: FixtureTests.disk("shared-1"))
    var model = FixtureTests.model
    (model.snapshot, model.committed) = (nil, nil)
    #expect(run.models == [1: model])
    #expect(try run.log(1).identity?.name == "g1")
    #expect(try await run.log(1).snapshots.latest()?.meta.lastLogID == FixtureTests.model.snapshot)
    await run.store.close()
  }
}

extension SharedRun {
  fileprivate func closed() async -> SharedStore {
    await self.store.close()
    return self.store
  }
}
