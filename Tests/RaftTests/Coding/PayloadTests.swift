import Raft
import Testing

@Suite("Payloads are read in the order in which they were written")
struct PayloadTests {
  private static let payload: PayloadWriter = {
    var writer = PayloadWriter()
    writer.write(UInt8(7))
    writer.write(Int32(-2))
    writer.write("grün")
    writer.write([1, 2, 3] as [UInt8])
    writer.encode(["a": 1])
    return writer
  }()

  private func readAll(_ reader: inout PayloadReader) throws {
    #expect(try reader.read(UInt8.self) == 7)
    #expect(try reader.read() == Int32(-2))
    #expect(try reader.read(String.self) == "grün")
    #expect(try reader.read(count: 3) == [1, 2, 3])
    #expect(try reader.decode() == ["a": 1])
  }

  @Test("Numbers, text, bytes and values")
  func everything() throws {
    var reader = PayloadReader(Self.payload.bytes)
    #expect(reader.count == Self.payload.bytes.count)
    try self.readAll(&reader)
    #expect(reader.isAtEnd)
    #expect(reader.bytes.isEmpty)
  }

  @Test("What is not read yet is what bytes, count and withUnsafeBytes give")
  func rest() throws {
    var reader = PayloadReader([9, 1, 0, 5])
    _ = try reader.read(UInt8.self)
    #expect(reader.bytes == [1, 0, 5])
    #expect(reader.withUnsafeBytes { Array($0) } == [1, 0, 5])
    #expect(try reader.read(UInt16.self) == 1)
    #expect(reader.count == 1)
  }

  @Test("A payload that is cut anywhere is rejected")
  func cuts() {
    for length in 0..<Self.payload.bytes.count {
      var reader = PayloadReader(Self.payload.bytes.prefix(length))
      #expect(throws: DecodingError.self, "cut to \(length) bytes") {
        _ = try reader.read(UInt8.self)
        _ = try reader.read(Int32.self)
        _ = try reader.read(String.self)
        _ = try reader.read(count: 3)
        _ = try reader.decode([String: Int].self)
      }
    }
  }

  @Test("A negative count, and text that is not UTF-8, are rejected")
  func wrongContent() {
    var reader = PayloadReader([1, 0, 0, 0, 0xFF])
    #expect(throws: DecodingError.self) { try reader.read(count: -1) }
    #expect(throws: DecodingError.self) { try reader.read(String.self) }
  }
}
