import Raft
import RaftCluster
import RaftConcurrency
import RaftTCPTransport

/// A request whose header is decoded.
private struct ClientCall {
  var header: ClientRequest
  var payload: ArraySlice<UInt8>
  let application: String?
}

/// A server or a host, which finds the replica for a client's request.
private protocol ClientService: Sendable {
  var machineName: String { get }

  func serve(_ call: ClientCall, of cluster: String) async throws(ClusterError)
    -> [UInt8]
}

extension RaftServer {
  /// Handles the call of a ``RaftClient``; the port has checked its credentials.
  func respond(toClient body: [UInt8], from application: String? = nil) async -> [UInt8] {
    // Long commands are not decoded on the thread that sends heartbeats.
    let background = self.node.clock.workExecutor ?? globalConcurrentExecutor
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
    guard self.options.allowsClients else {
      throw ClusterError(
        .unsupported, "the server does not allow clients: set ServerOptions.allowsClients")
    }
    let start = body.prefix(ClientRequest.bytesMax)
    guard let head = try? self.decode(start, by: { try ClientMessage<ClientRequest>($0.bytes) })
    else {
      throw ClusterError(
        .unsupported,
        "the server cannot decode the request: upgrade it, or keep keys and names below 64 KiB")
    }
    let call = ClientCall(
      header: head.header, payload: body.dropFirst(start.count - head.payload.count),
      application: application)
    try self.checkFilters(.connect, of: call)
    if case .rest(let token) = call.header.action, let rest = self.shared.heldResponses.take(token)
    {
      return self.shared.heldResponses.reply(with: rest, on: self.node.clock).bytes
    }
    guard self.replica.stopping.current == nil, case .standalone(let lifecycle) = self.role,
      let service = self.isRegistry ? self.host as? any ClientService : self
    else { throw .stopping }
    let cluster = try self.check(call.header.target, against: service.machineName)
    // Each waiting request holds a connection, and the members need some of the port's, too.
    let isPoll = if case .events = call.header.action { true } else { false }
    let countMax = max(self.options.transport.connectionsMax / (isPoll ? 2 : 4), 1)
    let count = lifecycle.clientCalls.withLock { counts in
      counts[isPoll, default: 0] += 1
      return counts[isPoll, default: 0]
    }
    defer { lifecycle.clientCalls.withLock { $0[isPoll, default: 0] -= 1 } }
    guard count <= countMax || self.options.makeTransport != nil else {
      throw ClusterError(
        .overloaded,
        "\(countMax) \(isPoll ? "subscriptions" : "requests") of clients are waiting: raise "
          + "ServerOptions.transport.connectionsMax")
    }
    return try await service.serve(call, of: cluster)
  }

  /// Returns the ID of the cluster, unless the client is meant for other servers.
  private func check(_ target: ClientRequest.Target, against machine: String) throws(ClusterError)
    -> String
  {
    if let name = target.clusterName, name != self.options.clusterName {
      let own = self.options.clusterName.map { "is named '\($0)'" } ?? "has no name"
      throw ClusterError(.unsupported, "the server's cluster \(own), not '\(name.prefix(128))'")
    }
    if let name = target.machine, name != machine, !self.options.clientMachineNames.contains(name) {
      throw ClusterError(
        .unsupported,
        "the server runs \(machine), not \(name.prefix(200)): correct the peers, or list a former "
          + "name in ServerOptions.clientMachineNames")
    }
    guard (target.group != nil) == self.isRegistry else {
      throw ClusterError(
        .unsupported,
        self.isRegistry ? "the server is a host: name a group" : "the server has no groups")
    }
    guard let id = self.node.metrics.cluster else {
      throw ClusterError(.unavailable, "the server has not joined a cluster yet")
    }
    // An unsafe recovery continues the cluster, but the client must see in a greeting that it is no copy.
    let cluster = "\(ClusterID(high: id.high, low: id.low))"
    guard target.cluster ?? cluster == cluster else { throw .otherCluster }
    guard id.generation <= target.generation ?? .max else { throw .tooLate }
    return cluster
  }
}

extension RaftHost: ClientService {
  fileprivate var machineName: String { "\(Machine.self)" }

  fileprivate func serve(_ call: ClientCall, of cluster: String)
    async throws(ClusterError) -> [UInt8]
  {
    if let known = call.header.knownCluster, known != cluster, call.header.action == .greet {
      return [UInt8](encoding: try await self.registry.greeting(of: cluster, at: self.registry))
    }
    var call = call
    let deadline = self.clock.deadline(in: call.header.limit)
    let replica = try await self.group(call.header.target.group ?? "", within: call.header.limit)
    switch call.header.action {
    case .greet:
      // Any other host can redirect the client after the group has moved.
      var greeting = try await replica.greeting(of: cluster, at: self.registry)
      let hosts = self.registry.membersWithReplicas
      greeting.servers += hosts.map(\.address).filter { !greeting.servers.contains($0) }
      return [UInt8](encoding: greeting)
    // Its limit counts from when it was sent.
    case .write, .writes: break
    default: call.header.nanoseconds = (deadline.remaining).nanoseconds
    }
    return try await replica.serve(call, of: cluster)
  }
}

extension RaftServer: ClientService {
  fileprivate var machineName: String { "\(Machine.self)" }

  fileprivate func serve(_ call: ClientCall, of cluster: String)
    async throws(ClusterError) -> [UInt8]
  {
    let (limit, bytesMax) = (call.header.limit, self.node.entryBytesMax)
    switch call.header.action {
    case .writes(let sentAt, let keyLifetime):
      return try await self.serveBatch(call, of: cluster) {
        .write(key: $0, sentAt: sentAt, keyLifetime: keyLifetime)
      }
    case _ where call.payload.count > bytesMax:
      throw ClusterError(
        .tooLarge, "the request has \(call.payload.count) bytes, and the limit is \(bytesMax)")
    case .greet:
      return [UInt8](encoding: try await self.greeting(of: cluster, at: self))
    case .write(let key, let sentAt, let keyLifetime):
      let command = try self.decode(call.payload, by: Machine.decode)
      try self.checkFilters(.write((command as? any OperationCommand)?.value ?? command), of: call)
      if self.forwarding.runsCommandsOnEveryReplica, self.options.clientWorkLimit < .max {
        try await (Machine.self as? any DatabaseMachine.Type)?.prepareForCommand(
          at: self, within: limit / 2)
      }
      let rest = try self.timeLeft(for: call.header, sentAt: sentAt, keyLifetime: keyLifetime)
      return try await self.write(command, encodingResponseWith: key, rest)
    // A rest that is held is served without a replica.
    case .rest: throw .responseIsGone
    case .query(let name, let isLocal):
      let result = try await self.run(name, call, isLocal ? .local : .linearizable, limit)
      guard case let most = self.options.transport.messageBytesMax, result.count > most - 1024
      else {
        return result
      }
      throw ClusterError(
        .tooLarge,
        "the result is too large: it has \(result.count) bytes, and a message at most \(most)")
    case .eventPosition:
      try self.checkFilters(.subscribe, of: call)
      return [UInt8](encoding: try await self.replica.application.eventPosition(within: limit))
    case .events(let position):
      try self.checkFilters(.subscribe, of: call)
      return EventBatch.bytes(of: try await self.poll(after: position, within: limit))
    }
  }

  /// A request that was held up, say in a frozen process, must not outlive the key of its retry.
  private func timeLeft(for write: ClientRequest, sentAt: Int64, keyLifetime: Int64)
    throws(ClusterError) -> Duration
  {
    guard keyLifetime == self.keyLifetimeForClients else { throw .tooLate }
    guard let departure = write.departure, departure.run != self.shared.run else {
      let age = self.node.clock.now() - Instant(nanoseconds: sentAt)
      guard max(age, .zero - age) < write.limit else { throw .tooLate }
      return write.limit - max(age, .zero)
    }
    // Retries end after half of the lifetime, so a quarter is left for the clocks of two servers to differ.
    let age = self.forwarding.now - departure.time
    guard keyLifetime == 0 || max(age, .zero - age) < .nanoseconds(keyLifetime / 4) else {
      throw .tooLate
    }
    return write.limit
  }

  /// Serves each write of a batch as a call of its own.
  private func serveBatch(
    _ call: ClientCall, of cluster: String, _ action: (_ key: String?) -> ClientRequest.Action
  ) async throws(ClusterError) -> [UInt8] {
    let writes = try self.decode(call.payload) { try ClientBatch($0.bytes) }.writes
    var results = HeldResponses.Results(repeating: .success([]), count: writes.count)
    await withTaskGroup(of: (Int, Result<[UInt8], ClusterError>).self) { group in
      for (index, write) in writes.enumerated() {
        var single = call
        (single.header.action, single.payload) = (action(write.key), write.command[...])
        group.addTask { [single] in
          do throws(ClusterError) {
            // Swift 6.3 loses the index if the call is inside the returned tuple.
            let response = try await self.serve(single, of: cluster)
            return (index, .success(response))
          } catch {
            return (index, .failure(error))
          }
        }
      }
      for await (index, result) in group { results[index] = result }
    }
    var reply = self.shared.heldResponses.reply(with: results, on: self.node.clock)
    if case let metrics = self.node.metrics, let leader = metrics.leader, leader != self.node.id {
      reply.leader = metrics.effectiveMembership.membership?.member(leader)?.address ?? ""
    }
    return reply.bytes
  }

  /// Decodes a command or query, which must have no field that this build would ignore.
  private func decode<Value>(_ payload: ArraySlice<UInt8>, by read: (PayloadReader) throws -> Value)
    throws(ClusterError) -> Value
  {
    // The command of a database that is not wrapped waits until only the leader runs it.
    let limits = RequestLimits(
      work: self.options.clientWorkLimit,
      runsOnEveryReplica: self.forwarding.runsCommandsOnEveryReplica
        && Machine.self is any DurableStateMachine.Type
        && !(Machine.self is any DatabaseMachine.Type))
    do {
      return try RequestLimits.current.withValue(limits) {
        try read(PayloadReader(payload).rejectingUnknownFields(of: Machine.self))
      }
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

  private func checkFilters(_ action: ClientAccess.Action, of call: ClientCall) throws(ClusterError)
  {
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

  private func write(
    _ command: Machine.Command, encodingResponseWith key: String?, _ limit: Duration
  ) async throws(ClusterError) -> [UInt8] {
    let coder = self.forwarding.coder
    if let type = coder.uncodableSuccess {
      throw ClusterError(.invalid, "a client cannot get the response: \(type) is not Codable")
    }
    let response: Machine.Response
    do {
      response = try await self.forwarding.write(command, key: key, isOfClient: true, within: limit)
    } catch {
      throw self.replica.explained(error)
    }
    guard let bytes = coder.bytes(of: response) else {
      throw ClusterError(
        .responseDiscarded, "the command took effect, but its response cannot be encoded")
    }
    return bytes
  }

  private func run(
    _ name: String, _ call: ClientCall, _ consistency: ReadConsistency, _ limit: Duration
  ) async throws(ClusterError) -> [UInt8] {
    let database = Machine.self as? any DatabaseMachine.Type
    let application =
      (Machine.Command.self as? any OperationCommand.Type)?.application
      ?? database?.queryApplication ?? Machine.self as? any RaftApplication.Type
    let unknown = ClusterError(.unsupported, "\(Machine.self) has no query '\(name.prefix(100))'")
    guard let type = application?.operationType(named: name) else { throw unknown }
    let query: any RaftOperation = try self.decode(call.payload, by: type.decoded)
    try self.checkFilters(.query(query), of: call)
    let result =
      if let query = query as? any ReplicatedQuery {
        try await query.respond(at: self, consistency, within: limit)
      } else {
        try await database?.respond(
          to: query, at: self, consistency, within: limit, workLimit: self.options.clientWorkLimit)
      }
    guard let result else { throw unknown }
    return result
  }

  /// Waits for events; none after the limit, if this replica would have had any.
  ///
  /// It sends no message, so an idle group stays quiescent.
  private func poll(after position: EventPosition, within limit: Duration)
    async throws(ClusterError) -> [EncodedEvent]
  {
    let result = await withTaskGroup(of: Result<[EncodedEvent], ClusterError>?.self) { group in
      group.addTask {
        do throws(ClusterError) {
          return .success(try await self.replica.application.events(after: position))
        } catch {
          return .failure(error)
        }
      }
      group.addTask {
        await self.replica.stopping.value(within: limit, on: self.node.clock).map {
          .failure(.stopping)
        }
      }
      defer { group.cancelAll() }
      return await group.next() ?? nil
    }
    if let result { return try result.get() }
    // A replica that has been quiescent since its start cannot show that it is current.
    if let reason = await self.replica.notReadyReason(), await !self.isQuiescentInContact {
      throw ClusterError(.unavailable, reason)
    }
    return []
  }

  private var isQuiescentInContact: Bool {
    get async { self.node.hosting?.isQuiescent == true ? await self.node.hasLeaderContact : false }
  }
}

/// The command of a machine with operations.
private protocol OperationCommand {
  static var application: any RaftApplication.Type { get }
  var value: any Sendable { get }
}

extension AnyOperation: OperationCommand {
  fileprivate static var application: any RaftApplication.Type { Application.self }
  fileprivate var value: any Sendable { self.operation }
}

extension RaftApplication {
  fileprivate static func operationType(named name: String) -> (any RaftOperation.Type)? {
    self.operations.byName[name]?.type
  }
}

extension RaftOperation {
  fileprivate static func decoded(from reader: PayloadReader) throws -> any RaftOperation {
    var reader = reader
    return try reader.decode(Self.self)
  }
}

extension ClusterError {
  fileprivate static let responseIsGone = ClusterError(
    .outcomeUnknown, "the server no longer holds the response")
  fileprivate static let stopping = ClusterError(
    .unavailable, "the server is starting or shutting down")
}
