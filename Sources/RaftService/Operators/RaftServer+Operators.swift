import Raft
import RaftCluster
import RaftConcurrency

extension RaftServer {
  /// What this server knows about itself and its cluster.
  public var status: ServerStatus {
    get async {
      let readiness = await self.readiness
      let lead = self.node.logLeadSeconds.map { ["the log's time is \($0) s ahead of the clocks"] }
      return ServerStatus(
        self.node.metrics, at: self.member.address, readiness: readiness,
        failuresTolerated: self.failuresTolerated, notes: self.repairWarnings + (lead ?? []))
    }
  }

  /// Handles a request of `raftctl`; the port has checked its credentials.
  func respond(toOperator request: ServiceRequest) async throws -> [UInt8]? {
    guard self.options.allowsOperators else { throw OperatorsNotAllowed() }
    let name = String(request.name.dropFirst(ServiceRequest.operatorPrefix.count))
    guard let call = OperatorCall(rawValue: name) else { return nil }
    switch call {
    case .status:
      return [UInt8](encoding: await self.status)
    case .groups:
      var status = await self.host?.status
      let groups = status?.groups.prefix(max(0, try request.body.decoded()))
      status?.groups = Array(groups ?? [])
      return [UInt8](encoding: status)
    case .backup:
      return try await self.respondToBackup(request.body)
    case .hostBackup:
      let response = try await self.host?.respond(to: request.body.decoded(as: HostBackupCall.self))
      return [UInt8](encoding: response ?? .failed(ClusterError(.unsupported, "this is no host")))
    case .canStop:
      let change: OperatorCall.Change = try request.body.decoded()
      do throws(ClusterError) {
        let result = try await self.canStop(change.node ?? self.node.id, within: change.limit)
        return [UInt8](encoding: OperatorCall.Outcome.checked(result))
      } catch {
        return [UInt8](encoding: OperatorCall.Outcome.failed(error))
      }
    case .recover:
      return try await self.respondToRecovery(request.body)
    case .transfer, .remove, .promote, .demote, .rebalance:
      let change: OperatorCall.Change = try request.body.decoded()
      self.logger.log(
        .notice, "operator request", ["request": name, "member": change.node?.description ?? "any"])
      let outcome: OperatorCall.Outcome
      do throws(ClusterError) {
        outcome =
          switch call {
          case .transfer: try await self.transfer(change)
          case .remove: try await self.remove(change)
          case .rebalance: try await self.rebalance(change)
          default: try await self.changeRole(change, toVoter: call == .promote)
          }
      } catch {
        outcome = .failed(error)
      }
      return [UInt8](encoding: outcome)
    }
  }

  private func transfer(_ change: OperatorCall.Change) async throws(ClusterError)
    -> OperatorCall.Outcome
  {
    let deadline = self.node.clock.deadline(in: change.limit)
    guard let former = try? await self.node.wait(for: .anyLeader, within: change.limit) else {
      throw ClusterError(.unavailable, "no leader is known")
    }
    try await self.transferLeadership(
      to: change.node, within: max(.zero, deadline.remaining))
    if let leader = change.node { return .transferred(to: leader) }
    // The former leader may respond before this server has heard from the new one.
    while true {
      let metrics = self.node.metrics
      if let leader = metrics.leader, leader != former.leader { return .transferred(to: leader) }
      guard metrics.failure == nil, await deadline.pause(for: .milliseconds(10)) else {
        throw ClusterError(.outcomeUnknown, "the new leader is not known yet")
      }
    }
  }

  private func changeRole(_ change: OperatorCall.Change, toVoter: Bool) async throws(ClusterError)
    -> OperatorCall.Outcome
  {
    guard let id = change.node else { throw ClusterError(.invalid, "no member is named") }
    switch (self.host, toVoter) {
    case (let host?, true): try await host.promoteServer(id, within: change.limit)
    case (let host?, false): try await host.demoteServer(id, within: change.limit)
    case (nil, true): try await self.promoteMember(id, within: change.limit)
    case (nil, false): try await self.demoteMember(id, within: change.limit)
    }
    return .changedRole
  }

  private func rebalance(_ change: OperatorCall.Change) async throws(ClusterError)
    -> OperatorCall.Outcome
  {
    guard let host else { throw ClusterError(.invalid, "the server runs a single group") }
    var moves = 0
    do {
      try await host.rebalance(
        change.movesAtOnce ?? 4, Double(change.movesPerSecond ?? 10), within: change.limit,
        where: { _ in true }, counting: &moves)
    } catch {
      guard error.kind == .outcomeUnknown || error.kind == .unavailable && moves > 0 else {
        throw error
      }
      return .rebalanced(moves: moves, isDone: false)
    }
    return .rebalanced(moves: moves, isDone: true)
  }

  private func remove(_ change: OperatorCall.Change) async throws(ClusterError)
    -> OperatorCall.Outcome
  {
    guard let id = change.node else { throw ClusterError(.invalid, "no member is named") }
    let deadline = self.node.clock.deadline(in: change.limit)
    try await self.confirmMembership(within: change.limit)
    let metrics = await self.node.settledMetrics
    let memberships = [metrics.effectiveMembership, metrics.committedMembership]
    let isDead = memberships[0].membership?.deadVoters.contains { $0.id == id } == true
    guard isDead || memberships.contains(where: { $0.membership?.isMember(id) ?? true }) else {
      return .notMember
    }
    let rest = max(.zero, deadline.remaining)
    if let host {
      try await host.removeServer(id, within: rest)
    } else {
      try await self.removeMember(id, within: rest)
    }
    return .removed
  }
}

/// What operators ask of the host that a server belongs to.
protocol OperatedHost: BackedUpHost {
  var status: HostStatus { get async }
  var readiness: ProbeResult { get async }
  /// The least number of further failures that a group which this server leads tolerates.
  var groupFailuresTolerated: Int? { get }

  /// The numbers of the groups with a replica on a server, and their names for messages.
  func groups(on server: NodeID) async -> [(UInt64, String)]
  func describeGroups(of survey: Survey, in response: inout Survey.Response)

  func removeServer(_ id: NodeID, within limit: Duration) async throws(ClusterError)
  func promoteServer(_ id: NodeID, within limit: Duration) async throws(ClusterError)
  func demoteServer(_ id: NodeID, within limit: Duration) async throws(ClusterError)
  func rebalance(
    _ movesAtOnce: Int, _ movesPerSecond: Double, within limit: Duration,
    where isMovable: @Sendable (String) -> Bool, counting count: inout Int
  ) async throws(ClusterError)
  func obstacle(toRemoving id: NodeID) async -> String?

  func perform(_ request: GroupRecovery.Request) async throws(ClusterError) -> GroupRecovery
}

private struct OperatorsNotAllowed: Error, CustomStringConvertible {
  var description: String {
    "the server does not allow operators: set ServerOptions.allowsOperators, or --allow-operators"
  }
}
