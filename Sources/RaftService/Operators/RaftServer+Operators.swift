import Raft
import RaftCluster
import RaftConcurrency

extension RaftServer {
  /// What this server knows about itself and its cluster; no other server is asked.
  public var status: ServerStatus {
    get async {
      let readiness = await self.readiness
      return ServerStatus(self.node.metrics, at: self.member.address, readiness: readiness)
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
      var status = await self.lifecycle.host.withLock { $0 }?.status
      let groups = status?.groups.prefix(max(0, try request.body.decoded()))
      status?.groups = Array(groups ?? [])
      return [UInt8](encoding: status)
    case .backup:
      return try await self.respondToBackup(request.body)
    case .transfer, .remove:
      let change: OperatorCall.Change = try request.body.decoded()
      self.logger.log(
        .notice, "operator request", ["request": name, "member": change.node?.description ?? "any"])
      let outcome: OperatorCall.Outcome
      do throws(ClusterError) {
        outcome = try await call == .transfer ? self.transfer(change) : self.remove(change)
      } catch {
        outcome = .failed(error)
      }
      return [UInt8](encoding: outcome)
    }
  }

  private func transfer(_ change: OperatorCall.Change) async throws(ClusterError)
    -> OperatorCall.Outcome
  {
    let deadline = self.node.clock.now() + change.limit
    guard let former = try? await self.node.wait(for: .anyLeader, within: change.limit) else {
      throw ClusterError(.unavailable, "no leader is known")
    }
    try await self.transferLeadership(
      to: change.node, within: max(.zero, deadline - self.node.clock.now()))
    if let leader = change.node { return .transferred(to: leader) }
    // The former leader may respond before this server has heard from the new one.
    while true {
      let metrics = self.node.metrics
      if let leader = metrics.leader, leader != former.leader { return .transferred(to: leader) }
      guard self.node.clock.now() < deadline, metrics.failure == nil, !Task.isCancelled else {
        throw ClusterError(.outcomeUnknown, "the new leader is not known yet")
      }
      await self.node.clock.sleep(for: .milliseconds(10))
    }
  }

  private func remove(_ change: OperatorCall.Change) async throws(ClusterError)
    -> OperatorCall.Outcome
  {
    guard let id = change.node else { throw ClusterError(.invalid, "no member is named") }
    let deadline = self.node.clock.now() + change.limit
    // This server's membership may be out of date; only one that applies its log can make sure.
    if self.member.role == .replica, self.node.metrics.pause == nil {
      try await self.read(within: change.limit) { _ in }
    }
    let metrics = (try? await self.node.withState { $0 }) ?? self.node.metrics
    let memberships = [metrics.effectiveMembership, metrics.committedMembership]
    guard memberships.contains(where: { $0.membership?.isMember(id) ?? true }) else {
      return .notMember
    }
    let rest = max(.zero, deadline - self.node.clock.now())
    if let host = self.lifecycle.host.withLock({ $0 }) {
      try await host.removeServer(id, within: rest)
    } else {
      try await self.removeMember(id, within: rest)
    }
    return .removed
  }
}

/// What operators ask of the host that a server belongs to.
protocol OperatedHost: Sendable {
  var status: HostStatus { get async }

  func removeServer(_ id: NodeID, within limit: Duration) async throws(ClusterError)
}

private struct OperatorsNotAllowed: Error, CustomStringConvertible {
  var description: String {
    "the server does not allow operators: set ServerOptions.allowsOperators, or --allow-operators"
  }
}
