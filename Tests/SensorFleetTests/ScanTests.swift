import Raft
import RaftFiles
import RaftHTTP
import RaftStoreTesting
import SensorFleetModel
import TestPace
import Testing

@testable import sensor_fleet

@Suite("Long series, read in pieces")
struct ScanTests {
  private static func reading(_ time: Int, _ value: Int, of device: String = "d") -> Reading {
    Reading(device, at: Int64(time), ["v": Double(value)])
  }

  /// The first batches as blocks in a file, and the others as records in memory.
  private static func content(_ batches: [[Reading]], inFile count: Int) throws -> ShardContent {
    let files = SimulatedFileSystem()
    try files.createDirectoryDurably("f")
    let payloads = batches.map { SampleBlock(of: $0).bytes }
    let records = payloads[..<count].map { ShardRecord(point: .start, payload: $0) }
    let blocks = try BlockFile.write(records.map { (ShardID(0), 0, $0) }, in: "f", number: 1, files)
    return ShardContent(blocks: blocks, payloads: Array(payloads[count...]))
  }

  @Test(
    "However records overlap, each timestamp comes once, in order, with its last value",
    arguments: 1...TestDepth.count(50, sample: 5) as ClosedRange<UInt64>)
  func overlaps(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    func number(_ range: Range<Int>) -> Int { Int.random(in: range, using: &random) }
    let batches = (0..<30).map { _ in
      let (start, length) = (number(0..<200), number(1..<60))
      return (0..<number(1..<20)).map { _ in
        Self.reading(
          start + number(0..<length), number(0..<1000), of: number(0..<3) > 0 ? "d" : "e")
      }
    }
    let times = Int64(number(0..<100))..<Int64(number(100..<300))
    var expected: [Int64: Double] = [:]
    for reading in batches.joined() where reading.device == "d" && times.contains(reading.time) {
      expected[reading.time] = reading.values[0].value
    }
    let content = try Self.content(batches, inFile: number(0..<31))
    let found = try content.pieces(in: times, length: number(1..<20)).joined()
    #expect(found.map(\.time) == expected.keys.sorted())
    #expect(found.allSatisfy { expected[$0.time] == $0.value })
  }

  @Test("Pieces stay short, also beside a device whose clock stands still")
  func shortPieces() throws {
    let batches = (1...50).map { batch in
      (0..<10).map { Self.reading(10 * batch + $0, 1) } + [Self.reading(0, 1, of: "stuck")]
    }
    let pieces = try Self.content(batches, inFile: 50).pieces(in: 0..<1000, length: 20)
    #expect(pieces.map(\.count) == Array(repeating: 20, count: 25))
  }

  @Test("Aggregates span pieces; a limit, or a response that is too long, ends the reading")
  func responses() throws {
    let content = ShardContent(
      batches: (0..<30).map { batch in (0..<1000).map { Self.reading(1000 * batch + $0, batch) } })
    func query(_ text: String) throws -> SeriesQuery {
      try SeriesQuery(HTTPRequest(.get, "/query?device=d&from=0&to=30000" + text))
    }
    let means = try #require(
      try SeriesResponse(to: query("&aggregate=mean&every=20000"), from: content))
    #expect(String(decoding: means.json, as: UTF8.self).hasSuffix("[[0,9.5],[20000,24.5]]}}"))
    #expect(try #require(try SeriesResponse(to: query("&limit=5"), from: content)).count < 10_000)
    guard case .tooLong = try QueryOutcome(query(""), from: content, bytesMax: 100_000) else {
      Issue.record("the response is too long")
      return
    }
  }
}
