import RaftHTTP
import RaftJSON
import RaftServing
import TestPace
import Testing

@testable import sensor_fleet

@Suite("Requests take bounded memory", .realTime, .timeLimit(.minutes(5)))
struct BoundsTests {
  private static func rows(_ text: String) throws -> ReadingBatch {
    try FleetAPI.rows(
      of: HTTPRequest(.post, "/ingest?device=d", body: Array(text.utf8)), shardCount: 1,
      now: 1_800_000_000_000, expiry: .min)
  }

  @Test(
    "Errors are all counted, and few are listed",
    arguments: [("", "x\n", "x"), ("[", "1,", "1]"), ("{}", "\nx", "")])
  func manyErrors(start: String, row: String, end: String) throws {
    let rows = try Self.rows(start + String(repeating: row, count: 2000) + end)
    #expect(rows.rejectedCount == 2001)
    #expect(rows.rejected.map(\.row) == Array(1...1000))
  }

  @Test("Errors do not repeat long input, and rows with too many fields are rejected")
  func longRows() throws {
    let long = String(repeating: "x", count: 10_000)
    let fields = (0...Reading.fieldsMax).map { #""f\#($0)":null"# }.joined(separator: ",")
    for (text, end) in [
      ("d \(long)=\(long)", "is not a number"),
      (#"{"\#(long)":[{"ts":1700000000,"value":1}]}"#, "more than 255 bytes"),
      ("d v=1" + String(repeating: #",t="""#, count: Reading.fieldsMax), "4096 fields"),
      (#"{"values":{"v":1,\#(fields)}}"#, "4096 fields"),
    ] {
      let error = try #require(try Self.rows(text).rejected.first).description
      #expect(error.hasSuffix(end) && error.count < 1000)
    }
  }

  @Test("A scan holds repeated readings once, and returns their last values")
  func repeatedReadings() throws {
    let content = ShardContent(
      batches: (1...100).map { round in
        (0..<50).map { Reading("d", at: $0, ["v": Double(round)]) }
      })
    var scan = SeriesScan(content, of: "d", in: 0..<50, named: nil, pieceLength: 1)
    while try scan.next() != nil { #expect(scan.heldCount <= 50) }
    #expect(try content.samples().map(\.value) == Array(repeating: 100, count: 50))
  }

  @Test("A short list of devices from many blocks is the beginning of the whole one")
  func shortList() throws {
    let content = ShardContent(
      batches: (0..<20).map { (time: Int64) in
        (0..<5).map { (step: Int64) in
          Reading("d\((7 * time + 3 * step) % 23)", at: time, ["v\(time)": 1])
        }
      })
    var list = DeviceList()
    list.limit = 2
    #expect(try content.devices(for: list) == Array(content.devices(for: DeviceList()).prefix(3)))
  }

  @Test("A budget is shared, and free again afterwards")
  func budget() async {
    let budget = Workload.Budget(3)
    #expect(
      await budget.use(2, within: .zero) { await budget.use(2, within: .zero) { 1 } ?? 0 } == 0)
    #expect(await budget.use(3, within: .zero) { 1 } == 1)
  }

  @Test("A request with very many series is stored in parts, and its last correction stays")
  func parts() async throws {
    let values = (0..<64).map { "v\($0)=1" }.joined(separator: ",")
    let text = (0..<520).map { "d\($0) \(values) 1700000000\n" }.joined() + "d0 v0=2 1700000000\n"
    #expect(try Self.rows(text).parts.values.first?.map(\.rows.count) == [512, 9])
    try await RigFixture.withFleet(servers: 1, shards: 2, replicas: 1) { rig, _ in
      let body = text + String(repeating: "x\n", count: 1001)
      let stored = try await rig.send(.post, "/ingest", body)
      #expect(stored.text.hasPrefix(#"{"acknowledged":521,"rejected_count":1001,"#))
      let query = "/query?device=d0&value=v0&from=0&to=2026-01-01"
      #expect(try await rig.send(.get, query).text.hasSuffix(",2.0]]}}"))
      let list = try await rig.send(.get, "/devices?routed=1&prefix=d0&shard=0,1,0,1")
      #expect(try DevicePage(list.body).devices.map(\.device) == ["d0"])
      #expect(try await rig.send(.post, "/join", text).status == .contentTooLarge)
    }
  }
}
