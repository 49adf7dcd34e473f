import Raft
import RaftHTTPTransport
import RaftJSON
import TestNetwork
import TestNodes
import TestPace
import Testing

@testable import RaftTCPTransport

@Suite("Clusters over TCP and over loopback HTTP", .realTime, .serialized, .timeLimit(.minutes(10)))
struct ClusterTests {
  @Test(
    "Three servers elect a leader and apply its writes in the same order",
    arguments: [(.tcp, 0), (.tcp, 7), (.http, 0)] as [(RaftServer.Kind, UInt64)])
  func replication(kind: RaftServer.Kind, group: UInt64) async throws {
    try await withServers(3, using: kind, group: group) { servers in
      let leader = try await found(servers)
      let first = (0..<20).map { #"{"Set":{"key":"k","value":\#($0)}}"# } + [" no JSON"]
      for (number, command) in first.enumerated() {
        #expect(try await leader.write(command) == number + 1)
      }
      let commands = (0..<200).map { "line \($0)" }
      let locations = try await withThrowingTaskGroup(of: (String, Int).self) { group in
        for command in commands {
          group.addTask { (command, try await leader.write(command)) }
        }
        return try await group.reduce(into: [:]) { $0[$1.1] = $1.0 }
      }
      try await leader.linearizableRead()
      for server in servers {
        let lines = try await server.lines(caughtUpWith: leader)
        #expect(lines.starts(with: first) && lines.count == first.count + commands.count)
        #expect(locations.allSatisfy { lines[$0 - 1] == $1 })
      }
      let report = MetricsReport(leader.metrics, at: Timestamp(nanoseconds: .max))
      #expect(try MetricsReport(json: JSONDocument(Sample.text(report.jsonBytes())).root) == report)
      #expect(report.peers?.map(\.id) == [2, 3])
    }
  }

  @Test(
    "Followers show what is acknowledged, over frames and over JSON",
    arguments: RaftServer.Kind.allCases)
  func reads(kind: RaftServer.Kind) async throws {
    let change: @Sendable (NodeID, inout TCPTransport.Configuration) -> Void = {
      $1.usesFrames = $0 != 3
    }
    try await withServers(3, using: kind, over: change) { servers in
      let leader = try await found(servers)
      for count in 1...10 {
        _ = try await leader.write("\(count)")
        for server in servers {
          let consistency: ReadConsistency =
            kind == .http || count.isMultiple(of: 2) ? .linearizable : .linearizable(.lease)
          #expect(try await server.node.read(consistency) { $0.lines.count } == count)
        }
      }
    }
  }

  @Test("A follower that was away gets what it missed", arguments: RaftServer.Kind.allCases)
  func restart(kind: RaftServer.Kind) async throws {
    try await withServers(3, using: kind) { servers in
      let leader = try await found(servers)
      _ = try await leader.write("1")
      await servers[2].stop()
      _ = try await leader.write("2")
      if kind == .tcp { await servers[0].lines.next(with: servers[2].member.address) }
      try await servers[2].start()
      #expect(try await servers[2].lines(caughtUpWith: leader) == ["1", "2"])
    }
  }

  @Test(
    "Leadership goes to another server when its leader stops", arguments: RaftServer.Kind.allCases)
  func takeOver(kind: RaftServer.Kind) async throws {
    try await withServers(3, using: kind) { servers in
      _ = try await found(servers).write("1")
      await servers[0].stop()
      let successor = try await servingLeader(
        among: servers.dropFirst().map(\.node), within: RaftServer.limit)
      #expect(try await successor.write("2") == 2)
    }
  }

  @Test(
    "A message that reaches the wrong server or cluster is rejected as such",
    arguments: RaftServer.Kind.allCases)
  func wrongServer(kind: RaftServer.Kind) async throws {
    try await withServers(2, using: kind) { servers in
      for server in servers { _ = try await found([server]) }
      let clusters = try servers.map { try #require($0.node.metrics.cluster) }
      let connection = servers[0].connection(to: servers[1].member)
      defer { connection.close() }
      let request = VoteRequest(vote: .initial, lastLogID: nil)
      var contact = Contact(cluster: clusters[0], sender: 1, receiver: 2)
      await #expect(
        throws: TransportError.refused(.wrongCluster(theirs: clusters[0], ours: clusters[1]))
      ) {
        try await connection.vote(request, contact: contact, within: RaftServer.limit)
      }
      contact = Contact(cluster: clusters[1], sender: 1, receiver: 3)
      let wrongNode = TransportError.refused(.wrongNode(meant: 3, reached: 2))
      await #expect(throws: wrongNode) {
        try await connection.vote(request, contact: contact, within: RaftServer.limit)
      }
      await #expect(throws: wrongNode) {
        try await connection.preVote(request, contact: contact, within: RaftServer.limit)
      }
      guard kind == .tcp else { return }
      contact = Contact(cluster: clusters[1], sender: 1, receiver: 2)
      contact.group = 7
      await #expect(throws: TransportError.remote("there is no group 7 here")) {
        try await connection.vote(request, contact: contact, within: RaftServer.limit)
      }
    }
  }

  @Test("A leader's report has what a peer says that rejects its messages")
  func rejected() async throws {
    try await withServers(2, using: .http) { servers in
      let leader = try await found(servers)
      let other = try #require(servers.first { $0.node.id != leader.id }?.member)
      try await leader.addLearner(Member(id: 9, address: other.address), admission: .atOnce)
      let metrics = try await leader.wait(
        for: WaitCondition("rejected") { $0.refusals[9] != nil }, within: RaftServer.limit)
      let report = MetricsReport(metrics, at: Timestamp(nanoseconds: .max))
      #expect(
        report.peers?.first { $0.id == 9 }?.trouble == """
          it rejects messages from this node: the leader tries again by itself; it says: the \
          message is for node 9, this is node \(other.id): correct the member's address
          """)
    }
  }

  @Test("A learner that comes late gets a snapshot, and then the log behind it")
  func snapshot() async throws {
    var configuration = RaftServer.configuration
    configuration.snapshotAfter = 20
    configuration.entriesKept = 0
    try await withServers(2, configuration, using: .http) { servers in
      let leader = servers[0].node
      try await leader.bootstrap(with: [servers[0].member])
      // Many messages, as the servers of these tests send pieces of 100 bytes.
      let commands = (0..<50).map { "\"line \($0)\"" }
      for command in commands { _ = try await leader.write(command) }
      _ = try await leader.wait(for: .purged(atLeast: 20), within: RaftServer.limit)
      try await leader.addLearner(servers[1].member)
      _ = try await leader.write("\"last\"")
      #expect(try await servers[1].lines(caughtUpWith: leader) == commands + ["\"last\""])
      #expect(servers[1].node.metrics.snapshot != nil)
    }
  }

  @Test("The response to a transfer request of a former leader has the current vote")
  func staleTransfer() async throws {
    try await withServers(2, using: .http) { servers in
      let leader = try await found(servers)
      let connection = servers[0].connection(to: servers[1].member)
      let past = Vote(leader: LeaderID(term: 0, node: 1), isCommitted: true)
      let contact = Contact(cluster: leader.metrics.cluster, sender: 1, receiver: 2)
      let response = try await connection.transferLeadership(
        TransferRequest(from: past, to: 2, lastLogID: nil), contact: contact,
        within: RaftServer.limit)
      #expect(response == .voteChanged(expected: past, actual: leader.metrics.vote))
    }
  }

  @Test("A member that speaks JSON alone takes part, and gets frames when a newer one replaces it")
  func mixed() async throws {
    try await withServers(3) {
      $1.usesFrames = $0 != 3
    } _: { servers in
      let relay = try await Relay(to: servers[2].member.address, on: servers[0].loop)
      let leader = servers[0].node
      try await leader.bootstrap(
        with: servers.prefix(2).map(\.member) + [Member(id: 3, address: relay.address)])
      _ = try await leader.wait(for: .servingLeader, within: RaftServer.limit)
      await servers[0].lines.next(with: "it does not support frames: messages are sent as JSON")
      let commands = (0..<20).map { "line \($0)" }
      for command in commands { _ = try await leader.write(command) }
      #expect(try await servers[2].lines(caughtUpWith: leader) == commands)

      await servers[2].stop()
      try await servers[2].start()
      await relay.nextUpgrade()
      #expect(try await leader.write("last") == 21)
      #expect(try await servers[2].lines(caughtUpWith: leader) == commands + ["last"])
    }
  }
}
