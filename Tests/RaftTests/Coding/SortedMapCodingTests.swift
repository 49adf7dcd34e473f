import Raft
import Testing

@Suite("A sorted map and a dictionary read each other's encoding")
struct SortedMapCodingTests {
  private enum Color: String, Codable, CodingKeyRepresentable, Comparable {
    case red, green

    static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
  }

  private static func recode<New: Decodable>(_ value: some Encodable) throws -> New {
    var writer = PayloadWriter()
    writer.encode(value)
    var reader = PayloadReader(try writer.checked())
    return try reader.decode()
  }

  private static func check<Key: Codable & Comparable, Value: Codable & Equatable>(
    _ dictionary: [Key: Value]
  ) throws {
    #expect(try Self.recode(dictionary) == SortedMap(dictionary))
    #expect(try Self.recode(SortedMap(dictionary)) == dictionary)
  }

  @Test("With keys of every kind")
  func keys() throws {
    try Self.check(Dictionary(uniqueKeysWithValues: (0..<100).map { ("key \($0)", [$0]) }))
    try Self.check([-1: "a", 7: nil, .max: ""] as [Int: String?])
    try Self.check([3: [1], .max: []] as [UInt64: [UInt8]])
    try Self.check([Color.red: 1, .green: 2])
    try Self.check([String: Int]())
    try Self.check([Double: Int]())
  }

  @Test("A key of another type, and a key without a value, are rejected")
  func invalid() {
    #expect(throws: DecodingError.self) { try Self.recode(["a": 1]) as SortedMap<Int, Int> }
    #expect(throws: DecodingError.self) { try Self.recode([1, 2, 3]) as SortedMap<UInt64, Int> }
  }
}
