import Raft
import RaftCommandLine
import RaftHTTP
import RaftJSON
import TestPace
import Testing

@testable import raft_kv

@Suite("Nothing that a client says is dropped", .realTime, .timeLimit(.minutes(5)))
struct StrictRequestTests {
  private static let commands = [
    #"{"Set":{"key":"a","value":"1","expected_version":3}}"#,
    #"{"Set":{"key":"a","value":"1","version":null}}"#,
    #"{"Set":{"key":"a","value":"1","ttlMs":3}}"#,
    #"{"CompareAndSet":{"key":"a","value":"1","expected_version":3,"TTL":3}}"#,
    #"{"Set":{"key":"a","value":"1","expected_verison":3}}"#,
    #"{"Set":{"key":"a","value":"1","tll_ms":3}}"#,
    #"{"Set":{"key":"a","value":"1","if_absent":true}}"#,
    #"{"Set":{"key":"a","value":"1","expected_value":null}}"#,
    #"{"Transaction":{"iff":[]}}"#,
    #"{"Transaction":{"if":[{"key":"a","mod_revision":3}]}}"#,
    #"{"Delete":{"key":"a","version":3}}"#,
    #"{"Expire":{"key":"a"}}"#,
    #"{"Transaction":{"If":[{"key":"a","version":3}],"then":[{"Delete":{"key":"a"}}]}}"#,
    #"{"Transaction":{"if":[{"key":"a","expected_version":3}]}}"#,
    #"{"Transaction":{"if":[{"key":"a","verison":3}]}}"#,
    #"{"Transaction":{"if":[{"key":"a","value":"1"}]}}"#,
    #"{"Transaction":{"ttl_ms":3,"then":[{"Set":{"key":"a","value":"1"}}]}}"#,
    #"{"Transaction":{"else":[{"Set":{"key":"a","value":"1","if":[]}}]}}"#,
  ]

  @Test("A known member in the wrong place or spelling is rejected on every route")
  func rejected() async throws {
    let once = #"{"Once":{"session":1,"serial":0,"settled":0,"command":"#
    let requests =
      Self.commands.flatMap {
        [("/write", $0), ("/write_many", "[\($0)]"), ("/write", "\(once)\($0)}}")]
      }
      + [
        ("/write", once + #"{"Delete":{"key":"a"}}},"if":[]}"#),
        ("/write", #"{"OpenSession":{"ttl_ms":5}}"#),
        ("/write", #"{"CloseSession":{"session":1},"Delete":{"key":"a"}}"#),
        ("/write?ttl_ms=5", #"{"Set":{"key":"a","value":"1"}}"#),
        ("/list", #"{"Prefix":"a"}"#), ("/watch", #"{"revision":3}"#),
        ("/transfer-leader", #"{"node_id":2}"#), ("/switches", #"{"pre-vote":false}"#),
        ("/trigger/elect", #"{"atOnce":true}"#),
        ("/init", #"[[1,{"raft_addr":"127.0.0.1:1","Role":"Witness"}]]"#),
        (
          "/join",
          #"{"node_id":2,"api_addr":"127.0.0.1:1","raft_addr":"127.0.0.1:1","Role":"Witness"}"#
        ),
      ]
    try await ServerUnderTest.withOne { server in
      for (path, body) in requests {
        let response = try await server.ask(path, body)
        #expect(response.status == .badRequest, "\(path) \(body)")
      }
    }
  }

  @Test("Unrelated members are accepted, and log entries keep their meaning")
  func accepted() throws {
    let set = #"{"Set":{"key":"a","value":"1","id":7,"trace":{"if":1},"ttl":null}}"#
    #expect(
      try KVCommand(request: JSONDocument(set).root).bytes
        == KVCommand.set(key: Key("a"), value: "1").bytes)
    for text in Self.commands { _ = try KVCommand(parsing: Array(text.utf8)) }
    let entry = #"{"CompareAndSet":{"key":"a","expected_version":3,"value":"1","ttl_ms":5}}"#
    #expect(
      try KVCommand(parsing: Array(entry.utf8)).bytes
        == KVCommand.compareAndSet(key: Key("a"), expectedVersion: 3, value: "1").bytes)
  }

  @Test("A compare-and-set honours both its condition and its lifetime")
  func lifetime() async throws {
    try await ServerUnderTest.withLeader { server in
      func write(_ text: String) async throws -> VersionedValue? {
        try await KVResponse(json: JSONDocument(server.text("/write", text)).root["Ok"]["data"])
          .value
      }
      let version = try #require(try await write(#"{"Set":{"key":"a","value":"1"}}"#)).version
      let renewal =
        #"{"CompareAndSet":{"key":"a","expected_version":\#(version),"value":"2","ttl_ms":900000}}"#
      #expect(try await write(renewal)?.expiry != nil)
      #expect(try await write(renewal) == nil)
    }
  }

  @Test("An argument that is not UTF-8 is rejected; a real replacement character is not")
  func arguments() async throws {
    for (bytes, status) in [(#"a\377"#, Int32(64)), (#"\357\277\275"#, 0)] {
      let words = ["-c", #"exec "$0" get "$(printf "$1")" --help"#, Program.path, bytes]
      #expect(try await Program.run(words, of: "/bin/sh").ending == .exited(status))
    }
  }
}
