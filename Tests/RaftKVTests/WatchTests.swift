import Raft
import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftServing
import TestPace
import Testing

@testable import raft_kv

@Suite("A watch delivers or says that it cannot", .realTime, .timeLimit(.minutes(5)))
struct WatchTests {
  private static let behind = #"{"Err":"TooFarBehind"}"#

  @Test("A client asks every server before it gives up, and resumes where it was")
  func failover() async throws {
    let page = #"{"Ok":{"revision":9,"changes":[{"revision":8,"key":"a","value":null}]}}"#
    try await ScriptedServer.with([
      [.json(#"{"Err":{"Unavailable":{"message":"cut off"}}}"#)], [.json(Self.behind)],
      [.json(page), .json(Self.behind)],
    ]) { _, _, client in
      var seen: [UInt64] = []
      let error = await #expect(throws: ClientError.self) {
        try await client.watch(under: Key(""), since: 2) { seen.append($0.revision) }
      }
      #expect(seen == [8])
      #expect(error?.description.hasPrefix("changes after 9 are forgotten") == true)
    }
  }

  @Test("The time for which a server holds a watch does not count against the client's limit")
  func quiet() async throws {
    try await ServerUnderTest.withLeader { server in
      let client = KVClient(
        [server.api], http: server.http, timeout: .init(total: .milliseconds(20)))
      let response: KVClient.Reply<ChangeHistory.Page> = try await client.ask(
        "/watch", Array(#"{"since":0,"wait_ms":200}"#.utf8), isRepeatable: true,
        wait: .generous
      ) { (error: WatchError) in .reject("\(error)") }
      #expect(response.value.changes.isEmpty)
    }
  }

  @Test("A server that is removed or cut off says so, to watchers and in its metrics")
  func cutOff() async throws {
    try await ServerUnderTest.withCluster([1, 2, 3]) {
      $0.noticeSilence()
    } _: { servers in
      let watch = #"{"since":0,"wait_ms":0}"#
      #expect(try await servers[1].await("Ok", in: "/watch", watch).contains("Ok"))
      async let held = servers[2].text("/watch", #"{"since":0}"#)
      try await servers[0].client().leave(3)
      #expect(try await held.contains("Unavailable"))
      // A learner never campaigns, so it keeps the vote of its last leader.
      _ = try await servers[0].text("/change-membership", "[1]")
      let server = servers[1].announcement
      try await servers[0].client().addLearner(2, api: server.apiAddress, raft: server.raftAddress)
      _ = try await servers[1].await(#""state":"Learner""#, in: "/metrics")
      try await servers[1].await(noMore: "removed_at", in: "/metrics")
      servers[0].end()
      #expect(try await servers[1].await("Err", in: "/watch", watch).contains("cannot confirm"))
      let text = try await servers[1].await("raft_leader_known 0", in: "/metrics/text")
      #expect(text.contains("raft_leader_known 0") && !text.contains("raft_log_lag"))
      #expect(try await servers[1].text("/metrics").contains(#""current_leader":null"#))
    }
  }

  @Test(
    "A fresh list can be watched on a server that began with a snapshot; a later revision cannot")
  func freshList() async throws {
    try await ServerUnderTest.with([1, 2]) { servers in
      let (leader, other) = (servers[0], servers[1])
      try await ServerUnderTest.formCluster([leader])
      _ = try await leader.text("/write", #"{"Set":{"key":"a","value":"1"}}"#)
      // The snapshot ends with an entry that changes no key.
      _ = try await leader.text(
        "/write", #"{"CompareAndSet":{"key":"a","expected_version":0,"value":""}}"#)
      _ = try await leader.text("/list", "{}")
      _ = try await leader.text("/trigger/snapshot", "")
      try await leader.await(noMore: #""snapshot":null"#, in: "/metrics")
      _ = try await leader.text("/trigger/purge", #"{"through":1000}"#)
      try await leader.await(noMore: #""purged":null"#, in: "/metrics")
      try await leader.client().join(2, api: other.api, raft: other.announcement.raftAddress)
      let revision = try await JSONDocument(leader.text("/list", "{}")).root["Ok"]["revision"]
        .uint64()
      _ = try await leader.text("/write", #"{"Set":{"key":"b","value":"2"}}"#)
      #expect(try await other.text("/watch", #"{"since":\#(revision)}"#).contains(#""key":"b""#))
      #expect(try await other.text("/watch", #"{"since":0}"#) == Self.behind)
      #expect(try await other.text("/watch", #"{"since":\#(revision + 1000)}"#) == Self.behind)
    }
  }

  @Test("A peer that was down before the election is silent, and its lag is not made up")
  func deadPeer() async throws {
    try await ServerUnderTest.withCluster([1, 2, 3]) { servers in
      servers[2].end()
      _ = try await servers[0].await("it cannot be reached", in: "/metrics")
      let client = servers[0].client()
      let status = await StatusSubcommand(client: client, format: .text).status().output
      #expect(status.contains("\n3     \(servers[2].api)"))
      _ = try await client.transferLeadership(to: 2)
      let text = try await servers[1].await(#"raft_peer_lag{peer="1"}"#, in: "/metrics/text")
      #expect(text.contains(#"raft_peer_acknowledged_age_milliseconds{peer="3"}"#))
      #expect(!text.contains(#"raft_peer_lag{peer="3"}"#))
    }
  }
}
