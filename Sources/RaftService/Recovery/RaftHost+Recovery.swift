public import Raft
public import RaftCluster
import RaftCollections
import RaftConcurrency
import RaftFileStore
import RaftTCPTransport

// Groups with corrupt replicas, and groups that have lost their majority.
extension RaftHost {
  typealias Reports = [NodeID: ReplicaReport]

  /// Finds the best replica of a group that has lost its majority, at any server; changes nothing.
  ///
  /// - Parameters:
  ///   - name: The name of the group.
  ///   - lostServers: The group's servers that are gone for good; all others must respond. If they
  ///     return while they cannot reach the directory, their replicas may form a second group.
  ///   - limit: How long to wait for the directory, which needs its majority.
  /// - Throws: `ClusterError`, of the kind `invalid` if the group has a majority or no survivor,
  ///   and `unavailable` if a server that may have a better replica does not respond.
  public func examineGroup(
    _ name: String, lostServers: [NodeID] = [], within limit: Duration = .seconds(10)
  ) async throws(ClusterError) -> GroupRecovery {
    try await self.examine(name, lostServers, limit).recovery
  }

  /// Continues a group from this server's replica, with all entries of its log; this is unsafe.
  ///
  /// Call it at the survivor that ``examineGroup(_:lostServers:within:)`` names. Writes that only
  /// the others had are lost. The group gets the next generation, so its former replicas are
  /// rejected; they are replaced by empty ones, which the survivor fills. Until then it may have
  /// the only copy.
  ///
  /// After `outcomeUnknown`, repeat the call. If the group works but has too few replicas, call
  /// ``moveGroup(_:to:within:)``.
  ///
  /// - Parameters:
  ///   - name: The name of the group.
  ///   - lostServers: As for the examination, which is repeated.
  ///   - acknowledgement: The ``GroupRecovery/lastLogID`` of the examination.
  ///   - reason: The person who decided, and why; at most 1000 bytes, kept in the membership.
  ///   - limit: How long to wait.
  /// - Throws: The errors of the examination; `misdirected` if another server has the best replica.
  @discardableResult
  public func recoverGroup(
    _ name: String, lostServers: [NodeID] = [],
    acknowledging acknowledgement: UnsafeRecovery.Acknowledgement, reason: String,
    within limit: Duration = .seconds(300)
  ) async throws(ClusterError) -> GroupRecovery {
    let (id, deadline) = (self.member.id, self.clock.deadline(in: limit))
    let (recovery, group, reports) = try await self.examine(name, lostServers, limit)
    guard recovery.survivor.id == id else {
      throw ClusterError(.misdirected, "the best replica is on \(recovery.survivor): recover there")
    }
    guard acknowledgement == .everythingAfterMayBeLost(recovery.lastLogID) else {
      throw ClusterError(
        .invalid, "\(UnsafeRecoveryError.notAcknowledged(last: recovery.lastLogID))")
    }
    guard (1...1000).contains(reason.utf8.count) else {
      throw ClusterError(.invalid, "\(UnsafeRecoveryError.noReason)")
    }
    try await self.verifyDatabase(of: group.number)
    // A former replica is unassigned, and is deleted when the group has settled without it.
    let kept = group.assignments.filter { assignment in
      assignment.server == id
        || reports[assignment.server] == ReplicaReport(incarnation: assignment.incarnation)
          && !group.founders.contains(assignment)
    }.map(\.server)
    let draining = try await self.registry.read(.local) { registry in
      group.leaving.map(\.server).filter(registry.isDraining)
    }
    let servers = (group.assignments + group.leaving).map(\.server).filter {
      !draining.contains($0)
    }
    .prefix(max(group.assignments.count, reports[id]?.configurations.last?.count ?? 0))
    try await self.writeToRegistry(.move(name, to: kept.isEmpty ? [id] : kept), until: deadline)
    do {
      try await self.replicas.recover(group.number, until: deadline) { log in
        try await UnsafeRecovery.examineBackup(id, logStore: log, snapshotStore: log.snapshots)
          .perform(acknowledging: acknowledgement, reason: reason, at: self.clock.timestamp())
      }
      self.logger.log(.warning, "group recovered", ["group": name, "reason": reason])
      if Set(servers) != Set(kept) {
        try await self.wait(until: deadline, "it has not settled") { $0.unsettled[name] == nil }
        try await self.writeToRegistry(.move(name, to: Array(servers)), until: deadline)
      } else {
        try await self.replica(of: name).read(within: deadline.remaining) { _ in }
      }
    } catch {
      throw ClusterError(
        .outcomeUnknown,
        "the recovery of '\(name)' did not end (\(error)): repeat it, or if the group works, move "
          + "it to the servers \(Array(servers)) or run 'raftctl rebalance'")
    }
    return recovery
  }

  func perform(_ request: GroupRecovery.Request) async throws(ClusterError) -> GroupRecovery {
    let limit = OperatorCall.Change(node: nil, milliseconds: request.milliseconds).limit
    guard let last = request.last else {
      return try await self.examineGroup(request.group, lostServers: request.lost, within: limit)
    }
    return try await self.recoverGroup(
      request.group, lostServers: request.lost, acknowledging: .everythingAfterMayBeLost(last),
      reason: request.reason, within: limit)
  }

  private func examine(_ name: String, _ lost: [NodeID], _ limit: Duration)
    async throws(ClusterError)
    -> (recovery: GroupRecovery, group: GroupRegistry.Group, reports: Reports)
  {
    let group: GroupRegistry.Group
    do { group = try await self.lookUp(name, within: limit) } catch {
      guard error.kind == .unavailable else { throw error }
      throw ClusterError(
        .unavailable, "the registry needs its majority, or a recovery, first: \(error.message)")
    }
    let assignments = group.assignments + group.leaving
    let reports = await self.clock.attending { [number = group.number] in
      await self.reports(of: assignments, in: number)
    }
    guard !reports.contains(where: { $1.hasMajority || $1.isElectable(by: reports, as: $0) }) else {
      throw ClusterError(.invalid, "the group '\(name)' has a majority, and needs no recovery")
    }
    for id in assignments.map(\.server) where reports[id] == nil {
      guard !self.nodes.present.contains(id) else {
        throw ClusterError(
          .unavailable,
          "server \(id) runs, but does not report on its replica: restart it, with this release")
      }
      guard lost.contains(id) else {
        throw ClusterError(
          .unavailable,
          "server \(id) does not respond, and may have later entries or complete a majority: start "
            + "it and follow its readiness probe, or declare it lost")
      }
    }
    // Of equal logs this server's is taken, so that a replica which catches up changes no choice.
    let candidates = reports.compactMap { id, report -> (UInt32, Int, LogID, UInt64, NodeID)? in
      guard let last = report.last, report.counts(id, report.incarnation) else { return nil }
      return (
        report.cluster?.generation ?? 0, report.isWrong == true ? 0 : 1, last,
        id == self.member.id ? .max : ~id.rawValue, id
      )
    }
    guard let (_, _, last, _, id) = candidates.max(by: <),
      let survivor = self.servers.first(where: { $0.id == id })
    else {
      throw ClusterError(
        .invalid, "no replica of '\(name)' is intact: restore it with --group and --replace")
    }
    let applied: LogID? = reports[id]?.applied
    let recovery = GroupRecovery(
      group: name, survivor: survivor, lastLogID: last,
      unappliedCount: max(0, applied.nextIndex.distance(to: last.index.next)),
      leftBehind: assignments.map(\.server).filter { $0 != id }.sorted())
    return (recovery, group, reports)
  }

  /// Reads the replica's whole database, if it has one, before the other replicas are given up.
  private func verifyDatabase(of number: UInt64) async throws(ClusterError) {
    guard Machine.self is any DurableStateMachine.Type,
      let node = self.replicas[number]?.node
    else { return }
    do { _ = try await node.currentSnapshot() } catch {
      guard error.kind == .corrupted else { return }
      throw ClusterError(.invalid, "this replica is corrupt: examine the group again; \(error)")
    }
  }

  // MARK: Corrupt replicas

  /// Asks for a successor of each corrupt replica whose group works without it; its leader fills
  /// that.
  func replaceCorruptReplicas() async {
    let id = self.member.id
    let numbers = Set(self.replicas.flagged.filter(\.record.needsReplacement).map(\.number))
    guard !numbers.isEmpty,
      let groups = try? await self.registry.read({ registry in
        // A move that is under way must end first.
        registry.groups.filter {
          numbers.contains($0.value.number) && registry.unsettled[$0.key] == nil
        }.map { ($0.key, $0.value) }
      })
    else { return }
    await groups.forEach(atOnce: 64) { name, group in
      guard let assignment = group.assignments.first(where: { $0.server == id }),
        let replica = self.replicas[group.number]?.replica,
        replica.isCorrupt || replica.server?.node.problems[.filesMissing] != nil,
        self.replicas.replica(replica, is: assignment)
      else { return }
      let others = group.assignments.filter {
        $0 != assignment && self.nodes.present.contains($0.server)
      }
      guard await self.reports(of: others, in: group.number).values.contains(where: \.hasMajority)
      else {
        guard self.replicas.noteReplacement(of: group.number, waits: true) else { return }
        let reason =
          "the corrupt replica stays until the others are a working majority: start them, with this "
          + "release. If the majority is lost for good, recover the group, or restore it with "
          + "--group and --replace"
        return self.logger.log(.error, "waiting for a majority", ["group": name, "reason": reason])
      }
      guard (try? await self.registry.write(.renew(name, assignment))) == .done else { return }
      self.replicas.noteReplacement(of: group.number, waits: false)
      self.logger.log(.warning, "rebuilding after corruption", ["group": name])
      self.registry.shared.repairs.note("the replica of '\(name)'", by: "by a rebuild")
    }
  }

  // MARK: Reports

  /// The reports of those servers that respond.
  func reports(of assignments: [GroupRegistry.ReplicaAssignment], in number: UInt64) async
    -> Reports
  {
    let cluster = self.registry.node.metrics.cluster
    let results = await self.network.view(of: number).ask(
      Calls.replica,
      of: assignments.map {
        ($0.server, "", .init(registry: cluster, incarnation: $0.incarnation))
      },
      within: .seconds(3), own: (self.member.id, { try await self.report(on: number, $0) }))
    return zip(assignments, results).reduce(into: [:]) { $0[$1.0.server] = try? $1.1.get() }
  }

  /// Responds with the report on the assigned replica; one that does not exist yet is empty.
  func report(on number: UInt64, _ query: ReplicaReport.Request) async throws -> ReplicaReport {
    guard query.registry == self.registry.node.metrics.cluster, self.opened.current != nil
    else { throw ClusterError(.unavailable, "the server is starting, or of another cluster") }
    var report = ReplicaReport(incarnation: query.incarnation)
    guard let replica = self.replicas[number]?.replica,
      replica.log.identity?.incarnation ?? query.incarnation == query.incarnation
    else { return report }
    guard !replica.isCorrupt, replica.server?.node.isRepairingAtStart != true else {
      return ReplicaReport()
    }
    guard let server = replica.server, replica.failure == nil else {
      throw ClusterError(.unavailable, "the replica has stopped")
    }
    if await server.node.hasLeaderContact || server.node.hosting?.isQuiescent == true {
      report.hasMajority =
        (try? await server.read(named: nil, .linearizable, within: .seconds(1)) { _ in }) != nil
    }
    let metrics = try await server.node.withState { $0 }
    let membership = metrics.effectiveMembership.membership
    (report.cluster, report.last, report.applied) = (
      metrics.cluster, metrics.lastLogID, metrics.applied
    )
    report.abstains = metrics.isRolledBack || metrics.isHeld || metrics.isUnconfirmed
    report.isWrong = metrics.problems[.diverged] != nil
    (report.members, report.configurations) = (
      membership?.members ?? [], membership?.configurations ?? []
    )
    return report
  }
}
