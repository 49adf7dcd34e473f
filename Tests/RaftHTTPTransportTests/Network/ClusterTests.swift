import Raft
import RaftHTTPTransport
import TestNetwork
import TestPace
import Testing

@Suite("Clusters over loopback HTTP", .realTime, .serialized)
struct ClusterTests {
  @Test("Three servers elect a leader and apply its writes in the same order")
  func replication() async throws {
    try await withServers(3) { servers in
      let leader = try await found(servers)
      let commands = (0..<20).map { #"{"Set":{"key":"k","value":\#($0)}}"# } + [" no JSON"]
      for (number, command) in commands.enumerated() {
        #expect(try await leader.write(command) == number + 1)
      }
      try await leader.linearizableRead()
      for server in servers {
        #expect(try await server.lines(caughtUpWith: leader) == commands)
      }
      let report = MetricsReport(leader.metrics, at: Timestamp(nanoseconds: .max))
      #expect(try read(MetricsReport.self, Sample.text(report.jsonBytes())) == report)
      #expect(report.peers?.map(\.id) == [2, 3])
    }
  }

  @Test("Followers show what is acknowledged")
  func reads() async throws {
    try await withServers(3) { servers in
      let leader = try await found(servers)
      for count in 1...10 {
        _ = try await leader.write("\(count)")
        for server in servers {
          #expect(try await server.node.read(.linearizable) { $0.lines.count } == count)
        }
      }
    }
  }

  @Test("A follower that was away gets what it missed")
  func restart() async throws {
    try await withServers(3) { servers in
      let leader = try await found(servers)
      _ = try await leader.write("1")
      await servers[2].stop()
      _ = try await leader.write("2")
      try await servers[2].start()
      #expect(try await servers[2].lines(caughtUpWith: leader) == ["1", "2"])
    }
  }

  @Test("A leader's report has what a peer says that refuses its messages")
  func refused() async throws {
    try await withServers(2) { servers in
      let leader = try await found(servers)
      let other = try #require(servers.first { $0.node.id != leader.id }?.member)
      try await leader.addLearner(Member(id: 9, address: other.address), admission: .atOnce)
      let metrics = try await leader.wait(
        for: WaitCondition("refused") { $0.refusals[9] != nil }, within: RaftServer.limit)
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
    try await withServers(2, configuration) { servers in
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

  @Test("Leadership goes to another server when its leader stops")
  func takeOver() async throws {
    try await withServers(3) { try await expectFailover($0) }
  }

  @Test("A message that reaches the wrong server or cluster is refused as such")
  func wrongServer() async throws {
    try await withServers(2) { try await expectMisdirectedVotesRejected($0) }
  }

  @Test("A transfer from a leader of the past is answered with the vote that stands")
  func staleTransfer() async throws {
    try await withServers(2) { servers in
      let leader = try await found(servers)
      let connection = servers[0].connection(to: servers[1].member)
      let past = Vote(leader: LeaderID(term: 0, node: 1), isCommitted: true)
      let contact = Contact(cluster: leader.metrics.cluster, sender: 1, receiver: 2)
      let answer = try await connection.transferLeadership(
        TransferRequest(from: past, to: 2, lastLogID: nil), contact: contact,
        within: RaftServer.limit)
      #expect(answer == .voteChanged(expected: past, actual: leader.metrics.vote))
    }
  }
}
