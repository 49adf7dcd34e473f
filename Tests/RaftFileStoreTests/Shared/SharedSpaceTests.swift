import Raft
import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftStoreTesting
import TestNodes
import TestPace
import Testing

@Suite("What a shared log gives back", .longRun)
struct SharedSpaceTests {
  private static let logs = "\(SharedRun.directory)/log"

  private let disk = SimulatedFileSystem(capacity: 1 << 30, journal: .nothing)
  private let clock = ManualClock()

  private func open(_ disk: SimulatedFileSystem? = nil, sizeMax: Int = 1 << 20) async throws
    -> SharedRun
  {
    try await SharedRun(
      on: disk ?? self.disk, sizeMax: sizeMax, allocation: .prewritten, clock: self.clock)
  }

  /// Each probe is followed by at least one step of compaction.
  private func settle(_ run: SharedRun) async throws {
    for _ in 0..<60 { try await run.store.probe() }
  }

  /// Creates a group with an entry whose bytes no other group has, and returns those.
  private func createWithSecret(_ group: UInt64, in run: SharedRun) async throws -> [UInt8] {
    try await run.create(group)
    try await run.take(.append(term: 7, sizes: [400]), in: group)
    return try #require(run.models[group]?.entries.first?.payload)
  }

  private func files(with bytes: [UInt8], on disk: SimulatedFileSystem? = nil) throws -> [String] {
    // Compaction may be under way.
    let disk = (disk ?? self.disk).copy()
    return try disk.names(in: Self.logs).filter {
      try disk.readFile(at: "\(Self.logs)/\($0)").firstRange(of: bytes) != nil
    }
  }

  private func spares() throws -> [String] {
    try self.disk.names(in: Self.logs).filter { $0.hasSuffix(".spare") }
  }

  // MARK: Removed groups

  @Test(
    "No file has bytes of a removed group, wherever a crash comes",
    arguments: TestDepth.cases(Array(0...4), sample: [0, 3]))
  func erasure(laterWrites: Int) async throws {
    // lni/dragonboat#50
    let run = try await self.open(sizeMax: 8192)
    for group in UInt64(1)...2 { try await run.create(group) }
    try await run.take(.append(term: 5, sizes: [300, 300]), in: 1)
    let secret = try await self.createWithSecret(3, in: run)
    func isInSpare() throws -> Bool {
      try self.files(with: secret).contains(where: self.spares().contains)
    }
    for index in UInt64(1)..<40 where try !isInSpare() {
      try await run.take(.purge(through: try #require(run.models[3]?.last)), in: 3)
      // With this term, the entry has the same bytes as the first.
      try await run.take(.append(term: 7 + 33 * index, sizes: [400]), in: 3)
      try await self.settle(run)
    }
    try #require(try isInSpare())
    let remains = Guarded<[SimulatedFileSystem]>([])
    self.disk.observeOperations { _, copy in remains.withLock { $0.append(copy) } }
    try await run.remove(3)
    // A segment that begins before the first probe would take the spare, and keep its end.
    for _ in 0..<laterWrites { try await run.take(.append(term: 1000, sizes: [500]), in: 2) }
    for _ in 0..<60 where try !self.files(with: secret).isEmpty { try await run.store.probe() }
    #expect(try self.files(with: secret) == [])
    await run.store.close()
    for (number, copy) in zip(UInt64(0)..., remains.withLock { $0 }).sampled(oneIn: 13) {
      let modes: [CrashMode] = [.dropUnsynced, .keepAll, .torn(seed: number)]
      copy.crash(modes[Int(number % 3)])
      let found = try await self.open(copy)
      for _ in 0..<20 { try await found.store.probe() }
      await found.store.close()
      #expect(found.models[1] == run.models[1], "crash \(number)")
      let isErased = try self.files(with: secret, on: copy).isEmpty
      #expect(isErased == (found.models[3] == nil), "crash \(number)")
    }
  }

  @Test("Removals during the pause after a pass share the next one, also after a restart")
  func pause() async throws {
    var run = try await self.open()
    try await run.create(1)
    try await run.take(.append(term: 1, sizes: [1 << 19]), in: 1)
    let live = run.models[1]
    for restarts in [false, true] {
      self.clock.advance(by: .seconds(5))
      try await run.create(2)
      try await run.remove(2)
      try await self.settle(run)
      let oldest = try self.disk.names(in: Self.logs).min()
      var secret: [UInt8] = []
      // The pass has written about 1 MiB, which earns four seconds.
      for group in UInt64(3)...5 {
        secret = try await self.createWithSecret(group, in: run)
        try await run.remove(group)
        self.clock.advance(by: .seconds(1))
        try await self.settle(run)
      }
      #expect(try self.disk.names(in: Self.logs).min() == oldest)
      #expect(try self.files(with: secret) != [])
      if restarts {
        await run.store.close()
        run = try await self.open()
      } else {
        self.clock.advance(by: .seconds(2))
      }
      try await self.settle(run)
      #expect(try self.files(with: secret) == [])
    }
    let names = try self.disk.names(in: Self.logs).filter { $0.hasSuffix(".log") }
    await run.store.close()
    run = try await self.open()
    try await self.settle(run)
    #expect(run.models == [1: live])
    #expect(try self.disk.dataNames(in: Self.logs) == names)
    await run.store.close()
  }

  @Test(
    "A pass that meets a removed segment reports a missing file, so that its host keeps running")
  func removedSegment() async throws {
    let run = try await self.open()
    func segments() throws -> [String] {
      try self.disk.names(in: Self.logs).filter { $0.hasSuffix(".log") }.sorted()
    }
    for group in UInt64(1)...2 { try await run.create(group) }
    while try segments().count < 2 { try await run.take(.append(term: 1, sizes: [400]), in: 1) }
    try self.disk.remove("\(Self.logs)/\(segments()[0])")
    try await run.remove(2)
    try await #require(throws: StorageError.self) { try await self.settle(run) }
    #expect(await run.store.failure()?.kind == .missing)
    await run.store.close()
  }

  @Test("A pass waits for space instead of failing the store")
  func fullDisk() async throws {
    let run = try await self.open()
    let secret = try await self.createWithSecret(1, in: run)
    try await run.remove(1)
    self.disk.capacity = (1 << 30) - (try self.disk.availableBytes(at: SharedRun.directory))
    try await self.settle(run)
    #expect(try self.files(with: secret) != [])
    self.disk.capacity = nil
    try await self.settle(run)
    #expect(try self.files(with: secret) == [])
    await run.store.close()
  }

  @Test("A snapshot that begins after the removal leaves no directory")
  func lateSnapshot() async throws {
    let run = try await self.open()
    try await run.create(1)
    let log = try run.log(1)
    try await run.remove(1)
    let meta = SnapshotMeta(lastLogID: LogID(term: 1, node: 1, index: 3), membership: .none)
    await #expect(throws: StorageError.self) { _ = try await log.snapshots.begin(meta) }
    #expect(try self.disk.status(of: log.directory) == nil)
    await run.store.close()
  }

  // MARK: Idle groups

  @Test("Only while the budget is exceeded, groups above their share give up kept entries")
  func budget() async throws {
    let run = try await self.open(sizeMax: 200_000)
    let asked = Guarded<[UInt64: [LogRequest]]>([:])
    func requests() async throws -> [UInt64: [LogRequest]] {
      try await self.settle(run)
      return asked.withLock { exchange(&$0, with: [:]) }
    }
    func storeSnapshot(in group: UInt64) async throws {
      let meta = SnapshotMeta(lastLogID: try #require(run.models[group]?.last), membership: .none)
      _ = try await run.log(group).snapshots.begin(meta).commit()
    }
    run.store.observe { group, request in
      asked.withLock { $0[group, default: []].append(request) }
    } corruption: { _ in
    }
    for (group, size) in [(1, 20_000), (2, 60_000)] as [(UInt64, Int)] {
      try await run.create(group)
      try await run.take(.append(term: 1, sizes: [size]), in: group)
      try await storeSnapshot(in: group)
    }
    try await run.create(3)
    #expect(try await requests() == [:])
    try await run.take(.append(term: 1, sizes: [110_000]), in: 3)
    var found = try await requests()
    #expect(found[1] == nil && Set(found[2] ?? []) == [.purge] && found[3] == [.snapshot])
    // A group that does not respond is asked again (tikv/raft-engine#193).
    self.clock.advance(by: .seconds(10))
    #expect(try await requests()[3] == [.snapshot])
    try await storeSnapshot(in: 3)
    found = try await requests()
    #expect(Set(found[3] ?? []) == [.purge])
    try await run.take(.purge(through: try #require(run.models[3]?.last)), in: 3)
    _ = try await requests()
    #expect(try await requests() == [:])
    await run.store.close()
  }

  @Test("A log without writes gives up its spares")
  func idleSpares() async throws {
    let run = try await self.open(sizeMax: 8192)
    try await run.create(1)
    for _ in 0..<40 where try self.spares().isEmpty {
      try await run.churn(1, in: 1)
      try await self.settle(run)
    }
    try await self.settle(run)
    #expect(try self.spares() != [])
    self.clock.advance(by: .seconds(10))
    try await self.settle(run)
    #expect(try self.spares() == [])
    await run.store.close()
  }
}
