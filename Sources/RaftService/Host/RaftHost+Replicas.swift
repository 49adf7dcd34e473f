import Raft
import RaftCluster
import RaftCollections
import RaftConcurrency
import RaftFileStore
import RaftFiles

// Creates, starts and removes replicas as the directory says.
extension RaftHost {
  private typealias Directive = ReplicaDirective
  private typealias Replica = ReplicaTable<Machine>.Replica

  /// Starts the stored replicas, which work even while the directory has no majority.
  func openReplicas() async {
    self.hooks.withLock { $0.isClosed = true }
    if self.servers.map(\.id) != [self.member.id] || self.registry.node.metrics.isRolledBack {
      let stored = Set(self.store.groups.map(\.group))
      self.replicas.withLock { $0.unconfirmed = stored }
    }
    await self.logsToStart().forEach(atOnce: 64) { if !Task.isCancelled { await self.start($0) } }
    self.health.state.withLock { ($0.isOpen, $0.openedAt) = (true, self.clock.now()) }
    self.opened.fulfill(())
  }

  func start(_ log: GroupLog) async {
    let (group, name) = (log.group, log.identity?.name ?? "")
    var logger = self.logger
    logger.fields["group"] = name
    let replica: Replica
    do {
      if let corruption = log.corruption { throw corruption }
      let view = self.network.view(of: group)
      let wrapped = self.options.server.wrapTransport(view)
      let node = try self.makeNode(
        HostedReplica(group: name, directory: FilePath.joining(log.directory, "machine")),
        self.member.id, log, log.snapshots,
        wrapped.commandBytesMax == view.commandBytesMax
          ? wrapped
          : WrappingTransport(wrapped, commandBytesMax: view.commandBytesMax) { peer, _ in peer },
        self.options)
      _ = node.join(self.nodes, as: group)
      self.requireConfirmation(of: node, in: group)
      replica = Replica(
        log: log,
        server: RaftServer(
          node, beside: self.registry, caller: view, sharing: self.forwarding, logger: logger))
      self.allowRepairs(of: node, on: log, by: view)
      replica.server?.forwarding.application?.name = name
    } catch {
      replica = Replica(log: log, server: nil)
      self.replicas.withLock { $0.all[group] = replica }
      return self.end(
        replica, (error as? StorageError).map(NodeFailure.storage) ?? .stateMachine("\(error)"))
    }
    let needsPreparation = self.hooks.withLock { !$0.preparations.isEmpty }
    self.replicas.withLock { table in
      table.all[group] = replica
      if let server = replica.server {
        if needsPreparation { table.unprepared[ObjectIdentifier(server)] = "" }
        server.forwarding.requireVersion(table.unraised[group] ?? 1)
      }
      // The name of a replica that is restarted may have passed to a newer group.
      if table.running[name]?.node.hosting?.group ?? 0 <= group {
        table.running[name] = replica.server
      }
    }
    await replica.server?.node.hosting?.start { self.end(replica, $0) }
    if let server = replica.server { self.startHooks(of: server, named: name) }
  }

  private func end(_ replica: Replica, _ failure: NodeFailure) {
    let name = replica.log.identity?.name ?? ""
    replica.server?.replica.close()
    let (group, now) = (replica.log.group, self.clock.now())
    let isFailure = failure != .shutdown && !self.store.hasFailed
    // Before the replica counts as ended, since its deletion or restart withdraws this.
    if isFailure { self.heartbeats.note(group, hasFailed: true) }
    let hasRun = replica.server?.node.identity != nil
    let voters = replica.server?.node.voterIDs ?? []
    let others = self.nodes.present.filter { $0 != self.member.id }
    let awaitsPeers = voters.count > 1 && !Redundancy(of: voters, where: others.contains).works()
    let retry = self.replicas.withLock { table in
      if table.running[name] === replica.server { table.running[name] = nil }
      if let server = replica.server { table.unprepared[ObjectIdentifier(server)] = nil }
      replica.ended.fulfill(failure)
      table.retries[group] = ReplicaRetry(
        after: failure, hasRun: hasRun, repairs: self.options.server.repairsCorruption,
        awaitsPeers: awaitsPeers, previous: table.retries[group], at: now)
      if replica.isCorrupt, table.retries[group] == nil { table.corrupt.insert(group) }
      return table.retries[group]
    }
    guard isFailure, retry?.count ?? 1 == 1 else { return }
    self.logger.log(
      .error, "replica stopped", ["group": name, "reason": failure, "retried": retry != nil])
  }

  // MARK: Following the directory

  /// Keeps the replicas in line with the directory, until the task is cancelled.
  func followRegistry() async {
    guard await self.register() else { return }
    let id = self.member.id
    var revision: UInt64?
    let (signals, comparison) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    async let _: Void = self.backUpSetAsideReplicas(at: signals)
    for await _ in self.registry.node.watch(\.applied) {
      guard let registry = try? await self.registry.node.read({ $0 }) else { continue }
      if revision.flatMap(registry.changes(after:)) == nil {
        guard await self.setAsideReplicas(unknownTo: registry) else { return }
        comparison.yield()
      }
      let orders = self.directives(in: registry, after: revision)
      let (next, version) = (registry.revision, registry.machineVersion ?? 1)
      let isDraining = registry.isDraining(id) || registry.profile(of: id).isExcluded
      let store = registry.store(of: id)
      // A copy that is held would make the next command copy the whole registry.
      _ = consume registry
      self.noteVersions(of: orders)
      // A name may pass from a removed group to a new one.
      await orders.filter { $0.record == nil }.forEach(atOnce: 256) { await self.submit($0) }
      await orders.filter { $0.record != nil }.forEach(atOnce: 256) { await self.submit($0) }
      revision = next
      self.health.state.withLock {
        ($0.firstRevision, $0.revision) = ($0.firstRevision ?? next, next)
        $0.machineVersion = version
        $0.firstFollowedAt = $0.firstFollowedAt ?? self.clock.now()
        ($0.isDraining, $0.isForgotten) = (isDraining, store == nil)
      }
      self.registryChange.withLock { exchange(&$0, with: Promise()) }.fulfill(())
    }
  }

  /// Makes sure that the directory knows this store, and is at least as new here as in any earlier
  /// process.
  ///
  /// An older state could order a replica that was removed since to be created again.
  private func register() async -> Bool {
    let (id, store) = (self.member.id, self.store.incarnation)
    while !Task.isCancelled {
      if let registry = try? await self.registry.read({ $0 }) {
        guard registry.store(of: id) != store else { return true }
        guard self.store.groups.isEmpty || self.isOldCopy(in: registry) else {
          // Following this directory would delete all replicas.
          let reason =
            "the cluster does not know the groups of this server: they belong to another one"
          let remedy = "to add it as a new server, move its whole directory aside"
          // It has joined in this process or an earlier one, and would stay as a voter that is down.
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

  /// Whether this disk is a copy from before its replacement, and no group needs what it has.
  private func isOldCopy(in registry: GroupRegistry) -> Bool {
    let (id, stored) = (self.member.id, Set(self.store.groups.map(\.group)))
    guard self.registry.node.identity?.wasMember == true, registry.store(of: id) != nil else {
      return false
    }
    return registry.groups.allSatisfy { _, group in
      let others = Redundancy(of: group.servers) { $0 != id && !group.lost.contains($0) }
      return !stored.contains(group.number) || others.works()
        || group.assignments.isEmpty
    }
  }

  private func directives(in registry: GroupRegistry, after revision: UInt64?) -> [Directive] {
    var orders: [UInt64: Directive] = [:]
    func note(_ name: String, _ group: GroupRegistry.Group) {
      orders[group.number] = Directive(number: group.number, record: (name, group))
    }
    if let changes = revision.flatMap(registry.changes(after:)) {
      for change in changes { orders[change.number] = Directive(number: change.number) }
      for change in changes {
        if let group = registry.groups[change.name] { note(change.name, group) }
      }
    } else {
      for number in self.replicas.withLock({ Array($0.all.keys) }) {
        orders[number] = Directive(number: number)
      }
      for (name, group) in registry.groups { note(name, group) }
    }
    return orders.values.sorted { $0.number < $1.number }
  }

  /// Carries out a group's orders one after the other; a replica that is slow to stop delays no
  /// other.
  func submit(_ order: ReplicaDirective) async {
    let number = order.number
    let (isBusy, exists) = self.replicas.withLock { table in
      let isBusy = table.pendingDirectives[number] != nil
      if !isBusy || !order.isRetry { table.pendingDirectives[number] = order }
      return (isBusy, table.all[number] != nil)
    }
    guard !isBusy else { return }
    let done = Promise<Void>()
    Task(executorPreference: self.clock.taskExecutor) {
      while let next = self.replicas.withLock({ table in
        let next = table.pendingDirectives.updateValue(nil, forKey: number) ?? nil
        if next == nil { table.pendingDirectives.removeValue(forKey: number) }
        return next
      }) {
        await self.execute(next)
      }
      done.fulfill(())
    }
    _ = await exists ? done.value(within: .milliseconds(250), on: self.clock) : done.value()
  }

  private func execute(_ order: Directive) async {
    guard !self.health.state.withLock({ $0.isStopping }) else { return }
    guard !order.isRetry else { return await self.restart(order.number) }
    let group = order.record?.group
    let assignment = group.flatMap {
      ($0.assignments + $0.leaving).first { $0.server == self.member.id }
    }
    let isWanted = assignment != nil && group?.harmlessCount == nil
    if let replica = self.replicas.withLock({ $0.all[order.number] }) {
      let incarnation = assignment.map { assignment in
        self.replicas.withLock { $0.incarnation(of: replica, at: assignment) }
      }
      if !isWanted || incarnation != assignment?.incarnation { await self.delete(replica, order) }
    }
    guard let (name, group) = order.record, let assignment else { return }
    guard isWanted else {
      guard self.replicas.withLock({ $0.all[order.number] == nil }) else { return }
      Task(executorPreference: self.clock.taskExecutor) {
        // A leader's lease may rest on this replica's promise, and must end before the name is
        // free.
        await self.clock.sleep(for: self.options.configuration.effectivePromise)
        while (try? await self.registry.write(.leave(name, assignment))) == nil,
          self.registry.replica.stopping.current == nil
        {
          await self.clock.sleep(for: .milliseconds(100))
        }
      }
      return
    }
    await self.create(name, group, assignment)
  }

  private func create(
    _ name: String, _ group: GroupRegistry.Group, _ assignment: GroupRegistry.ReplicaAssignment
  )
    async
  {
    if self.replicas.withLock({ $0.all[group.number] == nil }) {
      // An error is a failure of the whole store, which ends the host.
      guard
        let log = try? await self.store.create(
          group.number, named: name, incarnation: assignment.incarnation)
      else { return }
      await self.start(log)
    }
    self.scheduleBootstrap(of: group, at: assignment)
  }

  /// Lets the replica write the first entry of its group, if it is a founder and has none.
  func scheduleBootstrap(
    of group: GroupRegistry.Group, at assignment: GroupRegistry.ReplicaAssignment
  ) {
    guard let index = group.founders.firstIndex(of: assignment),
      let node = self.replicas.withLock({ $0.all[group.number] })?.server?.node,
      node.metrics.lastLogID == nil, let own = self.registry.node.metrics.cluster
    else { return }
    // All founders name the same incarnations, so each may bootstrap; the others do if the first is
    // down.
    let cluster = ClusterID(high: own.high, low: own.low ^ group.number)
    let members = self.members(of: group.founders, supporting: group.machineVersion)
    let delay = node.configuration.electionTimeoutMax.nanoseconds * Int64(index)
    self.nodes.run(after: delay) {
      guard node.metrics.lastLogID == nil else { return }
      Task(executorPreference: self.clock.taskExecutor) {
        await self.bootstrap(node, with: members, cluster: cluster)
      }
    }
  }

  /// Returns when the founder has an entry, its own or that of a leader, or has stopped.
  private func bootstrap(_ node: RaftNode<Machine>, with members: [Member], cluster: ClusterID)
    async
  {
    // It is rejected while it expects a leader, which may be lost before it has sent an entry.
    while (try? await node.bootstrapOnce(with: members, cluster: cluster)) != true {
      await self.clock.sleep(for: node.configuration.electionTimeoutMax)
      guard node.metrics.lastLogID == nil, node.metrics.failure == nil else { return }
    }
    // The first requests may arrive before the other replicas exist.
    for pause in [30, 100, 300] {
      await self.clock.sleep(for: .milliseconds(pause))
      guard node.metrics.leader == nil else { return }
      node.triggers.startElection()
    }
  }

  private func delete(_ replica: Replica, _ order: Directive) async {
    defer { self.nodes.markers?.remove(replica.log.group) }
    self.replicas.withLock { table in
      guard let name = replica.log.identity?.name, table.running[name] === replica.server else {
        return
      }
      table.running[name] = nil
    }
    await replica.stop()
    if order.isUnknown, await !self.setAside(replica) { return }
    let name = replica.log.identity?.name ?? ""
    guard (try? await self.store.remove(replica.log)) != nil else { return }
    if !order.isUnknown { self.logger.log(.notice, "replica deleted", ["group": name]) }
    self.heartbeats.note(replica.log.group, hasFailed: false)
    self.replicas.withLock { table in
      table.all[replica.log.group] = nil
      table.corrupt.remove(replica.log.group)
      table.unconfirmed.remove(replica.log.group)
      table.assumedIncarnations[replica.log.group] = nil
      table.retries[replica.log.group] = nil
    }
  }

  /// The assigned replicas as members of a group.
  ///
  /// - Parameter version: A version that all servers support; a group can then be raised to it while one
  ///   of them is down.
  func members(of assignments: [GroupRegistry.ReplicaAssignment], supporting version: Int? = nil)
    -> [Member]
  {
    let servers = self.servers
    return assignments.map { assignment in
      let address = servers.first { $0.id == assignment.server }?.address ?? ""
      var member = Member(
        id: assignment.server, address: address, incarnation: assignment.incarnation)
      if let version { member.machineVersion = version }
      return member
    }
  }
}
