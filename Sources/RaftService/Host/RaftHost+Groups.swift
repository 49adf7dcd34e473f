public import Raft
public import RaftCluster
import RaftCollections
import RaftConcurrency
import RaftFileStore

// Changes of the registry. Each can be requested at any server, and repeated after an error.
extension RaftHost {
  /// Creates a group, unless it exists; writes to it wait for its first leader.
  ///
  /// - Parameters:
  ///   - name: 1 to 256 bytes without control characters. Names are compared as Swift strings:
  ///     letter case matters, but not how Unicode composes a letter.
  ///   - servers: The servers of its replicas, which must be among ``servers``; by default
  ///     ``RaftHostOptions/replicaCount`` of the least used, in different zones.
  ///   - limit: How long to retry, also while too few servers have joined.
  /// - Returns: `false` if the group existed.
  @discardableResult
  public func createGroup(
    _ name: String, on servers: [NodeID]? = nil, within limit: Duration = .seconds(30)
  )
    async throws(ClusterError) -> Bool
  {
    try await self.create(
      name, on: servers ?? [], count: servers?.count,
      isRestored: false,
      until: self.clock.deadline(in: limit)) != nil
  }

  /// Creates a group unless it exists, and returns its number if it is new.
  ///
  /// - Parameter isRestored: Whether the group waits to be filled from a backup instead of
  ///   bootstrapping empty.
  func create(
    _ name: String, on servers: [NodeID], count: Int? = nil, isRestored: Bool,
    until deadline: Deadline
  ) async throws(ClusterError) -> UInt64? {
    try Self.check(name)
    var registry = (try? await self.registry.node.inspect { $0 }) ?? GroupRegistry()
    if registry.groups[name]?.isBeingRemoved ?? true {
      registry = try await self.registeredState(until: deadline)
      try await self.raiseNewGroups(in: registry, isRestored: isRestored, until: deadline)
    }
    let response = try await self.assign(until: deadline) {
      .create(
        name, on: servers, count: count ?? self.replicaCount(in: registry), avoiding: self.avoided,
        isRestored: isRestored)
    }
    // This server may still run the replica of a former group with the name.
    let number = try await self.readAfterChange { $0.groups[name]?.number }
    func awaitsFormer(_ change: Promise<Void>) async throws(ClusterError) -> Bool {
      guard self.replicas[name]?.replica?.log.group ?? .max < number ?? 0 else { return false }
      try await self.wait(
        for: change, until: deadline, "a former group '\(name)' is still running here",
        .outcomeUnknown)
      return true
    }
    while try await self.replicas.watching(name, awaitsFormer) {}
    return if case .created(let number) = response { number } else { nil }
  }

  /// The servers that new replicas should avoid, because they are down or lack the state machine
  /// version of new groups.
  var avoided: [NodeID] {
    let present = self.nodes.present
    let outdated = self.servers(lacking: self.health.state.withLock { $0.machineVersion })
    return self.servers.map(\.id).filter { !present.contains($0) || outdated.contains($0) }
  }

  /// Removes a group with all its data.
  ///
  /// When the method returns, after a second or so, the group commits no more writes and serves no
  /// linearizable reads.
  ///
  /// Each running server deletes the group's files within a few seconds, and its entries from the
  /// shared log within five minutes. Servers that are down do so when they return. The call waits
  /// for a majority of the replicas, and during a move for all; drain and remove a server that is
  /// gone for good.
  ///
  /// - Returns: `false` if there was no such group, or its removal had begun before.
  @discardableResult
  public func removeGroup(_ name: String, within limit: Duration = .seconds(30))
    async throws(ClusterError) -> Bool
  {
    try await self.remove(name, number: nil, within: limit)
  }

  /// Removes a group and waits for the removal; if `number` is given, only the group with that
  /// number.
  func remove(_ name: String, number: UInt64?, within limit: Duration)
    async throws(ClusterError) -> Bool
  {
    try Self.check(name)
    let deadline = self.clock.deadline(in: limit)
    let isNew =
      try await self.writeToRegistry(.remove(name, number: number), until: deadline) == .done
    try await self.wait(until: deadline, GroupRegistry.isBeingRemoved(name).message) {
      $0.groups[name]?.isBeingRemoved != true && $0.predecessor(of: name) == nil
    }
    return isNew
  }

  /// Moves the replicas of a group to exactly these servers, while the group takes writes.
  ///
  /// The number of replicas may change. The move continues after a timeout or a crash; another call
  /// replaces it. While the voters change, the group needs a majority of the old and of the new
  /// ones.
  public func moveGroup(
    _ name: String, to servers: [NodeID], within limit: Duration = .seconds(300)
  )
    async throws(ClusterError)
  {
    try Self.check(name)
    let deadline = self.clock.deadline(in: limit)
    try await self.assign(until: deadline) { .move(name, to: servers) }
    try await self.wait(until: deadline, "the group '\(name)' is still moving") {
      $0.unsettled[name] == nil
    }
    let assignments = try await self.readAfterChange { $0.groups[name]?.assignments ?? [] }
    guard Set(assignments.map(\.server)) == Set(servers) else {
      throw ClusterError(.outcomeUnknown, "the group '\(name)' was moved again, or removed")
    }
  }

  /// Moves all replicas of a server to the least used other servers, and assigns it no new ones.
  ///
  /// The server need not be running.
  ///
  /// The moves continue after a timeout. A server that only restarts needs no draining.
  ///
  /// - Throws: `ClusterError`, of the kind `invalid` if too few other servers exist.
  public func drainServer(_ id: NodeID, within limit: Duration = .seconds(3600))
    async throws(ClusterError)
  {
    let deadline = self.clock.deadline(in: limit)
    try await self.writeToRegistry(
      .drain(id, isDraining: true, avoiding: self.avoided), until: deadline)
    try await self.wait(until: deadline, "server \(id) still has replicas") { !$0.needs(id) }
  }

  /// Lets a drained server get replicas and leaderships again.
  public func resumeServer(_ id: NodeID, within limit: Duration = .seconds(10))
    async throws(ClusterError)
  {
    try await self.writeToRegistry(
      .drain(id, isDraining: false, avoiding: []), until: self.clock.deadline(in: limit))
  }

  /// Removes a server without replicas from the cluster; it rejoins only with an empty directory.
  ///
  /// The removal is rejected if the servers that remain and respond would be no majority. After
  /// `outcomeUnknown`, the server may be a member that gets no replicas and is not ready. Repeat
  /// the call, or restart the server to keep it.
  public func removeServer(_ id: NodeID, within limit: Duration = .seconds(10))
    async throws(ClusterError)
  {
    let deadline = self.clock.deadline(in: limit)
    let (store, isDraining, isNeeded) = try await self.registry.read(within: limit) {
      ($0.store(of: id), $0.isDraining(id), $0.needs(id))
    }
    // The registry forgets the server first, which makes it unready. So wait until the remaining
    // voters have a majority, since the leader would otherwise reject the removal.
    while !isNeeded, case let rest = self.registry.node.voterIDs.filter({ $0 != id }),
      !rest.isEmpty, !Redundancy(of: rest, where: self.nodes.present.contains).works()
    {
      try await self.pause(until: deadline, ClusterError.tooFewVoters(without: id).message)
    }
    try await self.writeToRegistry(
      .forget(id), until: deadline.allowing(.seconds(1)))
    do { try await self.registry.removeMember(id, within: deadline.remaining) } catch {
      if !error.mayHaveTakenEffect, await self.readmit(id, store, isDraining) { throw error }
      throw ClusterError(
        .outcomeUnknown,
        "server \(id) gets no replicas, but may still be a member: \(error.message)")
    }
  }

  /// Reads the local registry on behalf of a request that has already taken effect, and marks any
  /// error accordingly.
  func readAfterChange<Value: Sendable>(_ body: @escaping @Sendable (GroupRegistry) -> Value)
    async throws(ClusterError) -> Value
  {
    do { return try await self.registry.read(.local, body) } catch { throw error.afterChange }
  }

  /// Registers a server again after its removal has failed, and returns whether that succeeded.
  private func readmit(_ id: NodeID, _ store: Incarnation?, _ isDraining: Bool) async -> Bool {
    guard let store else { return true }
    let deadline = self.clock.deadline(in: .seconds(5))
    guard
      (try? await self.writeToRegistry(.register(id, store: store.rawValue), until: deadline))
        != nil
    else { return false }
    let drain = GroupRegistry.Command.drain(id, isDraining: isDraining, avoiding: self.avoided)
    return (try? await self.writeToRegistry(drain, until: deadline)) != nil
  }

  /// Writes a command to the registry, and throws if the registry rejects it.
  @discardableResult
  func writeToRegistry(_ command: GroupRegistry.Command, until deadline: Deadline)
    async throws(ClusterError) -> GroupRegistry.Response
  {
    let response = try await self.registry.write(command, within: deadline.remaining)
    if case .rejected(let error) = response { throw error }
    return response
  }

  /// Writes a command that assigns replicas to servers, and retries while those are still joining.
  @discardableResult
  private func assign(until deadline: Deadline, _ command: () -> GroupRegistry.Command)
    async throws(ClusterError) -> GroupRegistry.Response
  {
    while true {
      do {
        // The last attempt must not be too short to learn why it is rejected.
        return try await self.writeToRegistry(
          command(), until: deadline.allowing(.seconds(1)))
      } catch {
        // A server enters the registry shortly after it has become a member.
        guard
          error.kind == .unavailable
            || self.servers.contains(where: { error == GroupRegistry.hasNotJoined($0.id) })
        else { throw error }
        try await self.pause(until: deadline, error.message, for: .milliseconds(100))
      }
    }
  }

  /// Polls the local registry until `isDone` holds, and throws `outcomeUnknown` at the deadline.
  func wait(
    until deadline: Deadline, _ reason: String,
    for isDone: @escaping @Sendable (GroupRegistry) -> Bool
  ) async throws(ClusterError) {
    while (try? await self.registry.node.inspect(isDone)) != true {
      try await self.pause(until: deadline, reason, .outcomeUnknown, for: .milliseconds(20))
    }
  }
}
