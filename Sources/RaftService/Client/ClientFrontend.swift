import Raft
import RaftCluster
import RaftConcurrency
import RaftTCPTransport

/// Handles the calls of ``RaftClient``s; the port has checked their credentials.
protocol ClientResponder: Sendable {
  func respond(to body: [UInt8], from application: String?) async -> [UInt8]
}

/// Admits the requests of clients to a server or a host, and passes each to a replica.
///
/// `Owner` is the machine of the server by which clients know the cluster; for a host, the registry.
final class ClientFrontend<Owner: StateMachine, Machine: StateMachine>: ClientResponder {
  /// Where requests go.
  enum Replicas {
    case single(RaftServer<Machine>)
    /// Waits for the replica of a group, or throws the error that redirects the client.
    case groups(@Sendable (String, Duration) async throws(ClusterError) -> RaftServer<Machine>)
  }

  /// A request whose header is decoded.
  struct Call {
    let header: ClientRequest
    let payload: PayloadReader
    let application: String?
  }

  let owner: RaftServer<Owner>
  let machine = MachineCapabilities<Machine>()
  let heldResponses = HeldResponses()
  /// Callers often give up on queries, and a result that is dropped is only read again; so little is kept.
  let heldQueryResults = HeldResponses(bytesMax: 32 << 20)
  let callCounts: Guarded<CallCounts> = Guarded(CallCounts())
  private let replicas: Replicas

  init(at owner: RaftServer<Owner>, for replicas: Replicas) {
    (self.owner, self.replicas) = (owner, replicas)
  }

  /// It is inlined, so that reading one option does not copy all.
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

  /// Returns the ID of the cluster, unless the client is meant for other servers.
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
    // An unsafe recovery continues the cluster, but the client must see in a greeting that it is no copy.
    let cluster = "\(ClusterID(high: id.high, low: id.low))"
    guard target.cluster ?? cluster == cluster else { throw .otherCluster }
    guard id.generation <= target.generation ?? .max else { throw .tooLate }
    return cluster
  }

  /// Finds the replica for a call, and serves it there.
  private func route(_ call: Call, in cluster: String) async throws(ClusterError) -> [UInt8] {
    let (header, owner) = (call.header, self.owner)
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

  /// - Parameter limit: The time that is left, except for writes, whose limit counts from their departure.
  private func serve(
    _ call: Call, at replica: RaftServer<Machine>, in cluster: String, within limit: Duration
  ) async throws(ClusterError) -> [UInt8] {
    switch call.header.action {
    // The parts of a batch are checked one by one.
    case .writes, .queries: break
    default: try replica.checkLength(of: call.payload.count)
    }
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
    // A rest that is held is served without a replica.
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

  /// Writes those of the commands that pass all checks; one that is rejected fails no other.
  private func write(
    _ writes: [ClientBatch.Part], of call: Call, at replica: RaftServer<Machine>,
    _ sent: (at: Int64, keyLifetime: Int64)
  ) async -> [Result<[UInt8], ClusterError>] {
    var results = [Result<[UInt8], ClusterError>](repeating: .success([]), count: writes.count)
    var (admitted, positions) = ([ClientWrite<Machine.Command>](), [Int]())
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
      let limit = try replica.timeLeft(for: call.header, sent)
      let outcomes = await replica.forwarding.write(ofClient: admitted, within: limit)
      for (position, outcome) in zip(positions, outcomes) {
        results[position] = outcome.mapError(replica.replica.explained)
      }
    } catch {
      for position in positions { results[position] = .failure(error) }
    }
    return results
  }

  // MARK: Checks

  /// Applies the limits of a client's request to all that the body decodes.
  func decoding<Value, Failure>(
    for replica: RaftServer<Machine>? = nil, _ body: () throws(Failure) -> Value
  ) throws(Failure) -> Value {
    let limits = RequestLimits(
      work: self.options.clientWorkLimit,
      runsOnEveryReplica: self.machine.wrapsDatabase
        && replica?.forwarding.runsCommandsOnEveryReplica == true)
    return try RequestLimits.current.withValue(limits) { Result(catching: body) }.get()
  }

  /// Decodes a command or query, which must have no field that this build would ignore.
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
