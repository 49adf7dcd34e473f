import RaftConcurrency
import Testing

@testable import Raft

@Suite("Writes wait together while every peer has an append under way", .timeLimit(.minutes(30)))
struct HeldWritesTests {
  /// Peers that hold everything they are sent, and confirm commands on request.
  private final class Peers: Transport {
    struct State {
      var isHolding = false
      var replies: [(AppendRequest, AppendReply)] = []
      /// How many commands each append carried.
      var counts: [Int] = []
    }

    let state = Guarded(State())

    func connection(to member: Member) -> any PeerConnection { Peer(peers: self) }

    /// Confirms what is held, and from now on everything at once.
    func release() {
      let replies = self.state.withLock { state in
        state.isHolding = false
        defer { state.replies = [] }
        return state.replies
      }
      for (request, reply) in replies { Peer.confirm(request, reply) }
    }
  }

  private struct Peer: AppendStreaming {
    let peers: Peers

    static func confirm(_ request: AppendRequest, _ reply: AppendReply) {
      let last = request.entries.last?.lastLogID ?? request.header.previous
      reply(.success(AppendResponse(scripted: .matched(through: last))))
    }

    func stream(_ request: consuming AppendRequest, reply: consuming AppendReply) {
      let (request, reply) = (request, reply)
      let isHeld = self.peers.state.withLock { state in
        guard request.entries.first?.run.kind == .command else { return false }
        state.counts.append(request.entries.reduce(0) { $0 + $1.count })
        if state.isHolding { state.replies.append((request, reply)) }
        return state.isHolding
      }
      if !isHeld { Self.confirm(request, reply) }
    }

    func append(
      _ request: AppendRequest, within limit: Duration
    ) async throws(TransportError) -> AppendResponse { throw .timedOut }

    func vote(
      _ request: VoteRequest, contact: Contact, within limit: Duration
    ) async throws(TransportError) -> VoteResponse {
      VoteResponse(vote: request.vote, isGranted: true, lastLogID: nil)
    }

    func installSnapshot(
      _ request: SnapshotRequest, within limit: Duration
    ) async throws(TransportError) -> SnapshotResponse { throw .timedOut }

    func transferLeadership(
      _ request: TransferRequest, contact: Contact, within limit: Duration
    ) async throws(TransportError) -> TransferResponse { throw .timedOut }

    func close() {}
  }

  private static func write(_ node: RaftNode<GatedLedger>) {
    let rejection = node.core.propose(count: 1, form: .fireAndForget, token: .none) { writer, _ in
      writer.write([1])
    }
    #expect(rejection == nil)
  }

  @Test("They leave in one append as soon as one peer can take it, and none is left behind")
  func together() async throws {
    let peers = Peers()
    var configuration = SoloNode.configuration
    configuration.appendTimeout = .seconds(60)
    try await withSoloLeader(SoloNode(configuration, transport: peers), peers: [2, 3]) { solo, _ in
      let start = try #require(solo.node.metrics.lastLogID).index
      peers.state.withLock { $0.isHolding = true }
      Self.write(solo.node)
      try await solo.turn()
      for _ in 0..<5 { Self.write(solo.node) }
      try await solo.turn()
      #expect(peers.state.withLock { $0.counts } == [1, 1])
      #expect(solo.node.metrics.lastLogID?.index == start + 1)
      peers.release()
      _ = try await solo.node.until(.applied(atLeast: start + 6))
      #expect(peers.state.withLock { $0.counts } == [1, 1, 5, 5])
    }
  }

  @Test("They do not wait for a learner that has stalled")
  func learner() async throws {
    let peers = Peers()
    var configuration = SoloNode.configuration
    configuration.appendTimeout = .seconds(60)
    try await withSoloLeader(SoloNode(configuration, transport: peers), peers: []) { solo, _ in
      let start = try await solo.node.addLearner(
        TestCluster.member(2), admission: .whenCaughtUp(lag: 0, within: TestCluster.limit)
      ).logID.index
      peers.state.withLock { $0.isHolding = true }
      for _ in 0..<5 {
        Self.write(solo.node)
        try await solo.turn()
      }
      try await solo.node.until(.applied(atLeast: start + 5))
      #expect(peers.state.withLock { $0.counts.count } == 1)
      peers.release()
    }
  }

  @Test("What waits wakes nobody, goes when there is other news, and is taken once it is much")
  func mailbox() {
    let mailbox = Mailbox(pendingBytesMax: 1 << 30, writeBytesMax: 1 << 20)
    func write(_ byteCount: Int) {
      let rejection = mailbox.propose(count: 1, form: .fireAndForget, token: .none) { writer, _ in
        writer.write([UInt8](repeating: 0, count: byteCount))
      }
      #expect(rejection == nil)
    }
    var batch = Mailbox.Batch()
    write(10)
    #expect(!mailbox.take(into: &batch, under: .init(holdsWrites: true)))
    #expect(mailbox.post(.input(.elapsed)) == nil)
    #expect(mailbox.take(into: &batch, under: .init(holdsWrites: true)))
    #expect((batch.events.count, batch.writes.ends) == (1, []))
    batch.events = []
    write(1 << 19)
    #expect(mailbox.take(into: &batch, under: .init(holdsWrites: true)))
    #expect(batch.writes.ends.count == 2)
    batch.writes.removeAll()
    write(10)
    #expect(mailbox.take(into: &batch))
    #expect(batch.writes.ends == [10])
  }
}
