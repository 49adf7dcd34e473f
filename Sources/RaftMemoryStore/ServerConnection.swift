import Raft
import RaftConcurrency
import Synchronization

/// The connection from an ``InProcessTransport`` to whichever server has an address.
final class ServerConnection: AppendStreaming {
  private typealias Reply<Response> = @Sendable (Result<Response, TransportError>) -> Void

  let transport: InProcessTransport
  let address: String
  /// It changes under the lock of the table.
  let isClosed = Atomic(false)

  init(from transport: InProcessTransport, to address: String) {
    (self.transport, self.address) = (transport, address.lowercased())
  }

  private var table: Guarded<ServerTable> { self.transport.network.servers }

  func close() {
    let exchanges = self.table.withLock { table in
      self.isClosed.store(true, ordering: .relaxed)
      return table.take { $0.connection === self }
    }
    for exchange in exchanges { exchange.fail(.connectionLost("this side closed the connection")) }
  }

  func stream(_ request: consuming AppendRequest, reply: consuming AppendReply) {
    let report: Reply<AppendResponse> = { [reply = consume reply] in reply($0) }
    guard let (number, receiver) = self.begin(report) else { return }
    receiver.endpoint.receive(request) { self.end(number, $0.mapError { $0 }, report) }
  }

  func append(_ request: AppendRequest, within limit: Duration) async throws(TransportError)
    -> AppendResponse
  {
    try await self.ask(within: limit) { try await $0.respond(to: request) }
  }

  func vote(_ request: VoteRequest, contact: Contact, within limit: Duration)
    async throws(TransportError) -> VoteResponse
  {
    try await self.ask(within: limit) { try await $0.respond(to: request, contact: contact) }
  }

  func preVote(_ request: VoteRequest, contact: Contact, within limit: Duration)
    async throws(TransportError) -> VoteResponse
  {
    try await self.ask(within: limit) { try await $0.respond(toPreVote: request, contact: contact) }
  }

  func installSnapshot(_ request: SnapshotRequest, within limit: Duration)
    async throws(TransportError) -> SnapshotResponse
  {
    try await self.ask(within: limit) { try await $0.respond(to: request) }
  }

  func transferLeadership(_ request: TransferRequest, contact: Contact, within limit: Duration)
    async throws(TransportError) -> TransferResponse
  {
    try await self.ask(within: limit) { try await $0.respond(to: request, contact: contact) }
  }

  func readBarrier(_ request: ReadBarrierRequest, contact: Contact, within limit: Duration)
    async throws(TransportError) -> ReadBarrierResponse
  {
    try await self.ask(within: limit) { try await $0.respond(to: request, contact: contact) }
  }

  /// Delivers a request, and waits for its response, the timeout, a close or the cancellation.
  func ask<Response: Sendable>(
    within limit: Duration, _ request: @escaping @Sendable (ServerEndpoint) async throws -> Response
  ) async throws(TransportError) -> Response {
    guard !Task.isCancelled else { throw .unreachable("the task was cancelled") }
    let outcome = Promise<Result<Response, TransportError>>()
    let report: Reply<Response> = { outcome.fulfill($0) }
    guard let (number, receiver) = self.begin(report) else { return try await outcome.wait().get() }
    let clock = self.transport.network.clock ?? SystemClock()
    let deadline = clock.now() + limit
    let alarm = Task.detached(executorPreference: self.transport.executor) {
      await clock.sleep(until: deadline)
      report(.failure(.timedOut))
    }
    // Detached, since another process would not see the caller's task-local values.
    let work = Task.detached(executorPreference: receiver.transport.executor) {
      do { self.end(number, .success(try await request(receiver.endpoint)), report) } catch {
        self.end(number, .failure(error), report)
      }
    }
    self.table.withLock { $0.exchanges[number]?.work = work }
    let result = await outcome.value() ?? .failure(.connectionLost("the task was cancelled"))
    alarm.cancel()
    return try result.get()
  }

  /// Enters a request in the table, or reports why it is not delivered.
  private func begin<Response>(_ report: @escaping Reply<Response>)
    -> (UInt64, ServerTable.Server)?
  {
    do throws(TransportError) {
      return try self.table.withLock { table throws(TransportError) in
        try table.begin(on: self) { report(.failure($0)) }
      }
    } catch {
      report(.failure(error))
      return nil
    }
  }

  /// Reports the receiver's result, unless the request has ended; it is lost if the way back is cut.
  private func end<Response>(
    _ number: UInt64, _ result: Result<Response, any Error>, _ report: Reply<Response>
  ) {
    let isOpen = self.table.withLock { table in
      table.exchanges.removeValue(forKey: number).map {
        table.isOpen($0.receiver.transport, self.transport)
      }
    }
    guard let isOpen else { return }
    guard isOpen else { return report(.failure(.connectionLost("\(self.address) is cut off"))) }
    report(
      result.mapError { error in
        if case RequestError.refused(let reason) = error {
          .refused(reason)
        } else {
          .remote("\(error)")
        }
      })
  }
}
