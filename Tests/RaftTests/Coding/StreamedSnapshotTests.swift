import Foundation
import Raft
import RaftConcurrency
import RaftMemoryStore
import TestPace
import Testing

@Suite("Codable snapshots are written and read in pieces", .timeLimit(.minutes(30)))
struct StreamedSnapshotTests {
  private typealias Register = CodingFixture.Register

  /// A store that notes the progress of the encoding at each write.
  private final class Recorder: SnapshotWriter {
    let pieces = Guarded<[(bytes: [UInt8], encoded: Int)]>([])
    let limit: Int
    var bytes: [UInt8] { self.pieces.withLock { $0.flatMap(\.bytes) } }

    init(fullAfter limit: Int = .max) { self.limit = limit }

    func write(_ bytes: [UInt8]) async throws(StorageError) {
      await Task.yield()
      let encoded = Counted.counts?.withLock { $0.encoded } ?? 0
      let count = self.pieces.withLock {
        $0.append((bytes, encoded))
        return $0.count
      }
      if count > self.limit { throw StorageError(.full, "full") }
    }
    func commit() throws(StorageError) -> any StoredSnapshot { throw StorageError(.io, "unused") }
    func abandon() {}

    func sink(pieceBytes: Int = 100) -> SnapshotSink {
      var sink = SnapshotSink(self)
      sink.pieceBytes = pieceBytes
      return sink
    }
  }

  /// A number that counts its coding; -1 cannot be encoded, and -2 cannot be decoded.
  private struct Counted: Codable, Equatable {
    struct Failure: Error {}
    @TaskLocal static var counts: Guarded<(encoded: Int, decoded: Int)>?
    @TaskLocal static var scale = 1
    let number: Int

    init(_ number: Int) { self.number = number }

    init(from decoder: any Decoder) throws {
      Self.counts?.withLock { $0.decoded += 1 }
      self.number = try Int(from: decoder) / Self.scale
      if self.number == -2 { throw Failure() }
    }

    func encode(to encoder: any Encoder) throws {
      Self.counts?.withLock { $0.encoded += 1 }
      if self.number == -1 { throw Failure() }
      try (self.number * Self.scale).encode(to: encoder)
    }
  }

  private enum Name: String, Codable, CodingKeyRepresentable { case north, south, east }

  private indirect enum Sample: Codable, Equatable {
    case number(Int)
    case text(String)
    case data(Data)
    case list([Sample?])
    case set(Set<Int>)
    case names([String: Sample])
    case sorted(SortedMap<Int, Sample>)
    case pairs([UInt64: Sample])
    case keys([Name: Sample])

    init(_ state: inout UInt64, depth: Int) {
      state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
      let (number, random) = (Int(truncatingIfNeeded: state) >> (state >> 58), Int(state >> 33))
      let kind = depth == 0 ? random % 4 : 2 + random % 7
      let parts = (0..<(kind < 4 ? 0 : random / 7 % 9)).map { _ in Self(&state, depth: depth - 1) }
      switch kind {
      case 0: self = .number(number)
      case 1: self = .text(String(repeating: "é", count: random % 150))
      case 2: self = .data(Data("\(number)".utf8))
      case 3: self = .set(Set((0..<random % 40).map { $0 &* number }))
      case 4: self = .list(parts + [nil])
      case 5: self = .names(.init(uniqueKeysWithValues: zip((0..<9).map { "k\($0)" }, parts)))
      case 6: self = .sorted(SortedMap(Dictionary(uniqueKeysWithValues: zip((-3)..., parts))))
      case 7: self = .pairs(.init(uniqueKeysWithValues: zip(20..., parts)))
      default: self = .keys(.init(uniqueKeysWithValues: zip([.north, .south, .east], parts)))
      }
    }

    /// The item in version 1 of the format, as the releases write it, without the library's coder.
    var released: [UInt8] {
      func head(_ major: UInt8, _ number: UInt64) -> [UInt8] {
        guard number >= 24 else { return [major | UInt8(number)] }
        var form = 0
        while form < 3, number >> (8 << form) != 0 { form += 1 }
        let bytes: [UInt8] = withUnsafeBytes(of: number.bigEndian) { Array($0) }
        let first: UInt8 = major | UInt8(24 + form)
        return [first] + Array(bytes.suffix(1 << form))
      }
      func int(_ n: Int) -> [UInt8] { n < 0 ? head(0x20, UInt64(~n)) : head(0, UInt64(n)) }
      func text(_ text: String) -> [UInt8] { head(0x60, UInt64(text.utf8.count)) + text.utf8 }
      func container(_ first: UInt8, _ items: [[UInt8]]) -> [UInt8] {
        var bytes = [first]
        for item in items { bytes += item }
        bytes.append(0xFF)
        return bytes
      }
      func list(_ items: [[UInt8]]) -> [UInt8] { container(0x9F, items) }
      func map(_ pairs: [(String, [UInt8])]) -> [UInt8] {
        container(0xBF, pairs.flatMap { [text($0), $1] })
      }
      func item(_ name: String, _ value: [UInt8]) -> [UInt8] { map([(name, map([("_0", value)]))]) }
      switch self {
      case .number(let value): return item("number", int(value))
      case .text(let value): return item("text", text(value))
      case .data(let value): return item("data", list(value.map { int(Int($0)) }))
      case .list(let value): return item("list", list(value.map { $0?.released ?? [0xF6] }))
      case .set(let value): return item("set", list(value.map(int)))
      case .names(let value): return item("names", map(value.map { ($0, $1.released) }))
      case .sorted(let value): return item("sorted", map(value.map { ("\($0)", $1.released) }))
      case .pairs(let value): return item("pairs", list(value.map { head(0, $0) + $1.released }))
      case .keys(let value): return item("keys", map(value.map { ($0.rawValue, $1.released) }))
      }
    }
  }

  /// Numbers with a way of coding that streaming could get wrong.
  private struct Unusual: Codable, Equatable {
    enum Way: Int, Codable, CaseIterable {
      case validating, scaled, otherType, direct, readTwice, repeatedKey, constant, paths
    }
    private struct Indexed: Codable {
      init() {}
      init(from decoder: any Decoder) throws {
        let path = decoder.codingPath.map(\.stringValue)
        guard try [String](from: decoder) == path else { throw Counted.Failure() }
      }
      func encode(to encoder: any Encoder) throws {
        try encoder.codingPath.map(\.stringValue).encode(to: encoder)
      }
    }

    let way: Way
    var numbers = (0..<300).map(Counted.init)

    init(_ way: Way) { self.way = way }

    init(from decoder: any Decoder) throws {
      let map = try decoder.container(keyedBy: CodingFixture.Key.self)
      self.way = try map.decode(Way.self, forKey: "way")
      func read() throws -> [Counted] { try map.decode([Counted].self, forKey: "numbers") }
      switch self.way {
      case .scaled: self.numbers = try Counted.$scale.withValue(3, operation: read)
      case .otherType:
        self.numbers = try map.decode([Int].self, forKey: "numbers").map(Counted.init)
      case .direct: self.numbers = try .init(from: map.superDecoder(forKey: "numbers"))
      case .readTwice: self.numbers = try [read(), (try? read()) ?? []][1]
      case .paths:
        self.numbers = try map.decode([Indexed].self, forKey: "numbers").indices.map(Counted.init)
      case .validating, .repeatedKey, .constant: self.numbers = try read()
      }
      if self.way == .validating, self.numbers.count != 300 { throw Counted.Failure() }
    }

    func encode(to encoder: any Encoder) throws {
      var map = encoder.container(keyedBy: CodingFixture.Key.self)
      if self.way == .repeatedKey { try map.encode(Array(0..<200), forKey: "numbers") }
      try map.encode(self.way, forKey: "way")
      if self.way == .constant { try map.encode(7, forKey: "constant") }
      guard self.way != .paths else {
        return try map.encode(self.numbers.map { _ in Indexed() }, forKey: "numbers")
      }
      try Counted.$scale.withValue(self.way == .scaled ? 3 : 1) {
        try map.encode(self.numbers, forKey: "numbers")
      }
    }
  }

  private func written(_ value: some Codable & Sendable, to store: Recorder = Recorder())
    async throws -> [UInt8]
  {
    var machine = Register(value: value)
    try await machine.freeze().write(to: store.sink())
    return store.bytes
  }

  /// Restores a value as a node does, behind the bytes of a wrapper.
  private func restored<Value: Codable & Sendable>(
    _ type: Value.Type, _ bytes: [UInt8], discardStep: Int = 10
  ) async throws -> Value? {
    var meta = try await CodingFixture.snapshot(of: Register(value: 0)).meta
    meta = SnapshotMeta(lastLogID: meta.lastLogID, membership: meta.membership)
    let writer = try await MemorySnapshotStore().begin(meta)
    try await writer.write([9, 9] + bytes)
    let snapshot = try await writer.commit()
    let content = try await snapshot.read()
    let rest = PiecewiseReader(content)
    _ = try await rest.read(2)
    var machine = Register<Value>()
    try await RereadableSnapshot.current.withValue(
      RereadableSnapshot(snapshot, reader: content, discardStep: discardStep)
    ) { try await machine.restore(from: snapshot.meta, reading: rest) }
    return machine.value
  }

  @Test("Random states have the same bytes at any size of pieces, and are restored")
  func randomStates() async throws {
    for seed in 0..<TestDepth.count(40, sample: 6) as Range<UInt64> {
      var state = seed
      let sample = Sample(&state, depth: 3)
      let whole = try CodingFixture.bytes(sample)
      let isReleased = try CodingFixture.bytes(sample, released: true) == [1] + sample.released
      #expect(isReleased, "seed \(seed)")
      for pieceBytes in [1, Int(state >> 56) + 2, 500] {
        let store = Recorder()
        var stream = SnapshotStream(
          to: store.sink(pieceBytes: pieceBytes), of: Register<Sample>.self)
        try await stream.write(sample, followedBy: [])
        let isEqual = store.bytes == whole
        #expect(isEqual, "seed \(seed), pieces of \(pieceBytes)")
      }
      let bytes = try CodingFixture.bytes(Register(value: sample))
      let isRestored = try await self.restored(Sample.self, bytes) == sample
      #expect(isRestored, "seed \(seed)")
    }
  }

  @Test("The encoding waits for the store, ends with its error, and reads each element back once")
  func slowStore() async throws {
    let numbers = (1000..<3000).map(Counted.init)
    let state = ["a": [7: numbers], "b": [8: numbers]]
    let (store, counts) = (Recorder(), Guarded((encoded: 0, decoded: 0)))
    try await Counted.$counts.withValue(counts) {
      _ = try await self.written(state, to: store)
      let progress = store.pieces.withLock { $0.map(\.encoded) }
      #expect(zip([0] + progress, progress).allSatisfy { $1 - $0 < 200 })
      #expect(counts.withLock { $0.decoded } == 4000)
      counts.withLock { $0 = (0, 0) }
      await #expect(throws: StorageError.self) {
        try await self.written(state, to: Recorder(fullAfter: 2))
      }
      #expect(counts.withLock { $0.encoded } < 400)
    }
  }

  @Test("Unusual coding gives the same bytes and state as a whole", arguments: 0..<8)
  func unusualCoding(way: Int) async throws {
    let value = Unusual(Unusual.Way.allCases[way])
    let bytes = try await self.written(value)
    #expect(try bytes == CodingFixture.bytes(Register(value: value)))
    #expect(try await self.restored(Unusual.self, bytes) == value)
  }

  @Test("A fault in a late element, or in the whole of the elements, abandons the snapshot")
  func faults() async throws {
    let numbers = (0..<300).map(Counted.init)
    var invalid = Unusual(.validating)
    invalid.numbers += numbers
    let values: [any Codable & Sendable] = [
      numbers + [Counted(-1)], numbers + [Counted(-2)], invalid,
    ]
    for value in values {
      await #expect(throws: EncodingError.self) { try await self.written(value) }
    }
  }

  @Test("A state that rejects what the coding of its elements loses abandons the snapshot")
  func lossyElements() async throws {
    struct Lossy: Codable, PartlyEncoded {
      static let transientFields: Set<String> = ["hidden"]
      enum CodingKeys: CodingKey { case shown }
      var shown = 1
      var hidden = 0
    }
    struct Checked<Elements: Codable & Collection & Sendable>: Codable {
      let elements: Elements
      init(_ elements: Elements) { self.elements = elements }
      init(from decoder: any Decoder) throws {
        self.elements = try decoder.container(keyedBy: CodingKeys.self)
          .decode(Elements.self, forKey: .elements)
        if "\(self.elements)".contains("hidden: 0") { throw Counted.Failure() }
      }
    }
    let list = [Lossy](repeating: Lossy(hidden: 1), count: 300)
    let map = Dictionary(uniqueKeysWithValues: zip(0..., list))
    let values: [any Codable & Sendable] = [
      Checked(list), Checked(map), Checked(SortedMap(map)), Checked(list.map { [$0] }),
    ]
    for value in values {
      await #expect(throws: EncodingError.self) { try await self.written(value) }
    }
    #expect(try await self.written(list) == CodingFixture.bytes(Register(value: list)))
  }

  @Test("A deep element of a long collection is written")
  func depth() async throws {
    struct Nest: Codable {
      let depth: Int
      init(_ depth: Int) { self.depth = depth }
      init(from decoder: any Decoder) throws {
        self.depth = try [Nest](from: decoder).first.map { $0.depth + 1 } ?? 0
      }
      func encode(to encoder: any Encoder) throws {
        try (self.depth > 0 ? [Nest(self.depth - 1)] : []).encode(to: encoder)
      }
    }
    for depth in [254, 255, 4000] {
      let nests = [Nest](repeating: Nest(0), count: 200) + [Nest(depth)]
      #expect(try await self.written(nests) == CodingFixture.bytes(Register(value: nests)))
    }
  }

  @Test("Bytes that differ from those already written are never completed to a snapshot")
  func caughtError() async throws {
    struct Lenient: Codable {
      var numbers: [Counted]?
      func encode(to encoder: any Encoder) throws {
        var map = encoder.container(keyedBy: CodingKeys.self)
        try? map.encode(self.numbers, forKey: .numbers)
        try map.encode([Int](repeating: 0, count: 1000), forKey: .padding)
      }
      var padding: [Int] = []
    }
    let error = await #expect(throws: EncodingError.self) {
      try await self.written(Lenient(numbers: (0..<300).map(Counted.init) + [Counted(-1)]))
    }
    #expect(String(describing: error).contains("in pieces"))
  }

  @Test("Reading back never changes the objects of the state")
  func objects() async throws {
    final class Child: Codable, @unchecked Sendable { var adoptions = 0 }
    struct Parent: Codable {
      var children = [Child?](repeating: nil, count: 300) + [Child()]
      init() {}
      init(from decoder: any Decoder) throws {
        self.children = try decoder.container(keyedBy: CodingKeys.self)
          .decode([Child?].self, forKey: .children)
        for child in self.children { child?.adoptions += 1 }
      }
    }
    let parent = Parent()
    let bytes = try await self.written(parent)
    #expect(parent.children[300]?.adoptions == 0)
    #expect(try bytes == CodingFixture.bytes(Register(value: parent)))
  }

  @Test("A long state is decoded once while its pages are freed, and errors keep their paths")
  func discarding() async throws {
    struct Record: Codable, Equatable { var id: Counted, text: String }
    struct Later: Codable { var id: Int, text: String, missing: Int }
    let records = (0..<200).map {
      Record(id: Counted($0), text: String(repeating: "x", count: 3000))
    }
    let bytes = try CodingFixture.bytes(Register(value: ["all": records]))
    let counts = Guarded((encoded: 0, decoded: 0))
    let restored = try await Counted.$counts.withValue(counts) {
      try await self.restored([String: [Record]].self, bytes, discardStep: 100_000)
    }
    let isEqual = restored == ["all": records]
    #expect(isEqual && counts.withLock { $0.decoded } == 200)
    let error = await #expect(throws: DecodingError.self) {
      try await self.restored([String: [Later]].self, bytes)
    }
    #expect(String(describing: error).contains("value.all.0.missing"))
    struct Earlier: Codable { var id: Int }
    let lost = await #expect(throws: DecodingError.self) {
      try await self.restored([String: [Earlier]].self, bytes)
    }
    #expect(String(describing: lost).contains("value.all.text"))
  }
}
