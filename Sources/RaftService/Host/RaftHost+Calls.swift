import Raft
import RaftCluster
import RaftConcurrency
import RaftFileStore

/// Passes the calls for the groups of a host to their handlers.
private final class GroupCalls: GroupResponder {
  private let table: ServiceTable
  private let heartbeats: HostHeartbeats

  init(_ table: ServiceTable, _ heartbeats: HostHeartbeats) {
    self.table = table
    self.heartbeats = heartbeats
  }

  func respond(to request: ServiceRequest, in group: UInt64) async throws -> [UInt8]? {
    var request = request
    request.group = group
    return try await self.table.respond(to: request)
  }

  func connectionEnded(with server: NodeID) { self.heartbeats.connectionEnded(with: server) }
}

extension RaftHost: GroupHost {
  /// Installs the handlers for calls between the replicas of groups and for clients, and links the
  /// registry to this host.
  func serveCalls() {
    var table = ReplicaService<Machine>.calls { group in
      guard let server = self.replicas[group]?.replica?.server else {
        throw ClusterError(.unavailable, "there is no group \(group) here")
      }
      return server.replica
    }
    table.handle(Calls.writes) { [table] in
      try await self.replicas.factory.forwarding.respond(to: $0, by: table)
    }
    table.handle(Calls.replica) { try await self.report(on: $1.group, $0) }
    self.heartbeats.register(in: &table)
    self.network.serve(GroupCalls(table, self.heartbeats))
    self.registry.host = self
    self.registry.serveClients(
      by: ClientFrontend(at: self.registry, for: .groups(self.groupForClient)))
  }

  /// Returns the replica for a client's request, or an error that sends the client to other hosts.
  private func groupForClient(_ name: String, within limit: Duration) async throws(ClusterError)
    -> RaftServer<Machine>
  {
    // Without a replica, the registry must say where the group is.
    if self.replicas[name] == nil { try self.registry.checkLeaderContact() }
    return try await self.group(name, within: limit)
  }

  /// Adds the handlers for operator calls that a host implements differently from a single server.
  func registerOperatorCalls(in table: inout ServiceTable) {
    table.handle(Calls.groups.name) { request in
      try await self.clock.inBackground {
        var status = await self.status
        status.groups = Array(status.groups.prefix(max(0, try request.body.decoded(as: Int.self))))
        return [UInt8](message: Optional(status))
      }
    }
    table.handle(Calls.hostBackup) { call, _ in await self.respond(to: call) }
    table.handle(Calls.replaceGroup) { call, _ in await self.respond(toReplacement: call) }
    table.handle(Calls.recover) { request, _ in
      do throws(ClusterError) { return .done(try await self.perform(request)) } catch {
        return .failed(error)
      }
    }
    self.registry.handle(.remove, in: &table) { change in
      try await self.registry.remove(change) { id, limit in
        guard try await !self.registry.read(.local, { $0.needs(id) }) else {
          throw ClusterError(
            .invalid, "server \(id) has replicas: move them with 'raftctl drain \(id) ADDR' first")
        }
        try await self.removeServer(id, within: limit)
      }
    }
    for call in [OperatorCall.drain, .resume] {
      self.registry.handle(call, in: &table) { change in
        let id = try change.member
        guard try await self.registry.read(within: change.limit, { $0.store(of: id) }) != nil else {
          throw ClusterError(.notFound, "server \(id) is not a member")
        }
        if call == .drain {
          try await self.drainServer(id, within: change.limit)
        } else {
          try await self.resumeServer(id, within: change.limit)
        }
        return .changedRole
      }
    }
    self.registry.handle(.removeGroup, in: &table) {
      try await self.removeGroup($0.group ?? "", within: $0.limit) ? .removed : .notMember
    }
    self.registry.handle(.promote, in: &table) {
      try await self.promoteServer($0.member, within: $0.limit)
      return .changedRole
    }
    self.registry.handle(.demote, in: &table) {
      try await self.demoteServer($0.member, within: $0.limit)
      return .changedRole
    }
    self.registry.handle(.skip, in: &table) {
      try await self.operated($0.group, within: $0.limit).skip($0)
    }
    self.registry.handle(.rebalance, in: &table) { try await self.rebalance($0) }
    RaftServer<Machine>.registerApplicationCalls(
      in: &table, at: self.registry,
      find: { name, limit throws(ClusterError) in try await self.operated(name, within: limit) },
      all: { self.replicas.running.sorted { $0.name < $1.name }.map(\.server) },
      groupNames: { limit throws(ClusterError) in try await self.groupNames(within: limit) },
      supervisor: self.replicas)
    // The registry seldom writes and may not notice a faulty disk, so add what the host knows.
    table.handle(Calls.fitness) { id, _ in
      let problem =
        self.health.beat.isWorking ? nil : "the host is starting, or its disk has stalled"
      return Fitness(
        of: self.registry.node, askedAs: id, problem: problem ?? self.store.shortage?.message)
    }
  }

  /// Returns the replica that an operator has named, even if the application has not prepared it.
  private func operated(_ name: String?, within limit: Duration) async throws(ClusterError)
    -> RaftServer<Machine>
  {
    guard let name else { throw ClusterError(.invalid, "the server is a host: name a group") }
    return try await self.replica(of: name, within: limit)
  }

  /// Rebalances for an operator, and reports a timeout as an unfinished rebalance instead of an
  /// error.
  private func rebalance(_ change: OperatorCall.Change) async throws(ClusterError)
    -> OperatorCall.Outcome
  {
    var moves = 0
    do {
      try await self.rebalance(
        change.movesAtOnce ?? 4, Double(change.movesPerSecond ?? 10), within: change.limit,
        where: { _ in true }, counting: &moves)
    } catch {
      guard error.kind == .outcomeUnknown || error.kind == .unavailable && moves > 0 else {
        throw moves > 0 ? error.afterChange : error
      }
      return .rebalanced(moves: moves, isDone: false)
    }
    return .rebalanced(moves: moves, isDone: true)
  }
}
