internal import Raft
internal import RaftConcurrency
internal import RaftStoreTesting

/// What a case about service calls works with: a server, and a client that does not serve.
final class ServiceFixture: Sendable {
  /// A call that waits for the case's response.
  struct Arrival {
    let request: ServiceRequest
    let response = Promise<Result<[UInt8]?, ExpectationFailure>>()
  }

  let base: TransportFixture
  let client: any ServerTransport
  let endpoint: ServerEndpoint
  let listener: TransportDoor
  let arrivals = Inbox<Arrival>()
  private let services: TransportFixture.Services
  private let pending = Guarded<[Arrival]>([])

  /// Runs the body with a new server and client, and closes both.
  static func with(_ base: TransportFixture, _ body: (ServiceFixture) async throws -> Void)
    async throws
  {
    guard let services = base.services else {
      throw ExpectationFailure(expected: "a ServerTransportFactory", found: "another factory")
    }
    try await body(ServiceFixture(base, services))
  }

  private init(_ base: TransportFixture, _ services: TransportFixture.Services) async throws {
    (self.base, self.services) = (base, services)
    self.endpoint = ServerEndpoint(of: try RaftNode.idle(2)) { [arrivals, pending] request in
      let arrival = Arrival(request: request)
      pending.withLock { $0.append(arrival) }
      arrivals.add(arrival)
      // A server's handlers do not all end when they are cancelled.
      return try await arrival.response.wait().get()
    }
    self.client = try await services.makeTransport()
    base.atClose { [client] in await client.close() }
    self.listener = try await services.serve(self.endpoint, nil)
    base.atClose { [listener, pending] in
      for arrival in pending.withLock({ $0 }) { arrival.response.fulfill(.success(nil)) }
      await listener.close()
    }
  }

  /// Serves again at the address, after ``listener`` was closed.
  func restart() async throws {
    let listener = try await self.services.serve(self.endpoint, self.listener.address)
    self.base.atClose { await listener.close() }
  }

  /// Begins a call of the client.
  func call(_ name: String = "test", _ body: [UInt8] = [], within limit: Duration? = nil)
    -> Call<[UInt8]>
  {
    self.base.call("the call '\(name)'") { () async throws(TransportError) in
      try await self.client.call(
        name, body, at: self.listener.address, member: 2, within: limit ?? self.base.longTimeout)
    }
  }

  /// Takes the next call that arrives; throws a deviation if there is none.
  func next() async throws -> Arrival {
    guard let arrival = await self.arrivals.next(within: self.base.timeout) else {
      throw ExpectationFailure(expected: "a call arrives at the server", found: "nothing arrives")
    }
    return arrival
  }

  /// Expects that a call which has arrived ends with an error that leaves its outcome open.
  func expectOpenOutcome(of call: Call<[UInt8]>, because reason: String) async throws {
    let error = try await call.failure(because: reason)
    switch error {
    case .connectionLost, .timedOut, .remote: break
    default:
      throw ExpectationFailure(
        expected: "the error connectionLost or timedOut for a call that arrived", error: error)
    }
  }

  /// Expects that a further call is the next one to arrive, and gets its own response.
  func expectNextCallWorks() async throws {
    let call = self.call("next")
    let arrival = try await self.next()
    try expect(arrival.request.name, is: "next", "name of the next call that arrives")
    arrival.response.fulfill(.success([42]))
    try expect(try await call.response(), is: [42], "response to the next call")
  }
}
