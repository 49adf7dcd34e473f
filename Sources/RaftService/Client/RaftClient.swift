public import Raft
public import RaftCluster
import RaftConcurrency
public import RaftSockets
import RaftTCPTransport

/// A client that writes, queries and subscribes from a process that is not a member of the cluster.
///
/// ```swift
/// let client = try RaftClient<Flags>(
///   peers, security: .tls(certificates: "tls/application-worker"))
/// let count = try await client.write(SetFlag(name: "dark", isOn: true))
/// ```
///
/// The servers need ``ServerOptions/allowsClients``. The client stays with one server, and fails
/// over to another when that server fails. It batches concurrent writes and queries, and sends
/// writes to the leader if it can reach it. Create one client for each cluster, and share it
/// between tasks. On hosts, ``group(_:)`` returns a client for each tenant. See
/// `docs/guide/clients.md`.
///
/// For a `SQLiteApplication`, name its machine: `RaftClient<Shop.Machine>`, not `RaftClient<Shop>`.
public final class RaftClient<Machine: StateMachine>: Sendable {
  private enum Role {
    /// A client that was created by an initializer, with the transport that it must close, if any.
    case owner(ClientRouter, GroupRouters, TCPTransport?)
    /// A client from ``group(_:)``, which retains its owner so that the owner stays open.
    case group(String, GroupRouters, owner: RaftClient, closing: Promise<Void>)
  }

  private let role: Role
  private let coder = Forwarding<Machine>.responseCoder

  /// Creates a client, which has a thread of its own and connects with its first request.
  ///
  /// - Parameters:
  ///   - peers: The `host:port` of the raft ports of some servers; the client learns the others.
  ///   - group: The name of a group, if the servers are ``RaftHost``s; for several, call
  ///     ``group(_:)`` instead.
  ///   - clusterName: The ``ServerOptions/clusterName`` that the servers must have.
  ///   - security: How connections are encrypted; `RaftTLS` creates it.
  /// - Throws: `TCPTransportError` if there are no peers, an address is not valid, or the system
  ///   provides no thread.
  public convenience init(
    _ peers: [String], group: String? = nil, clusterName: String? = nil,
    security: ConnectionSecurity? = nil
  ) throws {
    let peers = try Self.addresses(of: peers)
    var configuration = TCPTransport.Configuration()
    configuration.security = security
    let transport = try TCPTransport(for: Machine.self, configuration)
    // In a random order, so that many clients spread over the servers.
    self.init(
      peers.shuffled(), .init(machine: "\(Machine.self)", clusterName: clusterName, group: group),
      transport, SystemClock(), owning: transport)
  }

  /// Creates a client that tries its peers in their order, over a transport that you close
  /// yourself.
  ///
  /// - Throws: `TCPTransportError` if there are no peers, or an address is not valid.
  public convenience init(
    _ peers: [String], group: String? = nil, clusterName: String? = nil,
    over caller: any ServiceCaller, clock: any NodeClock = SystemClock()
  ) throws {
    self.init(
      try Self.addresses(of: peers),
      .init(machine: "\(Machine.self)", clusterName: clusterName, group: group), caller, clock)
  }

  /// Creates a client that does not check the name of the servers' state machine.
  ///
  /// Tests need this when they simulate an upgrade with a second type of machine.
  package convenience init(
    ofAnyMachineAt peers: [String], group: String?, over caller: any ServiceCaller,
    clock: any NodeClock
  ) {
    self.init(peers, .init(group: group), caller, clock)
  }

  private init(
    _ peers: [String], _ target: ClientRequest.Target, _ caller: any ServiceCaller,
    _ clock: any NodeClock, owning transport: TCPTransport? = nil
  ) {
    let shared = ClientResources(peers, caller: caller, clock: clock)
    self.role = .owner(ClientRouter(target, shared), GroupRouters(target, shared), transport)
  }

  private init(_ role: Role) { self.role = role }

  deinit {
    guard case .owner(let router, _, let transport) = self.role else { return }
    router.shared.close()
    if let transport { Task(executorPreference: TaskThreads.library) { await transport.close() } }
  }

  /// Parses the addresses of the peers, and throws if there are none.
  private static func addresses(of peers: [String]) throws(TCPTransportError) -> [String] {
    var options = ServerOptions(address: "")
    options.peers = peers
    guard case let addresses = try options.peerAddresses(), !addresses.isEmpty else {
      throw TCPTransportError("no peers are given: list the address of at least one server")
    }
    return addresses
  }

  /// Returns the client of a group on ``RaftHost``s, which shares the thread and the connections of
  /// this one.
  ///
  /// ```swift
  /// let hosts = try RaftClient<Stock>(peers)
  /// try await hosts.group("acme").write(AddItems(item: "tea", count: 1))
  /// ```
  ///
  /// This call sends nothing and is cheap enough to make for each request. All clients for the same
  /// name share their batches and their knowledge of the group's servers. They need not be closed.
  /// Requests fail with `notFound` if there is no such group.
  public func group(_ name: String) -> RaftClient {
    switch self.role {
    case .owner(_, let routers, _):
      RaftClient(.group(name, routers, owner: self, closing: Promise()))
    case .group(_, _, let owner, _): owner.group(name)
    }
  }

  /// Fails all requests and subscriptions, including those of the client's groups, and releases its
  /// connections and its thread.
  ///
  /// Closing a client from ``group(_:)`` fails only that client's own requests and subscriptions. A
  /// client closes itself when neither it nor any of its group clients is referenced.
  public func close() async {
    switch self.role {
    case .owner(let router, _, let transport):
      router.shared.close()
      await transport?.close()
    case .group(_, _, _, let closing): closing.fulfill(())
    }
  }

  /// The router for the next request.
  ///
  /// A group client looks it up each time instead of retaining it, so an idle one costs almost
  /// nothing.
  private var router: ClientRouter {
    switch self.role {
    case .owner(let router, _, _): router
    case .group(let name, let routers, _, _): routers.router(of: name)
    }
  }

  /// The promise that `close()` fulfills on a group client, or `nil` for the owner.
  private var closing: Promise<Void>? {
    if case .group(_, _, _, let closing) = self.role { closing } else { nil }
  }

  private func perform(
    _ job: ClientRouter.Job, _ payload: [UInt8] = [], within limit: Duration,
    needsOwnCall: Bool = false
  ) async throws(ClusterError) -> [UInt8] {
    // In `hosts.group(name).write(…)`, this client may hold the only reference to its owner.
    defer { extendLifetime(self) }
    return try await self.router.perform(
      job, payload, within: limit, needsOwnCall: needsOwnCall, until: self.closing)
  }

  // MARK: Writes

  /// Replicates a command, applies it exactly once, and returns its response.
  ///
  /// The command is retried at other servers, under an idempotency key.
  ///
  /// - Parameters:
  ///   - command: The command; its response must be `Codable`, `Void`, or a `Result` of such types.
  ///   - key: An idempotency key that makes your own retries safe, as in `RaftServer.write`. By
  ///     default the client generates one.
  ///   - limit: How long to retry.
  /// - Throws: `ClusterError`, which says whether any attempt may have taken effect.
  @discardableResult
  public func write(
    _ command: Machine.Command, key: String? = nil, within limit: Duration = .seconds(10)
  ) async throws(ClusterError) -> Machine.Response {
    let bytes = try await self.perform(.write(key: key), Self.encode(command), within: limit)
    guard let response = self.coder.value(in: bytes) else {
      guard bytes.first != type(of: self.coder).failureTag else { throw .unknownFailure }
      throw ClusterError(
        .responseDiscarded,
        "the command took effect, but its response is not of type \(Machine.Response.self)"
      )
    }
    return response
  }

  /// Replicates an operation, applies it exactly once, and returns its response.
  ///
  /// - Throws: The operation's own error; `ClusterError`, which says whether the operation may have
  ///   taken effect.
  @discardableResult
  public func write<Operation: WriteOperation>(
    _ operation: Operation, key: String? = nil, within limit: Duration = .seconds(10)
  ) async throws -> Operation.Response where Machine.Command == AnyOperation<Operation.State> {
    let response = try await self.write(AnyOperation(operation), key: key, within: limit)
    return try OperationResult.get(Operation.self, from: response)
  }

  private static func encode(_ command: Machine.Command) throws(ClusterError) -> [UInt8] {
    do {
      try Machine.validate(command)
      var writer = PayloadWriter()
      // The canonical encoding omits details of the sender, such as its version of SQLite.
      writer.isCanonical = true
      writer.checksFields = true
      Machine.encode(command, into: &writer)
      return try writer.checked()
    } catch {
      throw ClusterError(invalid: error)
    }
  }

  // MARK: Queries

  /// Runs a query on a server, and returns its response.
  ///
  /// By default the query sees every write that any server has acknowledged. With the consistency
  /// `.local`, the state may be stale, and even older than at an earlier read.
  ///
  /// - Throws: The query's own error; `ClusterError`.
  public func read<Query: ReplicatedQuery<Machine>>(
    _ query: Query, consistency: ReadConsistency = .linearizable,
    within limit: Duration = .seconds(10)
  ) async throws -> Query.Response {
    try await self.response(to: query, consistency, within: limit) { $0 }
  }

  /// Sends a query, and returns its response or throws its error.
  ///
  /// - Parameter unwrapResult: Extracts the encoded result of the query from the server's response.
  package func response<Query: RaftOperation>(
    to query: Query, _ consistency: ReadConsistency, within limit: Duration,
    unwrapping unwrapResult: ([UInt8]) throws -> [UInt8]
  ) async throws -> Query.Response {
    guard let entry = Query.State.operations.byType[ObjectIdentifier(Query.self)] else {
      throw ClusterError(.invalid, "\(Query.self) is not listed in \(Query.State.self).operations")
    }
    var writer = PayloadWriter()
    writer.checksFields = true
    writer.encode(query)
    if let reason = writer.rejection { throw ClusterError(.invalid, reason) }
    let job = ClientRouter.Job.read(.query(name: entry.name, isLocal: consistency == .local))
    let deadline: Deadline = self.router.clock.deadline(in: limit)
    var bytes: [UInt8] = try await self.perform(job, writer.bytes, within: limit)
    var result = entry.results.result(in: try unwrapResult(bytes))
    if result == nil, !deadline.isOver {
      // Repeat the query in an individual call, in which the server checks that it can decode its
      // own result, and reports the type if it cannot.
      bytes = try await self.perform(
        job, writer.bytes, within: deadline.remaining, needsOwnCall: true)
      result = entry.results.result(in: try unwrapResult(bytes))
    }
    guard let result else { throw ClusterError.undecodable }
    let response: any Sendable = try result.get()
    return unwrap(response, as: Query.Response.self)
  }

  // MARK: Events

  /// Waits for the events after a position, and returns at least one unless the task is cancelled.
  fileprivate func poll(after position: EventPosition, within limit: Duration?)
    async throws(ClusterError) -> [EncodedEvent]
  {
    while !Task.isCancelled {
      let bytes = try await self.router.poll(after: position, within: limit, until: self.closing)
      guard !bytes.isEmpty else { continue }
      guard let events = try? EventBatch.events(in: bytes) else { throw .undecodable }
      return events
    }
    return []
  }
}

extension RaftClient where Machine: RaftApplication {
  /// Returns the events after a position, with no gaps and no duplicates.
  ///
  /// The sequence continues at another server if its own stops, hangs or loses the majority.
  /// Subscriptions of one client share their connections while they wait.
  ///
  /// - Parameters:
  ///   - position: The position of the last event that you have handled.
  ///   - limit: How long to go without a working server before the sequence throws. By default it
  ///     waits forever.
  public func events(after position: EventPosition, within limit: Duration? = nil)
    -> EventSequence<Machine.Event>
  {
    EventSequence(after: position) { position throws(ClusterError) in
      try await self.poll(after: position, within: limit)
    }
  }

  /// Returns the events that are published from now on.
  public func events(within limit: Duration = .seconds(10)) async throws(ClusterError)
    -> EventSequence<Machine.Event>
  {
    self.events(after: try await self.eventPosition(within: limit))
  }

  /// Returns the position of the last event, counting all writes that any server has acknowledged.
  public func eventPosition(within limit: Duration = .seconds(10)) async throws(ClusterError)
    -> EventPosition
  {
    let bytes = try await self.perform(.read(.eventPosition), within: limit)
    guard let position: EventPosition = try? bytes.decoded() else { throw .undecodable }
    return position
  }
}

extension ClusterError {
  package static let undecodable = ClusterError(
    .unsupported, "the server's response cannot be decoded: its types differ from this client's")

  /// Creates an `invalid` error with the message of another error.
  init(invalid error: any Error) {
    self.init(.invalid, (error as? ClusterError)?.message ?? "\("\(error)".prefix(1000))")
  }
}
