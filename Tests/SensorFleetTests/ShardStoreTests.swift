import Raft
import RaftConcurrency
import RaftFileStore
import RaftStoreTesting
import SensorFleetModel
import TestPace
import Testing

@testable import sensor_fleet

@Suite("The store of a server's shards")
struct ShardStoreTests {
  /// A server's copies of shards, as they should be, and the disk that they are on.
  private struct Rig {
    /// One record that was written: its position, and its one value.
    struct Written: Equatable {
      let point: LogPoint
      let time: Int64
      let value: Double
    }

    static let configuration = FileStoreConfiguration(
      segmentSize: 4 << 10, segmentAllocation: .asWritten, reserveSize: 0, tailSize: 1,
      sealDelay: nil, scrubRate: nil)

    var random: SeededGenerator
    var files = SimulatedFileSystem()
    var store: ShardStore
    let durable = Guarded<UInt64>(0)
    /// What primaries have written to each shard.
    var truth: [[Written]] = [[], [], []]
    /// How much of that is acknowledged.
    var acknowledged = [0, 0, 0]
    /// How much of that the server's copies should have, after each entry of its log.
    var history: [UInt64: [[Written]]] = [:]
    var epoch: UInt64 = 1

    init(seed: UInt64) async throws {
      self.random = SeededGenerator(seed: seed)
      self.store = try await ShardStore.open(
        "f", of: ServerID(1), self.files, log: Self.configuration)
      self.history[0] = self.truth
      self.listen()
    }

    func listen() {
      let durable = self.durable
      self.store.whenDurable = { end, error in
        if error == nil { durable.withLock { $0 = max($0, end) } }
      }
      self.store.recentBytesMax = 1000
    }

    func copy(_ index: Int) throws -> ShardLog { try self.store.log(of: ShardID(index)) }

    mutating func note(_ index: Int, _ copy: [Written]) {
      var state = self.history[self.history.keys.max() ?? 0] ?? []
      state[index] = copy
      self.history[self.store.logEnd] = state
    }

    mutating func step() throws {
      let index = Int.random(in: 0..<3, using: &self.random)
      let log = try self.copy(index)
      let last = Int(log.shape.last.sequence)
      switch Int.random(in: 0..<100, using: &self.random) {
      case 0..<60: try self.write(index, after: last)
      case 60..<80:
        let through = Int.random(
          in: self.acknowledged[index]...self.truth[index].count, using: &self.random)
        self.acknowledged[index] = through
        log.acknowledge(through: UInt64(min(through, last)))
      case 80..<86 where self.acknowledged[index] < self.truth[index].count:
        // A later primary lacks what was not acknowledged.
        let kept = Int.random(
          in: self.acknowledged[index]..<self.truth[index].count, using: &self.random)
        self.truth[index].removeSubrange(kept...)
        self.epoch += 1
        if last > kept { try self.store.truncate(ShardID(index), after: UInt64(kept)) }
        try self.write(index, after: min(last, kept))
      case 86..<88 where last > 0:
        self.store.drop(ShardID(index))
        self.note(index, [])
      default: try self.merge()
      }
    }

    /// The copy gets the next record, which may be new.
    mutating func write(_ index: Int, after last: Int) throws {
      while self.truth[index].count <= last {
        let point = LogPoint(
          sequence: UInt64(self.truth[index].count + 1), epoch: Epoch(self.epoch))
        self.truth[index].append(
          Written(
            point: point, time: Int64.random(in: 0..<60, using: &self.random),
            value: Double(self.random.next() % 1000) / 10))
      }
      let next = self.truth[index][last]
      let reading = Reading("d", at: next.time, ["v": next.value])
      let record = ShardRecord(point: next.point, payload: SampleBlock(of: [reading]).bytes)
      #expect(try self.store.append([record], to: ShardID(index)))
      self.note(index, Array(self.truth[index][...last]))
    }

    mutating func merge() throws {
      self.store.nextLook = .zero
      if self.random.next() % 4 == 0 { self.store.nextSweep = .zero }
      let durable = self.durable.withLock { $0 }
      guard let round = self.store.nextMergingRound(durable: durable) else { return }
      try self.store.install(try round.run(), of: round, durable: durable)
    }

    /// What a copy has: how many records, of which epoch, and the last value of each timestamp.
    func content(_ index: Int) throws -> (last: LogPoint, values: [Int64: Double]) {
      let log = try self.copy(index)
      let last = log.shape.last
      let content = log.content(through: last.sequence)
      let samples = try content.samples()
      return (last, Dictionary(uniqueKeysWithValues: samples.map { ($0.time, $0.value) }))
    }

    static func values(_ records: some Sequence<Written>) -> [Int64: Double] {
      records.reduce(into: [:]) { $0[$1.time] = $1.value }
    }

    /// Whether a copy is as it was, or has acknowledged records of a copy that was given up.
    func isRight(_ index: Int, _ expected: [Written]) throws -> Bool {
      let (last, values) = try self.content(index)
      if last == expected.last?.point ?? .start, values == Self.values(expected) { return true }
      let count = Int(last.sequence)
      return count > expected.count && count <= self.acknowledged[index]
        && last == self.truth[index][count - 1].point
        && values == Self.values(self.truth[index][..<count])
    }

    /// The power fails, and the server starts again.
    mutating func crash() async throws {
      let mode: CrashMode =
        [
          .dropUnsynced, .keepAll, .torn(seed: self.random.next()),
          .scattered(seed: self.random.next()),
        ]
        .randomElement(using: &self.random)!
      let durable = self.durable.withLock { $0 }
      let files = self.files.copy()
      await self.store.close()
      files.crash(mode)
      self.files = files
      self.store = try await ShardStore.open("f", of: ServerID(1), files, log: Self.configuration)
      self.listen()
      // All entries of the log up to some index are there, and that is not before the last sync.
      let end = self.store.logEnd
      #expect(end >= durable)
      let expected = try #require(self.history[end])
      for index in 0..<3 { #expect(try self.isRight(index, expected[index]), "\(mode)") }
      self.history = [end: expected]
      self.durable.withLock { $0 = end }
      for index in 0..<3 { try self.reconcile(index) }
    }

    /// The copy meets a primary that contradicts the end of what it has.
    mutating func reconcile(_ index: Int) throws {
      let shape = try self.copy(index).shape
      let agreed = self.truth[index].prefix { shape.point(at: $0.point.sequence) == $0.point }.count
      guard agreed < shape.last.sequence else {
        return self.note(index, Array(self.truth[index][..<agreed]))
      }
      try self.store.truncate(ShardID(index), after: UInt64(agreed))
      try self.write(index, after: agreed)
    }
  }

  @Test(
    "After merges, drops and truncations, a power cut leaves a prefix of the log",
    arguments: 1...TestDepth.count(60, sample: 4) as ClosedRange<UInt64>)
  func powerCuts(seed: UInt64) async throws {
    var rig = try await Rig(seed: seed)
    for _ in 0..<8 {
      for _ in 0..<Int.random(in: 1...150, using: &rig.random) { try rig.step() }
      for index in 0..<3 {
        let now = rig.history[rig.store.logEnd]?[index] ?? []
        #expect(try rig.isRight(index, now))
      }
      try await rig.crash()
    }
    await rig.store.close()
  }
}
