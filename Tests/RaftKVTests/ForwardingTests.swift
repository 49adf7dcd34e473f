import Raft
import RaftCollections
import RaftHTTP
import RaftJSON
import RaftServing
import TestPace
import Testing

@testable import raft_kv

@Suite("Forwarded writes, quotas and probes", .realTime, .timeLimit(.minutes(5)))
struct ForwardingTests {
  private static func set(_ key: String, _ bytes: Int = 1) -> String {
    #"{"Set":{"key":"\#(key)","value":"\#(String(repeating: "v", count: bytes))"}}"#
  }

  @Test("A follower with the option takes all commands, and one without it redirects")
  func forwarding() async throws {
    try await ServerUnderTest.withCluster([1, 2, 3]) { options in
      options.forwardsWrites = options.id == 2
      options.configuration.writeBytesMax = 4096
    } _: { servers in
      #expect(try await servers[1].text("/write", Self.set("a")).hasPrefix(#"{"Ok":"#))
      #expect(try await servers[1].text("/local_read", #""a""#).contains(#""value":"v""#))
      #expect(try await servers[2].text("/write", Self.set("a")).contains("ForwardToLeader"))
      let deleted = try await servers[1].text("/write", #"{"Delete":{"key":"a"}}"#)
      #expect(deleted.contains(#""succeeded":true,"results":[{"value":{"value":"v""#))
      #expect(try await servers[1].text("/write", #"{"OpenSession":{}}"#).contains(#""session":"#))
      #expect(try await servers[1].text("/write", Self.set("a", 5000)).contains(#""TooLarge""#))
      #expect(try await servers[1].text("/write_many", "[\(Self.set("a"))]").contains("Forward"))
    }
  }

  @Test("A retry with an idempotency key gets the first response at any server")
  func keys() async throws {
    try await ServerUnderTest.withCluster([1, 2]) { options in
      options.forwardsWrites = true
    } _: { servers in
      let key: HTTPHeaders = ["Idempotency-Key": "order 1"]
      let first = try await servers[1].ask("/write", Self.set("a"), headers: key).text
      #expect(first.hasPrefix(#"{"Ok":"#))
      #expect(try await servers[0].ask("/write", Self.set("a"), headers: key).text == first)
      let other = try await servers[0].ask("/write", Self.set("b"), headers: key).text
      #expect(other.hasPrefix(#"{"Err":{"Invalid":"#))
      #expect(try await servers[0].ask("/write_many", "[]", headers: key).status == .badRequest)
      let empty = try await servers[0].ask(
        "/write", Self.set("a"), headers: ["Idempotency-Key": ""])
      #expect(empty.status == .badRequest)
    }
  }

  @Test(
    "Without forwarding, the leader honours a key, and errors keep their shapes",
    arguments: [nil, 1 << 20] as [Int?])
  func keysAtLeader(quota: Int?) async throws {
    try await ServerUnderTest.withCluster([1, 2]) { options in
      options.quota = quota
      options.configuration.writeBytesMax = 4096
    } _: { servers in
      var firsts: [String] = []
      let commands = [Self.set("a"), #"{"Delete":{"key":"a"}}"#]
      func write(_ body: String, at index: Int, key: String? = nil) async throws -> String {
        try await servers[index].ask("/write", body, headers: ["idempotency-key": key ?? body]).text
      }
      for command in commands {
        firsts.append(try await write(command, at: 0))
        #expect(try await write(command, at: 0) == firsts.last)
        #expect(try await write(command, at: 1) == servers[1].text("/write", command))
      }
      #expect(firsts.allSatisfy { $0.hasPrefix(#"{"Ok":"#) })
      let long = Self.set("a", 5000)
      #expect(try await write(long, at: 0, key: "long") == servers[0].text("/write", long))
      #expect(try await write(Self.set("b"), at: 0, key: commands[0]).contains(#""Invalid""#))
      #expect(try await servers[0].text("/transfer-leader", #"{"to":2}"#) == #"{"Ok":2}"#)
      _ = try await servers[1].await(#""state":"Leader""#, in: "/metrics")
      #expect(try await write(commands[0], at: 1) == firsts[0])
      #expect(try await servers[1].text("/local_read", #""a""#).contains(#""value":null"#))
    }
  }

  @Test("A key or a condition that cannot be honoured is rejected")
  func ignoredOptions() async throws {
    try await ServerUnderTest.withCluster([1, 2], outdated: [2]) { _ in
    } _: { servers in
      let (one, many) = (Self.set("a"), "[\(Self.set("a"))]")
      let requests: [(String, String, HTTPHeaders)] = [
        ("/write_many", many, ["Idempotency-Key": "k"]), ("/write", one, ["Idempotency-Key": ""]),
        ("/write", one, ["If-Match": "1"]), ("/write_many", many, ["if-none-match": "*"]),
        ("/write?idempotency-key=k", one, [:]),
        ("/write", #"{"Set":{"key":"a","value":"v","idempotencyKey":"k"}}"#, [:]),
      ]
      for (path, body, headers) in requests {
        #expect(try await servers[0].ask(path, body, headers: headers).status == .badRequest)
      }
      let keyed = try await servers[0].ask("/write", one, headers: ["Idempotency-Key": "k"])
      #expect(keyed.text.hasPrefix(#"{"Err":{"NotEncodable":"#))
      #expect(try await servers[0].text("/linearizable_read", #""a""#).contains(#""value":null"#))
    }
  }

  @Test("Beside a member of version 1, keys are rejected, and plain writes are forwarded")
  func outdated() async throws {
    try await ServerUnderTest.withCluster([1, 2, 3], outdated: [3]) { options in
      options.forwardsWrites = true
    } _: { servers in
      #expect(try await servers[1].text("/write", Self.set("a")).hasPrefix(#"{"Ok":"#))
      for server in servers.prefix(2) {
        let keyed = try await server.ask("/write", Self.set("b"), headers: ["Idempotency-Key": "k"])
        #expect(keyed.text.hasPrefix(#"{"Err":{"NotEncodable":"#))
      }
      let redirect = try await servers[1].text("/write", #"{"Delete":{"key":"a"}}"#)
      #expect(redirect.hasPrefix(#"{"Err":{"ForwardToLeader":{"leader_id":1,"#))
      #expect(redirect.contains(#""message":"#))
      #expect(try await servers[0].text("/linearizable_read", #""b""#).contains(#""value":null"#))
    }
  }

  @Test("A quota rejects growth, and admits what keeps or reduces the size")
  func quota() async throws {
    try await ServerUnderTest.withCluster([1, 2]) { options in
      options.forwardsWrites = options.id == 2
      options.quota = options.id == 1 ? 1000 : 500
    } _: { servers in
      func isTaken(_ body: String, at server: Int, _ path: String = "/write") async throws -> Bool {
        let text = try await servers[server - 1].text(path, body)
        #expect(text.hasPrefix(#"{"Ok":"#) || text.contains(#""StorageFull":{"message":"#))
        return text.hasPrefix(#"{"Ok":"#)
      }
      #expect(try await !isTaken(Self.set("a", 436), at: 2))
      #expect(try await isTaken(Self.set("a", 435), at: 2))
      // Each server judges by what it has applied.
      _ = try await servers[0].await("raft_kv_size_bytes 500\n", in: "/metrics/text")
      #expect(
        try await !isTaken("[\(Self.set("b", 200)),\(Self.set("c", 200))]", at: 1, "/write_many"))
      #expect(try await isTaken(Self.set("b", 435), at: 1))
      #expect(try await !isTaken(Self.set("c", 0), at: 1))
      _ = try await servers[1].await("raft_kv_size_bytes 1000\n", in: "/metrics/text")
      #expect(try await isTaken(Self.set("b", 435), at: 2))
      #expect(try await isTaken(Self.set("b", 400), at: 2))
      let client = servers[1].client()
      let error = await #expect(throws: ClientError.self) {
        try await client.write(.set(key: Key("c"), value: ""))
      }
      #expect(error?.description.hasPrefix("the write would exceed the quota of 500") == true)
      #expect(try await isTaken(#"{"Delete":{"key":"a"}}"#, at: 2))
      #expect(try await isTaken(#"{"Delete":{"key":"b"}}"#, at: 1))
      _ = try await servers[1].await("raft_kv_size_bytes 0\n", in: "/metrics/text")
      #expect(try await isTaken(Self.set("c", 435), at: 2))

      // A retry gets its first response, although the command would no longer fit.
      #expect(try await isTaken(#"{"Delete":{"key":"c"}}"#, at: 2))
      let opened = try await servers[1].ask("/write", #"{"OpenSession":{}}"#).body
      let session = try JSONDocument(opened).root["Ok"]["data"]["session"].uint64()
      let once =
        #"{"Once":{"session":\#(session),"serial":1,"settled":0,"command":\#(Self.set("d"))}}"#
      func write() async throws -> [String] {
        try await [
          servers[1].ask("/write", Self.set("d"), headers: ["Idempotency-Key": "k"]).text,
          servers[1].text("/write", once),
        ]
      }
      #expect(try await write().allSatisfy { $0.hasPrefix(#"{"Ok":"#) })
      #expect(try await isTaken(#"{"Delete":{"key":"d"}}"#, at: 2))
      #expect(try await isTaken(Self.set("c", 435), at: 2))
      #expect(try await write().allSatisfy { $0.hasPrefix(#"{"Ok":"#) })
    }
  }

  @Test("The predicted growth is never below the real one, and exact without conditions")
  func growth() {
    var (machine, index) = (KVMachine(), UInt64(0))
    var random = SystemRandomNumberGenerator()
    func key() -> Key { Key("k\(random.next() % 4)") }
    func value() -> String { String(repeating: "v", count: Int(random.next() % 100)) }
    func operations() -> [KVTransaction.Operation] {
      (0..<random.next() % 4).map { _ in
        random.next() % 2 == 0
          ? .set(key: key(), value: value(), lifetime: nil) : .delete(key: key())
      }
    }
    for round in 0..<1000 {
      let commands: [KVCommand] = (0...random.next() % 3).map { _ in
        guard random.next() % 3 > 0 else { return .set(key: key(), value: value()) }
        return .transaction(
          KVTransaction(
            conditions: round % 2 == 0 ? [] : [.init(key: key(), version: nil)],
            operations: operations(), alternatives: operations()))
      }
      let (before, predicted) = (machine.byteCount, machine.growth(by: commands))
      for command in commands {
        index += 1
        _ = machine.apply(command, in: ApplyContext(at: index))
      }
      let real = machine.byteCount - before
      #expect(round % 2 == 0 ? predicted == real : predicted >= real, "\(commands)")
      #expect(commands.reduce(0) { $0 + $1.growthMax } >= real)
    }
    #expect(machine.byteCount == machine.values.reduce(0) { $0 + 66 + $1.value.value.utf8.count })
  }

  @Test("Writes that find no leader are counted, also without forwarding")
  func failedWrites() async throws {
    try await ServerUnderTest.withOne { server in
      _ = try await server.text("/write", Self.set("a"))
      _ = try await server.text("/write_many", "[\(Self.set("a"))]")
      let page = try await server.text("/metrics/text")
      #expect(page.contains("\nraft_writes_failed_total{reason=\"unavailable\"} 2\n"))
    }
  }

  @Test("Probes follow the server's state, and only a scraper gets text from /metrics")
  func probes() async throws {
    try await ServerUnderTest.withOne { server in
      #expect(try await server.text("/livez") == "ok\n")
      let early = try await server.ask("/readyz")
      #expect(early.status == .serviceUnavailable && early.text.contains("not a member"))
      #expect(try await server.text("/metrics/text").contains("\nraft_ready 0\n"))
      try await ServerUnderTest.formCluster([server])
      _ = try await server.await("\nraft_ready 1\n", in: "/metrics/text")
      #expect(try await server.text("/readyz") == "ok\n")
      for (accept, start) in [
        (
          "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1", "#"
        ),
        ("text/plain; version=0.0.4;q=1,*/*;q=0.1", "#"), ("*/*", "{"),
        ("application/json, text/plain, */*", "{"),
      ] {
        #expect(try await server.ask("/metrics", headers: ["Accept": accept]).text.hasPrefix(start))
      }
    }
  }
}
