import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftStoreTesting
import SensorFleetModel
import Testing

@testable import sensor_fleet

@Suite("Queries about a device")
struct QueryTests {
  /// Ten values of one device from 0 on, at 1000 and every 100 after.
  private static func content() -> ShardContent {
    let readings = (0..<10).map { number in
      Reading("a", at: Int64(1000 + 100 * number), ["n": Double(number), "m": 1])
    }
    // Stored twice, as after an unknown outcome.
    return ShardContent(batches: [readings, readings])
  }

  private static func query(_ text: String) throws(FieldError) -> SeriesQuery {
    try SeriesQuery(HTTPRequest(.get, "/query?" + text))
  }

  @Test(
    "A window has its first time and not its last; aggregates put its parts together",
    arguments: [
      ("from=1100&to=1300", "[[1100,1.0],[1200,2.0]]"),
      ("from=0&to=1100", "[[1000,0.0]]"),
      ("from=5000&to=6000", nil),
      ("from=1000&to=2000&aggregate=count", "[[1000,10.0]]"),
      ("from=1000&to=2000&aggregate=sum", "[[1000,45.0]]"),
      ("from=1000&to=2000&aggregate=mean", "[[1000,4.5]]"),
      ("from=1000&to=2000&aggregate=min", "[[1000,0.0]]"),
      ("from=1000&to=2000&aggregate=max", "[[1000,9.0]]"),
      ("from=1000&to=2000&aggregate=last", "[[1000,9.0]]"),
      ("from=900&to=2000&aggregate=sum&every=500", "[[900,6.0],[1400,30.0],[1900,9.0]]"),
    ] as [(String, String?)])
  func windows(window: String, samples: String?) throws {
    let query = try Self.query("device=a&value=n&\(window)")
    let root = try JSONDocument(#require(try query.response(from: Self.content()))).root
    let found = try root["values"].optional("n")?.fragment.bytes
    #expect(found.map { String(decoding: $0, as: UTF8.self) } == samples)
    #expect(try root["values"].optional("m") == nil || query.name == nil)
  }

  @Test("Without a name all values are returned")
  func allValues() throws {
    let query = try Self.query("device=a&from=1000&to=1100")
    let response = try #require(try query.response(from: Self.content()))
    #expect(
      String(decoding: response, as: UTF8.self)
        == #"{"device":"a","values":{"m":[[1000,1.0]],"n":[[1000,0.0]]}}"#)
  }

  @Test(
    "With a limit, all values end at one time, with which the next response begins",
    arguments: [
      (1, "", 4), (2, "", 2), (3, "", 2), (4, "", 1), (2, "&aggregate=sum&every=200", 2),
      (1, "&aggregate=max", 1),
    ])
  func pieces(limit: Int, more: String, count: Int) throws {
    let readings = [(0, "a"), (100, "a"), (200, "b"), (300, "a"), (300, "b"), (400, "a")].map {
      Reading("d", at: $0.0, [$0.1: Double($0.0)])
    }
    let content = ShardContent(batches: [readings])
    func samples(_ query: String) throws -> (samples: Set<String>, next: Int64?) {
      let root = try JSONDocument(#require(try Self.query(query).response(from: content))).root
      var samples: Set<String> = []
      for (name, list) in try root["values"].members() {
        var length = 0
        for sample in try list.elements() {
          samples.insert("\(name) \(String(decoding: sample.fragment.bytes, as: UTF8.self))")
          length += 1
        }
        #expect((1...limit).contains(length) || !query.contains("limit"))
      }
      return (samples, try root.optional("next")?.int64())
    }
    let all = try samples("device=d&to=500&from=0" + more)
    #expect(all.next == nil)
    var found: Set<String> = []
    var (from, pieces): (Int64?, Int) = (0, 0)
    while let start = from {
      let piece = try samples("device=d&to=500&limit=\(limit)&from=\(start)" + more)
      #expect(found.isDisjoint(with: piece.samples))
      found.formUnion(piece.samples)
      #expect(piece.next ?? .max > start)
      (from, pieces) = (piece.next, pieces + 1)
    }
    #expect(found == all.samples)
    #expect(pieces == count)
  }

  @Test("The pieces of a long window are those of a short one, also with gaps of years")
  func longWindows() throws {
    let hour: Int64 = 3_600_000
    let times = (0..<40).map { $0 * hour / 7 + ($0 / 10) * 20_000 * hour }
    let readings = times.map { time in
      Reading(
        device: "d", time: time,
        values: [.init(name: time % 2 == 0 ? "a" : "b", value: 1), .init(name: "c", value: 1)])
    }
    let content = ShardContent(batches: [readings])
    // The first time of a zone in the east lies before 1970.
    for start in ["0", "1970-01-01T00:00:00%2B05:00"] {
      var from = start
      var found: [Int64] = []
      while !from.isEmpty {
        let query = try Self.query("device=d&time-unit=ms&from=\(from)&to=\(Int64.max)&limit=3")
        let root = try JSONDocument(#require(try query.response(from: content))).root
        for sample in try root["values"]["c"].elements() { found.append(try sample[0].int64()) }
        from = try root.optional("next").map { "\(try $0.int64())" } ?? ""
      }
      #expect(found == times)
    }
  }

  @Test(
    "An invalid query is rejected with what it lacks",
    arguments: [
      ("from=1&to=2", "device"), ("device=a&to=2", "from"), ("device=a&from=1", "to"),
      ("device=a&from=2&to=2", "to"), ("device=a&from=x&to=2", "from"),
      ("device=a&from=1&to=2&aggregate=average", "aggregate"),
      ("device=a&from=1&to=2&aggregate=sum&every=0", "every"),
      ("device=a&from=1&to=2&every=1", "every"), ("device=a&from=1&to=2&limit=0", "limit"),
      ("device=a&from=0&to=9000000&aggregate=sum&every=1", "every"),
    ])
  func rejections(text: String, field: String) {
    let error = #expect(throws: FieldError.self) { try Self.query(text) }
    #expect(error?.field == field)
  }

  @Test(
    "Bounds are written as in tables, also with a plus that was not encoded",
    arguments: [
      "from=2026-11-21T07:30:00Z&to=2026-11-21T08:30:00Z",
      "from=2026-11-21%2007:30&to=21%20Nov%202026%2008:30", "from=1795246200&to=1795249800000",
      "from=2026-11-21T08:30:00+01:00&to=2026-11-21T09:30%2B01:00",
      "from=21.11.2026+08:30&to=21.11.2026+09:30&time-zone=%2B01:00",
    ])
  func bounds(text: String) throws {
    let query = try Self.query("device=K%C3%BCche+1%C2%A0&\(text)")
    #expect(query.device == "K\u{FC}che 1")
    #expect(query.from == 1_795_246_200_000)
    #expect(query.end == 1_795_249_800_000)
  }

  @Test("A query from the command line arrives as it was meant")
  func commandLine() throws {
    let words = [
      "query", "K\u{FC}che & 1=\u{1F525}", "--from", "2026-11-21 08:30", "--to", "2000000000",
      "--time-zone", "+01:00", "--value", "a+b%",
    ]
    guard case .query(let subcommand) = try Invocation(words) else {
      Issue.record("not understood as a query")
      return
    }
    let query = try SeriesQuery(HTTPRequest(.get, subcommand.target))
    #expect(query.device == words[1])
    #expect(query.from == 1_795_246_200_000)
    #expect(query.end == 2_000_000_000_000)
    #expect(query.name == "a+b%")
  }
}

extension SeriesQuery {
  fileprivate func response(from content: ShardContent) throws -> [UInt8]? {
    try SeriesResponse(to: self, from: content)?.json
  }
}
