import Raft
package import RaftCluster
import RaftTCPTransport

/// The store of a machine whose state an operator can query.
package protocol QueriedStore {
  /// Runs a read-only statement, with the limits of a client's query.
  ///
  /// It ends the statement before the row that would exceed `rowsMax` or `bytesMax`.
  func rows(of sql: String, rowsMax: Int, bytesMax: Int, within limit: Duration, workLimit: Int)
    async throws(ClusterError) -> QueryRows

  /// Compares the migrations that the applied state has run with those of this build.
  func compareMigrations(within limit: Duration) async throws(ClusterError) -> MigrationComparison
}

extension RaftServer {
  /// Adds the handlers with which `raftctl` inspects and repairs an application.
  ///
  /// - Parameters:
  ///   - port: The server that takes the calls.
  ///   - find: Returns the replica of a group, or the server itself.
  ///   - all: Returns the replicas of a host.
  ///   - groupNames: Returns the names of all groups of a host's cluster.
  ///   - supervisor: The supervisor of a host's replicas, or `nil` for a single server.
  static func registerApplicationCalls(
    in table: inout ServiceTable, at port: RaftServer<some StateMachine>,
    find: @escaping @Sendable (String?, Duration) async throws(ClusterError) -> RaftServer,
    all: (@Sendable () -> [RaftServer])? = nil,
    groupNames: (@Sendable (Duration) async throws(ClusterError) -> [String])? = nil,
    supervisor: ReplicaSupervisor<Machine>? = nil
  ) {
    let clock = port.node.clock
    let logger = port.logger
    func handle<Value: Codable & Sendable>(
      _ call: OperatorCall,
      _ body: @escaping @Sendable (ApplicationCall, Deadline) async throws -> Value
    ) {
      table.handle(call.name) { request in
        try await clock.inBackground {
          var request: ApplicationCall = try request.body.decoded()
          let countMax = call == .query ? OperatorClient.rowsMax : OperatorClient.listedMax
          request.count = min(max(request.count, 0), countMax)
          let response: ApplicationCall.Response<Value>
          do {
            response = .done(try await body(request, clock.deadline(in: request.limit)))
          } catch let error as ClusterError {
            response = .failed(error)
          }
          return [UInt8](encoding: response)
        }
      }
    }
    func change(
      _ call: OperatorCall, of subject: String,
      _ body:
        @escaping @Sendable (ApplicationRunner<Machine>, String, Duration) async throws -> Bool
    ) {
      handle(call) { request, deadline in
        let id = request.text
        let server = try await find(request.group, request.limit)
        logger.log(
          .notice, "operator request",
          ["request": call.rawValue, "id": id, "group": request.group ?? "none"])
        guard try await body(server.replica.application, id, deadline.rest) else {
          throw ClusterError(.notFound, "no pending \(subject) has the ID '\(id.prefix(200))'")
        }
        return true
      }
    }
    change(.cancelTimer, of: "timer") { try await $0.cancelTimer($1, within: $2) }
    change(.retryEffect, of: "effect") { try await $0.retryEffect($1, within: $2) }
    change(.removeEffect, of: "effect") { try await $0.removeEffect($1, within: $2) }
    /// Returns the applications to inspect, which for a local request without a group are all of a
    /// host's.
    @Sendable func applications(_ request: ApplicationCall, _ deadline: Deadline) async throws
      -> [ApplicationService]
    {
      guard let all, request.group == nil, request.isLocal else {
        return [
          try await find(request.group, request.limit).replica.application
            .inspected(isLocal: request.isLocal, within: deadline.rest)
        ]
      }
      var applications: [ApplicationService] = []
      for server in all() {
        do throws(ClusterError) {
          applications.append(
            try await server.replica.application.inspected(isLocal: true, within: .zero))
        } catch {
          // One replica that is out of service must not hide the others.
          guard error.kind == .unavailable else { throw error }
        }
      }
      return applications
    }
    handle(.timers) { try await TimerList(of: applications($0, $1), limit: $0.count) }
    handle(.effects) { try await EffectList(of: applications($0, $1), limit: $0.count) }
    handle(.selectEffects) { request, deadline in
      guard let selection = request.selection else {
        throw ClusterError(.invalid, "the request selects no effects")
      }
      return try await EffectList(
        of: applications(request, deadline), limit: request.count, selection: selection)
    }
    handle(.changeGivenUp) { request, deadline in
      guard let pass = request.pass else {
        throw ClusterError(.invalid, "the request selects no effects")
      }
      let slice: GivenUpPass.Slice = try await find(request.group, request.limit).replica
        .application.advance(pass, within: deadline.rest)
      if slice.count > 0 || slice.failure?.mayHaveTakenEffect == true {
        logger.log(.notice, "operator request", pass.logFields(for: slice, in: request.group))
      }
      return slice
    }
    for call in [OperatorCall.pauseEffects, .resumeEffects] {
      handle(call) { request, deadline -> [HoldSummary] in
        let server = try await find(request.group, request.limit)
        let queue: String? = request.selection?.queue
        logger.log(
          .notice, "operator request", ["request": call.rawValue, "group": request.group ?? "none"])
        if call == .pauseEffects {
          try await server.replica.application.pauseEffects(in: queue, within: deadline.rest)
        } else {
          try await server.replica.application.resumeEffects(in: queue, within: deadline.rest)
        }
        return [server.forwarding.application?.holds].compactMap(\.self)
      }
    }
    handle(.groupNames) { request, deadline in
      guard let groupNames else { throw ClusterError(.invalid, "the server has no groups") }
      let names: [String] = try await groupNames(deadline.rest).filter { $0 > request.text }
      return Array(names.sorted().prefix(request.count))
    }
    handle(.migrate) { request, deadline in
      let server = try await find(request.group, request.limit)
      // The command itself rejects SQL unless declared migrations are pending.
      if server.migrator == nil {
        guard let name = request.group, supervisor?[name]?.unprepared?.hasFailed == true else {
          throw ClusterError(.invalid, "no migrations are declared, and no preparation fails here")
        }
        guard !request.text.isEmpty else {
          throw ClusterError(.invalid, "the host retries its preparation by itself: pass the SQL")
        }
      }
      logger.log(
        .notice, "operator request", ["request": "migrate", "group": request.group ?? "none"])
      try await server.replica.migrate(
        after: request.text.isEmpty ? nil : request.text, within: deadline.rest)
      supervisor?.forgetPreparationError(of: server)
      return true
    }
    handle(.compareMigrations) { request, deadline in
      try await find(request.group, request.limit).compareMigrations(until: deadline)
    }
    handle(.repairMigrations) { request, deadline in
      let server = try await find(request.group, request.limit)
      guard let migrator = server.migrator else { throw ClusterError.noDeclaredMigrations }
      guard let digest = request.digest else {
        throw ClusterError(.invalid, "the request names no comparison")
      }
      logger.log(
        .notice, "operator request",
        ["request": "repair-migrations", "group": request.group ?? "none"])
      try await migrator.migrate(
        after: request.text.isEmpty ? nil : request.text, accepting: digest, within: deadline.rest)
      return true
    }
    handle(.query) { request, deadline in
      try await find(request.group, request.limit).rows(for: request, until: deadline)
    }
  }

  private func compareMigrations(until deadline: Deadline) async throws(ClusterError)
    -> MigrationComparison
  {
    guard self.migrator != nil, let store = self.node.durableStore as? any QueriedStore else {
      throw .noDeclaredMigrations
    }
    do { try await self.node.reach(.linearizable, retryingFor: deadline.rest) } catch {
      throw self.replica.explained(error)
    }
    return try await store.compareMigrations(within: deadline.rest)
  }

  private func rows(for request: ApplicationCall, until deadline: Deadline)
    async throws(ClusterError) -> QueryRows
  {
    let noSQL = ClusterError(
      .unsupported,
      self.node.configuration.role == .replica
        ? "\(Machine.self) keeps no state in SQLite: see 'raftctl state'" : "a witness has no state"
    )
    guard Machine.self is any DurableStateMachine.Type, self.node.configuration.role == .replica
    else { throw noSQL }
    do {
      try await self.node.reach(
        request.isLocal ? .local : .linearizable, retryingFor: deadline.rest)
    } catch {
      throw self.replica.explained(error)
    }
    guard let store = self.node.durableStore as? any QueriedStore else { throw noSQL }
    // Wait only briefly for the schema, and ignore a failure: an operator must be able to see the
    // rows that make a migration fail.
    if let migrator = self.replica.migrator, migrator.schema == .unused {
      try? await migrator.awaitSchema(until: self.node.clock.deadline(in: deadline.rest / 2))
    }
    return try await store.rows(
      of: request.text, rowsMax: request.count,
      bytesMax: min(4 << 20, self.options.transport.messageBytesMax / 2), within: deadline.rest,
      workLimit: self.options.clientWorkLimit)
  }
}

extension ClusterError {
  fileprivate static let noDeclaredMigrations = ClusterError(
    .invalid, "this server declares no migrations")
}

extension GivenUpPass {
  /// Returns the fields with which a slice of this pass is logged.
  fileprivate func logFields(for slice: Slice, in group: String?) -> [String: Any] {
    var fields: [String: Any] = [
      "request": self.change == .retry ? "retry-given-up" : "remove-given-up",
      "group": group ?? "none", "count": slice.count,
    ]
    fields["queue"] = self.selection.queue.map { String($0.unicodeScalars.prefix(200)) }
    fields["name"] = self.selection.name.map { String($0.unicodeScalars.prefix(200)) }
    return fields
  }
}

extension Deadline {
  fileprivate var rest: Duration { max(.zero, self.remaining) }
}
