import Raft
import TestPace
import Testing

@testable import sensor_fleet

@Suite("Many lines at once")
struct QuickLinesTests {
  private static let now: Int64 = 1_800_000_000_000

  /// A text of lines that repeat words, with all that may stand in one, right and wrong.
  private static func text(_ random: inout SeededGenerator) -> String {
    let devices = [
      "a", "device-1", "w,room=k\u{FC}che,floor=1", "w,floor=1,room=k\u{FC}che", "two\\ words",
      "b,", "#c",
      "\u{A0}d", "x\\,y", "",
    ]
    let names = ["t", "h", "a\\=b", "two\\ words", "", "\u{E9}", "t\u{200B}"]
    let numbers = [
      "1", "-0", "0", "21.5", "-21.50", "5i", "7u", "1e3", "0.1", "123456789012345",
      "1234567890123456",
      ".5", "5.", "--1", "1.2.3", "nan", "inf", "\"a b\"", "t", "true", "", "+1", "0x10", "00.10",
      "\"say \\\"x\\\"\"", "999999999999.999", "\"x\na t=1 1700000000\n\"", "\"open",
    ]
    let times = [
      "1700000000000", "1700000000", "1700000000000000000", "1700000000000001", "5", "20261121",
      "20261121073000", "-1", "99999999999999999999", "1900000000000", "x", "1700000000.5",
      "9999999999999999999", "1700000000000 ", "1700000000000\r", "1700000000000 7", "202611210730",
      "2026112107", "261121073000",
    ]
    func one(_ words: [String]) -> String {
      // The first ones are common.
      let index = Int.random(in: 0..<words.count, using: &random)
      return words[random.next() % 3 == 0 ? index : index / 4]
    }
    return (0..<60).map { _ in
      let fields = (0...Int.random(in: 0...2, using: &random)).map { _ in
        "\(one(names))=\(one(numbers))"
      }
      let line = "\(one(devices)) \(fields.joined(separator: ","))"
      return random.next() % 12 == 0 ? line : "\(line) \(one(times))"
    }.joined(separator: random.next() % 5 == 0 ? "\r\n" : "\n")
  }

  @Test(
    "A line means the same, whether or not its words came before",
    arguments: 1...TestDepth.count(300, sample: 30) as ClosedRange<UInt64>)
  func sameMeaning(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var times = TimestampReader()
    times.unit = [nil, nil, .s, .ms, .us, .ns].randomElement(using: &random)!
    let text = Self.text(&random)
    var parsed: ParsedRows = LineProtocol.parse(text, now: Self.now, times)
    var collisions: Collisions = Collisions()
    collisions.reject(in: &parsed)
    let careful = ReadingBatch(parsed)
    let quick = FastLineParser.parse(Array(text.utf8), now: Self.now, times)
    #expect(quick.rejected == careful.rejected)
    #expect(quick.leftOut == careful.leftOut)
    #expect(quick.rows.map(\.row) == careful.rows.map(\.row))
    #expect(quick.table.readings == careful.table.readings)
    for (own, other) in zip(quick.rows, careful.rows) {
      #expect(quick.table.devices[own.device] == careful.table.devices[other.device])
    }
  }
}
