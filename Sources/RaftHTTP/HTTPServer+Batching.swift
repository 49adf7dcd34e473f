import RaftSockets

extension HTTPServer {
  /// Handles small requests that arrive together in one call, which saves a task for each.
  ///
  /// No request waits for others to arrive. Screening, limits and timeouts apply to each request,
  /// but the call is never cancelled.
  public struct Batching: Sendable {
    /// Whether a request belongs in a batch; called on the loop's thread.
    public var includes: @Sendable (HTTPRequest) -> Bool
    /// Returns one element for each request, in order: its response, or `nil` to pass it to the
    /// server's handler.
    ///
    /// It runs on the loop's thread, so it must not compute for long.
    public var handler: @Sendable ([HTTPRequest]) async -> [HTTPResponse?]

    /// Creates it from its two functions.
    public init(
      includes: @escaping @Sendable (HTTPRequest) -> Bool,
      handler: @escaping @Sendable ([HTTPRequest]) async -> [HTTPResponse?]
    ) {
      self.includes = includes
      self.handler = handler
    }
  }
}

/// The requests of one turn of the loop that are handled together; confined to the loop.
final class RequestBatch {
  private struct Sender {
    let connection: ServerConnection
    let number: Int
    let use: Admission.RequestUsage
  }

  private var requests: [HTTPRequest] = []
  private var senders: [Sender] = []

  /// Creates the batch, and the task that handles it after the sockets of this turn.
  init(of core: ServerCore, _ batching: HTTPServer.Batching) {
    let (batch, server) = (LoopConfined(self, to: core.loop), LoopConfined(core, to: core.loop))
    Task(executorPreference: core.loop) {
      // After the end of the loop, its connections are closed and its tasks run elsewhere.
      guard batch.loop.isCurrent else { return }
      server.onLoop.batch = nil
      let responses = await batching.handler(batch.onLoop.requests)
      batch.run { $0.deliver(responses) }
    }
  }

  func add(_ request: HTTPRequest, _ use: Admission.RequestUsage, from connection: ServerConnection)
  {
    self.requests.append(request)
    self.senders.append(Sender(connection: connection, number: connection.requestNumber, use: use))
  }

  private func deliver(_ responses: [HTTPResponse?]) {
    precondition(
      responses.count == self.senders.count, "a batch needs one element for each request")
    for (index, sender) in self.senders.enumerated() {
      let connection = sender.connection
      if responses[index] == nil, connection.awaitsResponse(to: sender.number) {
        connection.callHandler(self.requests[index], sender.use)
        continue
      }
      connection.core.admission.end(sender.use, of: connection.share)
      if let response = responses[index] { connection.respond(response, to: sender.number) }
    }
  }
}
