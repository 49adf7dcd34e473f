internal import Raft
import RaftConcurrency
import Synchronization

/// The connection from one node of the process to another.
final class InProcessConnection: AppendStreaming {
  private let network: InProcessNetwork
  private let from: NodeID
  private let to: NodeID
  private let isClosed = Atomic<Bool>(false)
  /// What ends the calls under way, by their numbers.
  private let inFlight = Guarded<[UInt64: @Sendable (TransportError) -> Void]>([:])
  private let numbers = Atomic<UInt64>(0)

  private static let closedHere = "this node closed the connection"

  init(network: InProcessNetwork, from: NodeID, to: NodeID) {
    self.network = network
    self.from = from
    self.to = to
  }

  func close() {
    self.isClosed.store(true, ordering: .releasing)
    let calls = self.inFlight.withLock { calls in
      defer { calls = [:] }
      return calls
    }
    for end in calls.values { end(.connectionLost(Self.closedHere)) }
  }

  /// The entry point of the other node; throws if it cannot be reached.
  private func endpoint() throws(TransportError) -> NodeEndpoint {
    guard !self.isClosed.load(ordering: .acquiring) else { throw .unreachable(Self.closedHere) }
    return try self.network.endpoint(of: self.to, from: self.from)
  }

  // MARK: Appends

  func stream(_ request: consuming AppendRequest, reply: consuming AppendReply) {
    let endpoint: NodeEndpoint
    do throws(TransportError) {
      endpoint = try self.endpoint()
    } catch {
      return reply(.failure(error))
    }
    endpoint.append(request) { [reply = consume reply] result in reply(self.respond(result)) }
  }

  func append(
    _ request: AppendRequest, within limit: Duration
  ) async throws(TransportError) -> AppendResponse {
    let endpoint = try self.endpoint()
    return try await self.call(within: limit) { end in
      endpoint.append(request) { end(self.respond($0)) }
    }
  }

  // MARK: Requests

  func vote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    try await self.ask(within: limit) { (endpoint) async throws(RequestError) in
      try await endpoint.vote(request, contact)
    }
  }

  func preVote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    try await self.ask(within: limit) { (endpoint) async throws(RequestError) in
      try await endpoint.preVote(request, contact)
    }
  }

  func installSnapshot(
    _ request: SnapshotRequest, within limit: Duration
  ) async throws(TransportError) -> SnapshotResponse {
    try await self.ask(within: limit) { (endpoint) async throws(RequestError) in
      try await endpoint.snapshot(request)
    }
  }

  func transferLeadership(
    _ request: TransferRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> TransferResponse {
    try await self.ask(within: limit) { (endpoint) async throws(RequestError) in
      try await endpoint.transfer(request, contact)
    }
  }

  func readBarrier(
    _ request: ReadBarrierRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> ReadBarrierResponse {
    try await self.ask(within: limit) { (endpoint) async throws(RequestError) in
      try await endpoint.readBarrier(request, contact)
    }
  }

  /// Sends a request and waits for its response.
  private func ask<Response: Sendable>(
    within limit: Duration,
    _ request: @escaping @Sendable (NodeEndpoint) async throws(RequestError) -> Response
  ) async throws(TransportError) -> Response {
    let endpoint = try self.endpoint()
    return try await self.call(within: limit) { end in
      Task {
        do throws(RequestError) {
          end(self.respond(.success(try await request(endpoint))))
        } catch {
          end(self.respond(.failure(error)))
        }
      }
    }
  }

  /// Begins a call, and waits for its response, the close of the connection, or the timeout.
  private func call<Response: Sendable>(
    within limit: Duration,
    _ begin: (@escaping @Sendable (Result<Response, TransportError>) -> Void) -> Void
  ) async throws(TransportError) -> Response {
    let number = self.numbers.add(1, ordering: .relaxed).newValue
    let clock = self.network.clock
    let alarm = Guarded<Task<Void, Never>?>(nil)
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<Response, TransportError>, Never>) in
      let waiting = Guarded<UnsafeContinuation<Result<Response, TransportError>, Never>?>(
        continuation)
      let end = { @Sendable (result: Result<Response, TransportError>) in
        waiting.withLock { $0.take() }?.resume(returning: result) ?? ()
      }
      self.inFlight.withLock { $0[number] = { end(.failure($0)) } }
      // It may have been closed just before.
      guard !self.isClosed.load(ordering: .acquiring) else {
        return end(.failure(.unreachable(Self.closedHere)))
      }
      if let clock {
        let deadline = clock.now().advanced(byNanoseconds: limit.nanoseconds)
        let timer = Task {
          await clock.sleep(until: deadline)
          end(.failure(.timedOut))
        }
        alarm.withLock { $0 = timer }
      }
      begin(end)
    }
    alarm.withLock { $0 }?.cancel()
    _ = self.inFlight.withLock { $0.removeValue(forKey: number) }
    return try result.get()
  }

  /// Loses the response if the link back is cut.
  private func respond<Response>(
    _ result: Result<Response, RequestError>
  ) -> Result<Response, TransportError> {
    guard self.network.isOpen(from: self.to, to: self.from) else {
      return .failure(.connectionLost("the link from node \(self.to) is cut"))
    }
    return result.mapError(TransportError.init)
  }
}
