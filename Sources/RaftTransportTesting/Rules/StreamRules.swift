internal import Raft
internal import RaftStoreTesting

/// Appends that are sent without waiting for earlier responses, for connections that can.
enum StreamRules {
  static let cases = [
    Self.order, Self.ownResponses, Self.failures, Self.rejections, Self.heartbeats, Self.closing,
  ]

  private static let orderly = "Appends arrive in the order of the calls"
  private static let once = "The response, or the failure, goes to the reply, exactly once"

  /// After how long no further append is expected while others have no response.
  private static let pause = Duration.milliseconds(100)

  private typealias Reply = (number: Int, result: Result<AppendResponse, TransportError>)

  /// A case that passes at once if the transport does not stream appends.
  private static func rule(
    _ name: String, contract: String,
    body:
      @escaping @Sendable (TransportFixture, any AppendStreaming, TestServer, Inbox<Reply>)
      async throws -> Void
  ) -> TransportCase {
    TransportCase(name, contract: contract) { fixture in
      let (connection, peer) = try await fixture.pair()
      guard let connection = connection as? any AppendStreaming else { return }
      try await body(fixture, connection, peer, Inbox())
    }
  }

  /// Appends of different lengths; the session is the number.
  private static func append(_ number: Int) -> AppendRequest {
    let payload = [UInt8](repeating: UInt8(number % 256), count: number % 7 == 0 ? 40_000 : 10)
    return Samples.append(
      [Samples.entries(from: UInt64(100 + number), [payload])], session: UInt64(number))
  }

  /// A response that belongs to one append.
  private static func response(to number: Int) -> AppendResponse {
    AppendResponse(
      outcome: .matched(through: Samples.position(UInt64(100 + number))),
      digest: StateDigest(index: 1, value: UInt64(number)))
  }

  private static let order = Self.rule(
    "Streamed appends arrive in the order of the calls", contract: Self.orderly
  ) { fixture, connection, peer, replies in
    let count = 200
    try await Self.stream(0..<count, over: connection, replies, on: fixture)
    for number in 0..<count {
      let arrival = try await peer.next("append \(number)")
      guard case .append(let request, let response) = arrival else {
        throw arrival.unexpected(insteadOf: "an append")
      }
      try expect(request.header.session, is: UInt64(number), "number of the next append")
      response(.success(Self.response(to: number)))
    }
    try await Self.expectReplies(count, in: replies, over: connection, to: peer, on: fixture)
  }

  private static let ownResponses = Self.rule(
    "Each streamed append gets its own answer, exactly once", contract: Self.once
  ) { fixture, connection, peer, replies in
    let count = 5
    try await Self.stream(0..<count, over: connection, replies, on: fixture)
    // The transport may send the next append only when one has its response.
    var held: [(Int, PendingResponse<AppendResponse>)] = []
    var responded = 0
    while responded < count {
      let next =
        held.isEmpty ? try await peer.next("an append") : await peer.next(after: Self.pause)
      if let arrival = next {
        guard case .append(let request, let response) = arrival else {
          throw arrival.unexpected(insteadOf: "an append")
        }
        held.append((Int(request.header.session), response))
      } else if let (number, response) = held.popLast() {
        response(.success(Self.response(to: number)))
        responded += 1
      }
    }
    try await Self.expectReplies(count, in: replies, over: connection, to: peer, on: fixture)
  }

  private static let failures = Self.rule(
    "A streamed append to a peer that is down fails, exactly once", contract: Self.once
  ) { fixture, connection, peer, replies in
    await fixture.stop(peer)
    try await Self.stream(1..<2, over: connection, replies, on: fixture)
    guard let reply = await replies.next(within: fixture.timeout) else {
      throw ExpectationFailure(expected: "a failure of the append", found: "no reply")
    }
    if case .success(let response) = reply.result {
      throw ExpectationFailure(expected: "a failure of the append", found: "response \(response)")
    }
    connection.close()
    try expect(replies.count, is: 0, "further replies")
  }

  private static let rejections = Self.rule(
    "The refusal of a streamed append reaches the sender as the node gave it",
    contract: "rejected: pass on the ContactRefusal unchanged"
  ) { fixture, connection, peer, replies in
    let rejection = ContactRefusal.wrongNode(meant: 2, reached: 9)
    try await Self.stream(0..<1, over: connection, replies, on: fixture)
    try await peer.next("an append").fail(.refused(rejection))
    guard case .failure(let error)? = await replies.next(within: fixture.timeout)?.result else {
      throw ExpectationFailure(expected: "the rejection", found: "no failure")
    }
    try expect(error, is: .refused(rejection), "error of the append")
  }

  private static let heartbeats = Self.rule(
    "Streamed heartbeats do not wait for a streamed append that the peer is still storing",
    contract: "Heartbeats must not wait for appends"
  ) { fixture, connection, peer, replies in
    try await Self.stream(0..<1, over: connection, replies, on: fixture)
    let stored = try await peer.next("an append")
    for number in 1...3 {
      connection.stream(Samples.append([]), reply: AppendReply { replies.add((number, $0)) })
      let arrival = try await peer.next("heartbeat \(number) beside an append")
      guard arrival.kind == MessageKind.heartbeat.name else {
        throw arrival.unexpected(insteadOf: "a heartbeat")
      }
      arrival.succeed()
      try expect(
        await replies.next(within: fixture.timeout)?.number, is: number, "number of the next reply")
    }
    stored.succeed()
    try expect(
      await replies.next(within: fixture.timeout)?.number, is: 0, "number of the last reply")
  }

  private static let closing = Self.rule(
    "Streamed appends get one reply also when the connection closes, and later ones fail",
    contract: Self.once
  ) { fixture, connection, peer, replies in
    try await Self.stream(0..<1, over: connection, replies, on: fixture)
    let stored = try await peer.next("an append")
    connection.close()
    stored.succeed()
    try await Self.stream(1..<2, over: connection, replies, on: fixture)
    var missing: Set = [0, 1]
    while !missing.isEmpty {
      guard let reply = await replies.next(within: fixture.timeout) else {
        throw ExpectationFailure(
          expected: "a reply for each append", found: "none for \(missing.sorted())")
      }
      guard missing.remove(reply.number) != nil else {
        throw ExpectationFailure(
          expected: "one reply for each append", found: "two for \(reply.number)")
      }
      if reply.number == 1, case .success(let response) = reply.result {
        throw ExpectationFailure(
          expected: "a failure of an append to a closed connection", found: "response \(response)"
        )
      }
    }
    try expect(replies.count, is: 0, "further replies")
  }

  /// Streams appends with these numbers; throws a deviation if that waits for the peer.
  private static func stream(
    _ numbers: Range<Int>, over connection: any AppendStreaming, _ replies: Inbox<Reply>,
    on fixture: TransportFixture
  ) async throws {
    let call = fixture.call("the call of stream, which must return quickly") {
      () async throws(TransportError) in
      for number in numbers {
        connection.stream(Self.append(number), reply: AppendReply { replies.add((number, $0)) })
      }
    }
    try await call.response()
  }

  /// Expects one reply for each append, and no more until a later message has its response.
  private static func expectReplies(
    _ count: Int, in replies: Inbox<Reply>, over connection: any AppendStreaming,
    to peer: TestServer, on fixture: TransportFixture
  ) async throws {
    var missing = Set(0..<count)
    for _ in 0..<count {
      guard let reply = await replies.next(within: fixture.timeout) else {
        throw ExpectationFailure(
          expected: "a reply for each of \(count) appends",
          found: "none for \(missing.sorted().prefix(10))")
      }
      guard missing.remove(reply.number) != nil else {
        throw ExpectationFailure(
          expected: "one reply for each append", found: "two for \(reply.number)")
      }
      switch reply.result {
      case .success(let response):
        try expect(response, is: Self.response(to: reply.number), "response to \(reply.number)")
      case .failure(let error):
        throw ExpectationFailure(
          expected: "the response to append \(reply.number)", error: error)
      }
    }
    let call = fixture.call(.append, over: connection)
    try await peer.next(of: call).succeed()
    _ = try await call.response()
    try expect(replies.count, is: 0, "further replies")
  }
}
