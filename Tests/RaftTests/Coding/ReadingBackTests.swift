import Raft
import Testing

@Suite("What is encoded can be read back", .timeLimit(.minutes(30)))
struct ReadingBackTests {
  private typealias Register = CodingFixture.Register

  /// Nested arrays, without a recursive value that the test would have to release.
  private struct Nest: Codable, Equatable {
    var depth: Int

    init(_ depth: Int) { self.depth = depth }

    init(from decoder: any Decoder) throws {
      var container = try decoder.unkeyedContainer()
      // Catching errors must not turn a small stack into a shorter value.
      self.depth = (try? container.decode(Nest.self).depth + 1) ?? 0
    }

    func encode(to encoder: any Encoder) throws {
      var container = encoder.unkeyedContainer()
      if self.depth > 0 { try? container.encode(Nest(self.depth - 1)) }
    }
  }

  private struct Positive: Codable {
    struct Negative: Error {}
    var number: Int

    init(_ number: Int) { self.number = number }

    init(from decoder: any Decoder) throws {
      self.number = try decoder.container(keyedBy: CodingKeys.self).decode(
        Int.self, forKey: .number)
      if self.number < 0 { throw Negative() }
    }
  }

  private final class Shared<Value: Codable>: StateMachine, Codable, @unchecked Sendable {
    var value: Value

    init(_ value: Value) { self.value = value }
    func apply(_ command: Int, in context: ApplyContext) {}
  }

  @Test("A command is rejected if it is too deep, or if its own initializer rejects it")
  func commands() {
    #expect(CodingFixture.rejection(of: Nest(256)) == "")
    #expect(CodingFixture.rejection(of: Nest(257)).contains("256 levels"))
    #expect(CodingFixture.rejection(of: Nest(.max)).contains("256 levels"))
    #expect(CodingFixture.rejection(of: Positive(1)) == "")
    #expect(CodingFixture.rejection(of: [Positive(-1)]).contains("Negative"))
  }

  @Test("A deep command that is in a log already is decoded")
  func storedDepth() throws {
    let bytes = [1] + [UInt8](repeating: 0x9F, count: 50_001) + repeatElement(0xFF, count: 50_001)
    #expect(try Register<Nest>.decode(PayloadReader(bytes)) == Nest(50_000))
  }

  @Test("A deep state has a snapshot")
  func deepState() async throws {
    let snapshot = try await CodingFixture.snapshot(of: Register(value: Nest(50_000)))
    var machine = Register<Nest>()
    try await machine.restore(from: snapshot.meta, reading: snapshot.read())
    #expect(machine.value == Nest(50_000))
  }

  @Test("A state that cannot be read back has no snapshot, also if it is encoded by hand")
  func unreadableState() async throws {
    for machine in [Register(value: Positive(-1)), Shared(Positive(-1))] as [any StateMachine] {
      await #expect(throws: EncodingError.self) { try await CodingFixture.snapshot(of: machine) }
    }
    await #expect(throws: EncodingError.self) {
      try await SnapshotEncoding.checking {
        var writer = PayloadWriter()
        writer.encode(Positive(-1))
        return writer.bytes
      }
    }
  }

  @Test("An object that contains itself is rejected")
  func cycle() {
    final class Link: Codable { var next: Link? }
    let link = Link()
    link.next = link
    defer { link.next = nil }
    let error = #expect(throws: EncodingError.self) { try CodingFixture.bytes(link) }
    #expect(String(describing: error).contains("contains itself"))
  }

  @Test("A subclass is rejected where it would be read as its superclass")
  func slicing() {
    class Animal: Codable, @unchecked Sendable { var legs = 4 }
    final class Dog: Animal, @unchecked Sendable {
      override func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingFixture.Key.self)
        try super.encode(to: encoder)
        try container.encode("Rex", forKey: "name")
      }
    }
    #expect(CodingFixture.rejection(of: [Animal()]) == "")
    #expect(CodingFixture.rejection(of: [Animal(), Dog()]).contains("name"))
  }

  @Test("Sibling containers and late superclass encoders keep their own elements")
  func siblings() throws {
    let value = CodingFixture.Custom { encoder in
      var all = encoder.unkeyedContainer()
      let parent = all.superEncoder()
      var (one, other) = (all.nestedUnkeyedContainer(), all.nestedUnkeyedContainer())
      try one.encode(1)
      try other.encode(2)
      try one.encode(3)
      try [one.count, other.count, all.count].encode(to: parent)
      #expect(one.codingPath.map(\.intValue) == [1])
    }
    #expect(try CodingFixture.bytes(value) == CodingFixture.bytes([[2, 1, 3], [1, 3], [2]]))
  }

  @Test("An element whose error is caught leaves nothing behind")
  func caughtError() throws {
    let failing = CodingFixture.Custom {
      try ["x": [1]].encode(to: $0)
      throw Positive.Negative()
    }
    let value = CodingFixture.Custom { encoder in
      var container = encoder.container(keyedBy: CodingFixture.Key.self)
      try? container.encode(failing, forKey: "a")
      try container.encode(["y": 2], forKey: "b")
    }
    #expect(try CodingFixture.bytes(value) == CodingFixture.bytes(["b": ["y": 2]]))
  }

  @Test("A container that outlives its value is a fault")
  func escapedContainer() {
    var kept: (any UnkeyedEncodingContainer)?
    let values = [
      CodingFixture.Custom { kept = $0.unkeyedContainer() }, .init { _ in try? kept?.encode(1) },
    ]
    #expect(throws: EncodingError.self) { try CodingFixture.bytes(values) }
  }

  @Test("Nested optionals keep their level, and a stored null stays nil")
  func nestedOptionals() throws {
    struct Patch: Codable, Equatable { var name: String??? }
    let names: [String???] = [nil, .some(nil), .some(.some(nil)), "a"]
    #expect(try CodingFixture.copy(names) == names)
    #expect(try CodingFixture.copy(names.map(Patch.init)) == names.map(Patch.init))
    #expect(try CodingFixture.bytes(names) == [1, 0x9F, 0xF6, 0xE1, 0xE2, 0x61, 0x61, 0xFF])
    let released = try CodingFixture.bytes(Patch(name: .some(nil)), released: true)
    #expect(released.suffix(2) == [0xF6, 0xFF])
    #expect(try CodingFixture.value(Patch.self, released) == Patch(name: nil))
  }

  @Test("Numbers of 128 bits come back, and have no form of the first releases")
  func wideNumbers() throws {
    let numbers: [Int128] = [.min, -1, 0, .max]
    #expect(try CodingFixture.copy(numbers) == numbers)
    #expect(try CodingFixture.copy(UInt128.max) == .max)
    let zeros = [UInt8](repeating: 0, count: 15)
    #expect(try CodingFixture.bytes(-3 as Int128) == [1, 0xC3, 0x50] + zeros + [2])
    #expect(try CodingFixture.value(Int128.self, CodingFixture.bytes(-3)) == -3)
    #expect(throws: DecodingError.self) {
      try CodingFixture.value(Int128.self, CodingFixture.bytes(UInt128.max))
    }
    #expect(throws: EncodingError.self) { try CodingFixture.bytes(1 as Int128, released: true) }
  }

  @Test("The canonical form sorts sets, and keeps the order of arrays and properties")
  func canonical() throws {
    struct Pair: Encodable { var z = [3, 1, 2], a = 1 }
    #expect(try CodingFixture.bytes(Pair(), canonical: true) == CodingFixture.bytes(Pair()))
    #expect(
      try CodingFixture.bytes(Set(0..<50), canonical: true) == CodingFixture.bytes(Array(0..<50)))
    let map = Dictionary(uniqueKeysWithValues: zip(0..<50, 0...))
    let wrapped = try CodingFixture.bytes(CodingFixture.Custom(body: map.encode), canonical: true)
    #expect(try CodingFixture.bytes(map, canonical: true) == wrapped)
  }
}
