import RaftCommandLine
import RaftPlatform
import TestPace
import Testing

@testable import sensor_fleet

@Suite("The readings of the benchmark")
struct NumberedReadingsTests {
  @Test("A reading has the same line in any request")
  func lines() {
    let all = NumberedReadings.lines(0..<1000)
    #expect(all == NumberedReadings.lines(0..<400) + NumberedReadings.lines(400..<1000))
    let line = String(decoding: NumberedReadings.lines([205]), as: UTF8.self)
    #expect(line == "device-5 temperature=24.12,battery=2.82 1700002802000\n")
  }

  @Test("Both parsers of lines take all of them, and read the same")
  func parsers() {
    let numbers = Array(0..<2000) + Array(999_999_800..<1_000_000_000)
    let text = NumberedReadings.lines(numbers)
    var times = TimestampReader()
    times.unit = .ms
    let now = WallClock.now
    let quick = FastLineParser.parse(text, now: now, times)
    let careful = ReadingBatch(
      LineProtocol.parse(String(decoding: text, as: UTF8.self), now: now, times))
    for batch in [quick, careful] {
      #expect(batch.rejected.isEmpty && batch.leftOut.isEmpty)
      #expect(batch.rows.count == numbers.count)
      #expect(batch.table.count == 2 * numbers.count)
    }
    let devices = Array(0..<NumberedReadings.devices)
    #expect(
      SampleBlock(quick.table, devices: devices).bytes
        == SampleBlock(careful.table, devices: devices).bytes)
  }
}

@Suite("sensor-fleet bench as a process", .realTime, .timeLimit(.minutes(5)))
struct BenchProgramTests {
  @Test("With a number of readings, it stores them and counts them all")
  func readings() async throws {
    let count = "\(TestDepth.count(20_000, sample: 4000))"
    let words = [
      "bench", "--readings", count, "--servers", "2", "--shards", "2", "--clients", "2",
    ]
    let (ending, output, errors) = try await RigFixture.run(
      words, or: SIGTERM)
    #expect(ending == .exited(0), "\(output)\n\(errors)")
    let last = output.split(separator: "\n").last?.split(separator: " ")
    #expect(last == ["counted", count[...]], "\(output)")
  }
}
