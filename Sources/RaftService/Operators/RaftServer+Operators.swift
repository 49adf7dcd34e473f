import Raft
import RaftCluster
import RaftConcurrency
import RaftPlatform

extension RaftServer {
  /// What this server knows about itself and its cluster.
  ///
  /// Like the other asynchronous properties, it is `@concurrent`, so that the compiler names a
  /// missing `await`.
  @concurrent public var status: ServerStatus {
    get async {
      let readiness = await self.readiness
      let lead = self.node.logLeadSeconds.map { ["the log's time is \($0) s ahead of the clocks"] }
      var status = ServerStatus(
        self.node.metrics, at: self.member.address, readiness: readiness,
        failuresTolerated: self.failuresTolerated,
        notes: self.repairWarnings + (lead ?? [])
          + [self.forwarding.application?.mistake].compactMap(\.self))
      let versions: (inForce: Int, max: Int)? = self.host?.machineVersions
      if let versions { status.machineVersion = versions.inForce }
      status.machineVersionMax = versions?.max ?? self.node.machineVersionMax
      if case let id = raft_build_id(), id != 0 {
        status.build = String(String(1 << 32 | UInt64(id), radix: 16).dropFirst())
      }
      status.hasLeaderContact = await self.node.hasLeaderContact
      status.clusterName = self.options.clusterName
      status.health = await self.health(readiness: readiness, groups: self.host?.problems ?? [])
      return status
    }
  }

  /// Adds the handlers for `raftctl`; the port checks its credentials.
  func registerOperatorCalls(in table: inout ServiceTable) {
    table.handle(OperatorCall.status.name) { _ in
      await self.node.clock.inBackground { [UInt8](encoding: await self.status) }
    }
    table.handle(Calls.top) { request, _ in
      let count: Int = min(request.groupCountMax, CallReport.groupCountMax)
      return await self.node.clock.inBackground {
        self.callReport(of: request.period, groupCountMax: count)
      }
    }
    table.handle(OperatorCall.backup.name) { try await self.respondToBackup($0.body) }
    self.handle(.canStop, in: &table) {
      .checked(try await self.canStop($0.node ?? self.node.id, within: $0.limit))
    }
    self.handle(.transfer, in: &table) { try await self.transfer($0) }
    self.handle(.remove, in: &table) { change in
      try await self.remove(change) { try await self.removeMember($0, within: $1) }
    }
    self.handle(.promote, in: &table) {
      try await self.promoteMember($0.member, within: $0.limit)
      return .changedRole
    }
    self.handle(.demote, in: &table) {
      try await self.demoteMember($0.member, within: $0.limit)
      return .changedRole
    }
    self.handle(.skip, in: &table) { change in
      guard change.group == nil else { throw ClusterError(.invalid, "the server has no groups") }
      return try await self.skip(change)
    }
    Self.registerApplicationCalls(in: &table, at: self) { group, _ throws(ClusterError) in
      guard group == nil else { throw ClusterError(.invalid, "the server has no groups") }
      return self
    }
    // Reject the calls for hosts explicitly, since an unknown call would look like an older
    // release.
    for call in [OperatorCall.rebalance, .drain, .resume, .removeGroup] {
      self.handle(call, in: &table) { _ in
        .failed(ClusterError(.invalid, "the server runs a single group"))
      }
    }
    table.handle(Calls.groups) { _, _ in nil }
    table.handle(Calls.hostBackup) { _, _ in
      .failed(ClusterError(.unsupported, "this is not a host"))
    }
    table.handle(Calls.replaceGroup) { _, _ in .failed(ClusterError(.invalid, "this is not a host"))
    }
    table.handle(Calls.recover) { _, _ in
      .failed(
        ClusterError(.invalid, "this is not a host: stop the server, and recover its directory"))
    }
  }

  /// Sets the handler of a call that concerns a member; a `ClusterError` becomes its outcome.
  func handle(
    _ call: OperatorCall, in table: inout ServiceTable,
    _ body: @escaping @Sendable (OperatorCall.Change) async throws -> OperatorCall.Outcome
  ) {
    table.handle(ServiceCall<OperatorCall.Change, OperatorCall.Outcome>(call.name)) { change, _ in
      if call.changesState {
        let member = change.node?.description ?? "any"
        var fields = ["request": call.rawValue, "member": member]
        fields["group"] = change.group
        self.logger.log(.notice, "operator request", fields)
      }
      do { return try await body(change) } catch let error as ClusterError { return .failed(error) }
    }
  }

  /// Skips the log entry with the given index, or removes the timer or effect with the given ID.
  func skip(_ change: OperatorCall.Change) async throws(ClusterError) -> OperatorCall.Outcome {
    let item = change.item ?? ""
    let timer: SkippedTimer?
    if let index = UInt64(item) {
      timer = try await self.replica.administration.skip(LogIndex(index), within: change.limit)
    } else {
      timer = try await self.replica.application.removeTimerOrEffect(item, within: change.limit)
    }
    if let timer {
      let message: String = timer.isRemoved ? "timer is removed" : "timer may fire again"
      self.logger.log(.warning, message, ["timer": timer.name, "skipped": item])
    }
    return .skipped(timer: timer)
  }

  private func transfer(_ change: OperatorCall.Change) async throws(ClusterError)
    -> OperatorCall.Outcome
  {
    let deadline = self.node.clock.deadline(in: change.limit)
    guard let former = try? await self.node.wait(for: .anyLeader, within: change.limit) else {
      throw ClusterError(.unavailable, "no leader is known", cause: .noLeader)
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

  /// Removes a member by calling `remove`, or returns `notMember` if the cluster does not have it.
  func remove(_ change: OperatorCall.Change, by remove: (NodeID, Duration) async throws -> Void)
    async throws -> OperatorCall.Outcome
  {
    let id = try change.member
    let deadline = self.node.clock.deadline(in: change.limit)
    try await self.confirmMembership(within: change.limit)
    let metrics = await self.node.settledMetrics
    let memberships = [metrics.effectiveMembership, metrics.committedMembership]
    let isDead = memberships[0].membership?.deadVoters.contains { $0.id == id } == true
    guard isDead || memberships.contains(where: { $0.membership?.isMember(id) ?? true }) else {
      return .notMember
    }
    try await remove(id, max(.zero, deadline.remaining))
    return .removed
  }
}
