import RaftCommandLine
import RaftHTTP
import RaftServing
import TestPace
import Testing

@testable import sensor_fleet

@Suite("Clients of InfluxDB", .realTime, .timeLimit(.minutes(5)))
struct InfluxTests {
  /// The line `z v=1i 1700000000000000000` in gzip.
  private static let line: [UInt8] = [
    31, 139, 8, 0, 0, 0, 0, 0, 2, 3, 171, 82, 40, 179, 53, 204, 84, 48, 52, 55, 64, 7, 92, 0, 129,
    138, 196, 136, 27, 0, 0, 0,
  ]

  /// The target, the body, and the status with the beginning of the response.
  private static let writes: [(String, String, String)] = [
    ("/write?db=x", "a n=1 1700000000000000000", "204 "), ("/write", "a early=1 5000000", "204 "),
    ("/write?precision=u", "a u=1 1700000000000000", "204 "),
    ("/write?precision=m", "a m=1 28333333", "204 "),
    ("/write?precision=h", "a h=1 472222", "204 "),
    ("/api/v2/write?bucket=x&precision=s", "a s=1,t=\"x\" 1700000000", "204 "),
    ("/write", "", "204 "),
    ("/write", "[w] " + (0..<70).map { "v\($0)=1" }.joined(separator: ","), "204 "),
    (
      "/write", "b v=1\nb v=x",
      #"400 {"error":"partial write: line 2, v: 'x' is not a number dropped=1"}"#
    ),
    ("/api/v2/write", "b", #"400 {"code":"invalid","message":"unable to parse: line 1"#),
    ("/api/v2/write?precision=d", "b v=1", #"400 {"code":"invalid""#),
    ("/query?q=CREATE+DATABASE+x", "", #"200 {"results":[{"statement_id":0}]}"#),
    ("/query", "q=DROP+DATABASE+x", #"400 {"error":"InfluxQL is not supported"#),
  ]

  @Test("Writes have their precisions, statuses and errors, also in gzip")
  func writes() async throws {
    try await RigFixture.withFleet(servers: 1, shards: 2, replicas: 1, inMotion: 1) { rig, _ in
      let server = rig.all[0]
      for (target, body, expected) in Self.writes {
        let response = try await rig.send(.post, target, body, to: server)
        #expect("\(response.status.code) \(response.text)".hasPrefix(expected), "\(target)")
      }
      let stored = try await rig.client.ask(.get, "/query?device=a&from=0&to=2026-01-01").text
      #expect(
        stored == #"{"device":"a","values":{"early":[[5,1.0]],"h":[[1699999200000,1.0]],"#
          + #""m":[[1699999980000,1.0]],"n":[[1700000000000,1.0]],"s":[[1700000000000,1.0]],"#
          + #""u":[[1700000000000,1.0]]}}"#)
      let ping = try await rig.send(.get, "/ping", to: server)
      #expect(ping.status == .noContent && ping.headers["X-Influxdb-Version"] != nil)
      let bodies: [(String, [UInt8], Int)] = [
        ("/write", Self.line, 204), ("/write", Self.line + Self.line, 204),
        ("/write", Self.line.dropLast(), 400), ("/ingest", Self.line, 415),
        ("/api/v2/write", Self.zeros, 413),
      ]
      for (target, body, status) in bodies {
        let request = HTTPRequest(.post, target, headers: ["Content-Encoding": "gzip"], body: body)
        let response = try await rig.http.send(
          request, to: server.api, within: .generous)
        #expect(response.status.code == status, "\(response.text)")
      }
    }
  }

  @Test("All servers accept the first database that gets a reading, and no other")
  func oneDatabase() async throws {
    try await RigFixture.withFleet(servers: 2, shards: 2, replicas: 1, inMotion: 1) { rig, _ in
      let empty: HTTPResponse = try await rig.send(.post, "/write?db=probe")
      #expect(empty.status == .noContent)
      let accepted: [String] = [
        "/write?db=plant", "/write?db=plant&rp=autogen", "/api/v2/write?bucket=plant/", "/write",
      ]
      let rejected: [String] = [
        "/write?db=test", "/write?db=plant&rp=week", "/api/v2/write?bucket=test",
      ]
      for target in accepted + rejected {
        for server in rig.all.reversed() {
          let isAccepted: Bool = accepted.contains(target)
          let line: String = "a v=\(isAccepted ? 1 : 2) 1700000000000000000"
          let response: HTTPResponse = try await rig.send(.post, target, line, to: server)
          #expect(response.status == (isAccepted ? .noContent : .notFound), "\(target)")
          #expect(isAccepted || response.text.contains("this one's is 'plant'"))
        }
      }
      let stored: String = try await rig.client.ask(.get, "/query?device=a&from=0&to=2026-01-01")
        .text
      #expect(stored == #"{"device":"a","values":{"v":[[1700000000000,1.0]]}}"#)
    }
  }

  /// The beginning of over 4 MiB of zeros in gzip: with its dynamic codes, 2 bits stand for 258.
  private static let zeros: [UInt8] =
    [31, 139, 8, 0, 0, 0, 0, 0, 2, 3, 236, 193, 1, 1, 0, 0, 0, 128, 144, 254, 175, 238, 8, 10]
    + Array(repeating: 0, count: 4200)

  @Test(
    "A token is found wherever clients put it",
    arguments: [
      ("/api/v2/write", "Token s3", 0), ("/api/v2/write", "Bearer s3", 0),
      ("/write", "Token me:s3", 0),
      ("/write", "Basic bWU6czM=", 0), ("/write?u=me&p=s3", "Basic cm9vdDpyb290", 0),
      ("/ping", "", 0),
      ("/write", "Token r3", 403), ("/write?p=s", "", 401), ("/api/v2/write", "Basic !", 401),
      ("/write", "", 401), ("/ingest", "Token s3", 401),
    ])
  func tokens(target: String, field: String, status: Int) throws {
    let directory = try TemporaryDirectory(prefix: "sensor-fleet-tests-")
    defer { directory.remove() }
    #expect(Output.write("write token s3\nread token r3\n", toFile: "\(directory.path)/access"))
    let access = try AccessControl(file: "\(directory.path)/access") { _ in }
    let request = HTTPRequest(.post, target, headers: ["Authorization": field])
    guard case .reject(let response) = FleetAPI.authorize(request, by: access) else {
      #expect(status == 0)
      return
    }
    #expect(response.status.code == status)
    #expect(response.text.hasPrefix("{") == (target != "/ingest"))
  }
}
