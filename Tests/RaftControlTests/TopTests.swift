import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftJSON
import RaftServing
import TestPace
import TestServers
import Testing

@testable import RaftService
@testable import raftctl

/// An application whose calls block their threads until the test releases them.
private struct Gate: ReplicatedState {
  struct Wait: ReplicatedOperation {
    var secret: String

    func apply(to gate: inout Gate, in step: Step<Gate>) { Gate.wait(for: self.secret) }
  }

  struct Watch: ReplicatedQuery {
    var secret: String

    func run(on gate: Gate) -> Int {
      Gate.wait(for: self.secret)
      return 1
    }
  }

  static let operations: Operations<Gate> = ["wait": Wait.self, "watch": Watch.self]
  private static let released = Monitor<Set<String>>([""])

  static func release(_ secret: String) {
    Self.released.withLock { _ = $0.insert(secret) }
    Self.released.wake()
  }

  private static func wait(for secret: String) {
    _ = Self.released.wait { $0.contains(secret) ? true : nil }
  }
}

@Suite("raftctl top, and calls that are stuck", .realTime, .timeLimit(.minutes(5)))
struct TopTests {
  private static let limit: Duration = .generous
  private static let group: String = "a\u{202E}b"

  private static func withHost(
    _ body: (RaftHost<Gate>, _ address: String, _ lines: Guarded<[String]>) async throws -> Void
  ) async throws {
    let lines = Guarded<[String]>([])
    try await LoopbackCluster<RaftHost<Gate>>.run(addresses: 1) { cluster in
      let hosts: [RaftHost<Gate>] = try await cluster.startHosts { _ in
        Gate()
      } configure: {
        $0.server.allowsOperators = true
        $0.server.slowCallThreshold = .milliseconds(200)
        $0.server.logger = NodeLogger { record in lines.withLock { $0.append("\(record)") } }
      }
      try await hosts[0].createGroup(Self.group, within: Self.limit)
      try await body(hosts[0], cluster.addresses[0], lines)
    }
  }

  private static func wait(until isReached: () async throws -> Bool) async throws {
    let deadline: ContinuousClock.Instant = .now + Self.limit
    while try await !isReached() {
      try #require(ContinuousClock.now < deadline)
      _ = await Promise<Void>().value(within: .milliseconds(20))
    }
  }

  private static func page(_ path: String, at address: String) async throws -> String {
    try await HTTPClient.with(HTTPClient.Configuration()) { http in
      let response: HTTPResponse = try await http.send(
        HTTPRequest(.get, path), to: SocketAddress(parsing: address), within: Self.limit)
      return String(decoding: response.body, as: UTF8.self)
    }
  }

  @Test("A running query is in the list and in the status, and then in the figures")
  func runningQuery() async throws {
    try await Self.withHost { host, address, _ in
      let replica: RaftServer<Gate> = try await host.group(Self.group, within: Self.limit)
      defer { Gate.release("query-secret") }
      let read = Task(executorPreference: TaskThreads.work) {
        try await replica.read(Gate.Watch(secret: "query-secret"), within: Self.limit)
      }
      let table: Report = try await OperatorTests.repeating("top", address) {
        $0.output.contains("still running")
      }
      let words: [Substring] = table.output.split(separator: "\n")[1].split(separator: " ")
      #expect(words.prefix(4) == ["watch", "query", #"a\u{202E}b"#, "1"] && table.code == .done)
      let status: String = try await OperatorTests.run("status", address).output
      #expect(status.contains(#"the query 'watch' in the group 'a\u{202E}b' has been running for"#))

      Gate.release("query-secret")
      _ = try await read.value
      let output: String = try await OperatorTests.run(
        "top", address, "--total", "--format", "json"
      )
      .output
      let json = try JSON(parsing: output)
      #expect(json["slow_calls"]?[0]?["running"] == false && json["errors"] == [])
      #expect(json["calls"]?[0]?["name"] == "watch" && json["calls"]?[0]?["slow"] == 1)
      #expect(json["groups"]?[0]?["name"] == .string(Self.group))
      #expect(!(output + status + table.output).contains("secret"))
    }
  }

  @Test("An operation that blocks the event loop is in the log and at the probe port")
  func blockedLoop() async throws {
    try await Self.withHost { host, _, lines in
      let probes: String = try await host.serveProbesAndMetrics(at: "127.0.0.1:0")
      let replica: RaftServer<Gate> = try await host.group(Self.group, within: Self.limit)
      defer { Gate.release("loop-secret") }
      let write = Task {
        try await replica.write(Gate.Wait(secret: "loop-secret"), within: Self.limit)
      }
      try await Self.wait {
        lines.withLock { $0 }.contains { $0.hasPrefix("operation is still running duration=") }
      }
      // A node decides by its timing where it applies an entry, so the test occupies the loop itself too.
      Task(executorPreference: host.executor) {
        _ = Gate.Watch(secret: "loop-secret").run(on: Gate())
      }
      try await Self.wait {
        try await Self.page("/readyz", at: probes).hasPrefix("the operation 'wait' in the group")
      }
      let metrics: String = try await Self.page("/metrics", at: probes)
      #expect(metrics.contains(#"raft_call_running_seconds{kind="operation",name="wait"} "#))
      #expect(metrics.contains("\nraft_ready 0\n"))

      Gate.release("loop-secret")
      try await write.value
      #expect(lines.withLock { $0 }.contains { $0.hasPrefix("operation was slow") })
      #expect(!lines.withLock { $0 }.joined().contains("secret"))
      try await Self.wait { try await Self.page("/readyz", at: probes) == "ok\n" }
    }
  }

  @Test("The figures of all members are added, and a missing one is named")
  func severalServers() async throws {
    try await OperatorTests.with(servers: 3) { servers, addresses, _ in
      for server in servers { _ = try await server.read(within: Self.limit) { $0.value } }
      let table: Report = try await OperatorTests.repeating("top", addresses[1], "--total") {
        $0.code == .done && $0.output.contains("from nodes 1,2,3")
      }
      let row: Substring? = table.output.split(separator: "\n").last { $0.hasPrefix("(closure)") }
      #expect(row?.split(separator: " ").prefix(4) == ["(closure)", "query", "3", "0"])
      #expect(!table.output.contains("GROUP"))
      await servers[2].shutdown()
      let rest: Report = try await OperatorTests.repeating("top", addresses[0]) {
        $0.output.contains("\(addresses[2]) is unreachable")
      }
      #expect(rest.code == .failed && rest.output.contains("from nodes 1,2"))
    }
  }

  @Test("A server that is silent may be blocked, unlike one that is down")
  func silentServer() {
    func tables(_ errors: String...) -> String {
      CallSummaryText(
        summary: CallSummary([]), nodes: [1], errors: errors, period: .recent, limit: 1
      ).tables
    }
    let silent: String = tables("b:1: \(TransportError.timedOut)")
    #expect(silent.contains("from node 1; no call was slow there\n"))
    #expect(silent.hasSuffix("look for 'is still running' in its log\n"))
    #expect(!tables("b:1 is unreachable").contains("is still running"))
  }

  @Test("A server without the call is named as an older release")
  func olderRelease() async {
    let client = OperatorClient(of: "a:1", timeout: .seconds(1)) {
      name, _, _ throws(TransportError) in
      throw .unsupported(name)
    }
    let error = await #expect(throws: ClusterError.self) {
      try await client.callReport(of: .recent, groupCountMax: 1)
    }
    #expect(error?.message.hasPrefix("a:1 runs release 0.6.0 or earlier") == true)
  }

  @Test(
    "Times have a unit, whatever a server sends",
    arguments: [
      (0, "0.0us"), (0.000_012_34, "12.3us"), (0.2504, "250ms"), (10.26, "10.3s"), (-1, "0.0us"),
      (.nan, "0.0us"), (.infinity, "100000000000000000s"),
    ] as [(Double, String)])
  func times(seconds: Double, text: String) {
    #expect(CallSummaryText.text(seconds: seconds) == text)
  }
}
