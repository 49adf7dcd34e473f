public import RaftSockets

/// Serves HTTP/1.1 and 1.0 requests at a port through an asynchronous function.
///
/// Connections are kept alive. The requests of one connection are handled one after the other,
/// those of different connections at once. Any input is handled or rejected within the configured
/// limits. The server runs until `shutdown`, or the end of its loop. All methods may be called from
/// any thread.
public final class HTTPServer: Sendable {
  /// Responds to a request.
  ///
  /// Its task is cancelled if the client disconnects, or the response takes too long. If it responds
  /// to HEAD with 404, 405 or 501, it is called again with GET; the server leaves the body out.
  public typealias Handler = @Sendable (HTTPRequest) async -> HTTPResponse

  /// The limits and options of a server.
  public struct Configuration: Sendable {
    /// The largest accepted request.
    public var limits: HTTPLimits
    /// How many connections may be open at once; further ones wait to be accepted.
    ///
    /// When nearly all are in use, those that wait for a request are closed in favour of new ones.
    public var connections: Int
    /// How long a connection may stay open between two requests.
    public var idleTimeout: Duration
    /// How long a request may take to arrive, from its first byte on; then the response is 408.
    public var requestTimeout: Duration
    /// How long the handler may take; then the response is 503.
    ///
    /// `nil` for no limit.
    public var handlerTimeout: Duration?
    /// How long a client may accept no byte of a response before its connection is closed.
    public var writeTimeout: Duration
    /// Where handlers run until they first suspend.
    public var handlerStart: HandlerStart
    /// The executor for handlers, which overrides ``handlerStart``; `nil`, the default, for the
    /// cooperative pool.
    ///
    /// It can be the server's own loop. Then responses need no change of threads, but long
    /// computations in handlers delay all connections.
    public var handlerExecutor: (any TaskExecutor)?
    /// Which requests are handled in batches, and how; `nil`, the default, for none.
    public var batching: Batching?
    /// How much the server does at once.
    public var load = LoadLimits()
    /// Decides about each request before its body is read; `nil`, the default, accepts all.
    ///
    /// Check permissions here, so that clients without them cannot use up ``load``. Called on the
    /// loop's thread, with an empty body.
    public var screen: (@Sendable (HTTPRequest) -> Screening)?
    /// Rejects the requests of foreign web pages before ``screen``; `nil` accepts them.
    public var browserGuard: BrowserGuard? = BrowserGuard()
    /// How connections are encrypted; `nil`, the default, for plain text.
    public var security: ConnectionSecurity?
    /// Whether clients need a certificate.
    ///
    /// `nil`, the default, requires one if the server has ``security``.
    public var clientCertificate: ClientCertificate?
    /// Called on the loop with the reason when the encryption of a connection fails.
    package var reportInsecurity: (@Sendable (SocketAddress, String) -> Void)?
    /// Whether the servers of a cluster connect to this port; they have priority over clients when
    /// descriptors run out.
    package var isForPeers = false
    /// Another protocol that clients may request.
    package var upgrade: Upgrade?

    /// Creates settings; the defaults suit an application's port.
    public init(
      limits: HTTPLimits = .api, connections: Int = 1024, idleTimeout: Duration = .seconds(75),
      requestTimeout: Duration = .seconds(30), handlerTimeout: Duration? = .seconds(60),
      writeTimeout: Duration = .seconds(30), handlerStart: HandlerStart = .onPool
    ) {
      self.limits = limits
      self.connections = connections
      self.idleTimeout = idleTimeout
      self.requestTimeout = requestTimeout
      self.handlerTimeout = handlerTimeout
      self.writeTimeout = writeTimeout
      self.handlerStart = handlerStart
    }
  }

  /// Where a handler runs until it first suspends.
  public enum HandlerStart: Sendable {
    /// On the cooperative pool: handlers may compute for long.
    case onPool
    /// On the loop's thread: saves a change of threads for handlers that only read memory, or
    /// suspend at once. Their computations delay all other connections.
    ///
    /// Before macOS 26 it is the same as ``onPool``.
    case onLoop
  }

  /// Counters of a server.
  public struct Statistics: Equatable, Sendable {
    /// Connections accepted since the start.
    public internal(set) var connectionsAccepted = 0
    /// Connections open now.
    public internal(set) var connectionsOpen = 0
    /// Requests for which the handler was called.
    public internal(set) var requests = 0
    /// Requests rejected as malformed, too large or too slow, or because of their head.
    public internal(set) var refusals = 0
    /// Requests rejected because too much was in flight.
    public internal(set) var overloads = 0
  }

  /// The address of the port, with the actual number if port 0 was requested.
  public let address: SocketAddress
  private let core: LoopConfined<ServerCore>

  private init(address: SocketAddress, core: LoopConfined<ServerCore>) {
    self.address = address
    self.core = core
  }

  /// Opens a port and responds to its requests.
  ///
  /// - Throws: `SocketError.addressInUse`, `.addressNotAvailable`, `.permissionDenied`,
  ///   `.unresolved`, `.outOfDescriptors`, `.loopStopped` or `.system`.
  public static func bind(
    to address: SocketAddress, on loop: EventLoop, _ configuration: Configuration = .init(),
    handler: @escaping Handler
  ) async throws(SocketError) -> HTTPServer {
    precondition(configuration.connections > 0, "a server needs at least one connection")
    let checking = configuration.checkingCertificates.checkingBrowsers
    let core = LoopConfined(ServerCore(loop, checking, handler), to: loop)
    let listener = try await Listener.bind(to: address, on: loop) { connection in
      core.onLoop.accepted(connection)
    }
    try await loop.run { core.onLoop.setListener(listener) }
    return HTTPServer(address: listener.address, core: core)
  }

  /// The counters; all zero after the loop has ended.
  public var statistics: Statistics {
    get async {
      let core = self.core
      do {
        return try await core.loop.run { core.onLoop.statistics }
      } catch {
        return Statistics()
      }
    }
  }

  /// Waits until the task is cancelled, and then calls ``shutdown(within:)``.
  public func serveUntilCancelled(drainingWithin limit: Duration = .seconds(10)) async {
    for await _ in AsyncStream<Never>(Never.self, { _ in }) {}
    await self.shutdown(within: limit)
  }

  /// Stops accepting connections, closes idle ones, and waits for running requests.
  ///
  /// After `limit`, running requests are cancelled and their connections closed. Returns when all
  /// connections are closed. May be called several times.
  public func shutdown(within limit: Duration) async {
    let core = self.core
    await withCheckedContinuation { continuation in
      let posting = core.loop.post { core.onLoop.shutdown(within: limit, continuation) }
      if case .stopped = posting { continuation.resume() }
    }
  }
}
