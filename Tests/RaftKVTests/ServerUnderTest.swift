import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftJSON
import RaftServing
import TestPace
import Testing

@testable import raft_kv

/// A server in this process, on free ports, with its data in memory unless it is given a directory.
struct ServerUnderTest: Sendable {
  let announcement: Announcement
  let http: HTTPClient
  private let stop: Promise<ExitCode>

  var id: NodeID { self.announcement.member.id }
  var api: SocketAddress { self.announcement.apiAddress }

  /// A new client that knows only this server.
  func client() -> KVClient { KVClient([self.api], http: self.http, timeout: .ample) }

  /// Sends a request to the API; a body makes it a POST.
  func ask(_ path: String, _ body: String? = nil, headers: HTTPHeaders = [:]) async throws
    -> HTTPResponse
  {
    let request = HTTPRequest(
      body == nil ? .get : .post, path, headers: headers, body: Array((body ?? "").utf8))
    return try await self.http.send(request, to: self.api, within: .generous)
  }

  /// The text of a response that must have status 200.
  func text(_ path: String, _ body: String? = nil) async throws -> String {
    let response = try await self.ask(path, body)
    #expect(response.status == .ok)
    return response.text
  }

  /// Asks until the response contains the text, or a timeout; returns the last response.
  func await(_ part: String, in path: String, _ body: String? = nil) async throws -> String {
    var text = ""
    _ = try await Program.await {
      text = try await self.text(path, body)
      return text.contains(part)
    }
    return text
  }

  /// Asks until the response does not contain the text any more, or a timeout.
  func await(noMore part: String, in path: String) async throws {
    _ = try await Program.await { try await !self.text(path).contains(part) }
  }

  /// Ends the server before its time.
  func end() {
    self.stop.fulfill(.done)
  }

  /// Runs servers with these ids while the body runs.
  ///
  /// No timeout changes their leader, unless the test calls `noticeSilence`.
  static func with(
    _ ids: [NodeID], witnesses: [NodeID] = [], outdated: [NodeID] = [],
    configure: @escaping @Sendable (inout ServeOptions) -> Void = { _ in },
    _ body: @Sendable ([ServerUnderTest]) async throws -> Void
  ) async throws {
    let loop = try EventLoop.start(named: "test-client")
    let http = HTTPClient(on: loop)
    let stops = ids.map { _ in Promise<ExitCode>() }
    let result = await withTaskGroup(of: Result<Void, Failure>.self) { group in
      var ready: [Promise<Announcement>] = []
      for (id, stop) in zip(ids, stops) {
        let promise = Promise<Announcement>()
        ready.append(promise)
        group.addTask {
          var options = ServeOptions(
            id: id, api: ServedAddress(.loopback(port: 0)), raft: ServedAddress(.loopback(port: 0)))
          if outdated.contains(id) { options.configuration.machineVersionMax = 1 }
          options.configuration.role = witnesses.contains(id) ? .witness : .replica
          options.configuration.heartbeatInterval = .milliseconds(100).scaled
          options.configuration.electionTimeoutMin = .seconds(30)
          options.configuration.electionTimeoutMax = .seconds(60)
          options.configuration.readTimeout = .generous
          options.configuration.appendTimeout = .generous
          configure(&options)
          let server = KVServer(options: options, logger: NodeLogger { _ in })
          return await outcome { try await server.run(until: stop) { promise.fulfill($0) } }
        }
      }
      var servers: [ServerUnderTest] = []
      for (promise, stop) in zip(ready, stops) {
        // Tests that calculate may have all threads for a while.
        guard let announcement = await promise.value(within: .generous) else { break }
        servers.append(ServerUnderTest(announcement: announcement, http: http, stop: stop))
      }
      var result = await outcome {
        try #require(servers.count == ids.count)
        try await body(servers)
      }
      for stop in stops { stop.fulfill(.done) }
      for await end in group {
        if case .success = result { result = end }
      }
      return result
    }
    await http.close()
    await loop.shutdown()
    try result.get()
  }

  /// Runs a cluster of these voters, which the first one leads, while the body runs.
  static func withCluster(
    _ ids: [NodeID], outdated: [NodeID] = [],
    configure: @escaping @Sendable (inout ServeOptions) -> Void = { _ in },
    _ body: @Sendable ([ServerUnderTest]) async throws -> Void
  ) async throws {
    try await self.with(ids, outdated: outdated, configure: configure) { servers in
      try await self.formCluster(servers)
      try await body(servers)
    }
  }

  /// Runs a server that belongs to no cluster while the body runs.
  static func withOne(_ body: @Sendable (ServerUnderTest) async throws -> Void) async throws {
    try await self.with([1]) { try await body($0[0]) }
  }

  /// Runs a cluster of one server while the body runs.
  static func withLeader(_ body: @Sendable (ServerUnderTest) async throws -> Void) async throws {
    try await self.withCluster([1]) { try await body($0[0]) }
  }

  /// Runs a cluster of one server that logs no digests, for a test of exact log positions.
  static func withQuietLeader(_ body: @Sendable (ServerUnderTest) async throws -> Void) async throws
  {
    try await self.withCluster([1]) {
      $0.configuration.digestInterval = 0
    } _: {
      try await body($0[0])
    }
  }

  /// Makes the first of these servers found a cluster, and the others join it as voters.
  static func formCluster(_ servers: [ServerUnderTest]) async throws {
    #expect(try await servers[0].text("/init", "[]") == #"{"Ok":null}"#)
    _ = try await servers[0].await(#""state":"Leader""#, in: "/metrics")
    for server in servers.dropFirst() {
      let text = try await servers[0].text(
        "/add-learner",
        """
        {"node_id":\(server.id),"api_addr":"\(server.api)",\
        "raft_addr":"\(server.announcement.member.address)"}
        """)
      #expect(text.hasPrefix(#"{"Ok":{"log_id":"#))
    }
    let ids = servers.map { String(describing: $0.id) }.joined(separator: ",")
    let text = try await servers[0].text("/change-membership", "[\(ids)]")
    #expect(text.contains(#""membership":{"configs":[[\#(ids)]]"#))
  }
}

extension ServeOptions {
  /// Shortens the timeouts, for a test that waits until a server misses another.
  mutating func noticeSilence() {
    self.configuration.electionTimeoutMin = .seconds(1).scaled
    self.configuration.electionTimeoutMax = .seconds(2).scaled
    self.configuration.readTimeout = .seconds(2).scaled
  }
}

extension Announcement {
  var raftAddress: SocketAddress { get throws { try SocketAddress(parsing: self.member.address) } }
}
