import Raft
import RaftCluster
import RaftConcurrency
import RaftTCPTransport

/// A handler for the calls of ``RaftClient``s, whose credentials the port has already checked.
protocol ClientResponder: Sendable {
  /// Handles an encoded request, and returns the encoded reply.
  ///
  /// - Parameter application: The application that the port has identified as the caller, if any.
  func respond(to body: [UInt8], from application: String?) async -> [UInt8]
}

/// Admits client requests to a server or host, and passes each one to a replica.
///
/// Clients are not members of the cluster. They may be misconfigured, run a different build, or
/// send more than the server can handle. The frontend therefore checks that a request is meant for
/// this cluster and this state machine, counts it against the limits in `CallCounts`, decodes it
/// with bounded work, and applies the application's filters. No command or query reaches a replica
/// without passing these checks.
///
/// `Owner` is the state machine of the server whose cluster ID clients see. On a standalone server
/// it equals `Machine`; on a host it is the group registry.
final class ClientFrontend<Owner: StateMachine, Machine: StateMachine>: ClientResponder {
  /// The replicas that serve the requests.
  enum Replicas {
    /// The only replica of a standalone server.
    case single(RaftServer<Machine>)
    /// A host's lookup, which waits for a group's replica or throws an error that redirects the
    /// client.
    case groups(@Sendable (String, Duration) async throws(ClusterError) -> RaftServer<Machine>)
  }

  /// A request whose header is decoded.
  struct Call {
    let header: ClientRequest
    let payload: PayloadReader
    let application: String?
  }

  /// The server that owns the port: the standalone server, or a host's registry.
  let owner: RaftServer<Owner>
  let machine = MachineCapabilities<Machine>()
  /// Write responses that did not fit into the reply to their batch.
  let heldResponses = HeldResponses()
  /// Query results that were left out of the reply to their batch.
  ///
  /// The limit is small because callers often abandon queries, and a dropped result only means that
  /// the query runs again.
  let heldQueryResults = HeldResponses(bytesMax: 32 << 20)
  let callCounts: Guarded<CallCounts> = Guarded(CallCounts())
  private let replicas: Replicas

  init(at owner: RaftServer<Owner>, for replicas: Replicas) {
    self.owner = owner
    self.replicas = replicas
  }

  /// The owner's options, inlined so that reading one option does not copy all of them.
  @inline(__always) var options: ServerOptions { self.owner.shared.options }
  var clock: any NodeClock { self.owner.node.clock }

  func respond(to body: [UInt8], from application: String?) async -> [UInt8] {
    // Long commands are not decoded on the thread that sends heartbeats.
    let background = self.clock.workExecutor ?? globalConcurrentExecutor
    return await onExecutor(body.count > 1 << 16 ? background : nil) {
      do throws(ClusterError) {
        return ClientMessage(
          header: ClientReply(), payload: try await self.admit(body, application)
        ).bytes
      } catch {
        return ClientMessage(header: ClientReply(error: error)).bytes
      }
    }
  }

  /// Checks a request's header and the server's limits, serves the request, and returns the payload
  /// of the reply.
  private func admit(_ body: [UInt8], _ application: String?) async throws(ClusterError) -> [UInt8]
  {
    guard self.owner.node.configuration.role == .replica else {
      throw ClusterError(.unsupported, "a witness serves no clients", cause: .witness)
    }
    guard self.options.allowsClients else {
      throw ClusterError(
        .unsupported,
        "the server does not allow clients: set ServerOptions.allowsClients or RAFT_ALLOW_CLIENTS")
    }
    var start = PayloadReader(body, 0..<min(body.count, ClientRequest.bytesMax))
    let length = start.count
    guard let header = self.decoding({ try? start.decode(ClientRequest.self) }) else {
      throw ClusterError(
        .unsupported,
        "the server cannot decode the request: upgrade it, or keep keys and names below 64 KiB")
    }
    let call = Call(
      header: header, payload: PayloadReader(body, length - start.count..<body.count),
      application: application)
    try self.checkFilters(.connect, of: call)
    if case .rest(let token) = call.header.action, let rest = self.heldResponses.take(token) {
      return self.heldResponses.reply(with: rest, on: self.clock).bytes
    }
    guard self.owner.replica.stopping.current == nil else { throw .stopping }
    let cluster = try self.check(call.header.target)
    let connectionsMax: Int? =
      self.options.makeTransport == nil ? self.options.transport.connectionsMax : nil
    try self.callCounts.withLock { counts throws(ClusterError) in
      try counts.begin(header, connectionsMax: connectionsMax)
    }
    defer { self.callCounts.withLock { $0.end(header) } }
    return try await self.route(call, in: cluster)
  }

  /// Checks that a request is meant for this cluster and state machine, and returns the cluster's
  /// ID without its generation.
  private func check(_ target: ClientRequest.Target) throws(ClusterError) -> String {
    if let name = target.clusterName, name != self.options.clusterName {
      let own = self.options.clusterName.map { "is named '\($0)'" } ?? "has no name"
      throw ClusterError(
        .unsupported, "the server's cluster \(own), not '\(name.prefix(128))'", cause: .otherCluster
      )
    }
    if let name = target.machine, name != self.machine.name,
      !self.options.clientMachineNames.contains(name)
    {
      throw ClusterError(
        .unsupported,
        "the server runs \(self.machine.name), not \(name.prefix(200)): correct the peers, or list a "
          + "former name in ServerOptions.clientMachineNames")
    }
    switch (self.replicas, target.group) {
    case (.single, _?): throw ClusterError(.unsupported, "the server has no groups")
    case (.groups, nil): throw ClusterError(.unsupported, "the server is a host: name a group")
    case (.single, nil), (.groups, _?): break
    }
    guard let id = self.owner.node.metrics.cluster else {
      throw ClusterError(.unavailable, "the server has not joined a cluster yet")
    }
    // An unsafe recovery keeps the cluster ID and raises its generation. The client must greet the
    // server again to verify that the new generation is not a recovered copy.
    let cluster = "\(ClusterID(high: id.high, low: id.low))"
    guard target.cluster ?? cluster == cluster else { throw .otherCluster }
    guard id.generation <= target.generation ?? .max else { throw .tooLate }
    return cluster
  }

  /// Finds the replica for a call, and serves it there.
  private func route(_ call: Call, in cluster: String) async throws(ClusterError) -> [UInt8] {
    let header = call.header
    let owner = self.owner
    switch self.replicas {
    case .single(let replica):
      return try await self.serve(call, at: replica, in: cluster, within: header.limit)
    case .groups where header.action == .greet && header.knownCluster ?? cluster != cluster:
      return [UInt8](encoding: try await owner.greeting(of: cluster, at: owner))
    case .groups(let find):
      let deadline = self.clock.deadline(in: header.limit)
      let replica = try await find(header.target.group ?? "", header.limit)
      return try await self.serve(call, at: replica, in: cluster, within: deadline.remaining)
    }
  }

  /// Performs the action of a call at its replica, and returns the payload of the reply.
  ///
  /// - Parameter limit: The remaining time. Writes ignore it, because their limit counts from the
  ///   time at which the client sent them.
  private func serve(
    _ call: Call, at replica: RaftServer<Machine>, in cluster: String, within limit: Duration
  ) async throws(ClusterError) -> [UInt8] {
    switch call.header.action {
    // The parts of a batch are checked one by one.
    case .writes, .queries: break
    default: try replica.checkLength(of: call.payload.count)
    }
    if call.header.action.needsLeader { try replica.checkLeaderContact() }
    switch call.header.action {
    case .greet:
      var greeting = try await replica.greeting(of: cluster, at: self.owner)
      // Any other host can redirect the client after the group has moved.
      if case .groups = self.replicas {
        let hosts = self.owner.membersWithReplicas.map(\.address)
        greeting.servers += hosts.filter { !greeting.servers.contains($0) }
      }
      return [UInt8](encoding: greeting)
    case .write(let key, let sentAt, let keyLifetime):
      let write = ClientBatch.Part(key: key, payload: call.payload.bytes)
      return try await self.write([write], of: call, at: replica, (sentAt, keyLifetime))[0].get()
    case .writes(let sentAt, let keyLifetime):
      let batch = try self.decode(call.payload, by: ClientBatch.init)
      let results = await self.write(batch.parts, of: call, at: replica, (sentAt, keyLifetime))
      var reply = self.heldResponses.reply(with: results[...], on: self.clock)
      if case let metrics = replica.node.metrics, let id = metrics.leader, id != metrics.id {
        reply.leader = metrics.effectiveMembership.membership?.member(id)?.address ?? ""
      }
      return reply.bytes
    // `admit` has already served the call if the responses were still held.
    case .rest: throw ClusterError(.outcomeUnknown, "the server no longer holds the response")
    case .query(let name, let isLocal):
      return try await self.query(name, call, at: replica, isLocal ? .local : .linearizable, limit)
    case .queries(let isLocal):
      return try await self.queries(call, at: replica, isLocal ? .local : .linearizable, limit)
        .bytes
    case .result(let token): return try await self.heldResult(under: token)
    case .eventPosition:
      try self.checkFilters(.subscribe, of: call)
      return [UInt8](encoding: try await replica.replica.application.eventPosition(within: limit))
    case .events(let position):
      try self.checkFilters(.subscribe, of: call)
      return EventBatch.bytes(of: try await replica.poll(after: position, within: limit))
    }
  }

  // MARK: Writes

  /// Submits the commands that pass all checks, and returns one result for each of `writes`.
  ///
  /// A rejected command does not fail the others.
  ///
  /// - Parameter sent: The send time on the server's clock and the key lifetime that the client has
  ///   assumed, both in nanoseconds.
  private func write(
    _ writes: [ClientBatch.Part], of call: Call, at replica: RaftServer<Machine>,
    _ sent: (at: Int64, keyLifetime: Int64)
  ) async -> [Result<[UInt8], ClusterError>] {
    var results = [Result<[UInt8], ClusterError>](repeating: .success([]), count: writes.count)
    var admitted: [ClientWrite<Machine.Command>] = []
    var positions: [Int] = []
    let commands = self.decoding(for: replica) {
      writes.map { write in
        Result { () throws(ClusterError) in
          try replica.checkLength(of: write.payload.count)
          return try self.decode(PayloadReader(write.payload), by: Machine.decode)
        }
      }
    }
    for (position, write) in writes.enumerated() {
      do throws(ClusterError) {
        let command = try commands[position].get()
        try self.checkFilters(.write(self.machine.operation(command)), of: call)
        admitted.append(ClientWrite(command, decodedFrom: write.payload, key: write.key))
        positions.append(position)
      } catch {
        results[position] = .failure(error)
      }
    }
    guard !admitted.isEmpty else { return results }
    do throws(ClusterError) {
      try await self.machine.prepareForCommands(at: replica, within: call.header.limit / 2)
      let deadline: Deadline = try replica.deadline(for: call.header, sent)
      let outcomes = await replica.forwarding.write(ofClient: admitted, until: deadline)
      for (position, outcome) in zip(positions, outcomes) {
        results[position] = outcome.mapError(replica.replica.explained)
      }
    } catch {
      for position in positions { results[position] = .failure(error) }
    }
    return results
  }

  // MARK: Checks

  /// Runs `body` with the `RequestLimits` for clients, which apply to everything that it decodes.
  func decoding<Value, Failure>(
    for replica: RaftServer<Machine>? = nil, _ body: () throws(Failure) -> Value
  ) throws(Failure) -> Value {
    let limits = RequestLimits(
      work: self.options.clientWorkLimit,
      runsOnEveryReplica: self.machine.wrapsDatabase
        && replica?.forwarding.runsCommandsOnEveryReplica == true)
    return try RequestLimits.current.withValue(limits) { Result(catching: body) }.get()
  }

  /// Decodes a command or query, and rejects it if it has a field that this build would ignore.
  func decode<Value>(_ payload: PayloadReader, by read: (PayloadReader) throws -> Value)
    throws(ClusterError) -> Value
  {
    do {
      return try read(payload.rejectingUnknownFields(of: Machine.self))
    } catch let error as ClusterError where error.kind == .invalid {
      throw error
    } catch {
      let cause =
        if case DecodingError.dataCorrupted(let context) = error { context.debugDescription } else {
          "\(error)"
        }
      throw ClusterError(
        .unsupported,
        "the server cannot decode the request with version \(Machine.version) of the application; "
          + "if the client is newer, upgrade the servers first (\(cause.prefix(1000)))")
    }
  }

  /// Throws `invalid` unless the application's `clientFilter` and `clientAccessFilter` allow the
  /// action.
  func checkFilters(_ action: ClientAccess.Action, of call: Call) throws(ClusterError) {
    var text = "connect"
    switch action {
    case .connect: break
    case .subscribe: text = "subscribe"
    case .write(let value), .query(let value):
      text = "send this"
      guard self.options.clientFilter(value) else {
        throw ClusterError(
          .invalid, "ServerOptions.clientFilter does not let clients send this \(type(of: value))")
      }
    }
    let access = ClientAccess(
      application: call.application, group: call.header.target.group, action: action)
    guard !self.options.clientAccessFilter(access) else { return }
    throw ClusterError(
      .invalid, "ServerOptions.clientAccessFilter does not let this client \(text)")
  }
}

extension ClusterError {
  static let stopping = ClusterError(.unavailable, "the server is starting or shutting down")
}
