internal import Raft
internal import RaftStoreTesting

/// Messages that are under way at the same time.
enum IndependenceRules {
  static let cases = [Self.ownResponses, Self.besideAppend, Self.besideSnapshot, Self.members]

  private static let beside =
    "Several calls may run at once, also to one peer: heartbeats must not wait for appends"

  private static let ownResponses = TransportCase(
    "Concurrent calls get their own answers", contract: Self.beside
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    @Sendable func vote(_ term: UInt64) -> Vote {
      Vote(leader: LeaderID(term: Term(term), node: 1), isCommitted: false)
    }
    let terms: ClosedRange<UInt64> = 1...8
    let calls = terms.map { term in
      fixture.call("a vote request") { () async throws(TransportError) in
        try await connection.vote(
          VoteRequest(vote: vote(term), lastLogID: nil), contact: Samples.contact,
          within: fixture.timeout)
      }
    }
    var responses: [(Vote, PendingResponse<VoteResponse>)] = []
    for _ in terms {
      let arrival = try await peer.next("each of \(terms.count) vote requests")
      guard case .vote(let request, _, let response) = arrival else {
        throw arrival.unexpected(insteadOf: "a vote request")
      }
      responses.append((request.vote, response))
    }
    for (vote, response) in responses.reversed() {
      response(.success(VoteResponse(vote: vote, isGranted: true, lastLogID: nil)))
    }
    for (term, call) in zip(terms, calls) {
      try expect(try await call.response().vote, is: vote(term), "vote in the response")
    }
  }

  private static let besideAppend = TransportCase(
    "Heartbeats and votes do not wait for an append that the peer is still storing",
    contract: Self.beside
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    let byteCount = min(fixture.commandBytesMax ?? .max, 1 << 20)
    let request = Samples.append([Samples.entries(from: 1, [Samples.content(byteCount)])])
    let append = fixture.call("an append") { () async throws(TransportError) in
      try await connection.append(request, within: fixture.longTimeout)
    }
    let stored = try await peer.next(of: append)
    try await Self.expectSignals(over: connection, to: peer, on: fixture)
    stored.succeed()
    _ = try await append.response()
  }

  private static let besideSnapshot = TransportCase(
    "Heartbeats, votes and appends do not wait for a snapshot that is under way",
    contract: Self.beside
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    let content = Samples.content(3 << 20)
    let request = Samples.snapshot(content)
    let snapshot = fixture.call("a snapshot") { () async throws(TransportError) in
      try await connection.installSnapshot(request, within: fixture.longTimeout)
    }
    let arrival = try await peer.next(of: snapshot)
    guard case .snapshot(let arrived, _) = arrival else {
      throw arrival.unexpected(insteadOf: snapshot.name)
    }
    // The peer has not begun to read the content.
    try await Self.expectSignals(over: connection, to: peer, on: fixture)
    try await Self.expectResponse(to: .append, over: connection, at: peer, on: fixture)
    let received = try await arrived.content.content(waitingAtMost: fixture.timeout)
    guard received == content else {
      throw ExpectationFailure(expected: "the content that was sent", found: "other bytes")
    }
    // Nor has it installed the snapshot.
    try await Self.expectSignals(over: connection, to: peer, on: fixture)
    arrival.succeed()
    _ = try await snapshot.response()
  }

  private static func expectSignals(
    over connection: any PeerConnection, to peer: TestServer, on fixture: TransportFixture
  ) async throws {
    for kind in [MessageKind.heartbeat, .vote] {
      try await Self.expectResponse(to: kind, over: connection, at: peer, on: fixture)
    }
  }

  private static func expectResponse(
    to kind: MessageKind, over connection: any PeerConnection, at peer: TestServer,
    on fixture: TransportFixture
  ) async throws {
    let call = fixture.call(kind, over: connection)
    let arrival = try await peer.next(of: call)
    guard arrival.kind == kind.name else { throw arrival.unexpected(insteadOf: kind.name) }
    arrival.succeed()
    _ = try await call.response()
  }

  private static let members = TransportCase(
    "Each member gets its own messages",
    contract: "A connection leads to the member it was made for"
  ) { fixture in
    let own = try await fixture.server(1)
    let peers = [try await fixture.server(2), try await fixture.server(3)]
    let connections = peers.map { own.connection(to: $0) }
    for _ in 0..<2 {
      for (connection, peer) in zip(connections, peers) {
        try await Self.expectResponse(to: .vote, over: connection, at: peer, on: fixture)
        for other in peers { try expect(other.arrivalCount, is: 0, "further messages") }
      }
    }
    // The way back, in the peer's name: a transport may know who sends.
    let back = peers[0].connection(to: own)
    let timeout = fixture.timeout
    let call = fixture.call("a vote request") { () async throws(TransportError) in
      try await back.vote(
        VoteRequest(vote: Samples.vote.uncommitted, lastLogID: Samples.position(3)),
        contact: Contact(cluster: nil, sender: 2, receiver: 1), within: timeout)
    }
    let arrival = try await own.next(of: call)
    guard arrival.kind == MessageKind.vote.name else {
      throw arrival.unexpected(insteadOf: MessageKind.vote.name)
    }
    arrival.succeed()
    _ = try await call.response()
  }
}
