public import Raft
public import RaftCluster
import RaftCollections
import RaftConcurrency
import RaftFileStore

// A replica often cannot judge its own readiness. A quiescent one gets no message after a restart,
// and an empty one cannot tell whether its group will fill it or is broken. The host therefore asks
// the leaders of such groups.
extension RaftHost {
  /// A replica that may not be a current voter.
  private struct Suspect {
    let name: String
    let group: GroupRegistry.Group
    /// Why the replica is not a current voter, or `nil` if only its leader can tell.
    let notCurrentReason: String?
    /// The index after the last entry that the replica has applied.
    let applied: UInt64
    let incarnation: Incarnation
    /// Whether its machine has failed or paused, as it may on all servers at the same entry.
    var isStuck = false
  }

  /// How long a group may lack a leader before it counts as broken.
  private var electionLimit: Duration { self.options.configuration.electionTimeoutMax * 5 }

  /// Passes if the server can serve, and each of its replicas is a current voter of its group.
  ///
  /// Problems of a whole group do not count: no leader, or a machine that fails on all servers. Nor
  /// does a registry without a majority. They show in ``status`` and ``canStop(_:within:)``.
  @concurrent public var readiness: ProbeResult {
    get async { ProbeResult(failure: await self.notReadyReason()) }
  }

  /// Waits until ``readiness`` passes.
  public func waitUntilReady(within limit: Duration = .seconds(60)) async throws(ClusterError) {
    let deadline = self.clock.deadline(in: limit)
    while let reason = await self.notReadyReason() {
      // Poll less often with many groups, since each check takes time away from their start.
      let time = Duration.milliseconds(10 + self.replicas.records.count / 20)
      try await self.pause(until: deadline, reason, for: time)
    }
  }

  /// Passes if the registry and every group keep a majority of current voters without this server.
  ///
  /// See ``RaftServer/canStop(_:within:)``.
  public func canStop(_ id: NodeID, within limit: Duration = .seconds(10))
    async throws(ClusterError) -> ProbeResult
  {
    try await self.registry.canStop(id, within: limit)
  }

  /// How many more servers may fail before a group that this server leads loses its majority.
  ///
  /// The registry counts as a group. The value is `nil` if this server leads none.
  public var failuresTolerated: Int? { self.registry.failuresTolerated }

  /// Returns why the host is not ready, or `nil` if it is.
  private func notReadyReason() async -> String? {
    if let failure = self.failure.current { return "\(failure)" }
    let state = self.health.state.withLock { $0 }
    // Stored groups work without the registry, so stop waiting for its leader after
    // `electionLimit`.
    let isLate = state.openedAt.map { $0 + self.electionLimit <= self.clock.now() } ?? false
    if let reason = await self.registry.replica.notReadyReason(
      needsLeader: !state.isCurrent && !isLate)
    {
      return reason
    }
    guard state.machineVersion <= Self.machineVersionMax(self.options) else {
      return "the server lacks version \(state.machineVersion) of the state machine: upgrade it"
    }
    guard !state.isForgotten else { return "the server is being removed" }
    let hasRegistry = await self.registry.node.hasLeaderContact
    guard state.isOpen, state.isCurrent || !hasRegistry,
      let registry = try? await self.registry.node.inspect({ $0 })
    else { return "the server is starting its groups" }
    if let path = self.store.missingFile { return StorageError.lostFile(path).message }
    guard self.health.beat.isWorking else { return "the disk has stalled" }
    if !hasRegistry, await !self.hasWorkingGroup() {
      return await self.registry.replica.notReadyReason()
    }
    if hasRegistry, registry.profile(of: self.member.id).isExcluded,
      self.newProfile(of: self.member.id, in: registry)?.isExcluded == false
    {
      return "the server takes no replicas yet"
    }
    let suspects = self.suspects(in: registry, since: state.firstRevision)
    guard let suspect = await self.findLaggingReplica(among: suspects) else { return nil }
    if let shortage = self.store.shortage { return shortage.message }
    return "the replica of '\(suspect.name)' \(suspect.notCurrentReason ?? "is catching up")"
  }

  private func hasWorkingGroup() async -> Bool {
    for (_, server) in self.replicas.running where await server.node.hasLeaderContact {
      return true
    }
    return false
  }

  /// Returns the local replicas that are not known to be current voters.
  ///
  /// - Parameter revision: The first revision of the registry that this process has followed.
  private func suspects(in registry: GroupRegistry, since revision: UInt64?) -> [Suspect] {
    let id = self.member.id
    let records = self.replicas.records
    return registry.groups.compactMap { name, group in
      // The group does not rely on a replica that a move is still filling. Only its leader shows
      // whether it has a majority, since the registry learns late that a lost replica votes again.
      guard let assignment = group.assignments.first(where: { $0.server == id }),
        !group.arriving.contains(id) || group.lost.contains(id)
      else { return nil }
      func suspect(_ shortfall: String?, applied: UInt64 = 0, isStuck: Bool = false) -> Suspect {
        Suspect(
          name: name, group: group, notCurrentReason: shortfall, applied: applied,
          incarnation: assignment.incarnation, isStuck: isStuck)
      }
      let record = records[group.number]
      let replica = record?.replica
      let applied = (replica?.server?.node.metrics.applied).nextIndex.rawValue
      if let failure = record?.retry?.failure, case .stateMachine = failure {
        let hasRecovered =
          replica?.failure == nil && replica?.server?.node.metrics.hasCaughtUp == true
        if !hasRecovered {
          return suspect("has stopped: \(failure)", applied: applied, isStuck: true)
        }
      }
      if let failure = replica?.failure {
        guard case .storage = failure else { return nil }
        return suspect("has stopped: \(failure)")
      }
      let node =
        replica?.log.identity?.incarnation == assignment.incarnation ? replica?.server?.node : nil
      if node?.isRepairingAtStart == true { return suspect("waits for a repair") }
      let metrics = node?.metrics
      if let problem = metrics?.problems.withholding(.readiness) {
        let isStuck = [.failed, .paused, .unfitMachine].contains(problem.kind)
        return suspect("has a problem: \(problem)", applied: applied, isStuck: isStuck)
      }
      // A group that was created while this process ran has nothing yet that the replica could
      // lack.
      let isNew =
        (group.founders.isEmpty || group.founders.contains(assignment)) && !group.lost.contains(id)
        && group.revision > revision ?? .max && node?.identity?.wasMember != true
      guard !isNew || metrics?.hasCaughtUp == true else { return nil }
      guard let metrics else { return suspect("is starting") }
      let shortfall = metrics.notCurrentReason(as: assignment.incarnation, mustVote: true)
      let isKnown = metrics.hasCaughtUp ? metrics.dueIndex != nil : record?.isKnownCurrent == true
      guard shortfall != nil || !isKnown else { return nil }
      return suspect(
        metrics.lastLogID == nil ? "is being filled" : shortfall,
        applied: applied)
    }
  }

  /// Asks the leaders, and returns a replica that is not current although its group may work.
  private func findLaggingReplica(among suspects: [Suspect]) async -> Suspect? {
    guard !suspects.isEmpty else {
      self.leaderless.withLock { $0 = [:] }
      return nil
    }
    let present = self.nodes.present
    let responses = await self.registry.survey(
      self.servers.filter { present.contains($0.id) }, of: suspects.map(\.group.number),
      within: self.options.configuration.electionTimeoutMin / 2)
    let leaders = Dictionary(
      responses.values.flatMap { zip($0?.led ?? [], $0?.applied ?? []) }, uniquingKeysWith: max)
    let running = Set(present + responses.values.flatMap { $0?.present ?? [] })
    let now = self.clock.now()
    var current: [Suspect] = []
    defer {
      for suspect in current {
        self.replicas.noteCurrent(suspect.group.number, as: suspect.incarnation)
      }
    }
    return self.leaderless.withLock { leaderless in
      // While elections make progress, the other groups get more time for theirs.
      let hasProgress = leaderless.keys.contains { leaders[$0] != nil }
      let former = exchange(&leaderless, with: [:])
      let lacking = suspects.filter { suspect in
        let number = suspect.group.number
        let servers = suspect.group.assignments.map(\.server)
        // A stuck machine is this server's fault only if the group has made progress without it.
        guard !suspect.isStuck else { return leaders[number] ?? 0 > suspect.applied }
        let isOlder = servers.contains { responses[$0] == .some(nil) }
        if let applied = leaders[number] ?? (isOlder ? 0 : nil) {
          guard suspect.notCurrentReason == nil, suspect.applied >= applied else { return true }
          current.append(suspect)
          return false
        }
        let end = former[number].flatMap { hasProgress && now < $0 ? nil : $0 }
        leaderless[number] = end ?? now + self.electionLimit
        // A server that runs, but did not respond, may be the leader.
        let isUnknown = servers.contains { responses[$0] == nil && running.contains($0) }
        return isUnknown || end.map { now < $0 } ?? true
      }
      return lacking.first
    }
  }

  // MARK: For the other servers

  /// The fewest failures that any group led by this server tolerates, or `nil` if it leads none.
  var groupFailuresTolerated: Int? {
    let led = self.replicas.running.map(\.server.node).filter { $0.hosting?.isLeader == true }
    return led.map { Redundancy(of: $0)?.failuresTolerated ?? 0 }.min()
  }

  /// The reason for each replica that is not migrated or prepared yet, by group number.
  var unpreparedReplicas: [UInt64: String] {
    // Nothing relies on a replica that a move has not added yet.
    self.replicas.records.compactMapValues {
      $0.node?.hosting?.isOutsider == true ? nil : $0.unprepared?.reason
    }
  }

  /// Returns the number, a description and the serving servers of each group with a replica on
  /// `server`.
  func groups(on server: NodeID) async -> [(UInt64, String, [NodeID])] {
    let groups = try? await self.registry.node.inspect { $0.groups }
    return (groups ?? SortedMap()).compactMap { name, group in
      let isThere = (group.assignments + group.leaving).contains { $0.server == server }
      guard isThere, !group.isBeingRemoved else { return nil }
      return (group.number, "the group '\(name)'", self.serving(group))
    }
  }

  /// Adds the state of the requested groups that this server leads to the response to a survey.
  func describeGroups(of survey: Survey, in response: inout Survey.Response) {
    let records = self.replicas.records
    response.present = self.nodes.present
    for number in survey.groups {
      guard let node = records[number]?.node, node.hosting?.isLeader == true else {
        continue
      }
      survey.describe(node, as: number, in: &response)
    }
  }
}
