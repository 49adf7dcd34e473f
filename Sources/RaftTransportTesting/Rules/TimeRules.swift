internal import Raft
internal import RaftStoreTesting

/// Calls whose response does not come.
enum TimeRules {
  static let cases = [Self.silence, Self.lateResponses, Self.cut]

  private static let inTime =
    "Each call ends within its timeout, with a response from the peer or an error that says "
    + "whether the peer may have received the request"
  private static let limit = Duration.milliseconds(300)

  private static let silence = TransportCase(
    "A call ends within its time limit if the peer does not answer", contract: Self.inTime
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    let kinds = try await fixture.kinds(over: connection, to: peer)
    let errors = try await Self.errors(of: kinds, over: connection, on: fixture)
    try await Self.expectTruth(in: errors, at: peer)
  }

  /// Sends a message of each kind at the same time, and returns how they fail.
  private static func errors(
    of kinds: [MessageKind], over connection: any PeerConnection, on fixture: TransportFixture
  ) async throws -> [MessageKind: TransportError] {
    let calls = kinds.map { fixture.call($0, over: connection, within: Self.limit) }
    var errors: [MessageKind: TransportError] = [:]
    for (kind, call) in zip(kinds, calls) {
      let error = try await call.failure(because: "no response comes")
      switch error {
      case .unreachable, .connectionLost, .timedOut: errors[kind] = error
      default:
        throw ExpectationFailure(
          expected: "\(kind.name): the error timedOut, connectionLost or unreachable",
          error: error)
      }
    }
    return errors
  }

  /// Expects that no message arrives that was said to be unsent.
  private static func expectTruth(
    in errors: [MessageKind: TransportError], at peer: TestServer
  ) async throws {
    while let arrival = await peer.next(after: Self.limit) {
      if case (let kind, .unreachable(let reason))? = errors.first(where: {
        $0.key.name == arrival.kind
      }) {
        throw ExpectationFailure(
          expected: "\(kind.name) does not arrive after the error unreachable: \(reason)",
          found: "it arrives")
      }
      arrival.succeed()
    }
  }

  private static let lateResponses = TransportCase(
    "An answer that comes too late is not taken for that to a later message",
    contract: Self.inTime
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    func ask(_ term: UInt64, within limit: Duration) -> Call<VoteResponse> {
      let vote = Vote(leader: LeaderID(term: Term(term), node: 1), isCommitted: false)
      return fixture.call("a vote request") { () async throws(TransportError) in
        try await connection.vote(
          VoteRequest(vote: vote, lastLogID: nil), contact: Samples.contact, within: limit)
      }
    }
    let end = ContinuousClock.now + fixture.timeout
    var late: ReceivedMessage?
    while late == nil, ContinuousClock.now < end {
      // On a busy machine the time may be over before the message leaves.
      let first = ask(1, within: Self.limit)
      _ = try await first.failure(because: "the peer does not respond")
      late = await peer.next(after: Self.limit)
    }
    guard let late else {
      throw ExpectationFailure(
        expected: "a vote request arrives at the peer", found: "nothing arrives")
    }
    let second = ask(2, within: .seconds(1))
    late.succeed()
    _ = try await second.failure(because: "only an earlier request got a response")
    let third = ask(3, within: fixture.timeout)
    while true {
      let arrival = try await peer.next(of: third)
      guard case .vote(let request, _, let response) = arrival else {
        throw arrival.unexpected(insteadOf: third.name)
      }
      // Earlier requests may be on their way still.
      guard request.vote.term == 3 else { continue }
      response(.success(VoteResponse(vote: request.vote, isGranted: true, lastLogID: nil)))
      break
    }
    try expect(try await third.response().vote.term, is: 3, "term in the third response")
  }

  private static let cut = TransportCase(
    "A call ends within its time limit while the link is cut, and messages arrive again after it",
    contract: Self.inTime
  ) { fixture in
    guard let setCut = fixture.setCut else { return }
    let (connection, peer) = try await fixture.pair()
    let kinds = try await fixture.kinds(over: connection, to: peer)
    for kind in kinds {
      let call = fixture.call(kind, over: connection)
      try await peer.next(of: call).succeed()
      _ = try await call.response()
    }
    try await setCut(true)
    let errors = try await Self.errors(of: kinds, over: connection, on: fixture)
    try await setCut(false)
    // What was sent may arrive late.
    try await Self.expectTruth(in: errors, at: peer)
    let responding = peer.respondToAll { $0.succeed() }
    defer { responding.cancel() }
    for kind in kinds { try await fixture.succeed(kind, over: connection) }
  }
}

extension TransportFixture {
  /// Sends messages until one succeeds: a connection may need some attempts after a failure.
  func succeed(_ kind: MessageKind, over connection: any PeerConnection) async throws {
    let end = ContinuousClock.now + self.timeout
    var outcome = "nothing"
    while ContinuousClock.now < end {
      switch try await self.call(kind, over: connection, within: .seconds(1)).result() {
      case .success: return
      case .failure(let error): outcome = "the error \"\(error)\""
      }
      try await ContinuousClock().sleep(for: .milliseconds(20))
    }
    throw ExpectationFailure(
      expected: "\(kind.name) gets a response again", found: "\(outcome) each time")
  }
}
