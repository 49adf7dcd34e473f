import Raft
import TestPace
import Testing

@testable import sensor_fleet

@Suite("Blocks of readings")
struct BlockTests {
  /// The last value of each device, name and time.
  private static func state(_ readings: [Reading]) -> [String: Double] {
    var state: [String: Double] = [:]
    for reading in readings {
      for value in reading.values {
        state["\(reading.device)|\(value.name)|\(reading.time)"] = value.value
      }
    }
    return state
  }

  /// Some values that a table has otherwise than expected.
  private static func difference(_ table: SeriesTable, _ expected: [String: UInt64]) -> [String] {
    let state = Self.state(table)
    let names = Set(state.keys).union(expected.keys)
    return Array(names.filter { state[$0] != expected[$0] }.prefix(3))
  }

  private static func state(_ table: SeriesTable) -> [String: UInt64] {
    var state: [String: UInt64] = [:]
    for device in table.series.indices {
      for series in table.settled(device) {
        for (time, value) in zip(series.times, series.values) {
          state["\(table.devices[device])|\(table.names[series.name])|\(time)"] = value.bitPattern
        }
      }
    }
    return state
  }

  private static func read(_ blocks: [[UInt8]]) throws -> SeriesTable {
    var table = SeriesTable()
    for bytes in blocks { try BlockHead(bytes).read(into: &table, from: bytes) }
    return table
  }

  /// Readings of all kinds: regular and not, with few decimals and with all, out of order and
  /// again.
  private static func readings(seed: UInt64) -> [Reading] {
    var random = SeededGenerator(seed: seed)
    let devices = Int.random(in: 1...20, using: &random)
    let kinds = (0..<4).map { _ in Int.random(in: 0...5, using: &random) }
    let step = Int64.random(in: 1...100_000, using: &random)
    return (0..<Int.random(in: 1...3000, using: &random)).map { index in
      var time = 1_700_000_000_000 + Int64(index) * step
      if random.next() % 7 == 0 { time -= Int64.random(in: 0...20 * step, using: &random) }
      if random.next() % 500 == 0 {
        time = [0, 1, 4_000_000_000_000].randomElement(using: &random)!
      }
      let names = kinds.indices.filter { _ in random.next() % 9 > 0 }
      return Reading(
        device: "device \(random.next() % UInt64(devices))", time: time,
        values: (names.isEmpty ? [0] : names).map { name in
          let value: Double =
            switch kinds[name] {
            case 0: 20
            case 1: Double(Int.random(in: -2000...2000, using: &random)) / 100
            case 2: Double.random(in: -1...1, using: &random)
            case 3: Double(Float.random(in: 0...100, using: &random))
            case 4:
              Double(Int.random(in: -9_007_199_254_740_991...9_007_199_254_740_991, using: &random))
            default:
              [0, -0.0, .greatestFiniteMagnitude, .leastNonzeroMagnitude, 1e22, -1e-7, 0.1 + 0.2]
                .randomElement(using: &random)!
            }
          return .init(name: "value \(name)", value: value)
        })
    }
  }

  @Test(
    "A block gives back the last value of each timestamp, with every bit",
    arguments: 1...TestDepth.count(60, sample: 4) as ClosedRange<UInt64>)
  func roundTrip(seed: UInt64) throws {
    let readings = Self.readings(seed: seed)
    var table = SeriesTable()
    for reading in readings { table.add(reading) }
    let block = SampleBlock(table)
    #expect(try SampleBlock(block.bytes) == block)
    let expected = Self.state(readings).mapValues(\.bitPattern)
    #expect(try Self.difference(Self.read([block.bytes]), expected).isEmpty)

    // In pieces, of which later ones correct earlier ones; and merged again.
    let pieces = stride(from: 0, to: readings.count, by: 700).map { start in
      var table = SeriesTable()
      for reading in readings[start..<min(readings.count, start + 700)] { table.add(reading) }
      return SampleBlock(table).bytes
    }
    let merged = try Self.read(pieces)
    #expect(Self.difference(merged, expected).isEmpty)
    #expect(
      try Self.difference(Self.read([SampleBlock(merged).bytes]), expected).isEmpty)
  }

  @Test("Readings at regular intervals with two decimals take little")
  func size() {
    var table = SeriesTable()
    for index in 0..<10_000 {
      let value = (index * 7919) % 2000
      table.add(
        Reading("a", at: 1_700_000_000_000 + Int64(index) * 1000, ["t": Double(1500 + value) / 100])
      )
    }
    // 11 bits each, and little more.
    #expect(SampleBlock(table).bytes.count < 14_700)
  }

  @Test(
    "Bytes that are cut off or changed are rejected, or give other readings; nothing else happens")
  func malformed() throws {
    var table = SeriesTable()
    for reading in Self.readings(seed: 5).prefix(40) { table.add(reading) }
    let bytes = SampleBlock(table).bytes
    for count in 0..<bytes.count {
      #expect(throws: MalformedBlock.self) { try SampleBlock(Array(bytes[..<count])) }
    }
    for index in bytes.indices.sampled(oneIn: 7) {
      for bit in 0..<8 {
        var changed = bytes
        changed[index] ^= 1 << bit
        _ = try? SampleBlock(changed)
      }
    }
  }
}
