import RaftCommandLine
import RaftPlatform
import RaftServing
import SensorFleetModel
import TestPace
import Testing

@testable import sensor_fleet

@Suite("Exported tables")
struct ExportTableTests {
  /// One number of a device.
  struct Sample: Hashable {
    let device: [UInt8]
    let time: Int64
    let name: [UInt8]
    /// By its bits, since 0 and -0 are equal.
    let bits: UInt64

    static func all(_ readings: [Reading]) -> Set<Sample> {
      Set(
        readings.flatMap { reading in
          reading.values.map {
            Sample(
              device: Array(reading.device.utf8), time: reading.time, name: Array($0.name.utf8),
              bits: $0.value.bitPattern)
          }
        })
    }
  }

  static let names = [
    "a,b=c", "\"q\"", "\"", "\"\u{301}", "K\u{FC}che 1", "Ku\u{308}che 1", "x;time;device;a;b;c",
    "1\t2", "a|time|device|b|c", "42", "1,5", "nan", "0x10", "time", "device", "metric", "value",
    "t (\u{B0}C)", "#group", "#", "--", "=1+1", "'", "\u{1F525}", "-0", "true", "sep=;",
    "2026-11-21", "\\", "a  b", "'=1", "''@", "+",
  ]

  private static let numbers: [Double] = [
    0, -0.0, 1, -1, 0.1, 1.234, 1234, 1234.567, 1e-5, -1e22, .leastNonzeroMagnitude,
    0.4801705303428872,
    9_007_199_254_740_992, 9_007_199_254_740_994, 1e15, 123_456_789_012_345_680, .pi, 100, 1e300,
    .greatestFiniteMagnitude, .leastNormalMagnitude,
  ]

  private static func readings(_ seed: UInt64) throws -> [Reading] {
    var count: UInt64 = 0
    func pick() -> UInt64 {
      count += 1
      return StableHash.of(seed, count)
    }
    func name() -> String {
      let names = (0...(pick() % 2)).map { _ in Self.names[Int(pick() % UInt64(Self.names.count))] }
      return names.joined(separator: pick() % 2 == 0 ? " " : ";")
    }
    func number() -> Double {
      if pick() % 2 == 0 { return Self.numbers[Int(pick() % UInt64(Self.numbers.count))] }
      let any = Double(bitPattern: pick())
      return any.isFinite ? any : 0
    }
    return try (0..<(1 + pick() % 5)).map { _ in
      // The names and numbers that any client may send.
      try Reading(
        device: name(), time: Int64(pick() % 1_780_000_000_000),
        values: [.init(name: name(), value: number())], now: 1_800_000_000_000)
    }
  }

  @Test("Are read back as the same readings, whatever names and numbers they have")
  func roundTrip() throws {
    for seed in UInt64(1)...TestDepth.count(3000, sample: 300) {
      let readings = try Self.readings(seed)
      var text = ExportTable.headRow
      for reading in readings {
        for value in reading.values {
          text += ExportTable.row(
            time: TimestampText.of(reading.time, fraction: .always), device: reading.device,
            name: value.name, value.value)
        }
      }
      let outcome = try TableTests.read(Array(text.utf8))
      #expect(outcome.rejected == [] && outcome.leftOut == [], "\(text)")
      #expect(Sample.all(outcome.readings) == Sample.all(readings), "seed \(seed): \(text)")
    }
  }

  @Test("Have no formulas", arguments: ["=1+1", "+1", "-A1", "@SUM(A1)", "'=1"])
  func formulas(name: String) {
    #expect(ExportTable.row(time: "0", device: name, name: name, -1) == "0,'\(name),'\(name),-1\n")
  }

  @Test("Have one number in a row, and quotes only where a cell needs them")
  func form() {
    let time = TimestampText.of(1_795_246_200_000, fraction: .always)
    let row = ExportTable.row(time: time, device: "a,\"b\"", name: "t", 21)
    #expect(
      ExportTable.headRow + row == """
        time,device,metric,value
        2026-11-21T07:30:00.000Z,"a,""b""\",t,21

        """)
  }
}

@Suite("Exports of a fleet", .realTime, .serialized, .timeLimit(.minutes(5)))
struct ExportTests {
  @Test("What one fleet exports, another one takes, and exports as the same table")
  func roundTrip() async throws {
    try await RigFixture.withFleet(servers: 2, shards: 5, replicas: 2) { rig, directory in
      // One of two names that differ in the encoding of an accent alone is enough here.
      let names = ExportTableTests.names.filter { $0 != "Ku\u{308}che 1" } + ["K\u{FC}che 1"]
      var readings = names.map(\.withPlainSpaces).enumerated().map {
        Reading($0.element, at: 1_700_000_000_000 + Int64($0.offset), [$0.element: -0.0, "n": 0.1])
      }
      // More than one response has.
      readings += (0..<12_000).map {
        Reading("long", at: 1_700_000_000_000 + Int64($0) * 1000, ["n": Double($0) / 7])
      }
      for start in stride(from: 0, to: readings.count, by: 2000) {
        let batch = Array(readings[start..<min(start + 2000, readings.count)])
        #expect(try await rig.client.store(batch).missing.isEmpty)
      }
      let (first, second) = ("\(directory)/first.csv", "\(directory)/second.csv")
      let report = try await RigFixture.perform([
        "export", "--out", first, "--cluster", "\(rig.all[0].api)",
      ])
      #expect(report.output.hasPrefix("12064 numbers of 33 devices written to "))
      #expect(access(first + ".part", F_OK) != 0)
      try await RigFixture.withFleet(servers: 1, shards: 3, replicas: 1, inMotion: 1) { other, _ in
        let server = "\(other.all[0].api)"
        let taken = try await RigFixture.perform(["ingest", first, "--cluster", server])
        #expect(taken.code == .done)
        #expect(taken.output.hasPrefix("12064 readings stored in "), "\(taken.output)")
        _ = try await RigFixture.perform(["export", "--out", second, "--cluster", server])
      }
      #expect(RigFixture.text(of: first) == RigFixture.text(of: second))
      #expect(RigFixture.text(of: first).split(separator: "\n").count == 12_065)
      try await Self.select(in: directory, "\(rig.all[1].api)")
    }
  }

  /// Exports a part of the devices and of the time.
  private static func select(in directory: String, _ server: String) async throws {
    let path = "\(directory)/part.csv"
    func rows(_ words: [String]) async throws -> [Substring] {
      let report = try await RigFixture.perform(
        ["export", "--out", path, "--cluster", server] + words)
      #expect(report.code == .done)
      return RigFixture.text(of: path).split(separator: "\n").dropFirst().map { $0 }
    }
    let window = ["--from", "2023-11-14T22:13:21Z", "--to", "2023-11-14T22:13:24Z"]
    #expect(try await rows(["long"] + window).count == 3)
    #expect(try await rows(["--prefix", "lon"] + window).count == 3)
    #expect(try await rows(["a,b=c", "nan"]).count == 4)
    let none = try await RigFixture.perform([
      "export", "--prefix", "nobody", "--out", path, "--cluster", server,
    ])
    #expect(none.code == .noMatch)
    let failure = await #expect(throws: Failure.self) {
      try await RigFixture.perform(["export", "nan", "nobody", "--out", path, "--cluster", server])
    }
    #expect(failure?.code == .noMatch)
    // The file is that of the last export that was complete.
    #expect(RigFixture.text(of: path).split(separator: "\n").count == 5)
    #expect(access(path + ".part", F_OK) != 0)
  }
}
