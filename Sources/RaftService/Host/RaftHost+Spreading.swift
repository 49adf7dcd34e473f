public import Raft
public import RaftCluster
import RaftCollections
import RaftConcurrency

// Which servers take replicas, and how the replicas are spread over them.
extension RaftHost {
  /// Spreads the replicas over the servers, for example after one has joined; call it at any
  /// server.
  ///
  /// A group with fewer than ``RaftHostOptions/replicaCount`` replicas gets more, and one with a
  /// majority in a single zone is spread over more zones. Then replicas move from servers with many
  /// to servers with few. Groups with a replica on a server that is down are left as they are.
  ///
  /// After a timeout or a cancellation, only the moves that have begun are completed.
  ///
  /// - Parameters:
  ///   - movesAtOnce: How many groups may be moving when another begins; other moves count too.
  ///   - movesPerSecond: How many moves begin in a second at most.
  ///   - limit: How long to work.
  ///   - isMovable: Whether the group with this name may change; exclude those that you placed
  ///     yourself.
  /// - Returns: The number of moves.
  @discardableResult
  public func rebalance(
    movesAtOnce: Int = 4, movesPerSecond: Double = 10, within limit: Duration = .seconds(3600),
    where isMovable: @Sendable (String) -> Bool = { _ in true }
  ) async throws(ClusterError) -> Int {
    var count = 0
    do {
      try await self.rebalance(
        movesAtOnce, movesPerSecond, within: limit, where: isMovable, counting: &count)
    } catch {
      throw count > 0 ? error.afterChange : error
    }
    return count
  }

  /// Rebalances, and adds each move to `count`, which stays valid if the method throws.
  func rebalance(
    _ movesAtOnce: Int, _ movesPerSecond: Double, within limit: Duration,
    where isMovable: @Sendable (String) -> Bool, counting count: inout Int
  ) async throws(ClusterError) {
    guard movesAtOnce >= 1, movesPerSecond >= 1e-6 else {
      throw ClusterError(.invalid, "movesAtOnce and movesPerSecond must be positive")
    }
    let deadline = self.clock.deadline(in: limit)
    var next = self.clock.now()
    func waitUntilMoving(fewerThan most: Int) async throws(ClusterError) {
      while try await self.registry.read(.local, self.movingCount) >= most {
        try await self.pause(
          until: deadline, "groups are still moving", .outcomeUnknown, for: .milliseconds(20))
      }
    }
    while true {
      let names = try await self.registeredState(until: deadline).groups.map(\.key).filter(
        isMovable)
      let before = count
      for name in names where try await self.betterServers(for: name) != nil {
        try await waitUntilMoving(fewerThan: movesAtOnce)
        repeat {
          let rest = max(.zero, min(next - self.clock.now(), .milliseconds(100)))
          try await self.pause(
            until: deadline, "groups are left to move", .outcomeUnknown, for: rest)
        } while self.clock.now() < next
        guard let servers = try await self.betterServers(for: name) else { continue }
        next = self.clock.now() + .seconds(1 / movesPerSecond)
        do throws(ClusterError) {
          try await self.writeToRegistry(
            .move(name, to: servers), until: deadline.allowing(.seconds(5)))
          count += 1
        } catch {
          // The group was removed meanwhile, or a server was drained.
          guard error.kind == .notFound || error.kind == .invalid else { throw error }
        }
      }
      let wasMoving = try await self.registry.read(.local, self.movingCount) > 0
      try await waitUntilMoving(fewerThan: 1)
      guard count > before || wasMoving else { return }
    }
  }

  /// Returns the number of moving groups, except those with a lost replica or a server that is
  /// down.
  @Sendable private func movingCount(in registry: GroupRegistry) -> Int {
    let present = self.nodes.present
    return registry.unsettled.count { name, _ in
      registry.groups[name].map { $0.lost.isEmpty && $0.servers.allSatisfy(present.contains) }
        == true
    }
  }

  /// Returns a safer or more even set of servers for a group, or `nil` if it should stay where it
  /// is.
  private func betterServers(for name: String) async throws(ClusterError) -> [NodeID]? {
    let absent = self.avoided
    return try await self.registry.read(.local) { registry in
      guard let servers = (try? registry.group(name))?.servers, registry.unsettled[name] == nil,
        !servers.contains(where: absent.contains)
      else { return nil }
      let safer = registry.saferServers(
        than: servers, count: self.replicaCount(in: registry), avoiding: absent)
      let better = safer ?? registry.evenerServers(than: servers, avoiding: absent)
      return better?.contains(where: absent.contains) == true ? nil : better
    }
  }

  /// How many replicas a new group gets.
  func replicaCount(in registry: GroupRegistry) -> Int {
    guard !self.options.hasChosenReplicaCount else { return self.options.replicaCount }
    let membership = self.registry.node.metrics.effectiveMembership.membership
    let ids = membership?.members.map(\.id) ?? []
    let learners = ids.filter { membership?.isPermanentLearner($0) == true }
    // A server may not have registered yet, or may briefly not be a member while it is rebuilt.
    let joined = ids.filter { !learners.contains($0) && !registry.isDraining($0) }
    let peers = ((try? self.options.server.peerAddresses()) ?? []).count - learners.count
    return min(3, max(1, peers, Set(joined + registry.candidates).count))
  }

  /// Returns the current registry, after waiting briefly until servers that have just joined are
  /// registered and present.
  ///
  /// Otherwise the first groups of a cluster would be placed in the zones that started first.
  func registeredState(until deadline: Deadline) async throws(ClusterError) -> GroupRegistry {
    let limit = max(deadline.remaining, .seconds(1))
    var registry = try await self.registry.read(within: limit) { $0 }
    let now = self.clock.now()
    let timeout = self.options.configuration.electionTimeoutMax
    // Right after a start, no other server counts as present yet.
    let started = self.health.state.withLock { $0.firstFollowedAt ?? now } + timeout
    let awaited = started > now ? self.servers.map(\.id) : self.nodes.present
    let presenceEnd = min(started, now + deadline.remaining / 2)
    while self.clock.now() < min(deadline.end, now + timeout),
      awaited.contains(where: { registry.store(of: $0) == nil })
        || self.clock.now() < presenceEnd && !awaited.allSatisfy(self.nodes.present.contains)
    {
      try await self.pause(for: .milliseconds(20))
      registry = try await self.registry.read(.local) { $0 }
    }
    return registry
  }

  // MARK: Learners and dead servers

  /// Gives a permanent learner a vote, and lets it take replicas.
  ///
  /// To move existing replicas to it, call ``rebalance(movesAtOnce:movesPerSecond:within:where:)``.
  public func promoteServer(_ id: NodeID, within limit: Duration = .seconds(60))
    async throws(ClusterError)
  {
    let deadline = self.clock.deadline(in: limit)
    try await self.registry.promoteMember(id, within: limit)
    try await self.wait(until: deadline, "server \(id) takes no replicas yet") {
      !$0.profile(of: id).isExcluded
    }
  }

  /// Makes a server a permanent learner of the registry, and moves its replicas to the others.
  ///
  /// The moves continue after a timeout.
  ///
  /// - Throws: `ClusterError`, of the kind `invalid` if too few other servers exist.
  public func demoteServer(_ id: NodeID, within limit: Duration = .seconds(3600))
    async throws(ClusterError)
  {
    let deadline = self.clock.deadline(in: limit)
    try await self.registry.read(within: limit) { $0 }.checkSuccessors(of: id)
    try await self.registry.demoteMember(id, within: min(deadline.remaining, .seconds(10)))
    try await self.wait(until: deadline, "server \(id) still has replicas") {
      $0.profile(of: id).isExcluded && !$0.needs(id)
    }
  }

  /// Why a server that does not respond must stay a member; `nil` if all groups work without it.
  func obstacle(toRemoving id: NodeID) async -> String? {
    guard let registry = try? await self.registry.read({ $0 }) else {
      return "the registry is not read"
    }
    let present = self.nodes.present
    let needing = registry.groups.first { _, group in
      // During a move, either the former servers or the new ones may be the voters.
      let former = (group.servers + group.leaving.map(\.server)).filter {
        !group.arriving.contains($0)
      }
      let others = Redundancy(ofEach: [former, group.servers].filter { $0.contains(id) }) {
        $0 != id && present.contains($0) && !group.lost.contains($0)
      }
      return !group.isBeingRemoved && !others.works()
    }
    return needing.map { "the group '\($0.key)' has no majority without it" }
  }

  /// Returns the profile that the membership implies for a server, or `nil` if the registry needs
  /// no update.
  func newProfile(of id: NodeID, in registry: GroupRegistry) -> GroupRegistry.Profile? {
    let membership = self.registry.node.metrics.committedMembership.membership
    let known = registry.profile(of: id)
    var wanted = known
    if let member = membership?.member(id) {
      wanted = .init(zone: member.zone, isExcluded: membership?.isPermanentLearner(id) == true)
    } else if membership?.deadVoters.contains(where: { $0.id == id }) == true {
      wanted.isExcluded = true
    }
    return wanted != known || wanted.isExcluded && registry.hasSuccessor(of: id) ? wanted : nil
  }

  private func describe(_ id: NodeID, as profile: GroupRegistry.Profile) async -> Bool {
    (try? await self.registry.write(
      .describe(id, profile, avoiding: self.avoided), within: .seconds(2))) != nil
  }

  /// Records this server's zone and role in the registry.
  ///
  /// Returns `false` if that fails for a permanent learner, which would then be given replicas.
  func describeSelf(to registry: GroupRegistry) async -> Bool {
    guard let profile = self.newProfile(of: self.member.id, in: registry) else { return true }
    return await self.describe(self.member.id, as: profile) || !profile.isExcluded
  }

  /// While this server leads the registry, copies zones and roles from the membership into it,
  /// until the task is cancelled.
  func updateProfiles() async {
    while !Task.isCancelled {
      if self.registry.node.isLeader, let registry = try? await self.registry.node.inspect({ $0 }) {
        let seen = self.registry.node.metrics.committedMembership
        let news = registry.registered.compactMap { id in
          self.newProfile(of: id, in: registry).map { (id, $0) }
        }
        // A promoted spare comes first, so that it gets the replicas of the server that it
        // replaces.
        for (id, profile) in news.filter({ !$1.isExcluded }) + news.filter(\.1.isExcluded) {
          guard self.registry.node.metrics.committedMembership == seen,
            await self.describe(id, as: profile)
          else { break }
        }
      }
      await self.clock.sleep(for: self.heartbeats.interval * 2)
    }
  }
}
