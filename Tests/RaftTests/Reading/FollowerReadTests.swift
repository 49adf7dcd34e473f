import Raft
import RaftConcurrency
import RaftMemoryStore
import Testing

@Suite("Linearizable reads on any node", .timeLimit(.minutes(30)))
struct FollowerReadTests {
  /// What the machine of a node shows to a read.
  private static func commands(
    _ node: RaftNode<Ledger>, _ consistency: ReadConsistency = .linearizable
  ) async throws(ReadError) -> [[UInt8]] {
    try await node.read(consistency) { $0.lines.map(\.command) }
  }

  /// Enough time for an election, or for a busy machine.
  private static func slow(_ configuration: Configuration) -> Configuration {
    var configuration = configuration
    configuration.readTimeout = TestCluster.limit
    configuration.isHandoverAtShutdownEnabled = false
    return configuration
  }

  @Test("Leader, follower and learner show each write as soon as it is acknowledged")
  func everywhere() async throws {
    try await withLeader(of: [1, 2, 3], TestCluster.steady) { cluster, leader in
      let learner = try cluster.start(4)
      try await leader.addLearner(TestCluster.member(4))
      let nodes = [leader, learner] + others(than: leader.id).map(cluster.node)
      var written: [[UInt8]] = []
      for number: UInt8 in 0..<20 {
        written.append([number])
        _ = try await leader.write([number])
        for node in nodes {
          #expect(
            try await Self.commands(node, number % 2 == 0 ? .linearizable : .linearizable(.lease))
              == written)
        }
      }
    }
  }

  @Test("A node that has missed a write shows its old state only to a read that asks for it")
  func plainRead() async throws {
    try await withLeader(of: [1, 2, 3], TestCluster.steady) { cluster, leader in
      let follower = cluster.node(others(than: leader.id)[0])
      _ = try await leader.write([1])
      #expect(try await follower.read { $0.lines.count } == 1)
      cluster.network.isolate(follower.id)
      _ = try await leader.write([2])
      await #expect(throws: ReadError.self) { try await follower.read { $0.lines.count } }
      await #expect(throws: ReadError.self) {
        try await follower.read { ledger throws in ledger.lines.count }
      }
      #expect(try await follower.read(.local) { $0.lines.count } == 1)
    }
  }

  @available(macOS 26, *)
  @Test("Reads that wait at one node share a request, but not one that was sent before")
  func sharing() async throws {
    let requests = Guarded(0)
    let gate = Gate()
    let slowly: @Sendable (any Transport) -> any Transport = { base in
      WatchedReads(base: base) { (ask) async throws(TransportError) in
        requests.withLock { $0 += 1 }
        // The response is ready, but delayed.
        let response = try await ask()
        await gate.pass()
        return response
      }
    }
    try await withCluster(Self.slow(TestCluster.steady), through: slowly) { cluster in
      let leader = try await cluster.form([1, 2, 3])
      let follower = cluster.node(others(than: leader.id)[0])
      _ = try await leader.write([1])
      #expect(try await follower.read(.local) { $0.lines.count } <= 1)
      let first = outcome { () async throws(ReadError) in try await Self.commands(follower) }
      await gate.reached()
      // This node has everything until here, and nothing of what follows.
      let seen = leader.metrics.lastLogID
      try await follower.until(.applied(atLeast: try #require(seen).index))
      cluster.disk(of: follower.id).hold()
      _ = try await leader.write([2])
      let later = (0..<20).map { _ in
        Task.immediate { try await Self.commands(follower) }
      }
      // The node's core has got them all.
      _ = try await follower.withState { $0 }
      gate.open()
      #expect(try await first.value.get() == [[1]])
      cluster.disk(of: follower.id).release()
      for read in later { #expect(try await read.value == [[1], [2]]) }
      #expect(requests.withLock { $0 } == 2)
    }
  }

  @Test("A read follows the next leader")
  func nextLeader() async throws {
    try await withCluster(Self.slow(TestCluster.configuration)) { cluster in
      let leader = try await cluster.form([1, 2, 3])
      _ = try await leader.write([1])
      await cluster.stop(leader.id)
      // Who takes over is not known yet; it may be the node that reads.
      let reads = others(than: leader.id).map { id in
        let node = cluster.node(id)
        return outcome { () async throws(ReadError) in try await Self.commands(node) }
      }
      for read in reads { #expect(try await read.value.get() == [[1]]) }
    }
  }

  @Test("A leader that lost its quorum confirms no read, though another one leads already")
  func deposed() async throws {
    var configuration = TestCluster.configuration
    configuration.readTimeout = .milliseconds(500)
    try await withLeader(of: [1, 2, 3, 4, 5], configuration) { cluster, leader in
      _ = try await leader.write([1])
      let rest = (1...5).map { NodeID($0) }.filter { $0 != leader.id }
      let follower = cluster.node(rest[0])
      // These two reach each other, and so do the other three.
      for one in [leader.id, follower.id] {
        for other in rest.dropFirst() {
          cluster.network.cut(from: one, to: other)
          cluster.network.cut(from: other, to: one)
        }
      }
      let next = try await cluster.leader(among: Array(rest.dropFirst()))
      _ = try await next.write([2])
      await #expect(throws: ReadError.noQuorum(heard: [leader.id])) {
        try await Self.commands(follower)
      }
      #expect(try await Self.commands(follower, .local) == [[1]])
      cluster.network.heal()
      try await follower.until(.leader(next.id))
      #expect(try await Self.commands(follower) == [[1], [2]])
    }
  }

  @Test(
    "Where the transport, or the leader, knows no such message, the client is sent to the leader")
  func unsupported() async throws {
    let never: @Sendable (any Transport) -> any Transport = { base in
      WatchedReads(base: base) { (_) async throws(TransportError) in
        throw .unsupported("reads of followers")
      }
    }
    try await withCluster(Self.slow(TestCluster.steady), through: never) { cluster in
      let leader = try await cluster.form([1, 2, 3])
      _ = try await leader.write([1])
      for id in others(than: leader.id) {
        let node = cluster.node(id)
        try await node.until(.leader(leader.id))
        let hint = LeaderHint(
          id: leader.id, member: node.metrics.effectiveMembership.membership?.member(leader.id))
        await #expect(throws: ReadError.notLeader(hint)) { try await Self.commands(node) }
      }
      #expect(try await Self.commands(leader) == [[1]])
    }
  }

  @Test("A node that is cut off or behind says in time where to ask")
  func outOfTime() async throws {
    var configuration = TestCluster.steady
    configuration.readTimeout = .milliseconds(200)
    try await withLeader(of: [1, 2, 3], configuration) { cluster, leader in
      let last = try await leader.write([1])
      let rest = others(than: leader.id).map(cluster.node)
      for node in rest { try await node.until(.applied(atLeast: last)) }
      func expectHint(_ node: RaftNode<Ledger>, _ consistency: ReadConsistency) async {
        let start = cluster.now
        await #expect {
          try await Self.commands(node, consistency)
        } throws: { error in
          guard case ReadError.notLeader(let hint?) = error else { return false }
          return hint.id == leader.id
        }
        #expect(start.nanoseconds(to: cluster.now) < 1_000_000_000)
      }
      cluster.disk(of: rest[0].id).hold()
      _ = try await leader.write([2])
      await expectHint(rest[0], .linearizable)
      cluster.disk(of: rest[0].id).release()
      #expect(try await Self.commands(rest[0]) == [[1], [2]])
      cluster.network.isolate(rest[1].id)
      await expectHint(rest[1], .linearizable)
      await expectHint(
        rest[1], .linearizable(.custom(ageMax: .seconds(1), ifStale: .ask, within: .zero)))
      #expect(try await Self.commands(rest[1], .local) == [[1], [2]])
    }
  }

  @available(macOS 26, *)
  @Test("A witness has nothing to read, and a stopped node says that it has stopped")
  func noState() async throws {
    try await withLeader(of: [1, 2], Self.slow(TestCluster.configuration)) { cluster, leader in
      let witness = try cluster.start(3, as: .witness)
      try await leader.addLearner(TestCluster.witness(3))
      for consistency in [ReadConsistency.linearizable, .linearizable(.lease), .local] {
        await #expect(throws: ReadError.witness) { try await Self.commands(witness, consistency) }
      }
      let follower = cluster.node(leader.id == 1 ? 2 : 1)
      cluster.network.isolate(follower.id)
      let waiting = Task.immediate { try await Self.commands(follower) }
      await cluster.stop(follower.id)
      await #expect(throws: ReadError.stopped(.shutdown)) { try await waiting.value }
      await #expect(throws: ReadError.stopped(.shutdown)) { try await Self.commands(follower) }
    }
  }

  @Test("A leader gives a read index only to its own cluster; a follower names the leader")
  func responses() async throws {
    try await withLeader(of: [1, 2, 3], TestCluster.steady) { cluster, leader in
      let last = try await leader.write([1])
      let follower = cluster.node(others(than: leader.id)[0])
      try await follower.until(.leader(leader.id))
      func contact(_ receiver: NodeID, _ cluster: ClusterID?) -> Contact {
        Contact(cluster: cluster, sender: 9, receiver: receiver)
      }
      let ours = leader.metrics.cluster
      for request in [ReadBarrierRequest(), ReadBarrierRequest(acceptsLease: true)] {
        let response = try await leader.respond(to: request, contact: contact(leader.id, ours))
        #expect(response == .granted(LogID(leader: leader.metrics.vote.leader, index: last)))
        #expect(
          try await follower.respond(to: request, contact: contact(follower.id, ours))
            == .notLeader(leader.metrics.vote))
      }
      let theirs = ClusterID(high: 1, low: 1)
      let rejection = ContactRefusal.wrongCluster(theirs: theirs, ours: try #require(ours))
      await #expect(throws: RequestError.refused(rejection)) {
        try await leader.respond(to: ReadBarrierRequest(), contact: contact(leader.id, theirs))
      }
    }
  }
}
