import Raft
import RaftCluster
import RaftCollections
import RaftConcurrency
import RaftFileStore

// Passes the changes of the registry to the `ReplicaSupervisor`.
extension RaftHost {
  /// A group that has changed, with its record in the registry or `nil` if it has none.
  private typealias Change = (number: UInt64, record: RegistryRecord?)

  /// Starts the stored replicas, which work even while the registry has no majority.
  func openReplicas() async {
    let areUnconfirmed =
      self.servers.map(\.id) != [self.member.id] || self.registry.node.metrics.isRolledBack
    await self.replicas.open(except: self.unknownGroups(), areUnconfirmed: areUnconfirmed)
    self.health.state.withLock {
      $0.isOpen = true
      $0.openedAt = self.clock.now()
    }
    self.opened.fulfill(())
    self.replicas.wakeWatchers()
  }

  /// Keeps the local replicas in line with the registry, until the task is cancelled.
  func followRegistry() async {
    guard await self.register() else { return }
    let id = self.member.id
    var revision: UInt64?
    let (signals, comparison) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    async let _: Void = self.backUpSetAsideReplicas(at: signals)
    for await _ in self.registry.node.watch(\.applied) {
      guard let registry = try? await self.registry.node.inspect({ $0 }) else { continue }
      if revision.flatMap(registry.changes(after:)) == nil {
        guard await self.setAsideReplicas(unknownTo: registry) else { return }
        comparison.yield()
      }
      let changes = self.changes(in: registry, after: revision)
      let next = registry.revision
      let version = registry.machineVersion ?? 1
      let isDraining = registry.isDraining(id) || registry.profile(of: id).isExcluded
      let store = registry.store(of: id)
      // Drop this copy now, or the next command would have to copy the whole registry on write.
      _ = consume registry
      await self.follow(changes)
      revision = next
      self.health.state.withLock {
        $0.firstRevision = $0.firstRevision ?? next
        $0.revision = next
        $0.machineVersion = version
        $0.firstFollowedAt = $0.firstFollowedAt ?? self.clock.now()
        $0.isDraining = isDraining
        $0.isForgotten = store == nil
      }
      self.registryChange.withLock { exchange(&$0, with: Promise()) }.fulfill(())
      self.replicas.wakeWatchers()
    }
  }

  /// Waits until the registry knows this host's store, and the local registry replica is current.
  ///
  /// Following a stale registry could recreate a replica that has been removed since.
  ///
  /// - Returns: `false` if the task was cancelled, or if the stored groups belong to another
  ///   cluster.
  private func register() async -> Bool {
    let id = self.member.id
    let store = self.store.incarnation
    while !Task.isCancelled {
      if let registry = try? await self.registry.read({ $0 }) {
        guard registry.store(of: id) != store else { return true }
        guard self.store.groups.isEmpty || self.isOldCopy(in: registry) else {
          // Following this registry would delete all local replicas.
          let reason =
            "the cluster does not know the groups of this server: they belong to another one"
          let remedy = "to add it as a new server, move its whole directory aside"
          // The server has joined the registry's cluster by now, and would remain as a voter that
          // is down.
          if registry.store(of: id) == nil { try? await self.registry.removeMember(id) }
          self.failure.fulfill(
            StorageError(.foreign, "\(reason), or the server was removed; \(remedy)"))
          return false
        }
        // Placement must know the server's zone and role as soon as it knows the server.
        if await self.describeSelf(to: registry) {
          _ = try? await self.registry.write(.register(id, store: store.rawValue))
        }
      }
      await self.clock.sleep(for: .milliseconds(20))
    }
    return false
  }

  /// Returns whether the store is an old copy from before this server's disk was replaced, and
  /// every group works without it.
  private func isOldCopy(in registry: GroupRegistry) -> Bool {
    let id = self.member.id
    let stored = Set(self.store.groups.map(\.group))
    guard self.registry.node.identity?.wasMember == true, registry.store(of: id) != nil else {
      return false
    }
    return registry.groups.allSatisfy { _, group in
      let others = Redundancy(of: group.servers) { $0 != id && !group.lost.contains($0) }
      return !stored.contains(group.number) || others.works()
        || group.assignments.isEmpty
    }
  }

  /// Returns the groups that have changed after a revision, or all groups if that revision is
  /// unknown or too old.
  private func changes(in registry: GroupRegistry, after revision: UInt64?) -> [Change] {
    var all: [UInt64: Change] = [:]
    func note(_ name: String, _ group: GroupRegistry.Group) {
      let isWithheld: Bool =
        registry.predecessor(of: name) != nil
        || registry.successor(of: name)?.number == group.number
      let record = RegistryRecord(name: name, group: group, isWithheld: isWithheld)
      all[group.number] = (group.number, record)
    }
    if let changes = revision.flatMap(registry.changes(after:)) {
      for change in changes { all[change.number] = (change.number, nil) }
      for change in changes {
        if let group = registry.groups[change.name] { note(change.name, group) }
        if let group = registry.allCounterparts[change.name] { note(change.name, group) }
      }
    } else {
      for replica in self.replicas.all { all[replica.log.group] = (replica.log.group, nil) }
      for (name, group) in registry.groups { note(name, group) }
      for (name, group) in registry.allCounterparts { note(name, group) }
    }
    return all.values.sorted { $0.number < $1.number }
  }

  /// Passes version requirements and directives for the changed groups to the supervisor.
  private func follow(_ changes: [Change]) async {
    for (number, record) in changes {
      let group = record?.group
      let isHere = group?.isBeingRemoved == false && group?.servers.contains(self.member.id) == true
      self.replicas.require(version: isHere ? group?.machineVersion : nil, of: number)
      guard let version = group?.machineVersion else { continue }
      self.replicas[number]?.replica?.server?.forwarding.requireVersion(version)
    }
    // Delete first, since a name may pass from a removed group to a new one.
    await changes.filter { $0.record == nil }.forEach(atOnce: 256) {
      await self.replicas.submit(.delete, for: $0.number)
    }
    await changes.compactMap(\.record).forEach(atOnce: 256) { record in
      await self.replicas.submit(.follow(record), for: record.group.number)
    }
  }
}
