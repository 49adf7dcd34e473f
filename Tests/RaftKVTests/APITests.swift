import Raft
import RaftHTTP
import RaftJSON
import RaftServing
import TestPace
import Testing

@testable import raft_kv

@Suite("The API of a server", .realTime, .timeLimit(.minutes(5)))
struct APITests {
  private static let nobody = #"{"Err":{"ForwardToLeader":{"leader_id":null,"leader_node":null}}}"#

  /// A log id of the first leadership.
  private static func logID(_ index: Int) -> String {
    #"{"leader_id":{"term":1,"node_id":1},"index":\#(index)}"#
  }

  @Test("A server that belongs to no cluster says so, and shows that it runs")
  func withoutCluster() async throws {
    try await ServerUnderTest.withOne { server in
      let write = #"{"Set":{"key":"foo","value":"bar"}}"#
      #expect(try await server.text("/write", write) == Self.nobody)
      #expect(try await server.text("/linearizable_read", #""foo""#) == Self.nobody)
      #expect(try await server.text("/get_linearizer") == Self.nobody)
      #expect(try await server.text("/change-membership", "[1]") == Self.nobody)
      #expect(try await server.text("/local_read", #""foo""#) == #"{"Ok":{"value":null}}"#)
      #expect(
        try await server.text("/follower_read", #""foo""#)
          == #"{"Err":{"message":"no leader is known here: try again"}}"#)
      #expect(try await server.text("/list-nodes") == #"{"Ok":{}}"#)
      let recording = try await server.ask("/flight-recording")
      #expect(recording.headers["Content-Type"] == "application/octet-stream")
      #expect(recording.body.starts(with: Array("RAFTFREC".utf8)))
      let learner = #"{"node_id":2,"api_addr":"127.0.0.1:1","raft_addr":"127.0.0.1:2"}"#
      #expect(try await server.text("/add-learner", learner) == Self.nobody)
      let metrics = try JSONDocument(try await server.text("/metrics")).root["Ok"]
      #expect(try metrics["id"].uint64() == 1)
      #expect(try metrics["state"].string() == "Learner")
      #expect(try metrics["current_leader"].isNull)
    }
  }

  @Test("A read at a server that belongs to no cluster is rejected after the read timeout")
  func readWithoutCluster() async throws {
    let brief: @Sendable (inout ServeOptions) -> Void = {
      $0.configuration.readTimeout = .milliseconds(100)
    }
    try await ServerUnderTest.with([1], configure: brief) { servers in
      let text: String = try await servers[0].text("/read", #""foo""#)
      #expect(text == Self.nobody)
    }
  }

  @Test("Writes that arrive together get the responses that they would get alone")
  func together() async throws {
    let limit: @Sendable (inout ServeOptions) -> Void = { $0.configuration.writeBytesMax = 200 }
    try await ServerUnderTest.with([1], configure: limit) { servers in
      let server = servers[0]
      _ = try await server.text("/init", "[]")
      _ = try await server.await("Ok", in: "/write", #"{"Set":{"key":"a","value":""}}"#)
      let long = String(repeating: "x", count: 300)
      try await withThrowingDiscardingTaskGroup { group in
        for number in 0..<48 {
          let (body, expected) = [
            (#"{"Set":{"key":"\#(number)","value":"v\#(number)"}}"#, #""value":"v\#(number)""#),
            (#"{"Set": {"value": "w\#(number)", "key": "a"}}"#, #""value":"w\#(number)""#),
            (#"{"Set":{"key":"a","value":"","ttl_ms":9000}}"#, "expires_ms"),
            (#"{"CompareAndSet":{"key":"b","expected_version":1,"value":""}}"#, #""value":null"#),
            (#"{"Set":{"key":"a"}}"#, "not a valid request"),
            (#"{"Set":{"key":"a","value":"\#(long)"}}"#, "TooLarge"),
          ][number % 6]
          group.addTask {
            let text = try await server.ask("/write", body).text
            #expect(text.contains(expected), "\(body)")
          }
        }
      }
    }
  }

  @Test("A cluster is founded once, and by a member")
  func initialize() async throws {
    try await ServerUnderTest.withOne { server in
      let info = #"{"raft_addr":"127.0.0.1:2","data":"127.0.0.1:1"}"#
      #expect(
        try await server.text("/init", "[[2,\(info)]]")
          == #"{"Err":{"NotInMembers":{"node_id":1,"membership":{"configs":[[2]],"nodes":{"2":\#(info)}}}}}"#
      )
      #expect(try await server.text("/init", "[]") == #"{"Ok":null}"#)
      _ = try await server.await(#""state":"Leader""#, in: "/metrics")
      let again = try await server.text("/init", "[]")
      #expect(again.hasPrefix(#"{"Err":{"NotAllowed":{"last_log_id":"#))
      let own = """
        {"raft_addr":"\(server.announcement.member.address)","data":"\(server.api)"}
        """
      #expect(Self.unnamed(try await server.text("/list-nodes")) == #"{"Ok":{"1":\#(own)}}"#)
    }
  }

  @Test("Writes return their log position, and reads the version")
  func writeAndRead() async throws {
    try await ServerUnderTest.withQuietLeader { server in
      let before = try JSONDocument(try await server.text("/metrics")).root["Ok"]
      let last = try before["last_log_index"].int()
      func respond(_ index: Int, _ value: String) -> String {
        #"{"Ok":{"log_id":\#(Self.logID(index)),"data":{"value":\#(value)},"membership":null}}"#
      }
      let first = #"{"value":"bar","version":\#(last + 1)}"#
      #expect(
        try await server.text("/write", #"{"Set":{"key":"foo","value":"bar"}}"#)
          == respond(last + 1, first))
      for path in ["/read", "/local_read", "/linearizable_read", "/lease_read", "/follower_read"] {
        #expect(try await server.text(path, #""foo""#) == #"{"Ok":{"value":\#(first)}}"#)
        #expect(try await server.text(path, #""none""#) == #"{"Ok":{"value":null}}"#)
      }
      func swap(_ expected: Int) -> String {
        #"{"CompareAndSet":{"key":"foo","expected_version":\#(expected),"value":"x"}}"#
      }
      #expect(
        try await server.text("/write", swap(last + 1))
          == respond(last + 2, #"{"value":"x","version":\#(last + 2)}"#))
      #expect(try await server.text("/write", swap(last + 1)) == respond(last + 3, "null"))
      #expect(
        try await server.text("/get_linearizer")
          == #"{"Ok":{"node_id":1,"read_log_id":\#(Self.logID(last + 3)),"applied":\#(Self.logID(last + 3))}}"#
      )
    }
  }

  @Test("A value may be as long as a command, and a longer one is rejected with the limit")
  func longValues() async throws {
    try await ServerUnderTest.withLeader { server in
      func write(_ count: Int) async throws -> HTTPResponse {
        let value = String(repeating: "x", count: count)
        return try await server.ask("/write", #"{"Set":{"key":"k","value":"\#(value)"}}"#)
      }
      let long = try await write((16 << 20) - 100)
      #expect(long.status == .ok && long.text.hasPrefix(#"{"Ok":{"log_id":"#))
      let longer = try await write(16 << 20)
      #expect(longer.text.hasPrefix(#"{"Err":{"TooLarge":{"#), "\(longer.text.prefix(100))")
      #expect(longer.text.contains("16777216"))
      let tooLong = try await write(18 << 20)
      #expect(tooLong.status == .contentTooLarge)
      #expect(try await server.text("/read", #""foo""#) == #"{"Ok":{"value":null}}"#)
    }
  }

  @Test("Of too many writes, some take effect and the others are rejected as overload")
  func overload() async throws {
    try await ServerUnderTest.withCluster([1, 2]) { options in
      options.writesMax = 1
    } _: { servers in
      let leader = servers[0]
      let responses = try await withThrowingTaskGroup(of: HTTPResponse.self) { group in
        for _ in 0..<50 {
          group.addTask { try await leader.ask("/write", #"{"Set":{"key":"a","value":"b"}}"#) }
        }
        return try await group.reduce(into: []) { $0.append($1) }
      }
      let rejections = responses.filter { $0.status != .ok }
      #expect((1..<50).contains(rejections.count))
      for rejection in rejections {
        #expect(rejection.status == .serviceUnavailable)
        #expect(rejection.headers["Retry-After"] == "1")
        #expect(rejection.text.hasPrefix(#"{"Err":{"Overloaded":{"message":""#))
      }
      for response in responses where response.status == .ok {
        #expect(response.text.hasPrefix(#"{"Ok":{"log_id":"#))
      }
      let metrics = try await leader.text("/metrics/text")
      #expect(metrics.contains("\nraft_api_refused_total \(rejections.count)\n"))
    }
  }

  @Test("Memberships that cannot be are rejected by name")
  func badMemberships() async throws {
    try await ServerUnderTest.withLeader { server in
      let unknown = try await server.text("/change-membership", "[1,4]")
      #expect(unknown == #"{"Err":{"ChangeMembershipError":{"LearnerNotFound":{"node_id":4}}}}"#)
      let empty = try await server.text("/change-membership", "[]")
      #expect(empty == #"{"Err":{"ChangeMembershipError":{"EmptyMembership":{}}}}"#)
    }
  }

  /// The text without the incarnations of members, which are random, and their recorded versions.
  private static func unnamed(_ text: String) -> String {
    text.replacing(/,"incarnation":"[0-9a-f]{16}"/, with: "")
      .replacing(#","metadata":{"raft.machine-version":"2"}"#, with: "")
  }

  @Test("A server joins in one request and leaves in another, and both may be repeated")
  func joinAndLeave() async throws {
    try await ServerUnderTest.with([1, 2]) { servers in
      #expect(try await servers[0].text("/init", "[]") == #"{"Ok":null}"#)
      _ = try await servers[0].await(#""state":"Leader""#, in: "/metrics")
      let join = """
        {"node_id":2,"api_addr":"\(servers[1].api)","raft_addr":\
        "\(servers[1].announcement.member.address)"}
        """
      for _ in 1...2 {
        #expect(try await servers[0].text("/join", join).contains(#""configs":[[1,2]]"#))
      }
      for _ in 1...2 {
        let left = try await servers[0].text("/leave", #"{"node_id":2}"#)
        #expect(left.contains(#""configs":[[1]]"#) && left.hasPrefix(#"{"Ok":"#))
      }
      _ = try await servers[1].await(#""removed_at":"#, in: "/metrics")
    }
  }

  @Test("Followers name the leader, read on its word, and learn what it wrote")
  func followers() async throws {
    try await ServerUnderTest.withCluster([1, 2, 3]) { servers in
      let leader = servers[0]
      _ = try await leader.text("/write", #"{"Set":{"key":"foo","value":"bar"}}"#)
      let forward = """
        {"Err":{"ForwardToLeader":{"leader_id":1,"leader_node":\
        {"raft_addr":"\(leader.announcement.member.address)","data":"\(leader.api)"}}}}
        """
      for follower in servers.dropFirst() {
        _ = try await follower.await(#""current_leader":1"#, in: "/metrics")
        let write = #"{"Set":{"key":"foo","value":"x"}}"#
        #expect(Self.unnamed(try await follower.text("/write", write)) == forward)
        for path in ["/linearizable_read", "/lease_read"] {
          #expect(Self.unnamed(try await follower.text(path, #""foo""#)) == forward)
        }
        #expect(Self.unnamed(try await follower.text("/get_linearizer")) == forward)
        let value = try await leader.text("/read", #""foo""#)
        #expect(value.contains(#""value":"bar""#))
        for path in ["/read", "/follower_read", "/local_read"] {
          #expect(try await follower.text(path, #""foo""#) == value)
        }
      }
    }
  }

  @Test("A leader that lost its majority admits no linearizable read")
  func quorumLost() async throws {
    try await ServerUnderTest.withCluster([1, 2]) {
      $0.configuration.readTimeout = .seconds(2).scaled
    } _: { servers in
      servers[1].end()
      let text = try await servers[0].await("QuorumNotEnough", in: "/linearizable_read", #""foo""#)
      #expect(text == #"{"Err":{"QuorumNotEnough":{"cluster":"[1,2]","got":[1]}}}"#)
    }
  }

  @Test("A server without its majority returns a value only to a local read", arguments: [0, 1])
  func readWithoutMajority(survivor: Int) async throws {
    try await ServerUnderTest.withCluster([1, 2]) {
      $0.configuration.readTimeout = .seconds(2).scaled
    } _: { servers in
      _ = try await servers[0].text("/write", #"{"Set":{"key":"door","value":"open"}}"#)
      let value: String = try await servers[survivor].await("open", in: "/read", #""door""#)
      servers[1 - survivor].end()
      let rejection: String = try await servers[survivor].await("Err", in: "/read", #""door""#)
      #expect(rejection.contains("ForwardToLeader") || rejection.contains("QuorumNotEnough"))
      #expect(try await servers[survivor].text("/local_read", #""door""#) == value)
    }
  }

  @Test(
    "A body that makes no request is rejected with 400 and the position of the fault",
    arguments: [
      ("/write", "", "at $ (byte 0): expected a value, found the end of the text"),
      ("/write", "{\"Set\":", "at $.Set (byte 7): expected a value, found the end of the text"),
      (
        "/write", "{\"Get\":1}",
        "at $ (byte 0): expected \"Set\", \"CompareAndSet\", \"Delete\" or \"Transaction\", found an object"
      ),
      ("/read", "1", "at $ (byte 0): expected a string, found number 1"),
      ("/change-membership", "{}", "at $ (byte 0): expected an array, found an object"),
      (
        "/change-membership", "[-1]",
        "at $[0] (byte 1): expected an integer from 0 to 18446744073709551615, found number -1"
      ),
      ("/init", "{}", "at $ (byte 0): expected an array, found an object"),
      (
        "/init", "[[1,{\"raft_addr\":\"here\",\"data\":\"\"}]]",
        "at $[0][1].raft_addr (byte 17): expected an address such as 127.0.0.1:21001, found string \"here\""
      ),
      (
        "/add-learner", "{\"node_id\":2,\"api_addr\":\"a:1\",\"raft_addr\":\"a:0\"}",
        "at $.raft_addr (byte 42): expected an address such as 127.0.0.1:21001, found string \"a:0\""
      ),
    ])
  func badBodies(path: String, body: String, problem: String) async throws {
    try await ServerUnderTest.withOne { server in
      let response = try await server.ask(path, body)
      #expect(response.status == .badRequest)
      #expect(response.text == "the body is not a valid request: \(problem)\n")
    }
  }

  @Test("Other routes are not found, and HEAD works where GET does")
  func otherRoutes() async throws {
    try await ServerUnderTest.withOne { server in
      for path in ["/metrics", "/metrics/text", "/switches"] {
        let head = try await server.http.send(
          HTTPRequest(.head, path), to: server.api, within: .generous)
        #expect(head.status == .ok && head.body.isEmpty)
      }
      for (path, body) in [("/none", nil), ("/write", nil), ("/", nil), ("/metrics", "null")] {
        let response = try await server.ask(path, body)
        #expect(response.status == .notFound)
        #expect(response.text == "not found")
      }
    }
  }

  @Test("A request with more values than any needs is rejected before they take memory")
  func manyValues() async throws {
    try await ServerUnderTest.withOne { server in
      let body = "[" + String(repeating: "[],", count: 1 << 16) + "[]]"
      let response = try await server.ask("/init", body)
      #expect(response.status == .badRequest)
      #expect(response.text.contains("fewer names and values"))
    }
  }
}
