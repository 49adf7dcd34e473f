import RaftCommandLine
import RaftHTTP
import TestPace
import Testing

@testable import sensor_fleet

@Suite("Readings in one millisecond", .realTime)
struct CollisionTests {
  private static func rows(_ target: String, _ text: String) throws -> ReadingBatch {
    let body: [UInt8] = Array(text.replacing("$", with: "1700000000").utf8)
    return try FleetAPI.rows(
      of: HTTPRequest(.post, target, body: body), shardCount: 1, now: 1_800_000_000_000,
      expiry: .min)
  }

  @Test(
    "A request's row is rejected if it would overwrite a value of another time, or of none",
    arguments: [
      ("/write", "a v=1 $000100000\na v=2 $000200000", [2]),
      ("/write", "a v=1 $000000000\nb v=1 $000000000\na v=2 $000000001\na v=3 $001000000", [3]),
      ("/write", "a v=1 $000600000\na v=2 $001000000\na v=3 $001400000", [2, 3]),
      ("/write", "a,x=1,y=2 v=1i $000100000\na,y=2,x=1 u=1,v=2i $000200000", [2]),
      ("/write", "a v=1 $000100000\na v=1 $000200000\na v=2 $000200000", [3]),
      ("/write", "a v=1\na v=2", [2]),
      ("/api/v2/write?precision=us", "a v=1 $000100\na v=2 $000200", [2]),
      ("/ingest", "a v=1 $.0001\na v=2 $.0002", [2]),
      ("/ingest", "a v=1 $000.25\na v=2 $000.75", [2]),
      ("/ingest", "a v=1 2026-01-01T00:00:00.0001Z\na v=2 2026-01-01T00:00:00.0002Z", [2]),
      ("/ingest?time-unit=excel", "a v=1 46000.500000001\na v=2 46000.500000002", [2]),
      ("/ingest?device=a", #"[{"ts":$000100,"v":1},{"ts":$000200,"v":2}]"#, [2]),
      ("/ingest?device=a", #"{"v":[{"ts":$.0001,"value":1},{"ts":$.0002,"value":2}]}"#, [2]),
      ("/ingest?device=a", #"{"values":{"v":1}}\#n{"values":{"v":2}}"#, [2]),
    ] as [(String, String, [Int])])
  func rejected(target: String, text: String, expected: [Int]) throws {
    let rows: ReadingBatch = try Self.rows(target, text)
    #expect(rows.rejected.map(\.row) == expected)
    #expect(rows.rejected.allSatisfy { $0.field == "v" && $0.problem.contains("overwrite") })
    #expect(Set(rows.parts.values.joined().flatMap(\.rows)).isDisjoint(with: expected))
  }

  @Test(
    "Corrections, repetitions and other series are stored",
    arguments: [
      ("/write", "a v=1 $000100000\na v=2 $000100000"),
      ("/write", "a v=1 $000100000\na v=1 $000200000"),
      ("/write", "a v=1 $000100000\na u=2 $000200000\nb v=3 $000300000"),
      ("/write", "a v=1 $000400000\na v=2 $000500000"),
      ("/write", "a v=1\na u=2\na v=1"),
      ("/ingest", "a v=1 $\na v=2 $000"),
      ("/ingest", "a v=1 $.0001\na v=2 $000100\na v=3 2023-11-14T22:13:20.0001Z"),
    ])
  func stored(target: String, text: String) throws {
    let rows: ReadingBatch = try Self.rows(target, text)
    #expect(rows.rejected == [])
    #expect(rows.parts.values.joined().flatMap(\.rows).count == text.split(separator: "\n").count)
  }

  @Test("Rows collide also if a full table of other series lies between them")
  func farApart() throws {
    let others: String = (0..<ReadingBatch.seriesMax / 64).map { device in
      "d\(device) " + (0..<64).map { "v\($0)=1" }.joined(separator: ",") + " $000000000\n"
    }.joined()
    let rows: ReadingBatch = try Self.rows(
      "/write", "a v=1 $000000000\n" + others + "a v=2 $000000001")
    #expect(rows.rejected.map(\.row) == [ReadingBatch.seriesMax / 64 + 2])
  }

  @Test(
    "A file that loses a value to another time fails, and names the cause",
    arguments: [
      "device,time,v\na,1700000000.0001,1\nb,1700000000,1\na,1700000000.0002,2\n",
      #"{"device":"a","values":{"v":1}}\#n{"device":"a","values":{"v":2}}"#,
    ])
  func files(text: String) async throws {
    let directory: TemporaryDirectory = try TemporaryDirectory(prefix: "sensor-fleet-tests-")
    defer { directory.remove() }
    let path: String = "\(directory.path)/readings"
    #expect(Output.write(text, toFile: path))
    let report: Report = try await RigFixture.perform(["ingest", path, "--dry-run"])
    #expect(report.code == .noMatch)
    #expect(report.output.contains("times are stored in milliseconds"), "\(report.output)")
  }
}
