internal import Raft
internal import RaftConcurrency
internal import RaftStoreTesting

/// Appends and heartbeats, one at a time.
enum AppendRules {
  static let cases = [
    Self.entries, Self.responses, Self.heartbeats, Self.large, Self.longest, Self.limit,
  ]

  /// Entries of all kinds that clusters write.
  private static let mixed: [EntrySlice] = {
    let commands = Samples.entries(
      from: 13, [[9], [], Array(0...255), Array("{\"a\": 1}".utf8), [8]])
    return [
      Samples.entries(from: 13, [[7, 7]], by: Samples.earlier),
      // A part of what the leader wrote at once.
      EntrySlice(commands.chunk, offsets: 1..<4),
      Samples.entries(from: 17, [[]], kind: .blank),
      Samples.membershipEntry(at: 18),
      Samples.entries(from: 19, [[1]]),
      Samples.entries(from: 20, [[], []], kind: .withheld),
    ]
  }()

  private static let entries = TransportCase(
    "An append arrives unchanged", contract: MessageRules.unchanged
  ) { fixture in
    let own = try await fixture.server(1)
    let peer = try await fixture.server(2)
    for contact in Samples.contacts {
      let connection = own.connection(to: peer)
      let first = Samples.append([Samples.entries(from: 0, [[1]])], contact: contact, session: 1)
      for request in [Samples.append(Self.mixed, contact: contact), first] {
        try await Self.exchange(
          request, AppendResponse(outcome: .matched(through: request.entries.last?.lastLogID)),
          over: connection, to: peer, on: fixture)
      }
      connection.close()
    }
  }

  private static let responses = TransportCase(
    "Each answer to an append arrives unchanged", contract: MessageRules.unchanged
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    let request = Samples.append([Samples.entries(from: 30, [[1], [2]])])
    let end = request.entries.last?.lastLogID
    let previous = request.header.previous
    let higher = Vote(
      leader: LeaderID(term: 4_000_000_000_001, node: 3), isCommitted: false)
    var withStatus = AppendResponse(outcome: .matched(through: end))
    withStatus.status = MemberStatus(
      time: Timestamp(nanoseconds: 1_700_000_003_000_000_001), machineVersion: 7, isPaused: true)
    var withRoom: AppendResponse = withStatus
    withRoom.status?.room = DiskRoom(forGrowth: 1 << 40, forDeletion: 1 << 59 + 1)
    let responses = [
      withStatus, withRoom,
      AppendResponse(
        outcome: .matched(through: end), incarnation: Incarnation(5),
        digest: StateDigest(index: 20, value: .max), flushAge: 1_000_000),
      AppendResponse(outcome: .matched(through: previous), incarnation: Incarnation(.max)),
      AppendResponse(outcome: .matched(through: nil)),
      AppendResponse(
        outcome: .conflict(
          rejected: previous, hint: LogID(leader: Samples.earlier, index: 17))),
      AppendResponse(outcome: .conflict(rejected: previous, hint: nil)),
      AppendResponse(outcome: .higherVote(higher), digest: StateDigest(index: 0, value: 1)),
    ]
    for response in responses {
      try await Self.exchange(request, response, over: connection, to: peer, on: fixture)
    }
  }

  private static let heartbeats = TransportCase(
    "A heartbeat arrives unchanged", contract: MessageRules.unchanged
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    var probe = Samples.append([])
    probe.header = AppendHeader(
      vote: Samples.vote, previous: nil, committed: nil, promise: 0, session: 0)
    for request in [Samples.append([]), probe] {
      let response = AppendResponse(outcome: .matched(through: request.header.previous))
      try await Self.exchange(request, response, over: connection, to: peer, on: fixture)
    }
  }

  private static let large = TransportCase(
    "A large append arrives unchanged", contract: MessageRules.unchanged
  ) { fixture in
    let (connection, peer) = try await fixture.pair()
    let byteCount = min(fixture.commandBytesMax ?? .max, 1 << 20)
    let request = Samples.append([Samples.entries(from: 1, [Samples.content(byteCount)])])
    try await Self.exchange(
      request, AppendResponse(outcome: .matched(through: request.entries.last?.lastLogID)),
      over: connection, to: peer, on: fixture, repeatsAfterTimeout: true)
  }

  private static let longest = TransportCase(
    "The longest command that a node accepts for this transport arrives",
    contract: "commandBytesMax: a longer command in the log would block replication"
  ) { fixture in
    let own = try await fixture.server(1)
    let peer = try await fixture.server(2)
    let byteCount: Int = min(
      own.endpoint.transport.commandBytesMax ?? .max, Configuration().writeBytesMax)
    let request = Samples.append([
      Samples.entries(from: 1, [[UInt8](repeating: 0xFF, count: byteCount)])
    ])
    let connection = own.connection(to: peer)
    let name: String = "a command of \(byteCount) bytes, which Transport.commandBytesMax allows,"
    let call = fixture.call(name) { () async throws(TransportError) in
      try await connection.append(request, within: fixture.timeout)
    }
    let arrival = try await peer.next(of: call)
    guard case .append(let arrived, _) = arrival else { throw arrival.unexpected(insteadOf: name) }
    try expect(arrived.entries.first?.byteCount, is: byteCount, "length of the command")
    arrival.succeed()
    _ = try await call.response()
  }

  private static let limit = TransportCase(
    "An append above the limit is refused as too large, and harms no other message",
    contract: "tooLarge: the message exceeds a limit; the node sends fewer entries"
  ) { fixture in
    guard let bytesMax = fixture.commandBytesMax else { return }
    let (connection, peer) = try await fixture.pair()
    let responding = peer.respondToAll { $0.succeed() }
    defer { responding.cancel() }
    let tooLarge = Samples.append([
      Samples.entries(from: 1, [[UInt8](repeating: 7, count: 2 * bytesMax)])
    ])
    for _ in 0..<2 {
      let call = fixture.call("an append above the limit") { () async throws(TransportError) in
        try await connection.append(tooLarge, within: fixture.timeout)
      }
      let error = try await call.failure(because: "it has twice the largest length")
      guard case .tooLarge = error else {
        throw ExpectationFailure(expected: "the error tooLarge", error: error)
      }
      if let connection = connection as? any AppendStreaming {
        try await Self.expectStreamRejects(tooLarge, over: connection, on: fixture)
      }
      for kind in [MessageKind.append, .heartbeat, .vote] {
        _ = try await fixture.call(kind, over: connection).response()
      }
    }
  }

  private static func expectStreamRejects(
    _ tooLarge: AppendRequest, over connection: any AppendStreaming, on fixture: TransportFixture
  ) async throws {
    let replies = Inbox<Result<AppendResponse, TransportError>>()
    connection.stream(tooLarge, reply: AppendReply { replies.add($0) })
    let reply = await replies.next(within: fixture.timeout)
    guard case .failure(.tooLarge)? = reply else {
      throw ExpectationFailure(
        expected: "the error tooLarge of a streamed append",
        found: reply.map { "\($0)" } ?? "no reply")
    }
  }

  /// Sends an append, and compares what arrives on both sides.
  private static func exchange(
    _ request: AppendRequest, _ response: AppendResponse, over connection: any PeerConnection,
    to peer: TestServer, on fixture: TransportFixture, repeatsAfterTimeout: Bool = false
  ) async throws {
    let name = request.entries.isEmpty ? "a heartbeat" : "an append"
    let call = fixture.call(name) { () async throws(TransportError) in
      try await connection.append(request, within: fixture.timeout)
    }
    try await Self.expectUnchanged(request, response, in: call, at: peer)
    // A node sends everything through the stream if there is one.
    guard let streaming = connection as? any AppendStreaming else { return }
    let streamed = fixture.call("\(name) in a stream") { () async throws(TransportError) in
      // A stream has its own time limit, which a large append can exceed on a busy machine. A node then sends it again.
      let end: ContinuousClock.Instant = .now + fixture.timeout
      while true {
        let reply = Promise<Result<AppendResponse, TransportError>>()
        streaming.stream(request, reply: AppendReply { reply.fulfill($0) })
        let result: Result<AppendResponse, TransportError> = await reply.wait()
        if case .failure(.timedOut) = result, repeatsAfterTimeout, .now < end { continue }
        return try result.get()
      }
    }
    try await Self.expectUnchanged(
      request, response, in: streamed, at: peer, mayBeRepeated: repeatsAfterTimeout)
  }

  private static func expectUnchanged(
    _ request: AppendRequest, _ response: AppendResponse, in call: Call<AppendResponse>,
    at peer: TestServer, mayBeRepeated: Bool = false
  ) async throws {
    let name: String = call.name
    let arrival = try await peer.next(of: call)
    guard case .append(let arrived, let reply) = arrival else {
      throw arrival.unexpected(insteadOf: name)
    }
    try expect(arrived.contact, is: request.contact, "message header of \(name)")
    try expect(arrived.header, is: request.header, "header of \(name)")
    try expect(arrived.plainEntries, is: request.plainEntries, "entries of \(name)")
    reply(.success(response))
    let responding: Task<Void, Never>? =
      mayBeRepeated
      ? peer.respondToAll { if case .append(_, let reply) = $0 { reply(.success(response)) } } : nil
    defer { responding?.cancel() }
    try expect(try await call.response(), is: response, "response to \(name)")
  }
}
