public import Raft
internal import RaftConcurrency
internal import RaftHTTP
internal import RaftHTTPTransport
public import RaftSockets

/// Carries messages between servers over TCP, in binary frames.
///
/// ```swift
/// let transport = try TCPTransport(for: Counter.self)
/// let node = try RaftNode(
///   id: 1, machine: Counter(), logStore: store.log, snapshotStore: store.snapshots,
///   transport: transport)
/// let port = try await transport.open("10.0.0.1:7000", for: node)
/// try await transport.run(node)
/// await port.close()
/// await transport.close()
/// ```
///
/// A member's address is the `host:port` of its raft port. Connections begin as HTTP, so the same
/// port also serves peers that do not support frames; their messages travel as JSON.
///
/// One thread serves the sockets. If ``run(_:)`` runs the node on it, messages need no change of
/// threads. All methods may be called from any thread.
public final class TCPTransport: Transport {
  /// The limits and options of a transport.
  public struct Configuration: Sendable {
    /// Whether to use binary frames; `false` means JSON over HTTP in both directions.
    public var usesFrames = true
    /// How many bytes of snapshots this server sends a second, to all members together; `nil` for
    /// no limit.
    ///
    /// With too low a limit a snapshot never arrives: sending it must not take longer than
    /// `Configuration.snapshotTimeout`.
    public var snapshotBytesPerSecondMax: Int?
    /// The longest accepted message, in bytes; use the same value on all servers.
    ///
    /// It bounds ``TCPTransport/commandBytesMax``.
    public var messageBytesMax = 64 << 20
    /// How many connections to this server's port may be open at once; further ones wait.
    public var connectionsMax = 1024
    /// How long receiving and installing a snapshot may take if it is sent as JSON.
    public var snapshotTimeout = Duration.seconds(300)
    /// How connections are encrypted; `nil`, the default, for plain text.
    ///
    /// Servers then accept only the certificates of members; see `ConnectionSecurity.Names`.
    public var security: ConnectionSecurity?
    /// Whether a port without ``security`` may listen at other addresses than loopback.
    ///
    /// Anybody who reaches such a port can join the cluster, and read and change all its data.
    public var allowsPlainText: Bool = false
    /// Called with the reason when a connection is rejected or ends early; a few times a second at
    /// most.
    public var log: (@Sendable (String) -> Void)?
    /// How long a connection to this server's port may be idle before it is closed.
    ///
    /// It is longer than the time after which peers close an unused connection themselves.
    var idleTimeout = Duration.seconds(120)

    /// The default settings.
    public init() {}
  }

  private let configuration: Configuration
  private let loop: EventLoop
  private let log: ConnectionLog
  private let shared: LoopConfined<PeerContext.SharedState>
  private let http: HTTPClient
  private let json: HTTPTransport
  private let pace: SnapshotRateLimiter
  /// The port that ``serve(_:at:)`` has opened.
  let port = Guarded<RaftPort?>(nil)
  /// The connections with frames that `RaftClient`s use.
  let clientConnections = Guarded(ClientConnections())

  /// Creates a transport and starts its thread.
  ///
  /// - Parameters:
  ///   - machine: The state machine's type; its media type decides how commands are written as
  ///     JSON.
  ///   - configuration: The limits and options.
  /// - Throws: ``TCPTransportError`` if a limit is below 1, or the system provides no thread or
  ///   descriptor.
  public init<Machine: StateMachine>(
    for machine: Machine.Type, _ configuration: Configuration = Configuration()
  ) throws(TCPTransportError) {
    guard
      min(
        configuration.snapshotBytesPerSecondMax ?? 1, configuration.messageBytesMax,
        configuration.connectionsMax) > 0
    else {
      throw TCPTransportError(
        "snapshotBytesPerSecondMax, messageBytesMax and connectionsMax must be at least 1")
    }
    do throws(SocketError) {
      self.loop = try EventLoop.start(named: "raft-transport")
    } catch {
      throw TCPTransportError(error)
    }
    self.configuration = configuration
    self.log = ConnectionLog(configuration.log)
    self.shared = LoopConfined(PeerContext.SharedState(self.log), to: self.loop)
    var client = HTTPClient.Configuration()
    client.security = configuration.security
    client.limits.bodyBytes = max(client.limits.bodyBytes, configuration.messageBytesMax)
    self.http = HTTPClient(on: self.loop, client)
    self.json = HTTPTransport(
      over: self.http, for: machine,
      snapshotBytesPerSecondMax: configuration.snapshotBytesPerSecondMax,
      bodyBytesMax: configuration.messageBytesMax)
    self.pace = SnapshotRateLimiter(bytesPerSecondMax: configuration.snapshotBytesPerSecondMax)
  }

  /// The thread that serves the sockets, as an executor for other tasks.
  ///
  /// It is an `EventLoop` of the product RaftHTTP, so an application's own port can use it, too.
  public var executor: any TaskExecutor { self.loop }

  /// The longest command that fits into a message: almost three quarters of
  /// ``Configuration/messageBytesMax``, since any peer may need it as JSON in Base64.
  public var commandBytesMax: Int? { self.json.commandBytesMax }

  /// How many connections were rejected, or ended by an error or a timeout.
  public var troubleCount: Int { self.log.count }

  /// Makes a connection to a member; it connects when the first message is sent.
  public func connection(to member: Member) -> any PeerConnection {
    // The JSON connection reports an invalid address.
    self.frameConnection(to: member, as: .node) ?? self.json.connection(to: member)
  }

  /// Makes a connection that uses frames if the peer supports them; `nil` if the address is
  /// invalid.
  func frameConnection(to member: Member, as user: PeerContext.User) -> FramePeerConnection? {
    guard let address = try? SocketAddress(parsing: member.address) else { return nil }
    let json = self.json.connection(to: member)
    let peer = PeerContext(
      member.id, at: address, on: self.loop, self.shared,
      offersFrames: self.configuration.usesFrames, self.configuration.security)
    peer.user = user
    if peer.isShared {
      peer.responseBytesMax = max(peer.responseBytesMax, self.configuration.messageBytesMax)
    }
    return FramePeerConnection(
      LoopConfined(PeerLanes(to: peer, or: json), to: self.loop), json: json, pace: self.pace)
  }

  /// Opens the port at which other servers reach the node.
  ///
  /// - Parameters:
  ///   - address: `host:port`; with port 0 the system chooses one.
  ///   - node: The node that handles the messages.
  ///   - group: The group that the messages to and from the node name; the same on all its servers.
  /// - Throws: ``TCPTransportError`` if the port cannot be opened, or would have plain text beyond
  ///   loopback without ``Configuration/allowsPlainText``.
  public func open<Machine>(
    _ address: String, for node: RaftNode<Machine>, group: UInt64 = 0
  ) async throws(TCPTransportError) -> RaftPort {
    try await self.open(address, for: node, group: group, services: { _ in nil })
  }

  /// Opens the port, which also takes service calls.
  ///
  /// - Parameter securing: Adds to what the check of certificates knows about the node.
  func open<Machine>(
    _ address: String, for node: RaftNode<Machine>, group: UInt64 = 0,
    groups: Guarded<GroupNetwork?> = Guarded(nil),
    securing: (inout SecuredServer) -> Void = { _ in }, services: @escaping ServiceRequest.Handler
  ) async throws(TCPTransportError) -> RaftPort {
    let handler = RaftHTTPHandler(node, group: group)
    var configuration = HTTPServer.Configuration.raftPort(
      bodyBytesMax: self.configuration.messageBytesMax,
      snapshotTimeout: self.configuration.snapshotTimeout)
    configuration.connections = self.configuration.connectionsMax
    configuration.handlerExecutor = self.loop
    configuration.security = self.configuration.security
    let log = self.log
    configuration.reportInsecurity = { log.note("a client at \($0)", $1) }
    configuration.admitOnlyMembers()
    if self.configuration.usesFrames {
      let port = PortContext(
        NodeEndpoint(of: node), group: group, frameBytesMax: self.configuration.messageBytesMax,
        idleTimeout: self.configuration.idleTimeout, self.log, groups: groups, services: services,
        connectionsMax: self.configuration.connectionsMax)
      configuration.upgrade = FrameUpgrade.offer(at: port)
    }
    let watch = self.configuration.security.map { security in
      var server = SecuredServer(node) { [log = self.configuration.log] in log?($0.text) }
      securing(&server)
      return CertificateWatch(security, for: server, on: self.loop)
    }
    do {
      let server = try await HTTPServer.bind(
        to: try SocketAddress(parsing: address), on: self.loop, configuration
      ) {
        if let response = await ServiceRoute.respond(to: $0, by: services) { return response }
        return await handler.respond(to: $0)
      }
      if configuration.security == nil, !self.configuration.allowsPlainText,
        let objection = server.address.objectionToPlainText
      {
        await server.shutdown(within: .zero)
        throw TCPTransportError(objection)
      }
      return RaftPort(server, watch)
    } catch {
      watch?.end()
      throw TCPTransportError(error)
    }
  }

  /// Why this server and a member do not accept each other's encryption.
  ///
  /// It is `nil` if they do, or if the member cannot be reached.
  package func securityProblem(with member: Member) async -> String? {
    await ServiceRoute.securityProblem(with: member, within: .seconds(5), over: self.http)
  }

  /// All IP addresses of a `host:port`, each with the port; none if the name is not resolved in time.
  package static func addresses(of address: String, within limit: Duration = .seconds(10)) async
    -> [String]
  {
    guard let address = try? SocketAddress(parsing: address) else { return [] }
    let found = Promise<[SocketAddress]>()
    async let _ = found.fulfill((try? await address.resolved()) ?? [])
    return await found.value(within: limit)?.map(\.description) ?? []
  }

  /// Runs the node until it stops, like `RaftNode.run()`, on the thread that serves the sockets.
  ///
  /// - Throws: `NodeFailure` if the node stopped because of a failure.
  public func run<Machine>(_ node: RaftNode<Machine>) async throws(NodeFailure) {
    try await node.run(on: self.loop)
  }

  /// Closes all connections and ends the transport's thread; call it after the node has stopped and
  /// its port is closed.
  public func close() async {
    await self.port.withLock { $0.take() }?.close()
    await self.http.close()
    await self.loop.shutdown()
  }
}

extension TCPTransport: ServiceCaller {
  /// Sends a service call once, and returns the body of the response.
  public func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    try await ServiceRoute.call(
      name, body, at: address, member: member, within: limit, over: self.http)
  }
}

/// A port at which other servers reach a node.
public final class RaftPort: Sendable {
  private let server: HTTPServer
  private let watch: CertificateWatch?

  init(_ server: HTTPServer, _ watch: CertificateWatch?) {
    self.server = server
    self.watch = watch
  }

  /// The address as `host:port`, with the actual port if port 0 was requested.
  public var address: String { String(describing: self.server.address) }

  /// The port's number.
  public var port: UInt16 { self.server.address.port }

  /// Stops accepting connections, and waits up to `limit` for running requests.
  public func close(within limit: Duration = .seconds(2)) async {
    await self.server.shutdown(within: limit)
    self.watch?.end()
  }
}

/// The error if a transport or its port could not be opened.
public struct TCPTransportError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The cause, and what to do about it.
  public let description: String

  package init(_ cause: Any) {
    self.description = String(describing: cause)
  }
}
