import Raft
import RaftCommandLine
import RaftHTTP
import RaftHTTPTransport
import TestPace
import Testing

@testable import raft_kv

@Suite("Triggers, switches and metrics of one server", .realTime, .timeLimit(.minutes(5)))
struct SteeringTests {
  private static func subcommand(_ line: String) throws -> SteeringSubcommand {
    guard case .steer(let subcommand) = try Invocation(line.words) else {
      throw UsageError("no steering")
    }
    return subcommand
  }

  private static func perform(_ line: String, at server: ServerUnderTest) async throws -> String {
    let client = KVClient([server.api], http: server.http, timeout: .ample)
    return try await Self.subcommand("\(line) \(server.api)").perform(with: client).output
  }

  @Test("A snapshot, and a purge behind it, are made when an operator wants them")
  func snapshotAndPurge() async throws {
    try await ServerUnderTest.withLeader { server in
      _ = try await server.text("/write", #"{"Set":{"key":"a","value":"1"}}"#)
      #expect(try await server.text("/metrics").contains(#""snapshot":null"#))
      let reported = try await Self.perform("trigger snapshot", at: server)
      #expect(reported == "sent snapshot to \(server.api)\n")
      try await server.await(noMore: #""snapshot":null"#, in: "/metrics")
      #expect(try await server.text("/metrics").contains(#""purged":null"#))
      _ = try await Self.perform("trigger purge --through 1", at: server)
      try await server.await(noMore: #""purged":null"#, in: "/metrics")
      let metrics = try await server.text("/metrics")
      let purged = metrics.split(separator: #""purged":"#).last?.split(separator: "}").first
      #expect(purged?.hasSuffix(#""index":1"#) == true || purged?.contains("index") == false)
    }
  }

  @Test("A follower that is asked to campaign begins a new term, once its leader is silent")
  func elect() async throws {
    try await ServerUnderTest.withCluster([1, 2, 3]) {
      $0.noticeSilence()
    } _: { servers in
      let reported = try await Self.perform("trigger heartbeat", at: servers[0])
      #expect(reported == "sent heartbeat to \(servers[0].api)\n")
      for server in servers {
        _ = try await Self.perform("switch elect off", at: server)
        let switches = try await Self.perform("switch heartbeat off", at: server)
        #expect(switches == "tick on\nheartbeat off\nelect off\npre-vote on\n")
      }
      // From now on no server campaigns or sends heartbeats unless it is triggered.
      let isLed = try await servers[0].text("/metrics").contains(#""state":"Leader""#)
      let follower = servers[isLed ? 1 : 0]
      let metrics = try await follower.text("/metrics")
      let rest = try #require(metrics.split(separator: "\"current_term\":").last)
      let term = rest.prefix { $0.isNumber }
      // A message of the leader that was still under way calls the election off.
      let isRoundNew = try await Program.await {
        _ = try await Self.perform("trigger elect-at-once", at: follower)
        return try await !follower.text("/metrics").contains("\"current_term\":\(term),")
      }
      #expect(isRoundNew)
    }
  }

  @Test("What a server does of its own accord is shown, and switched off and on")
  func switches() async throws {
    try await ServerUnderTest.withOne { server in
      let all = #"{"Ok":{"tick":true,"heartbeat":true,"elect":true,"pre_vote":true}}"#
      #expect(try await server.text("/switches") == all)
      let off = try await Self.perform("switch pre-vote off", at: server)
      #expect(off == "tick on\nheartbeat on\nelect on\npre-vote off\n")
      let two = try await server.text("/switches", #"{"elect":false,"pre_vote":true}"#)
      #expect(two == #"{"Ok":{"tick":true,"heartbeat":true,"elect":false,"pre_vote":true}}"#)
      #expect(try await server.ask("/switches", "[]").status == .badRequest)
    }
  }

  @Test("A server counts and measures what it does, in the text format of Prometheus")
  func measures() async throws {
    try await ServerUnderTest.withLeader { server in
      for key in ["a", "b"] {
        _ = try await server.text("/write", #"{"Set":{"key":"\#(key)","value":"1"}}"#)
      }
      _ = try await server.await("# TYPE raft_log_index_applied gauge\n", in: "/metrics/text")
      let text = try await Self.perform("metrics", at: server)
      #expect(text.contains("# TYPE raft_elections_total counter\nraft_elections_total 1\n"))
      #expect(text.contains("# TYPE raft_server_state gauge\n"))
      #expect(text.contains("raft_log_apply_batch_size_bucket{le=\"+Inf\"} "))
      #expect(text.contains("# TYPE raft_api_refused_total counter\nraft_api_refused_total 0\n"))
      for line in text.split(separator: "\n") where !line.hasPrefix("# HELP raft_") {
        #expect(line.split(separator: " ").count == (line.hasPrefix("#") ? 4 : 2), "\(line)")
      }
    }
  }

  @Test("A server says what alarms rest on: who leads, whether a quorum follows, who lags")
  func standing() async throws {
    try await ServerUnderTest.withCluster([1, 2, 3]) { servers in
      var followers: [ServerUnderTest] = []
      var leaders: [ServerUnderTest] = []
      for server in servers {
        let isLed = try await server.text("/metrics").contains(#""state":"Leader""#)
        if isLed { leaders.append(server) } else { followers.append(server) }
      }
      let leader = try #require(leaders.first)
      _ = try await leader.text("/write", #"{"Set":{"key":"a","value":"1"}}"#)
      for peer in followers {
        _ = try await leader.await("raft_peer_lag{peer=\"\(peer.id)\"} 0\n", in: "/metrics/text")
      }
      let text = try await Self.perform("metrics", at: leader)
      let peer = followers[0].id
      for line in [
        "# TYPE raft_leader_known gauge\nraft_leader_known 1\n", "\nraft_quorum_contact 1\n",
        "\nraft_log_lag 0\n", "\nraft_disk_stalled_milliseconds 0\n",
        "\n# TYPE raft_disk_short gauge\nraft_disk_short 0\n", "\nraft_states_diverging 0\n",
        "\nraft_peer_trouble{peer=\"\(peer)\"} ",
        "\nraft_peer_replaced{peer=\"\(peer)\"} 0\n",
        "\nraft_quorum_acknowledged_age_milliseconds ",
        "\nraft_peer_acknowledged_age_milliseconds{peer=\"\(peer)\"} ",
      ] { #expect(text.contains(line), "\(line)") }
      let other = try await Self.perform("metrics", at: followers[0])
      #expect(other.contains("\nraft_leader_known 1\n"))
      #expect(!other.contains("raft_quorum_contact") && !other.contains("raft_peer"))
    }
  }

  @Test("A peer lacks what it has not confirmed, and everything if its data was replaced")
  func lag() {
    let matched = LogID(term: 1, node: 1, index: 7)
    func peer(_ matched: LogID?, _ incarnation: Incarnation? = nil) -> MetricsReport.Peer {
      MetricsReport.Peer(id: 2, matched: matched, acknowledgedAt: nil, replacedBy: incarnation)
    }
    #expect(peer(matched).lag(behind: 10) == 3)
    #expect(peer(matched).lag(behind: 7) == 0)
    #expect(peer(matched).lag(behind: 5) == 0)
    #expect(peer(nil).lag(behind: 10) == 11)
    #expect(peer(matched, Incarnation(9)).lag(behind: 10) == 11)
  }

  @Test("A server that belongs to no cluster knows no leader, and says nothing of peers")
  func standingAlone() async throws {
    try await ServerUnderTest.withOne { server in
      let text = try await Self.perform("metrics", at: server)
      #expect(text.contains("\nraft_leader_known 0\n") && text.contains("\nraft_log_lag 0\n"))
      #expect(!text.contains("raft_quorum_contact"))
    }
  }

  @Test(
    "An invalid command line is rejected with what was expected",
    arguments: [
      ("trigger", "ACTION is missing"),
      (
        "trigger vote a:1",
        "ACTION must be one of elect, elect-at-once, heartbeat, snapshot, purge, not 'vote'"
      ),
      ("trigger purge a:1", "--through is missing"),
      ("trigger elect a:1 --through 3", "--through is for purge only"),
      ("switch clock on a:1", "NAME must be one of tick, heartbeat, elect, pre-vote, not 'clock'"),
      ("switch tick maybe a:1", "STATE must be on or off, not 'maybe'"),
    ])
  func rejections(line: String, problem: String) {
    let error = #expect(throws: UsageError.self) { try Self.subcommand(line) }
    #expect(error?.problem == problem)
  }
}
