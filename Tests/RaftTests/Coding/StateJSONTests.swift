import Foundation
import Raft
import Testing

@Suite("A Codable state as JSON")
struct StateJSONTests {
  private func json(_ bytes: [UInt8]) -> String? {
    var text = ""
    let isJSON = PayloadReader(bytes).writeStateAsJSON { text += $0 }
    #expect(isJSON || text.isEmpty)
    return isJSON ? text : nil
  }

  private func json(of value: some Encodable) throws -> String {
    try #require(self.json(CodingFixture.bytes(value)))
  }

  @Test("Foundation reads back what was encoded")
  func roundTrip() throws {
    struct State: Codable, Equatable {
      var naturals: [UInt64] = [0, 1 << 53 + 1, .max]
      var least = Int64.min
      var doubles = [0.1, 1e-7, 1e300, .leastNonzeroMagnitude, 1 / 3]
      var float = Float(0.1)
      var texts = ["", "123", "nan", "é😀\"\\\n\r\t\0\u{1B}\u{9B}\u{202E}'"]
      var keys = ["\"\n": true, "": false]
      var data = (0..<5).map { Data([0xFB, 0xFF, 0, 0x3E].prefix($0)) }
      var bytes: [[UInt8]] = [[], [0, 255]]
      var optionals: [Int?] = [nil, 1]
      var long = Array(0..<20_000)
    }
    let text = try self.json(of: State())
    #expect(try JSONDecoder().decode(State.self, from: Data(text.utf8)) == State())
    #expect(text.contains(#""é😀\"\\\n\r\t\u0000\u001b\u009b\u202e'""#))
    #expect(text.contains("\"float\": 0.1,"))
  }

  @Test("The layout is indented, and values that JSON lacks stay readable")
  func layout() throws {
    #expect(
      try self.json(of: ["a": [[], [1]]])
        == "{\n  \"a\": [\n    [],\n    [\n      1\n    ]\n  ]\n}\n")
    func compact(_ value: some Encodable) throws -> String {
      try self.json(of: value).filter { !$0.isWhitespace }
    }
    #expect(
      try compact([Double.nan, .signalingNaN, .infinity, -.infinity, -0.0])
        == #"["NaN","NaN","Infinity","-Infinity",-0.0]"#)
    #expect(try compact([Double(nan: 1, signaling: false)]) == #"["NaN"]"#)
    #expect(try compact([Int128.min, .max]) == "[\(Int128.min),\(Int128.max)]")
    #expect(try compact([Int??.some(nil)]) == "[null]")
  }

  @Test("Any depth is printed, in a length that is linear in it")
  func depth() throws {
    let bytes = [1] + [UInt8](repeating: 0x9F, count: 5000) + [UInt8](repeating: 0xFF, count: 5000)
    #expect(try #require(self.json(bytes)).utf8.count < 100 * bytes.count)
  }

  @Test("Other formats give no output, even if they begin like a value")
  func otherFormats() throws {
    let value = try CodingFixture.bytes([1, 2])
    let others: [[UInt8]] = [[], [2, 0], Array(value.dropLast()), value + [0], value + value]
    for bytes in others { #expect(self.json(bytes) == nil) }
    #expect(try self.json(value + CodingFixture.bytes(["machineVersion": 2])) != nil)
  }
}
