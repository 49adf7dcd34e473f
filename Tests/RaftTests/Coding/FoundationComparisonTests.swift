import Foundation
import Raft
import RaftStoreTesting
import TestPace
import Testing

@Suite("The coder agrees with Foundation's JSON coders")
struct FoundationComparisonTests {
  private typealias Key = CodingFixture.Key

  private indirect enum Sample: Codable, Hashable {
    case empty
    case small(Int8, UInt16, Int32, Bool)
    case large(Int, UInt64, Int128, UInt128?, [Int128])
    case real(Double, Float, Date, Duration)
    case text(String, String?)
    case bytes(Data, [UInt8], [Data?])
    case list([Sample?])
    case set(Set<Sample>)
    case maps([String: Sample?], [Int: Sample], [Sample: Int])

    init(_ random: inout SeededGenerator, depth: Int) {
      let bytes = (0..<random.below(30)).map { _ in random.number() as UInt8 }
      let text = String(decoding: bytes, as: UTF8.self)
      let kind = depth == 0 ? random.below(6) : 3 + random.below(6)
      let parts = (0..<(kind < 6 ? 0 : random.below(4))).map { _ in Self(&random, depth: depth - 1)
      }
      switch kind {
      case 0: self = .empty
      case 1: self = .small(random.number(), random.number(), random.number(), bytes.count < 15)
      case 2:
        let real = Double(random.number() as Int) / 7
        self = .real(real, Float(real), Date(timeIntervalSince1970: real), .seconds(bytes.count))
      case 3:
        self = .large(
          random.number(), random.number(), random.number(), random.number() as UInt128,
          [random.number()])
      case 4: self = .text(text, bytes.count < 15 ? nil : "\"é\n")
      case 5: self = .bytes(Data(bytes).dropFirst(), bytes, [nil, Data(bytes)])
      case 6: self = .list(parts + [nil])
      case 7: self = .set(Set(parts))
      default:
        self = .maps(
          [text: parts.first], Dictionary(uniqueKeysWithValues: zip((-1)..., parts)),
          Dictionary(zip(parts, 0...)) { $1 })
      }
    }
  }

  @Test("Random values come back equal in both, and equal ones have the same canonical bytes")
  func values() throws {
    for seed in 0..<TestDepth.count(300, sample: 60) as Range<UInt64> {
      var random = SeededGenerator(seed: seed)
      let sample = Sample(&random, depth: 3)
      let json = try JSONDecoder().decode(Sample.self, from: JSONEncoder().encode(sample))
      #expect(try CodingFixture.copy(sample) == json && json == sample, "seed \(seed)")
      let canonical = try CodingFixture.bytes(sample, canonical: true)
      #expect(try CodingFixture.bytes(json, canonical: true) == canonical, "seed \(seed)")
      #expect(try CodingFixture.value(Sample.self, canonical) == sample, "seed \(seed)")
    }
  }

  private enum Tree: Decodable, Equatable {
    case number(Int?)
    case list([Tree])
    case map([String: Tree])

    init(from decoder: any Decoder) throws {
      self =
        try (try? .map(.init(from: decoder))) ?? (try? .list(.init(from: decoder)))
        ?? .number(.init(from: decoder))
    }
  }

  /// Opens containers and fills them in a random order, with few different keys.
  private struct Script: Encodable {
    let seed: UInt64
    let steps: Int

    func encode(to encoder: any Encoder) throws {
      var random = SeededGenerator(seed: self.seed)
      var maps = [encoder.container(keyedBy: Key.self)]
      var lists = [maps[0].nestedUnkeyedContainer(forKey: "list")]
      var late: [any Encoder] = []
      for step in 0..<self.steps {
        let (map, list) = (random.below(maps.count), random.below(lists.count))
        let key = Key(stringValue: "k\(random.below(4))")
        let part = Script(seed: random.next(), steps: self.steps / 5)
        switch random.below(12) {
        case 0: try maps[map].encode(step, forKey: key)
        case 1: try maps[map].encode(part, forKey: key)
        case 2: try maps[map].encodeNil(forKey: key)
        case 3: maps.append(maps[map].nestedContainer(keyedBy: Key.self, forKey: "map"))
        case 4: lists.append(maps[map].nestedUnkeyedContainer(forKey: "list"))
        case 5: late.append(maps[map].superEncoder(forKey: Key(stringValue: "s\(step)")))
        case 6: try lists[list].encode(step)
        case 7: try lists[list].encode(part)
        case 8: maps.append(lists[list].nestedContainer(keyedBy: Key.self))
        case 9: lists.append(lists[list].nestedUnkeyedContainer())
        case 10: maps.append(encoder.container(keyedBy: Key.self))
        default: try lists[list].encodeNil()
        }
      }
      for (number, encoder) in late.enumerated().dropFirst() { try [number].encode(to: encoder) }
    }
  }

  @Test("Containers that are filled in any order, with repeated keys, hold the same in both")
  func containers() throws {
    for seed in 0..<TestDepth.count(200, sample: 40) {
      let script = Script(seed: UInt64(seed), steps: seed % 50)
      let json = try JSONDecoder().decode(Tree.self, from: JSONEncoder().encode(script))
      #expect(
        try CodingFixture.value(Tree.self, CodingFixture.bytes(script)) == json, "seed \(seed)")
    }
  }

  @Test("Data is a byte string; the array that the releases write is read, and written for them")
  func data() throws {
    struct Wrapper: Decodable {
      let data: Data
      init(from decoder: any Decoder) throws { self.data = try Data(from: decoder) }
    }
    let data = Data([0, 23, 24, 255])
    let new: [UInt8] = [1, 0xD8, 64, 0x44, 0, 23, 24, 255]
    let released: [UInt8] = [1, 0x9F, 0, 23, 24, 24, 24, 255, 0xFF]
    #expect(try CodingFixture.bytes(data) == new)
    #expect(try CodingFixture.bytes(data, released: true) == released)
    for bytes in [new, released] {
      #expect(try CodingFixture.value(Data.self, bytes) == data)
      #expect(try CodingFixture.value(Wrapper.self, bytes).data == data)
    }
    #expect(throws: DecodingError.self) {
      try CodingFixture.value(Data.self, CodingFixture.bytes([1, 256]))
    }
    let large = Data(repeating: 200, count: 1 << 20)
    #expect(try CodingFixture.bytes(large).count == large.count + 8)
    #expect(try CodingFixture.copy(large) == large)
  }
}

extension SeededGenerator {
  fileprivate mutating func number<Number: FixedWidthInteger>() -> Number {
    Number.random(in: .min ... .max, using: &self) >> self.below(Number.bitWidth)
  }
}
