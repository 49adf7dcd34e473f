import Raft
import RaftConcurrency
import RaftHTTP
import RaftJSON
import RaftSessions
import TestPace
import Testing

@testable import raft_kv

@Suite("Requests about many keys, and sessions", .realTime, .timeLimit(.minutes(5)))
struct MapAPITests {
  private static func data(_ text: String) throws -> KVResponse {
    try KVResponse(json: JSONDocument(text).root["Ok"]["data"])
  }

  @Test("Keys are listed and watched at any server, and end by themselves")
  func keys() async throws {
    try await ServerUnderTest.withCluster([1, 2]) {
      // A digest would advance the revision between two listings.
      $0.configuration.digestInterval = 0
    } _: { servers in
      let (leader, follower) = (servers[0], servers[1])
      let start = try await follower.text("/watch", "{}")
      let revision = try JSONDocument(start).root["Ok"]["revision"].uint64()
      // The first response comes with the first change that concerns the watcher.
      async let first = follower.text("/watch", #"{"prefix":"a/","since":\#(revision)}"#)
      _ = try await leader.text(
        "/write_many",
        #"""
        [{"Set":{"key":"b","value":"0"}},{"Set":{"key":"a/1","value":"1"}},
         {"Set":{"key":"a/2","value":"2","ttl_ms":1}}]
        """#)
      let changes = try await ChangeHistory.Page(json: JSONDocument(first).root["Ok"])
      #expect(changes.changes.first?.key == Key("a/1"))

      let hasEnded = try await Program.await {
        try await !follower.text("/list", #"{"local":true}"#).contains("a/2")
      }
      #expect(hasEnded)
      let listing = try await KVMachine.Listing(
        json: JSONDocument(leader.text("/list", "{}")).root["Ok"])
      #expect(listing.entries.map(\.key) == [Key("a/1"), Key("b")])
      #expect(listing.isComplete)

      let client = leader.client()
      var found: [Key] = []
      let end = try await client.list(under: Key("a")) { found.append($0.key) }
      #expect(found == [Key("a/1")])
      #expect(end == listing.revision)
      let gone = try await follower.text("/watch", #"{"since":\#(revision),"wait_ms":0}"#)
      let last = try ChangeHistory.Page(json: JSONDocument(gone).root["Ok"])
      #expect(last.changes.map(\.key.text) == ["b", "a/1", "a/2", "a/2"])
      #expect(last.changes.last?.value == nil)
      let none = try await follower.text(
        "/watch", #"{"since":\#(last.revision),"wait_ms":20}"#)
      #expect(try ChangeHistory.Page(json: JSONDocument(none).root["Ok"]).changes.isEmpty)
    }
  }

  @Test("A command of a session takes effect once, however often it arrives")
  func sessions() async throws {
    try await ServerUnderTest.withLeader { server in
      let opened = try Self.data(try await server.text("/write", #"{"OpenSession":{}}"#))
      guard case .session(let session) = opened.addition else {
        Issue.record("no session: \(opened)")
        return
      }
      func once(_ serial: Int, _ key: String) async throws -> KVResponse {
        try Self.data(
          try await server.text(
            "/write",
            #"""
            {"Once":{"session":\#(session),"serial":\#(serial),"settled":0,
             "command":{"Transaction":{"if":[{"key":"\#(key)"}],
              "then":[{"Set":{"key":"\#(key)","value":"mine"}}]}}}}
            """#))
      }
      let first = try await once(0, "a")
      #expect(first.value?.value == "mine")
      // Applied again, it would find the key.
      #expect(try await once(0, "a") == first)
      #expect(try await once(0, "b").addition == .rejection(.serialReused))
      #expect(try await once(1, "a").value == nil)
      _ = try await server.text("/write", #"{"CloseSession":{"session":\#(session)}}"#)
      #expect(try await once(0, "a").addition == .rejection(.unknownSession))
    }
  }

  @Test("What a server does not know is rejected, even while it is down, until it is removed")
  func gate() async throws {
    try await ServerUnderTest.withCluster([1, 2, 3], outdated: [3]) { servers in
      let client = servers[0].client()
      _ = try await client.write(.set(key: Key("a"), value: "1"))
      servers[2].end()
      _ = try await client.write(.set(key: Key("a"), value: "2"))
      let delete = KVCommand.transaction(.init(operations: [.delete(key: Key("a"))]))
      let error = await #expect(throws: ClientError.self) { try await client.write(delete) }
      #expect("\(error as Any)".contains("all servers must know the command, but server 3"))
      #expect(try await client.read(Key("a"))?.value == "2")
      try await client.leave(3)
      #expect(try await client.write(delete).value?.value == "2")
      #expect(try await client.read(Key("a")) == nil)
    }
  }
}
