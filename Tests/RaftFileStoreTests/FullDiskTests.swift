import Raft
import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftPlatform
import RaftStoreTesting
import TestPace
import Testing

@Suite("A full disk is reported in time, and the log goes on when there is space again")
struct FullDiskTests {
  private static let reserve = "/data/node/RESERVE"
  private static let reserveSize = 80_000

  private static func open(
    _ disk: any FileSystem, _ allocation: SegmentAllocation,
    directory: String = OpenStore.directory, reserveSize: Int = Self.reserveSize,
    segmentSize: Int = 3000
  ) async throws -> OpenStore {
    try await OpenStore.open(
      disk, directory: directory, segmentSize: segmentSize, allocation: allocation,
      reserveSize: reserveSize, tailSize: 1)
  }

  /// Appends until the store wants no more; nothing may fail before.
  private static func fill(
    _ open: OpenStore, _ model: inout StoreModel, bytes: Int = 400
  ) async throws {
    var count = 0
    while open.store.log.shortage == nil, count < 10_000 {
      try await open.take(.append(term: 1, sizes: [bytes]), updating: &model)
      count += 1
    }
    #expect(count < 10_000, "the disk was never full")
  }

  @Test("A snapshot that does not fit gives back at once what it has drawn from the reserve")
  func failedSnapshot() async throws {
    let disk = SimulatedFileSystem(capacity: 1 << 30, journal: .nothing)
    let open = try await Self.open(disk, .asWritten, reserveSize: 1 << 20)
    disk.capacity = try 1 << 30 - disk.availableBytes(at: "/")
    let meta = SnapshotMeta(lastLogID: LogID(term: 1, node: 1, index: 9), membership: .none)
    let writer = try await open.store.snapshots.begin(meta)
    await #expect(throws: StorageError.self) {
      for _ in 0..<8 { try await writer.write([UInt8](repeating: 7, count: 1 << 18)) }
      _ = try await writer.commit()
    }
    await writer.abandon()
    #expect(try disk.status(of: Self.reserve)?.size ?? 0 >= 15 << 16)
    await open.store.close()
  }

  /// Asks until the store takes entries again.
  private static func awaitRoom(_ open: OpenStore) async throws {
    let deadline = ContinuousClock.now.advanced(by: .generous)
    while open.store.log.shortage != nil {
      try #require(ContinuousClock.now < deadline, "the store never saw the space")
      await Task.yield()
    }
  }

  @Test(
    "Entries are rejected in time; votes, truncations and purges are written; space is found again",
    arguments: [SegmentAllocation.prewritten, .asWritten])
  func goesOn(_ allocation: SegmentAllocation) async throws {
    let disk = SimulatedFileSystem(capacity: 300_000, journal: .nothing)
    let open = try await Self.open(disk, allocation)
    var model = StoreModel()
    #expect(open.store.log.shortage == nil)
    #expect(try disk.status(of: Self.reserve)?.size == Self.reserveSize)
    try await Self.fill(open, &model)
    #expect(open.store.log.shortage?.kind == .full)
    #expect(model.entries.count > 40, "the reserve is not for entries")
    // Somebody else takes all that is left.
    let filler = try disk.open("/filler", .createIfMissing)
    try filler.preallocate(to: try disk.availableBytes(at: "/"), .reserved)
    #expect(try disk.availableBytes(at: "/") == 0)

    for term in 2...40 as ClosedRange<UInt64> { try await open.take(.vote(term), updating: &model) }
    // What was accepted before is written where the reserve was.
    try await open.take(.append(term: 40, sizes: [3000, 3000]), updating: &model)
    try await open.take(.truncate(after: model.next.previous?.previous ?? 0), updating: &model)
    try await open.take(.append(term: 41, sizes: [10]), updating: &model)
    #expect(open.store.log.shortage != nil)
    let left = disk.copy()
    left.crash(.dropUnsynced)
    #expect(
      try await Self.open(left, allocation).readAndClose() == model, "what was reported is there")

    try await open.take(.purge(through: try #require(model.last)), updating: &model)
    try await open.take(.vote(50), updating: &model)
    try filler.truncate(to: 0)
    try await Self.awaitRoom(open)
    #expect(try disk.status(of: Self.reserve)?.size == Self.reserveSize)
    try await open.take(.append(term: 50, sizes: [100, 5]), updating: &model)
    await open.store.close()
    let again = try await Self.open(disk, allocation)
    #expect(try await again.contents() == model)
    #expect(again.store.log.shortage == nil)
    await again.store.close()
  }

  @Test("A write whose space another program has just taken gets the reserve")
  func spaceTaken() async throws {
    let disk = SimulatedFileSystem(capacity: 300_000, journal: .nothing)
    let open = try await Self.open(disk, .asWritten)
    var model = StoreModel()
    try await open.take(.append(term: 1, sizes: [40]), updating: &model)
    disk.failNext(.write, with: .noSpace)
    try await open.take(.append(term: 1, sizes: [40]), updating: &model)
    await open.store.close()
    #expect(try disk.status(of: Self.reserve)?.size == Self.reserveSize)
    #expect(try await Self.open(disk, .asWritten).readAndClose() == model)
  }

  @Test("A machine on the same disk begins a shortage, and gets the reserve but for the log's part")
  func besideMachine() async throws {
    let disk = SimulatedFileSystem(capacity: 300_000, journal: .nothing)
    let open = try await Self.open(disk, .prewritten)
    let log = open.store.log
    let filler = try disk.open("/filler", .createIfMissing)
    try filler.preallocate(to: try disk.availableBytes(at: "/"), .reserved)
    #expect(log.shortage == nil)
    log.measureSpace()
    while !log.disk.isLow { await Task.yield() }
    #expect(log.disk.room == DiskRoom(forGrowth: 0, forDeletion: Self.reserveSize / 2))
    #expect(try log.releaseSpace(pieces: 1) && disk.availableBytes(at: "/") == Self.reserveSize / 8)
    while log.releaseSpace(pieces: 1) {}
    #expect(try disk.status(of: Self.reserve)?.size == Self.reserveSize / 8)
    try filler.truncate(to: 0)
    try await Self.awaitRoom(open)
    #expect(try disk.status(of: Self.reserve)?.size == Self.reserveSize)
    await open.store.close()
  }

  @Test(
    "A store starts and votes again and again, although another program takes all that it frees")
  func besideGreedyProgram() async throws {
    let disk = SimulatedFileSystem(capacity: 900_000, journal: .nothing)
    let filler = try disk.open("/filler", .createIfMissing)
    var model = StoreModel()
    for term in 1...30 as ClosedRange<UInt64> {
      let open = try await Self.open(disk, .asWritten, reserveSize: 400_000, segmentSize: 1 << 20)
      try await open.take(.vote(term), updating: &model)
      await open.store.close()
      try filler.preallocate(to: try filler.size() + disk.availableBytes(at: "/"), .reserved)
    }
    #expect(try await Self.open(disk, .asWritten, reserveSize: 400_000).readAndClose() == model)
  }

  @Test("A write that needs a new file waits for a descriptor", .exitsProcess)
  func withoutDescriptors() async {
    await #expect(processExitsWith: .success) {
      let directory = makeTemporaryDirectory()
      defer { try? SystemFileSystem().removeAll(directory) }
      let open = try await Self.open(SystemFileSystem(), .prewritten, directory: directory)
      let model = try await withTaskExecutorPreference(BackgroundThread(named: "test")) {
        var model = StoreModel()
        try await open.take(.append(term: 1, sizes: [2900]), updating: &model)
        ProcessLimit.withholdDescriptors()
        try await open.take(.append(term: 1, sizes: [2900]), updating: &model)
        return model
      }
      await open.store.close()
      let again = try await Self.open(SystemFileSystem(), .prewritten, directory: directory)
      #expect(try await again.readAndClose() == model)
    }
  }

  @Test("A node starts on a full disk, by the space that it had set aside")
  func startsOnFullDisk() async throws {
    let disk = SimulatedFileSystem(capacity: 240_000, journal: .nothing)
    let open = try await Self.open(disk, .prewritten)
    var model = StoreModel()
    try await Self.fill(open, &model)
    await open.store.close()
    let filler = try disk.open("/filler", .createIfMissing)
    try filler.preallocate(to: try disk.availableBytes(at: "/"), .reserved)
    let again = try await Self.open(disk, .prewritten)
    #expect(try await again.contents() == model)
    #expect(again.store.log.shortage != nil)
    try await again.take(.vote(9), updating: &model)
    await again.store.close()
    disk.capacity = 800_000
    let last = try await Self.open(disk, .prewritten)
    #expect(try await last.contents() == model)
    #expect(last.store.log.shortage == nil)
    await last.store.close()
  }

  @Test(
    "Without any space left the log stops, and what was reported is there when it starts again",
    arguments: [SegmentAllocation.prewritten, .asWritten], [0, 5000])
  func stopsWithoutSpace(_ allocation: SegmentAllocation, reserveSize: Int) async throws {
    let disk = SimulatedFileSystem(capacity: 60_000, journal: .nothing)
    let open = try await Self.open(disk, allocation, reserveSize: reserveSize)
    var model = StoreModel()
    var failure: StorageError?
    while failure == nil {
      do throws(StorageError) {
        try await open.take(.append(term: 1, sizes: [700]), updating: &model)
      } catch {
        failure = error
      }
    }
    #expect(failure?.kind == .full)
    await #expect(throws: StorageError.self) {
      try await open.take(.vote(3), next: model.next, after: model)
    }
    await open.store.close()
    disk.crash(.keepAll)
    disk.capacity = nil
    let again = try await Self.open(disk, allocation, reserveSize: reserveSize)
    let found = try await again.contents()
    #expect(found == model || found == model.after(.append(term: 1, sizes: [700])))
    #expect(again.store.log.shortage == nil)
    await again.store.close()
  }

  @Test("A reserve of another size, or none, takes the place of the one that is there")
  func resizes() async throws {
    let disk = SimulatedFileSystem(journal: .nothing)
    for size in [8000, 300, 0, 900] {
      let open = try await Self.open(disk, .prewritten, reserveSize: size)
      #expect(try disk.status(of: Self.reserve)?.size == (size == 0 ? nil : size))
      await open.store.close()
    }
  }

  /// A file system of a few megabytes, where the system lets this process make one.
  private static func withSmallDisk(
    _ body: (String) async throws -> Void
  ) async throws -> Bool {
    #if os(Linux)
    let directory = makeTemporaryDirectory()
    defer { rmdir(directory) }
    guard mount("none", directory, "tmpfs", 0, "size=6m") == 0 else {
      print("skipped: this process may not mount a small disk (errno \(errno))")
      return false
    }
    defer { umount2(directory, Int32(MNT_DETACH)) }
    try await body(directory)
    return true
    #else
    return false
    #endif
  }

  @Test("On a real disk that is full, the same", .linuxOnly("tmpfs"))
  func goesOnForReal() async throws {
    _ = try await Self.withSmallDisk { root in
      let disk = SystemFileSystem()
      let open = try await Self.open(
        disk, .prewritten, directory: root + "/node", reserveSize: 1 << 20, segmentSize: 1 << 20)
      var model = StoreModel()
      try await Self.fill(open, &model, bytes: 50_000)
      let filler = try disk.open(root + "/filler", .createNew)
      while (try? filler.write([UInt8](repeating: 1, count: 4096), at: try filler.size())) != nil {}
      #expect(try disk.availableBytes(at: root) == 0)
      for term in 2...9 as ClosedRange<UInt64> {
        try await open.take(.vote(term), updating: &model)
      }
      try await open.take(.append(term: 9, sizes: [300_000]), updating: &model)
      let purged = try #require(model.entries.dropLast().last?.logID)
      try await open.take(.purge(through: purged), updating: &model)
      try await open.take(.vote(10), updating: &model)
      await open.store.close()
      let again = try await Self.open(
        disk, .prewritten, directory: root + "/node", reserveSize: 1 << 20, segmentSize: 1 << 20)
      #expect(try await again.contents() == model)
      try filler.truncate(to: 0)
      try await Self.awaitRoom(again)
      try await again.take(.append(term: 10, sizes: [10]), updating: &model)
      await again.store.close()
    }
  }
}
