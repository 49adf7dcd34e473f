import RaftCommandLine
import RaftSockets
import Testing

@testable import raft_bench

@Suite("What clients of real servers send and see")
struct ClusterLoadTests {
  private static let view = ResponseView(success: Array(#"{"Ok":"#.utf8))

  private static func judge(_ text: String, least: Int = 0) -> ResponseView.Verdict {
    Array(text.utf8).withUnsafeBytes { Self.view.judge($0, least: least) }
  }

  private static let whole = [
    "HTTP/1.1 200 OK\r\nDate: now\r\ncontent-length:  10\r\n\r\n{\"Ok\":123}",
    "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n6\r\n{\"Ok\":\r\n4\r\n123}\r\n0\r\n\r\n",
  ]

  @Test("A response is good once it is all there, and not before", arguments: Self.whole)
  func cuts(_ response: String) {
    for count in 0..<response.utf8.count {
      #expect(
        Self.judge(String(decoding: response.utf8.prefix(count), as: UTF8.self)) == .unfinished)
    }
    #expect(Self.judge(response) == .good)
  }

  @Test(
    "Errors are noticed",
    arguments: [
      "HTTP/1.1 200 OK\r\nContent-Length: 11\r\n\r\n{\"Err\":123}",
      "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 10\r\n\r\n{\"Ok\":123}",
      "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n",
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n7\r\n{\"Err\":\r\n2\r\n1}\r\n0\r\n\r\n",
    ])
  func errors(_ response: String) {
    #expect(Self.judge(response) == .bad)
  }

  @Test("The rejection of a busy server is no error")
  func rejections() {
    let body = #"{"Err":{"Overloaded":{"message":"m"}}}"#
    let rest = "Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
    #expect(Self.judge("HTTP/1.1 503 Service Unavailable\r\n\(rest)") == .rejected)
    #expect(Self.judge("HTTP/1.1 200 OK\r\n\(rest)") == .bad)
  }

  /// Clients that sent requests for a second.
  private static func row(
    _ operations: Int, rejections: Int = 0, errors: Int = 0
  ) -> OverloadReport.Row {
    var outcome = ClientLoad.Outcome(
      operations: operations, errors: errors, nanoseconds: 1_000_000_000)
    outcome.rejections = rejections
    return .init(name: "clients", clients: 1, outcome: outcome)
  }

  @Test(
    "Overload is borne well if most writes succeed, then and later, and others are rejected properly",
    arguments: [
      (Self.row(81, rejections: 900), Self.row(100), true), (Self.row(79), Self.row(100), false),
      (Self.row(100, errors: 1), Self.row(100), false), (Self.row(100), Self.row(79), false),
      (Self.row(100), Self.row(100, rejections: 1), false),
    ])
  func overload(
    _ overload: OverloadReport.Row, _ afterwards: OverloadReport.Row, isGood: Bool
  ) {
    let report = OverloadReport(
      best: Self.row(100), overload: overload, reader: Self.row(1),
      writer: Self.row(1, rejections: 5), afterwards: afterwards, hasSameLeader: true,
      peakMemory: 1 << 20)
    #expect(report.complaints.isEmpty == isGood)
  }

  @Test("A read that finds nothing is an error", arguments: Self.whole)
  func missingValues(_ response: String) {
    #expect(Self.judge(response, least: 10) == .good)
    #expect(Self.judge(response, least: 100) == .bad)
  }

  @Test(
    "A request's length is that of its body, and each key has its own", arguments: [0, 1, 2, 256])
  func requests(_ valueBytes: Int) throws {
    let server = SocketAddress.loopback(port: 1)
    for system in ServerSystem.allCases {
      for var request in [
        RequestBytes.write(valueBytes, to: server, of: system),
        RequestBytes.write(valueBytes, to: server, of: system, session: 7),
        RequestBytes.read(from: server, of: system),
      ] {
        var seen: Set<[UInt8]> = []
        for key in [0, 1, 63, 64, 4095, 4096, 99_999_999] {
          request.setKey(key)
          seen.insert(request.bytes)
        }
        #expect(seen.count == 7)
        let text = String(decoding: request.bytes, as: UTF8.self)
        let parts = text.split(separator: "\r\n\r\n")
        #expect(parts.count == 2)
        #expect(parts[0].hasSuffix("\r\nContent-Length: \(parts[1].utf8.count)"))
      }
    }
  }

  @Test("Each write of a session has the next number, and earlier ones are settled")
  func sessions() throws {
    var request = RequestBytes.write(
      3, to: .loopback(port: 1), of: .sessions, session: 12)
    request.setSerial(41)
    let text = String(decoding: request.bytes, as: UTF8.self)
    #expect(
      text.hasSuffix(
        #"{"Once":{"session":12,"serial":1000000041,"settled":1000000041,"#
          + #""command":{"Set":{"key":"AAAAAAAA","value":"xxx"}}}}"#))
  }

  @Test("A report has the middle of each figure, system by system")
  func medians() throws {
    let arguments = try Arguments(["--clients", "8"], for: "cluster", .cluster)
    var options = try ClusterOptions(#require(arguments))
    options.rounds = 3
    var report = ClusterReport(options: options, systems: [.raftKV])
    for operations in [300, 100, 200] {
      let outcome = Self.row(operations).outcome
      report.add(outcome, processorTime: 6_000_000, of: .raftKV, clients: 8)
    }
    #expect(report.json.contains(#""clients":8,"operationsPerSecond":200.0,"#))
    #expect(report.json.contains(#""cpuMicroseconds":30.0,"#))
  }
}
