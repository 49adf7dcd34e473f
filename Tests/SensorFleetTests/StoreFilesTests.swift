import Raft
import RaftCommandLine
import RaftConcurrency
import RaftFiles
import RaftStoreTesting
import SensorFleetModel
import TestPace
import Testing

@testable import sensor_fleet

@Suite("The files of a server's shards")
struct StoreFilesTests {
  private static let shard = ShardID(7)

  private static func reading(_ number: Int) -> Reading {
    Reading("d", at: Int64(number), ["v": Double(number) / 4])
  }

  private static func record(_ number: Int) -> ShardRecord {
    let point = LogPoint(sequence: UInt64(number), epoch: Epoch(1))
    return ShardRecord(point: point, payload: SampleBlock(of: [Self.reading(number)]).bytes)
  }

  private static func open(_ files: SimulatedFileSystem) async throws -> ShardStore {
    try await ShardStore.open("f", of: ServerID(1), files)
  }

  private static func values(_ store: ShardStore) throws -> [Int64] {
    let log = try store.log(of: Self.shard)
    let content = log.content(through: log.shape.last.sequence)
    return try content.samples().map(\.time)
  }

  /// Merges what is due as if all were on the disk.
  private static func merge(_ store: ShardStore) throws {
    store.nextLook = .zero
    store.nextSweep = .zero
    guard let round = store.nextMergingRound(durable: store.logEnd) else { return }
    try store.install(try round.run(), of: round, durable: store.logEnd)
  }

  /// Adds acknowledged records, and merges them.
  private static func fill(_ store: ShardStore, _ numbers: ClosedRange<Int>) throws {
    store.recentBytesMax = 0
    #expect(try store.append(numbers.map(Self.record), to: Self.shard))
    try store.log(of: Self.shard).acknowledge(through: UInt64(numbers.upperBound))
    try Self.merge(store)
  }

  @Test("Readings before the given time are forgotten, and their files go")
  func expiry() async throws {
    let files = SimulatedFileSystem()
    var store = try await Self.open(files)
    // Large enough that earlier blocks stay as they are.
    for (first, last) in [(1, 900), (901, 1200), (1201, 1300)] {
      try Self.fill(store, first...last)
    }
    #expect(try files.names(in: "f/blocks").count == 3)
    store.expiry = Expiry(time: 1000, confirmedAt: SteadyClock.now)
    try Self.merge(store)
    #expect(try Self.values(store) == Array(1000...1300))
    #expect(try files.names(in: "f/blocks").count == 2, "a new one for the first two")
    store.expiry = Expiry(time: 5000, confirmedAt: SteadyClock.now)
    try Self.merge(store)
    try Self.merge(store)
    #expect(try Self.values(store).isEmpty)
    #expect(try files.names(in: "f/blocks").count == 1)
    #expect(try store.log(of: Self.shard).shape.last.sequence == 1300)
    // A replica that lacks all gets one record without values for all of them.
    let records = try store.log(of: Self.shard).records(after: 0, bytes: 1)
    #expect(records.map(\.first) == [1])
    #expect(records.map(\.payload) == [[]])
    await store.close()
    store = try await Self.open(files)
    #expect(try store.log(of: Self.shard).shape.last.sequence == 1300)
    #expect(try Self.values(store).isEmpty)
    await store.close()
  }

  @Test(
    "Old readings leave a short log, too, once the fleet's log confirms the time after they came")
  func expiryInLog() async throws {
    let files = SimulatedFileSystem()
    var store = try await Self.open(files)
    store.expiry = Expiry(time: 6, confirmedAt: SteadyClock.now)
    #expect(try store.append((1...10).map(Self.record), to: Self.shard))
    try store.log(of: Self.shard).acknowledge(through: 10)
    for _ in 0..<3 { try Self.merge(store) }
    #expect(try Self.values(store) == Array(1...10))
    store.expiry.confirmedAt = SteadyClock.now
    try Self.merge(store)
    await store.close()
    store = try await Self.open(files)
    #expect(try Self.values(store) == Array(6...10))
    await store.close()
  }

  @Test("A round writes only so much anew, and on a full disk it only forgets whole blocks")
  func boundedRounds() async throws {
    let store = try await Self.open(SimulatedFileSystem())
    store.recentBytesMax = 0
    // Records of different epochs stay blocks of their own.
    let records = zip(UInt64(1)..., [[1, 2], [3, 103], [4, 104]]).map { number, times in
      ShardRecord(
        point: LogPoint(sequence: number, epoch: Epoch(number)),
        payload: SampleBlock(of: times.map(Self.reading)).bytes)
    }
    #expect(try store.append(records, to: Self.shard))
    try store.log(of: Self.shard).acknowledge(through: 3)
    try Self.merge(store)
    store.expiry = Expiry(time: 100, confirmedAt: SteadyClock.now)
    for (isFull, left) in [
      (true, [3, 4, 103, 104]), (false, [4, 103, 104]), (false, [103, 104]),
    ] {
      store.tally.isFull = isFull
      try Self.merge(store)
      #expect(try Self.values(store).map { Int($0) } == left)
    }
    await store.close()
  }

  @Test("A server that starts from a snapshot gives up a copy that moved away meanwhile")
  func movedAway() async throws {
    let files = SimulatedFileSystem()
    var store = try await Self.open(files)
    try Self.fill(store, 1...10)
    await store.close()
    var fleet = FleetConfiguration()
    var parameters = PlacementParameters()
    parameters.replicas = 1
    for id in [ServerID(1), ServerID(2)] {
      try fleet.apply(
        .register(id, zone: "\(id)", address: "127.0.0.1:\(id)", store: "\(id)"), at: 1)
      try fleet.apply(.started(id, store: "\(id)"), at: 2)
    }
    try fleet.apply(.found(shardCount: 8, parameters), at: 3)
    let other = ServerID(fleet.shard(Self.shard)?.primary == ServerID(1) ? 2 : 1)
    let host = FleetHost(id: other, store: try await StoreThread.open("f", of: ServerID(1), files))
    host.follow(fleet, at: 3)
    host.started(1)
    await host.store.end()
    store = try await Self.open(files)
    #expect(try Self.values(store).isEmpty)
    await store.close()
  }

  @Test("A disk without room rejects readings, begins tenures, and takes both when there is room")
  func shortage() async throws {
    let files = SimulatedFileSystem()
    let store = try await Self.open(files)
    let used = 60 << 20
    files.capacity = used + (10 << 20)
    // The store asks at most every 50 milliseconds.
    func look() {
      store.lookedAt = nil
      store.lookForRoom()
    }
    let free = try files.availableBytes(at: "f")
    files.capacity = used + (10 << 20) - free + (10 << 20)
    look()
    #expect(store.tally.isFull)
    #expect(try !store.append([Self.record(1)], to: Self.shard))
    let beginning = ShardRecord(point: LogPoint(sequence: 1, epoch: Epoch(1)), payload: [])
    #expect(try store.append([beginning], to: Self.shard))
    files.capacity = nil
    look()
    #expect(!store.tally.isFull)
    #expect(try store.append([Self.record(2)], to: Self.shard))
    await store.close()
  }

  @Test("A block that changed on the disk is reported, and never read as readings")
  func corrupt() async throws {
    let files = SimulatedFileSystem()
    var store = try await Self.open(files)
    try Self.fill(store, 1...100)
    await store.close()
    let path = "f/blocks/" + (try #require(files.names(in: "f/blocks").first))
    try files.flip(bit: 0, at: 20, in: path)
    store = try await Self.open(files)
    let error = #expect(throws: StoreError.self) { try Self.values(store) }
    #expect(error?.description.contains("corrupt") == true)
    await store.close()
    // The end names the blocks.
    let size = try files.open(path, .readOnly).size()
    try files.flip(bit: 0, at: size - 20, in: path)
    await #expect(throws: StoreError.self) { _ = try await Self.open(files) }
  }

  // MARK: What the first released version stored

  /// Writes a shard as that version did: some records in each file.
  private static func writeFormer(
    _ numbers: [ClosedRange<Int>], _ files: SimulatedFileSystem
  ) throws {
    let directory = "f/shard-7"
    try files.createDirectoryDurably(directory)
    for numbers in numbers {
      var writer = PayloadWriter()
      for number in numbers {
        var body = PayloadWriter()
        body.write(UInt64(number))
        body.write(UInt64(1))
        if number > 1 { body.write(ReadingsCodec.encode([Self.reading(number)])) }
        writer.write(UInt32(body.bytes.count - 16))
        writer.write(body.bytes.withUnsafeBytes { ContentHash.of($0) })
        writer.write(body.bytes)
      }
      let digits = String(numbers.lowerBound)
      let name = String(repeating: "0", count: 20 - digits.count) + digits
      let file = try files.open("\(directory)/\(name).segment", .createNew)
      try file.write(writer.bytes, at: 0)
      try file.sync()
    }
    try files.syncDirectory(directory)
  }

  @Test("Shards of the first released version are taken over, also if the power fails meanwhile")
  func former() async throws {
    let files = SimulatedFileSystem()
    try Self.writeFormer([1...20, 21...30], files)
    var copies: [SimulatedFileSystem] = []
    var store = try await Self.open(files)
    #expect(try Self.values(store) == Array(2...30))
    #expect(try store.log(of: Self.shard).shape.last == LogPoint(sequence: 30, epoch: Epoch(1)))
    #expect(try files.names(in: "f/shard-7").isEmpty)
    await store.close()
    // Once more, with a crash before each operation.
    let count = files.operationCount
    for operation in stride(from: 1, through: count, by: 3).sampled(oneIn: 7) {
      let files = SimulatedFileSystem()
      try Self.writeFormer([1...20, 21...30], files)
      files.crashBefore(operation: files.operationCount + operation)
      if let store = try? await Self.open(files) { await store.close() }
      files.crash(.torn(seed: UInt64(operation)))
      copies.append(files)
    }
    for files in copies {
      store = try await Self.open(files)
      #expect(try Self.values(store) == Array(2...30))
      await store.close()
    }
  }

  @Test("The first released version finds a directory of this one corrupt, not empty")
  func guarded() async throws {
    let files = SimulatedFileSystem()
    let store = try await Self.open(files)
    await store.close()
    // It reads each directory with such a name, and expects the first file to be number 1.
    let names = try files.names(in: "f/shard-0").filter { $0.hasSuffix(".segment") }
    #expect(names.count == 1)
    #expect(names.first?.hasPrefix("0000") == false)
  }

  @Test("A store reports when too many records wait to be merged")
  func backlog() async throws {
    let store = try await StoreThread.open(
      "f", of: ServerID(1), SimulatedFileSystem(), recentBytes: 0)
    let payload = Array(String(repeating: "x", count: 7 << 20).utf8)
    for number in 1...2 {
      let record = ShardRecord(
        point: LogPoint(sequence: UInt64(number), epoch: Epoch(1)), payload: payload)
      await withCheckedContinuation { continuation in
        store.submit { store throws(StoreError) in
          _ = try store.append([record], to: Self.shard)
          return { continuation.resume() }
        } orElse: {
          continuation.resume()
        }
      }
      #expect(store.tally.withLock { $0.isBacklogged } == (number == 2))
    }
    await store.end()
  }

  @Test("Callers that wait for a store are notified when it fails")
  func failure() async throws {
    let files = SimulatedFileSystem()
    let store = try await StoreThread.open("f", of: ServerID(1), files)
    files.fail(operation: files.operationCount + 1, with: .other(errno: 5))
    for _ in 0..<2 {
      let isDone = await withCheckedContinuation { continuation in
        store.submit { store throws(StoreError) in
          _ = try store.append([Self.record(1)], to: Self.shard)
          return { continuation.resume(returning: true) }
        } orElse: {
          continuation.resume(returning: false)
        }
      }
      #expect(!isDone)
      #expect(await store.ending.value()?.hasPrefix("the store failed: ") == true)
    }
    await store.end()
  }
}
