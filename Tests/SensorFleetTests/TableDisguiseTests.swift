import SensorFleetModel
import TestPace
import Testing

@testable import sensor_fleet

@Suite("One table in many disguises")
struct TableDisguiseTests {
  /// One value of a reading, which long and wide tables have in other rows.
  private struct Sample: Hashable {
    let device: String
    let time: Int64
    let name: String
    let value: Double
  }

  private static func samples(of readings: [Reading]) -> Set<Sample> {
    Set(
      readings.flatMap { reading in
        reading.values.map {
          Sample(device: reading.device, time: reading.time, name: $0.name, value: $0.value)
        }
      })
  }

  @Test(
    "A table gives the same readings however a program writes it",
    arguments: 1...TestDepth.count(400, sample: 40))
  func disguises(seed: UInt64) throws {
    var disguise = Disguise(seed: seed)
    let readings = disguise.readings()
    let bytes = disguise.bytes(of: readings)
    let outcome = try TableTests.read(bytes, disguise.options)
    #expect(outcome.rejected == [], "\(String(decoding: bytes, as: UTF8.self))")
    #expect(
      Self.samples(of: outcome.readings) == Self.samples(of: readings),
      "\(String(decoding: bytes, as: UTF8.self))")
  }

  @Test("A table with a corrupt byte is read, or rejected in words, and never stops the process")
  func corrupt() {
    for seed in UInt64(1)...TestDepth.count(300, sample: 30) {
      var disguise = Disguise(seed: seed)
      var bytes = disguise.bytes(of: disguise.readings())
      for _ in 0...disguise.pick(3) {
        bytes[disguise.pick(bytes.count)] = UInt8(disguise.pick(256))
      }
      do {
        let outcome = try TableTests.read(bytes, disguise.options)
        #expect(outcome.readings.allSatisfy { $0.time > 0 && !$0.values.isEmpty })
      } catch {
        #expect("\(error)".hasPrefix("table"), "\(error)")
      }
    }
  }
}

/// Ways to write a table, by a seed.
private struct Disguise {
  private let seed: UInt64
  private var count: UInt64 = 0
  private(set) var options: [String: String] = [:]

  init(seed: UInt64) {
    self.seed = seed
  }

  /// A number below the limit.
  mutating func pick(_ limit: Int) -> Int {
    self.count += 1
    return Int(StableHash.of(self.seed, self.count) % UInt64(limit))
  }

  private mutating func one<Element>(of elements: [Element]) -> Element {
    elements[self.pick(elements.count)]
  }

  /// Clean readings: all have the same values, some of which are missing.
  mutating func readings() -> [Reading] {
    let names = Array(["temperature", "Luftdruck", "CO\u{2082}", "door 1"][...self.pick(4)])
    let devices = ["mote-1", "K\u{FC}che 2", "42", "a.b/c"]
    return (0..<(2 + self.pick(20))).map { number in
      var values = names.filter { _ in self.pick(5) > 0 }.map { name in
        Reading.Value(name: name, value: Double(self.pick(400_000) - 100_000) / 100)
      }
      if values.isEmpty || number == 0 { values = names.map { .init(name: $0, value: 21.25) } }
      return Reading(
        device: self.one(of: devices),
        time: 1_700_000_000_000 + Int64(number) * 86_400_000 * 3 + Int64(self.pick(86_400) * 1000),
        values: values)
    }
  }

  // MARK: Bytes

  mutating func bytes(of readings: [Reading]) -> [UInt8] {
    let separator = self.one(of: [",", ";", "\t", "|"])
    let hasCommas = self.pick(2) == 0
    let end = self.one(of: ["\n", "\r\n", "\r"])
    var rows = self.rows(of: readings, hasCommas: hasCommas)
    // Columns in another order, and one of remarks.
    let turn = self.pick(rows[0].count)
    let remark = self.pick(2) == 0
    rows = rows.enumerated().map { number, row in
      let cells = Array(row[turn...] + row[..<turn])
      return remark
        ? cells + [number == 0 ? "note" : ["", "ok", "a\(separator) \"b\"\(end)c"][number % 3]]
        : cells
    }
    if self.pick(4) == 0 { rows = rows.map { $0 + [""] } }
    let isQuoted = self.pick(3) == 0
    var lines = rows.map { row in
      row.map { cell in
        let needsQuotes =
          isQuoted || cell.contains { "\"\(separator)\r\n".contains($0) || $0.isNewline }
        return needsQuotes
          ? "\"\(cell.split(separator: "\"", omittingEmptySubsequences: false).joined(separator: "\"\""))\""
          : cell
      }.joined(separator: separator)
    }
    if self.pick(4) == 0 { lines.insert(lines[0], at: 2) }
    if self.pick(4) == 0 { lines.insert("", at: self.pick(lines.count)) }
    if self.pick(4) == 0 {
      lines.insert(contentsOf: ["Export of the week", "all stations"], at: 0)
    }
    let text = lines.joined(separator: end) + (self.pick(3) == 0 ? "" : end)
    switch self.pick(5) {
    case 0: return [0xEF, 0xBB, 0xBF] + Array(text.utf8)
    case 1: return [0xFF, 0xFE] + text.utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
    case 2: return [0xFE, 0xFF] + text.utf16.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
    default: return Array(text.utf8)
    }
  }

  /// The cells, with the head first: a wide table, or a long one.
  private mutating func rows(of readings: [Reading], hasCommas: Bool) -> [[String]] {
    let spelling = self.pick(Self.spellings)
    let empty = self.one(of: ["", "--", "n/a", "NaN"])
    func text(_ value: Double) -> String {
      let text = "\(value)"
      return hasCommas ? String(text.map { $0 == "." ? "," : $0 }) : text
    }
    let device = self.one(of: ["device", "Device", "sensor_id", "Station"])
    let time = self.one(of: ["time", "Timestamp", "Zeitstempel"])
    let times = spelling == 0 ? ["Date", "Time"] : [time]
    if self.pick(3) == 0 {
      return [[device] + times + ["parameter", "value"]]
        + readings.flatMap { reading in
          reading.values.map {
            [reading.device] + Self.cells(of: reading.time, spelling) + [$0.name, text($0.value)]
          }
        }
    }
    let names = readings[0].values.map(\.name)
    let unit = self.one(of: ["", " (V)", " [V]"])
    return [[device] + times + names.map { $0 + unit }]
      + readings.map { reading in
        [reading.device] + Self.cells(of: reading.time, spelling)
          + names.map { name in
            reading.values.first { $0.name == name }.map { text($0.value) } ?? empty
          }
      }
  }

  private static let spellings = 9

  private static func cells(of time: Int64, _ spelling: Int) -> [String] {
    let text = TimestampText.of(time)
    let (date, clock) = (text.prefix(10), text.dropFirst(11).prefix(8))
    let parts = date.split(separator: "-")
    switch spelling {
    case 0: return [String(date), String(clock)]
    case 1: return ["\(date) \(clock)"]
    case 2: return ["\(parts[2]).\(parts[1]).\(parts[0]) \(clock)"]
    case 3: return ["\(time / 1000)"]
    case 4: return ["\(time)"]
    case 5: return ["\(time)000000"]
    case 6: return ["\(TimestampText.of(time + 3_600_000).dropLast())+01:00"]
    case 7: return [parts.joined() + "T" + clock.split(separator: ":").joined() + "Z"]
    default: return [text]
    }
  }
}
