import Raft
import RaftCollections
import RaftJSON
import RaftMemoryStore
import TestPace
import Testing

@testable import raft_kv

@Suite("The map behind the machine")
struct SortedMapTests {
  private typealias Map = ValueMap

  /// Some keys begin alike, some are long, some are not ASCII; small numbers lie close together.
  private static func key(_ number: UInt64) -> Key {
    switch number % 4 {
    case 0: Key("\(number)")
    case 1: Key("a key with a long beginning, number \(number)")
    case 2: Key(String(repeating: "\u{0}", count: Int(number % 40)))
    default: Key("\u{E9}\(number)")
    }
  }

  @Test(
    "It holds what a dictionary holds, and so do its earlier copies",
    arguments: TestDepth.cases(Array(UInt64(1)...6), sample: [1, 3, 4, 6]))
  func agrees(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var map = Map()
    var model: [Key: VersionedValue] = [:]
    var copies: [(Map, [Key: VersionedValue])] = []
    // Three branches and more, from one key on.
    let range = [30, 3000, 40_000][Int(seed % 3)] as UInt64
    for step in 0..<(range * 2) {
      let key = Self.key(random.next() % range)
      let value = VersionedValue(value: "\(step)", version: step)
      // Whole nodes become empty at times.
      if step / (range / 4) % 3 == 2 {
        #expect(map.removeValue(forKey: key) == model.removeValue(forKey: key))
      } else {
        #expect(map.updateValue(value, forKey: key) == model.updateValue(value, forKey: key))
      }
      if random.next() % (range / 3) == 0 { copies.append((map, model)) }
    }
    copies.append((map, model))
    for (map, model) in copies {
      let entries = map.map { ($0.key, $0.value) }
      #expect(map.count == model.count && entries.count == model.count)
      #expect(zip(entries, entries.dropFirst()).allSatisfy { $0.0 < $1.0 })
      #expect(entries.allSatisfy { model[$0.0] == $0.1 && map[$0.0] == $0.1 })
      #expect(map[Key("not there")] == nil)
      for _ in 0..<10 {
        let start = Self.key(random.next() % range)
        let next = map.elements(from: start).prefix(40).map { $0.key }
        #expect(next == Array(entries.map(\.0).drop { $0 < start }.prefix(40)))
      }
    }
  }

  @Test("Maps that were filled in another order are equal, and have equal snapshots")
  func order() async throws {
    let keys = (0..<5000 as Range<UInt64>).map(Self.key)
    var random = SeededGenerator(seed: 9)
    var (one, other, changed) = (Map(), Map(), Map())
    for key in keys { one[key] = VersionedValue(value: key.text, version: 1) }
    for key in keys.shuffled(using: &random) {
      other[key] = VersionedValue(value: key.text, version: 1)
      changed[key] = VersionedValue(value: key.text, version: 1)
    }
    #expect(one == other)
    let content = try await FrozenMap(values: one).bytes()
    #expect(try await FrozenMap(values: other).bytes() == content)
    changed[keys[70]] = VersionedValue(value: "", version: 2)
    #expect(changed != one)
    // The general parser reads it, with which older servers do.
    let members = try Array(JSONDocument(content).root.members())
    #expect(members.count == one.count)
    for (name, value) in members { #expect(try VersionedValue(json: value) == one[Key(name)]) }
  }

  @Test(
    "A snapshot is read whatever its pieces are, and whoever wrote it",
    arguments: [
      #"{}"#,
      #"{"a":{"value":"1","version":2}}"#,
      #"{"a":{"value":"1","version":2},"b\n\u0041\"":{"value":"\\é\"","version":18446744073709551615}}"#,
      #" { "a" : { "version" : 2, "value" : "1" } , "b": {"value":"2","version":3} } "#,
      #"{"a":{"value":"1","version":2},"b": {"value":"2","version":3},"c":{"value":"","version":0}}"#,
      #"{"a":{"value":"1","version":2} }"#,
    ])
  func pieces(text: String) throws {
    let bytes = Array(text.utf8)
    var expected = Map()
    for (name, value) in try JSONDocument(bytes).root.members() {
      expected[Key(name)] = try VersionedValue(json: value)
    }
    for size in 1...bytes.count { #expect(try Self.map(of: bytes, inPiecesOf: size) == expected) }
  }

  @Test(
    "What is no map, or not whole, is rejected",
    arguments: [
      "", "{", "}", "[]", #"{"a":{"value":"1","version":2}"#, #"{"a":{"value":"1","version":2},"#,
      #"{"a":{"value":"1","version":2}}}"#, #"{"a":{"value":"1","version":2}"b"#,
      #"{"a":{"value":"1","version":-2}}"#, #"{"a":{"value":"1"}}"#,
      "{\"a\":{\"value\":\"\u{1}\",\"version\":2}}",
      #"{"a":{"value":"1","version":99999999999999999999}}"#,
    ])
  func corrupt(text: String) {
    for size in [1, 7, 100] {
      #expect(throws: JSONError.self) { try Self.map(of: Array(text.utf8), inPiecesOf: size) }
    }
  }

  @Test("Commands are read quickly or by the general parser, with the same result")
  func commands() throws {
    for text in ["", "x", "é", "a\"b\\", "\u{1}", String(repeating: "ab\n", count: 99)] {
      let command = KVCommand.set(key: Key(text), value: text + "!")
      let bytes = command.bytes
      let quick = try #require(bytes.withUnsafeBufferPointer { KVCommand(compact: $0) })
      #expect(quick.bytes == bytes)
      #expect(try KVCommand(json: JSONDocument(bytes).root).bytes == bytes)
      for end in 0..<bytes.count {
        #expect(bytes[..<end].withUnsafeBufferPointer { KVCommand(compact: $0) } == nil)
      }
    }
    let broken = Array(#"{"Set":{"key":"a","value":""#.utf8) + [0xFF] + Array("\"}}".utf8)
    #expect(throws: JSONError.self) { try KVCommand(parsing: broken) }
  }

  private static func map(of bytes: [UInt8], inPiecesOf size: Int) throws -> Map {
    var map = Map()
    var members = MapSnapshotParser()
    for start in stride(from: 0, to: bytes.count, by: size) {
      members.take(Array(bytes[start...].prefix(size))) { map[$0] = $1 }
    }
    try members.finish { map[$0] = $1 }
    return map
  }
}
