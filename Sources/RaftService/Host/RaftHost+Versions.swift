public import Raft
public import RaftCluster
import RaftCollections
import RaftConcurrency

// The registry records the state machine version of each group, and the group's leader raises the
// group to it. Until then, each write requires that version, so that none is applied under an older
// one.
extension RaftHost {
  /// The newest version of the state machine that this server supports.
  static func machineVersionMax(_ options: RaftHostOptions) -> Int {
    min(Machine.version, options.configuration.machineVersionMax ?? .max)
  }

  /// The lowest version in force among the local groups, and the newest version that this server
  /// supports.
  var machineVersions: (inForce: Int, max: Int) {
    let inForce = self.replicas.running.map(\.server.node).filter(\.hasClusterState).map(
      \.metrics.machineVersion
    ).min()
    return (
      inForce ?? self.health.state.withLock { $0.machineVersion },
      Self.machineVersionMax(self.options)
    )
  }

  /// Puts a version of the state machine into force in all groups, also in future ones.
  ///
  /// Call it at any server, when all run the new build; there is no rollback to older ones
  /// afterwards. It returns when every group has the version, and can be repeated. After a timeout,
  /// the remaining groups are still raised.
  ///
  /// - Throws: `ClusterError`, of the kind `unsupported` if a server lacks the version or is down.
  public func raiseMachineVersion(
    to version: Int = Machine.version, within limit: Duration = .seconds(300)
  ) async throws(ClusterError) {
    guard version > 1 else { return }
    let deadline = self.clock.deadline(in: limit)
    try await self.registry.read(within: limit) { _ in }
    // The heartbeats of a server that has just been upgraded may be on their way.
    let lastLook = self.clock.deadline(
      in: min(deadline.remaining, self.options.configuration.electionTimeoutMax))
    while case let lacking = self.servers(lacking: version), !lacking.isEmpty {
      guard !lastLook.isOver else {
        throw ClusterError(
          .unsupported, "the servers \(lacking) lack version \(version), or do not respond")
      }
      try await self.pause(for: .milliseconds(20))
    }
    try await self.writeToRegistry(.raise(version, includesExisting: true), until: deadline)
    let revision = try await self.readAfterChange { $0.revision }
    while let late = self.servers.first(where: {
      self.heartbeat(of: $0.id)?.raisedRevision ?? 0 < revision
    }) {
      try await self.pause(
        until: deadline, "a replica on server \(late.id) does not have version \(version) yet",
        .outcomeUnknown, for: .milliseconds(20))
    }
  }

  private func heartbeat(of id: NodeID) -> HostHeartbeats.Heartbeat? {
    id == self.member.id ? self.health.beat : self.heartbeats.heartbeats[id]
  }

  /// Returns the servers whose heartbeats do not show support for a version of the state machine.
  func servers(lacking version: Int) -> [NodeID] {
    guard version > 1 else { return [] }
    return self.servers.map(\.id).filter { self.heartbeat(of: $0)?.machineVersion ?? 1 < version }
  }

  /// Lets new groups start with the highest version that all servers support.
  ///
  /// - Parameter isRestored: Whether the group gets the state of a backup, which is no reason to put a
  ///   version into force.
  func raiseNewGroups(in registry: GroupRegistry, isRestored: Bool, until deadline: Deadline)
    async throws(ClusterError)
  {
    let current = registry.machineVersion ?? 1
    guard current < Self.machineVersionMax(self.options) else { return }
    let announced = isRestored ? 1 : try await self.announcedVersion(until: deadline)
    let version = max(announced, self.provenVersion)
    guard version > current else { return }
    do {
      try await self.writeToRegistry(.raise(version, includesExisting: false), until: deadline)
    } catch {
      // The registry has a member of an older release.
      guard error.kind == .unsupported else { throw error }
    }
  }

  /// The highest version that the heartbeats of all servers show.
  ///
  /// The first heartbeat of a server may be on its way, so each server is awaited once, briefly.
  private func announcedVersion(until deadline: Deadline) async throws(ClusterError) -> Int {
    let lastLook = self.clock.deadline(
      in: min(deadline.remaining / 2, self.options.configuration.electionTimeoutMax))
    while true {
      let versions = self.servers.map { ($0.id, self.heartbeat(of: $0.id)) }
      let silent = Set(versions.filter { $0.1 == nil }.map(\.0))
      if lastLook.isOver || self.health.state.withLock({ silent.isSubset(of: $0.silentServers) }) {
        self.health.state.withLock { $0.silentServers = silent }
        return versions.map { $0.1?.machineVersion ?? 1 }.min() ?? 1
      }
      try await self.pause(for: .milliseconds(20))
    }
  }

  /// The highest version in force in a local group, if all servers support it; otherwise 1.
  private var provenVersion: Int {
    let all = self.replicas.running.map(\.server.node.metrics)
    let version = all.map(\.machineVersion).max() ?? 1
    // A server that is down supports the version if it is a member of a group that has it.
    let raised = all.filter { $0.machineVersion == version }.compactMap(
      \.committedMembership.membership)
    let isSupported = self.servers(lacking: version).allSatisfy { id in
      raised.contains { $0.isVoter(id) }
    }
    return isSupported ? version : 1
  }

  /// Raises the groups that this server leads to the versions that the registry requires, until the
  /// task is cancelled.
  func raiseGroups() async {
    let busy = Guarded<Set<UInt64>>([])
    while !Task.isCancelled {
      let change = self.registryChange.withLock { $0 }
      let revision = self.health.state.withLock { $0.revision }
      let nodes = self.replicas.unraised()
      for case (let number, let version, let node?) in nodes where node.hosting?.isLeader == true {
        guard busy.withLock({ $0.count < 256 && $0.insert(number).inserted }) else { continue }
        // Use a separate task, since raising may wait indefinitely for a membership change.
        Task(executorPreference: self.clock.taskExecutor) {
          if (try? await node.raiseMachineVersion(to: version)) == nil {
            await self.clock.sleep(for: .seconds(1))
          }
          busy.withLock { _ = $0.remove(number) }
        }
      }
      if nodes.isEmpty {
        self.health.state.withLock { $0.raisedRevision = revision }
        _ = await change.value()
      }
      await self.clock.sleep(for: .milliseconds(100))
    }
  }
}
