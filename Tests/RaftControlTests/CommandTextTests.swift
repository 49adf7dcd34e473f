import Raft
import Testing

@testable import raftctl

@Suite("raftctl shows Codable commands as text")
struct CommandTextTests {
  private enum Command: Encodable {
    case hold(seats: [Int?], by: String, price: Double, code: [UInt8], sum: Int128)
  }

  private func line(_ write: (inout PayloadWriter) -> Void) -> EntryLine {
    var writer = PayloadWriter()
    write(&writer)
    let run = EntryRun(
      leader: LeaderID(term: 1, node: 1), first: 1, count: 1, byteCount: writer.bytes.count,
      kind: .command, timestamp: .epoch)
    let chunk = EntryChunk(run: run, bytes: writer.bytes, ends: [UInt32(run.byteCount)])
    return EntryLine(EntrySlice(chunk), 1)
  }

  @Test("Names and values are shown, control characters are escaped, and JSON keeps the bytes")
  func values() {
    let line = self.line {
      $0.encode(Command.hold(seats: [-7, nil], by: "é\n\u{9B}", price: 1.5, code: [10], sum: -2))
    }
    let text =
      #"{"hold": {"seats": [-7, null], "by": "é\n\u{009B}", "price": 1.5, "code": h'0a', "sum": -2}}"#
    #expect(line.row(showing: .max).hasSuffix("  \(text)\n"))
    #expect(line.json(showing: .max).contains(#""hex":"01bf"#))
    #expect(line.json(showing: .max).contains(#""command":"{\"hold\": "#))
  }

  @Test("Session commands show their position and the command inside")
  func sessions() {
    func row(_ kind: UInt8, _ numbers: [UInt64], _ command: [UInt8] = []) -> String {
      self.line { writer in
        writer.write([0xF5] + Array("SESSION".utf8) + [kind])
        for number in numbers { writer.write(number) }
        writer.write(command)
      }.row(showing: 48)
    }
    #expect(row(1, [2_000_000_000]).hasSuffix("open a session for 2.0 seconds\n"))
    #expect(row(1, [.max]).contains("open a session"))
    #expect(row(2, [5, 4, 3], [1, 0xF5]).hasSuffix("session 5, serial 4, settled 3: true\n"))
    #expect(row(2, [5, 4, 3], [0x61]).hasSuffix("settled 3: \"a\"\n"))
    #expect(row(3, [5]).hasSuffix("close session 5\n"))
    #expect(row(3, [.max, 5, 4, 3], [1, 0xF5]).contains("look up session 5, serial 4"))
    #expect(row(2, []).hasSuffix("f553455353494f4e02\n"))
  }

  @Test("Forwarded commands show their key, their lock and the command inside")
  func envelopes() {
    let line = self.line { writer in
      writer.write(PayloadReader.envelopeMark)
      writer.write([3] + [UInt8](repeating: 0, count: 16))
      writer.write("k")
      writer.write([UInt8](repeating: 0, count: 16))
      writer.write("l")
      writer.write(UInt64(5))
      writer.encode([7])
    }
    #expect(line.row(showing: 48).hasSuffix(#"  forwarded, key "k", lock "l", token 5: [7]\#n"#))
  }

  @Test("Deep and long commands are cut, and bytes that only begin like one stay hexadecimal")
  func bounds() {
    let deep = self.line {
      $0.write([1] + [UInt8](repeating: 0x9F, count: 50_000) + repeatElement(0xFF, count: 50_000))
    }
    #expect(deep.row(showing: 4).hasSuffix("  [[[[…\n"))
    #expect(deep.row(showing: .max).hasSuffix("]]]\n"))
    let long = self.line { $0.encode(String(repeating: "a", count: 1000)) }
    #expect(long.row(showing: 6).hasSuffix("  \"aaa\"…\n"))
    #expect(self.line { $0.write([1, 2, 3] as [UInt8]) }.row(showing: 48).hasSuffix("  010203\n"))
  }
}
