import Raft
import Testing

@Suite("Codable values as bytes")
struct CodableValueTests {
  private struct Order: Codable, Equatable {
    enum State: Codable, Equatable {
      case open
      case sent(on: Int, by: String?)
      case lost(String)
    }

    var number: Int
    var note: String?
    var weight: Double
    var isGift: Bool
    var picture: [UInt8]
    var states: [State]
    var prices: [String: Float]
    var places: [UInt32: UInt64]
    var limits: [Int]
  }

  private static let order = Order(
    number: -5, note: nil, weight: 0.1, isGift: true, picture: [0, 255],
    states: [.open, .sent(on: 3, by: nil), .sent(on: .min, by: "é"), .lost("")],
    prices: ["net": .infinity], places: [7: .max],
    limits: [0, 23, 24, 255, 256, 65_535, 65_536, -24, -25, .max])

  private func encoded(_ value: some Encodable) -> [UInt8] {
    var writer = PayloadWriter()
    writer.encode(value)
    return writer.bytes
  }

  private func decoded<Value: Decodable>(_ type: Value.Type, _ bytes: [UInt8]) throws -> Value {
    var reader = PayloadReader(bytes)
    let value = try reader.decode(type)
    #expect(reader.isAtEnd)
    return value
  }

  @Test("Values of all kinds come back as they were")
  func roundTrip() throws {
    #expect(try self.decoded(Order.self, self.encoded(Self.order)) == Self.order)
    #expect(try self.decoded(Int?.self, self.encoded(Int?.none)) == nil)
    #expect(try self.decoded([Int?].self, self.encoded([1, nil, 3])) == [1, nil, 3])
    #expect(try self.decoded([UInt64].self, self.encoded([0, UInt64.max])) == [0, .max])
    #expect(try self.decoded(String.self, self.encoded("")) == "")
    #expect(try self.decoded([[Bool]].self, self.encoded([[], [true]])) == [[], [true]])
    let nan = try self.decoded(Double.self, self.encoded(Double.nan))
    #expect(nan.isNaN)
  }

  private struct Move: Codable, Equatable {
    var shard: Int
    var to: String
  }

  /// Logs and snapshots of released versions contain these bytes.
  @Test("The layout is the documented one")
  func layout() throws {
    let bytes: [UInt8] =
      [1, 0xBF] + [0x65] + Array("shard".utf8) + [0x19, 0x01, 0x00] + [0x62] + Array("to".utf8)
      + [0x61] + Array("b".utf8) + [0xFF]
    #expect(self.encoded(Move(shard: 256, to: "b")) == bytes)
    #expect(try self.decoded(Move.self, bytes) == Move(shard: 256, to: "b"))
    #expect(self.encoded([-1.5]) == [1, 0x9F, 0xFB, 0xBF, 0xF8, 0, 0, 0, 0, 0, 0, 0xFF])
    #expect(self.encoded([1, 2] as [UInt8]) == [1, 0x42, 1, 2])
    #expect(self.encoded([true, false]) == [1, 0x9F, 0xF5, 0xF4, 0xFF])
    #expect(self.encoded([Int?.none, -25]) == [1, 0x9F, 0xF6, 0x38, 24, 0xFF])
  }

  @Test("A later version can add optional properties, drop some, and read them in any order")
  func evolution() throws {
    struct Later: Codable, Equatable {
      var reason: String?
      var to: String
    }
    let bytes = self.encoded(Move(shard: 1, to: "b"))
    #expect(try self.decoded(Later.self, bytes) == Later(reason: nil, to: "b"))
    let later = Later(reason: "full", to: "c")
    let error = #expect(throws: DecodingError.self) {
      try self.decoded(Move.self, self.encoded(later))
    }
    #expect(String(describing: error).contains("shard"))
  }

  private class Vehicle: Codable {
    var wheels = 4
    init() {}
  }

  private final class Truck: Vehicle {
    private enum CodingKeys: CodingKey { case load }
    var load = 0

    init(load: Int) {
      self.load = load
      super.init()
    }

    required init(from decoder: any Decoder) throws {
      let container = try decoder.container(keyedBy: CodingKeys.self)
      self.load = try container.decode(Int.self, forKey: .load)
      try super.init(from: container.superDecoder())
    }

    override func encode(to encoder: any Encoder) throws {
      var container = encoder.container(keyedBy: CodingKeys.self)
      let parent = container.superEncoder()
      try super.encode(to: parent)
      try container.encode(self.load, forKey: .load)
    }
  }

  @Test("A class passes a part to its superclass")
  func inheritance() throws {
    let truck = Truck(load: 9)
    truck.wheels = 6
    let copy = try self.decoded(Truck.self, self.encoded(truck))
    #expect(copy.load == 9)
    #expect(copy.wheels == 6)
  }

  @Test("Structures without properties, and with those of an unused superclass encoder")
  func emptiness() throws {
    struct Nothing: Codable, Equatable {}
    struct Unused: Encodable {
      func encode(to encoder: any Encoder) throws {
        var container = encoder.unkeyedContainer()
        _ = container.superEncoder()
        try container.encode(5)
      }
    }
    #expect(self.encoded(Nothing()) == [1, 0xBF, 0xFF])
    #expect(try self.decoded(Nothing.self, self.encoded(Nothing())) == Nothing())
    #expect(self.encoded(Unused()) == [1, 0x9F, 0xBF, 0xFF, 5, 0xFF])
  }

  @Test("Another type is an error that names the path")
  func otherTypes() throws {
    struct Other: Codable { var places: [String: [Bool]] }
    struct Written: Codable { var places: [String: [Int]] }
    let bytes = self.encoded(Written(places: ["north": [1]]))
    do {
      _ = try self.decoded(Other.self, bytes)
      Issue.record("numbers were read as Booleans")
    } catch DecodingError.typeMismatch(_, let context) {
      #expect(context.codingPath.map(\.stringValue) == ["places", "north", "0"])
    }
    #expect(throws: DecodingError.self) { try self.decoded([Int8].self, self.encoded([1000])) }
    #expect(throws: DecodingError.self) { try self.decoded([UInt].self, self.encoded([-1])) }
  }

  @Test("Bytes that are cut or changed are rejected or read, and never end the process")
  func corrupt() throws {
    let bytes = self.encoded(Self.order)
    for length in bytes.indices {
      var reader = PayloadReader(bytes.prefix(length))
      #expect(throws: DecodingError.self, "cut to \(length)") { try reader.decode(Order.self) }
    }
    for index in bytes.indices {
      for bit in 0..<8 {
        var changed = bytes
        changed[index] ^= 1 << bit
        var reader = PayloadReader(changed)
        _ = try? reader.decode(Order.self)
      }
    }
    // Arrays that never end, deeper than any value may be.
    var reader = PayloadReader([1] + [UInt8](repeating: 0x9F, count: 100_000))
    #expect(throws: DecodingError.self) { try reader.decode([Int].self) }
  }

  @Test("An unknown layout is named")
  func unknownLayout() throws {
    var reader = PayloadReader([2, 0xF6])
    let error = #expect(throws: DecodingError.self) { try reader.decode(Int?.self) }
    #expect(String(describing: error).contains("layout 2"))
  }
}
