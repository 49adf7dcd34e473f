public import RaftSockets

/// Sends HTTP/1.1 requests and keeps the connections open for later ones.
///
/// Each server has its own pool. If the server has closed a kept connection, the request is sent
/// once more over a new one, provided that nothing was sent or the request may be retried.
/// Otherwise the error says whether the server may have processed it. While a server cannot be
/// reached, its requests share one attempt to connect. All methods may be called from any thread.
public final class HTTPClient: Sendable {
  /// The limits of a client.
  public struct Configuration: Sendable {
    /// The largest accepted response.
    public var limits: HTTPLimits
    /// How long a connection attempt may take.
    public var connectTimeout: Duration
    /// How many connections to one server may be open at once; further requests wait.
    public var connectionsPerServer: Int
    /// How many requests to one server may wait for a connection; further ones are rejected.
    public var waitingPerServer: Int
    /// How many unused connections to one server are kept; if it is less than the number in use at
    /// once, connections are constantly opened and closed.
    public var idlePerServer: Int
    /// How long an unused connection is kept; it should be shorter than the servers' limit, so that
    /// a server seldom closes a connection during a request.
    public var idleTimeout: Duration
    /// How connections are encrypted; `nil`, the default, for plain text.
    ///
    /// In the mode `allow`, a request that gets a Bearer challenge is sent again with the
    /// certificate.
    public var security: ConnectionSecurity?
    /// Returns header fields that each request gets, such as `Authorization`; called on the loop.
    public var headers: (@Sendable () -> HTTPHeaders)?

    /// Creates limits; the defaults suit requests between the servers of a cluster.
    public init(
      limits: HTTPLimits = .replication, connectTimeout: Duration = .seconds(5),
      connectionsPerServer: Int = 64, waitingPerServer: Int = 4096, idlePerServer: Int = 64,
      idleTimeout: Duration = .seconds(30)
    ) {
      self.limits = limits
      self.connectTimeout = connectTimeout
      self.connectionsPerServer = connectionsPerServer
      self.waitingPerServer = waitingPerServer
      self.idlePerServer = idlePerServer
      self.idleTimeout = idleTimeout
    }
  }

  private let core: LoopConfined<ClientCore>
  /// Whether it has a certificate that it shows only on demand.
  private let encryptsOnDemand: Bool

  /// Creates a client on a loop; it connects when the first request is sent.
  public init(on loop: EventLoop, _ configuration: Configuration = .init()) {
    precondition(configuration.connectionsPerServer > 0, "a client needs at least one connection")
    self.core = LoopConfined(ClientCore(loop, configuration), to: loop)
    self.encryptsOnDemand = configuration.security?.mode == .allow
  }

  deinit {
    let core = self.core
    core.loop.post { core.onLoop.close() }
  }

  /// Sends a request and returns the whole response, whatever its status.
  ///
  /// Cancelling the task ends the request and closes its connection.
  ///
  /// - Parameters:
  ///   - request: The request.
  ///   - address: The server; a name is resolved for each new connection.
  ///   - limit: The timeout for everything: waiting, connecting, sending, receiving, retrying.
  /// - Throws: `HTTPClientError`, whose `delivery` says whether the server may have processed the
  ///   request.
  public func send(
    _ request: HTTPRequest, to address: SocketAddress, within limit: Duration
  ) async throws(HTTPClientError) -> HTTPResponse {
    guard self.encryptsOnDemand else { return try await self.sendOnce(request, address, limit) }
    let start = ContinuousClock.now
    let response = try await self.sendOnce(request, address, limit)
    guard response.status == .unauthorized || response.status == .forbidden,
      response.headers["www-authenticate"]?.hasPrefix("Bearer") == true
    else { return response }
    // The connection is kept, and later requests use it at once.
    var request = request
    request.needsEncryption = true
    do {
      return try await self.sendOnce(request, address, limit - start.duration(to: .now))
    } catch {
      // The server does not use TLS yet.
      guard case .unreachable = error else { throw error }
      return response
    }
  }

  private func sendOnce(
    _ request: HTTPRequest, _ address: SocketAddress, _ limit: Duration
  ) async throws(HTTPClientError) -> HTTPResponse {
    let core = self.core
    let exchange = LoopConfined(Exchange(request, to: address), to: core.loop)
    let result = await withTaskCancellationHandler {
      await withCheckedContinuation {
        (continuation: CheckedContinuation<Exchange.Outcome, Never>) in
        let posting = core.loop.post {
          core.onLoop.start(exchange.onLoop, within: limit, continuation)
        }
        if case .stopped = posting { continuation.resume(returning: .failure(.closed(.notSent))) }
      }
    } onCancel: {
      core.loop.post { exchange.onLoop.cancel() }
    }
    return try result.get()
  }

  /// Closes all connections; open requests end with `HTTPClientError.closed`.
  public func close() async {
    let core = self.core
    // A loop that has ended has closed everything already.
    try? await core.loop.run { core.onLoop.close() }
  }
}
