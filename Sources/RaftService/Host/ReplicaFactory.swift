import Raft
import RaftCluster
import RaftConcurrency
import RaftFileStore
import RaftFiles

/// Assembles the replicas of a host from the parts that they share, and founds their groups.
final class ReplicaFactory<Machine: StateMachine>: Sendable {
  let options: RaftHostOptions
  let registry: RaftServer<GroupRegistry>
  let nodes: NodeHost
  let network: GroupNetwork
  let heartbeats: HostHeartbeats
  let forwarding: SharedForwarding
  let budgets: HostBudgets
  let makeNode: RaftHost<Machine>.MakeNode

  init(
    _ options: RaftHostOptions, _ registry: RaftServer<GroupRegistry>, _ nodes: NodeHost,
    _ network: GroupNetwork, _ heartbeats: HostHeartbeats,
    _ makeNode: @escaping RaftHost<Machine>.MakeNode
  ) {
    (self.options, self.registry, self.nodes) = (options, registry, nodes)
    (self.network, self.heartbeats, self.makeNode) = (network, heartbeats, makeNode)
    self.forwarding = SharedForwarding(
      caller: network.view(of: GroupNetwork.allGroups), clock: registry.node.clock,
      on: registry.executor, timeout: options.configuration.appendTimeout * 2)
    self.budgets = HostBudgets(options)
  }

  var clock: any NodeClock { self.nodes.clock }

  /// Creates the replica of a log; it does not run yet.
  func makeServer(on log: GroupLog, supervision: Supervision?) throws -> RaftServer<Machine> {
    if let corruption = log.corruption { throw corruption }
    let name = log.identity?.name ?? ""
    let logger: NodeLogger = self.registry.logger.of(group: name)
    let view = self.network.view(of: log.group)
    let wrapped = self.options.server.wrapTransport(view)
    let node = try self.makeNode(
      HostedReplica(group: name, directory: FilePath.joining(log.directory, "machine")),
      self.registry.member.id, log, log.snapshots,
      wrapped.commandBytesMax == view.commandBytesMax
        ? wrapped
        : WrappingTransport(wrapped, commandBytesMax: view.commandBytesMax) { peer, _ in peer },
      self.options)
    _ = node.join(self.nodes, as: log.group)
    if let supervision { node.supervise(supervision) }
    let server = RaftServer(
      node, beside: self.registry, caller: view, sharing: self.forwarding,
      budgets: self.budgets, logger: logger)
    self.allowRepairs(of: node, on: log, by: view)
    server.forwarding.application?.name = name
    server.measureCalls(in: name)
    return server
  }

  /// Lets the node of a group repair its data from the other replicas.
  private func allowRepairs(
    of node: RaftNode<Machine>, on log: GroupLog, by caller: any ServiceCaller
  ) {
    let (group, name) = (log.group, log.identity?.name ?? "")
    var repair = RepairOptions(caller: caller, history: self.registry.shared.repairs)
    repair.isEnabled = self.options.server.repairsCorruption
    repair.peers = { [weak registry, id = node.id] members in
      // The group may have moved, and its only membership may be the corrupt entry.
      let current = (try? await registry?.node.inspect { $0.groups[name]?.servers }) ?? []
      let known = members.map(\.id) + [id]
      let others = (registry?.members ?? []).filter {
        !known.contains($0.id) && (members.isEmpty || current.contains($0.id))
      }
      return (members + others).map { ($0.address, $0.id) }
    }
    repair.onWaiting = { [heartbeats] in heartbeats.note(group, hasFailed: $0) }
    node.allowRepairs(repair)
  }

  /// Tells the registry that the replica of a group which is being removed is gone.
  func reportDeletion(of assignment: GroupRegistry.ReplicaAssignment, in name: String) {
    Task(executorPreference: self.clock.taskExecutor) { [registry] in
      // A leader's lease may rest on this replica's promise, and must end before the name is free.
      await self.clock.sleep(for: self.options.configuration.effectivePromise)
      while (try? await registry.write(.leave(name, assignment))) == nil,
        registry.replica.stopping.current == nil
      {
        await self.clock.sleep(for: .milliseconds(100))
      }
    }
  }

  // MARK: Founding

  /// Lets the replica write the first entry of its group, if it is a founder and has none.
  func scheduleBootstrap(
    of group: GroupRegistry.Group, at assignment: GroupRegistry.ReplicaAssignment,
    by node: RaftNode<Machine>?
  ) {
    guard let index = group.founders.firstIndex(of: assignment), let node,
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

  /// Schedules the bootstrap again for a replica that was restarted, if it is still assigned.
  func resumeBootstrap(
    of name: String, _ number: UInt64, as incarnation: Incarnation, by node: RaftNode<Machine>?
  ) async {
    guard let group = try? await self.registry.node.inspect({ try? $0.group(name) }),
      group.number == number,
      let assignment = group.assignments.first(where: {
        $0.server == self.registry.member.id && $0.incarnation == incarnation
      })
    else { return }
    self.scheduleBootstrap(of: group, at: assignment, by: node)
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

  /// The assigned replicas as members of a group.
  ///
  /// - Parameter version: A version that all servers support; a group can then be raised to it while one
  ///   of them is down.
  func members(of assignments: [GroupRegistry.ReplicaAssignment], supporting version: Int? = nil)
    -> [Member]
  {
    let servers = self.registry.members
    return assignments.map { assignment in
      let address = servers.first { $0.id == assignment.server }?.address ?? ""
      var member = Member(
        id: assignment.server, address: address, incarnation: assignment.incarnation)
      if let version { member.machineVersion = version }
      return member
    }
  }
}

extension RaftServer<GroupRegistry> {
  /// All servers that have joined, as far as this one knows.
  var members: [Member] { self.node.metrics.effectiveMembership.membership?.members ?? [] }
}
