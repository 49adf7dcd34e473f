internal import Raft
internal import RaftConcurrency
internal import RaftStoreTesting

/// Service calls, and the messages of a host's groups.
enum ServiceRules {
  static let cases = [
    Self.unchanged, Self.large, Self.unknown, Self.failure, Self.concurrent, Self.silence,
    Self.cancellation, Self.closing, Self.serverEnds, Self.groups,
  ]

  private static let truth = "unreachable: the call was certainly not delivered"

  private static func rule(
    _ name: String, contract: String,
    body: @escaping @Sendable (ServiceFixture) async throws -> Void
  ) -> TransportCase {
    TransportCase(name, contract: contract) { try await ServiceFixture.with($0, body) }
  }

  private static func exchange(_ name: String, _ body: [UInt8], on fixture: ServiceFixture)
    async throws
  {
    let call = fixture.call(name, body)
    let arrival = try await fixture.next()
    try expect(arrival.request.name, is: name, "name of the call")
    try expect(arrival.request.body == body, is: true, "a body of \(body.count) bytes is unchanged")
    arrival.response.fulfill(.success(body.reversed()))
    try expect(
      try await call.response() == body.reversed(), is: true,
      "a response of \(body.count) bytes is unchanged")
  }

  private static let unchanged = Self.rule(
    "A call and its response arrive unchanged, also from a transport that does not serve",
    contract: "A call has a name of letters, digits, '-' and '/', and any bytes as its body"
  ) { fixture in
    try await Self.exchange("empty", [], on: fixture)
    try await Self.exchange("admin/Can-Stop/18446744073709551615", Array(0...255), on: fixture)
  }

  private static let large = Self.rule(
    "A call and its response are as long as the longest command",
    contract: "Calls carry forwarded commands and pieces of backups"
  ) { fixture in
    var body = (0..<251).map { UInt8($0) }
    let count = max(min(fixture.client.commandBytesMax ?? .max, 4 << 20) + 256, 512 << 10)
    while body.count < count { body += body.prefix(count - body.count) }
    try await Self.exchange("large", body, on: fixture)
  }

  private static let unknown = Self.rule(
    "A call with an unknown name fails as unsupported",
    contract: "unsupported: the endpoint returned nil, as an older release does"
  ) { fixture in
    let call = fixture.call()
    try await fixture.next().response.fulfill(.success(nil))
    let error = try await call.failure(because: "its name is unknown")
    guard case .unsupported = error else {
      throw ExpectationFailure(expected: "the error unsupported", error: error)
    }
  }

  private static let failure = Self.rule(
    "An error of the server reaches the caller with its description",
    contract: "remote: the endpoint threw an error"
  ) { fixture in
    let call = fixture.call()
    let thrown = ExpectationFailure(expected: "an operator", found: "a stranger")
    try await fixture.next().response.fulfill(.failure(thrown))
    let error = try await call.failure(because: "the server threw an error")
    guard case .remote(let text) = error, text.firstRange(of: "\(thrown)") != nil else {
      throw ExpectationFailure(expected: "the error remote with \"\(thrown)\"", error: error)
    }
  }

  private static let concurrent = Self.rule(
    "Calls do not wait for each other, and each gets its own response",
    contract: "Calls to one server run concurrently: some wait for a commit or an event"
  ) { fixture in
    let calls = (0..<16).map { fixture.call("test", [$0]) }
    var arrivals: [ServiceFixture.Arrival] = []
    for _ in calls { arrivals.append(try await fixture.next()) }
    for arrival in arrivals.reversed() { arrival.response.fulfill(.success(arrival.request.body)) }
    for (index, call) in calls.enumerated() {
      try expect(try await call.response(), is: [UInt8(index)], "response to call \(index)")
    }
  }

  private static let silence = Self.rule(
    "A call without a response ends within its timeout, and is not said to be undelivered",
    contract: "Each call ends within its timeout; \(Self.truth)"
  ) { fixture in
    // On a busy machine the time may be over before the call leaves.
    var limit = Duration.milliseconds(100)
    while limit < fixture.base.timeout {
      let call = fixture.call(within: limit)
      if let arrival = await fixture.arrivals.next(within: limit * 4) {
        try await fixture.expectOpenOutcome(of: call, because: "no response comes")
        return arrival.response.fulfill(.success([]))
      }
      _ = try await call.failure(because: "no response comes")
      if fixture.arrivals.count > 0 { _ = try await fixture.next() }
      limit *= 2
    }
    throw ExpectationFailure(expected: "a call arrives at the server", found: "nothing arrives")
  }

  private static let cancellation = Self.rule(
    "A call ends when its task is cancelled, and its late response goes to no other",
    contract: "A server that stops cancels its calls and waits for them; \(Self.truth)"
  ) { fixture in
    let call = fixture.call()
    let arrival = try await fixture.next()
    call.cancel()
    try await fixture.expectOpenOutcome(of: call, because: "its task was cancelled")
    arrival.response.fulfill(.success([]))
    try await fixture.expectNextCallWorks()
  }

  private static let closing = Self.rule(
    "Closing a transport ends its calls, and it takes no more",
    contract: "close: calls in flight end with an error; \(Self.truth)"
  ) { fixture in
    let call = fixture.call()
    _ = try await fixture.next()
    await fixture.client.close()
    try await fixture.expectOpenOutcome(of: call, because: "the transport was closed")
    _ = try await fixture.call().failure(because: "the transport is closed")
    try expect(fixture.arrivals.count, is: 0, "calls that arrive from a closed transport")
  }

  private static let serverEnds = Self.rule(
    "A call fails if its server ends or is down, and is not sent again to the next one",
    contract: "Send a call at most once; \(Self.truth); close frees the address"
  ) { fixture in
    let call = fixture.call()
    _ = try await fixture.next()
    await fixture.listener.close()
    let error = try await fixture.call(within: .seconds(1)).failure(because: "the server is down")
    switch error {
    case .unreachable, .connectionLost, .timedOut: break
    default:
      throw ExpectationFailure(
        expected: "the error unreachable, connectionLost or timedOut", error: error)
    }
    try await fixture.restart()
    try await fixture.expectOpenOutcome(of: call, because: "its server has ended")
    try await fixture.expectNextCallWorks()
  }

  private static let groups = Self.rule(
    "Messages of several groups share a connection, and each reaches its group",
    contract: "Each message carries its whole Contact, whose group selects a host's node"
  ) { fixture in
    let host = try NodeHost(
      id: 2, on: nil, clock: SystemClock(), memoryBytesMax: 1 << 26, flightRecords: 0)
    let member = Member(id: 2, address: fixture.listener.address)
    let network = GroupNetwork(over: fixture.client, at: fixture.endpoint, as: member, for: host)
    defer { network.close() }
    let connection = fixture.client.connection(to: member)
    defer { connection.close() }
    for group in [7, UInt64.max - 1] {
      let replica = try await fixture.base.server(2) { node in
        host.add(node.join(host, as: group))
        return TransportDoor(address: member.address, transport: fixture.client) {}
      }
      for kind in MessageKind.required {
        let call = fixture.base.call("\(kind.name) of group \(group)") {
          () async throws(TransportError) in
          try await kind.send(over: connection, in: group, within: fixture.base.timeout)
        }
        try await replica.next(of: call).succeed()
        _ = try await call.response()
      }
    }
  }
}
