import Raft
import RaftCommandLine
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import RaftServing
import TestPace
import Testing

@testable import raft_kv

@Suite("Machine versions and clocks", .realTime, .timeLimit(.minutes(5)))
struct VersionTests {
  private static let delete = KVCommand.transaction(.init(operations: [.delete(key: Key("a"))]))

  @Test("A majority takes the first command of version 2, even under a new leader")
  func majority() async throws {
    try await ServerUnderTest.withCluster([1, 2, 3]) { servers in
      let client = servers[0].client()
      servers[2].end()
      _ = try await servers[0].await("it cannot be reached", in: "/metrics")
      _ = try await client.transferLeadership(to: 2)
      #expect(try await servers[1].text("/metrics/text").contains("raft_machine_version 1\n"))
      _ = try await client.write(Self.delete)
      #expect(try await servers[1].text("/metrics/text").contains("raft_machine_version 2\n"))
    }
  }

  @Test("An outdated server gets no vote; as a learner it pauses, and says so")
  func outdated() async throws {
    try await ServerUnderTest.with([1, 2], outdated: [2]) { servers in
      try await ServerUnderTest.formCluster([servers[0]])
      let client = servers[0].client()
      let (old, raft) = (
        servers[1], try servers[1].announcement.raftAddress
      )
      _ = try await client.write(Self.delete)
      #expect(try await old.text("/commands") == #"{"Ok":["Set","CompareAndSet"]}"#)
      await #expect(throws: ClientError.self) { try await client.join(2, api: old.api, raft: raft) }
      try await client.addLearner(2, api: old.api, raft: raft)
      #expect(try await servers[0].text("/change-membership", "[1,2]").contains("OutdatedMember"))
      let paused = "raft_apply_paused 1"
      #expect(try await old.await(paused, in: "/metrics/text").contains(paused))
      #expect(try await old.text("/watch", #"{"since":0,"wait_ms":0}"#).contains("Unavailable"))
      let status = await StatusSubcommand(client: client, format: .text).status().output
      #expect(
        status.contains("machine version 2\n") && status.contains("node 2: applying is paused"))
      _ = try await client.write(Self.delete)
    }
  }

  @Test("status names a wrong clock")
  func skew() async throws {
    try await ServerUnderTest.withLeader { server in
      var report = try await MetricsReport(json: JSONDocument(server.text("/metrics")).root["Ok"])
      report.clockSkews = [ClockSkew(node: 1, offset: .seconds(-90))]
      report.effectiveMembership = .none
      try await ScriptedServer.with([[API.response(Envelope<_, JSON>.success(report))]]) {
        _, _, client in
        let status = await StatusSubcommand(client: client, format: .text).status().output
        #expect(status.contains("clock skew: node 1 is 90 s behind"))
      }
    }
  }
}
