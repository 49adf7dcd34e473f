public import Raft
public import RaftCluster
import RaftConcurrency
import RaftFileStore
import RaftFiles

/// One server of many Raft groups, which share its port, its log and its threads.
///
/// ```swift
/// let host = try await RaftHost(at: address, in: "data", peers: addresses) { _ in Counter() }
/// try await host.runUntilTerminated {
///   try await host.createGroup("acme")
///   print(try await host.group("acme").write(Add(amount: 1)))
///   …
/// }
/// ```
///
/// The servers form a cluster in the same way as those of a ``RaftServer``. That cluster replicates
/// the *registry*, which records the servers of each group. Every host follows the registry, and
/// starts or deletes its local replicas to match. Stored replicas also start while the registry has
/// no majority, unless they are the only voter of their group. See `docs/guide/groups.md`.
public final class RaftHost<Machine: StateMachine>: Sendable {
  @usableFromInline
  typealias MakeNode =
    @Sendable (
      HostedReplica, NodeID, any LogStore, any SnapshotStore, any Transport, RaftHostOptions
    )
    throws -> RaftNode<Machine>

  /// The server of the registry, which also has the port.
  package let registry: RaftServer<GroupRegistry>
  /// The log store that all groups share.
  let store: SharedStore
  /// Runs the nodes of all groups on shared timers and threads.
  let nodes: NodeHost
  let network: GroupNetwork
  /// Tracks which hosts are present, so that idle groups need no heartbeats of their own.
  let heartbeats: HostHeartbeats
  let health: HostHealth
  let replicas: ReplicaSupervisor<Machine>
  /// For each group without a leader, the time from which it counts as broken.
  let leaderless = Guarded<[UInt64: Instant]>([:])
  /// The restores of replicas that are running, or whose outcome no client has fetched yet.
  let fills = Guarded<[UInt64: Promise<(any Error)?>]>([:])
  /// When a client has last worked on each successor that this server fills.
  let successorUses = Guarded<[UInt64: Instant]>([:])
  /// Fulfilled and replaced each time the replicas have followed a change of the registry.
  let registryChange = Guarded(Promise<Void>())
  /// Fulfilled once the stored replicas have been started.
  let opened = Promise<Void>()
  /// Fulfilled with the reason if the host cannot continue.
  let failure = Promise<StorageError>()

  /// Opens the directory and the port of a server; ``run(alongside:)`` starts its groups.
  ///
  /// - Parameters:
  ///   - id: This server's node ID in all groups; the default is that of a ``RaftServer``.
  ///   - address: The `host:port` for messages of other servers.
  ///   - directory: The directory of all logs and snapshots; created if it is missing.
  ///   - peers: The `host:port` of each initial server; see ``ServerOptions/peers``.
  ///   - machine: Returns the state machine of a replica in its initial state, at each start too.
  ///   - configure: Changes further options.
  /// - Throws: The errors of a ``RaftServer``'s initializer; `ClusterError` if an option is not
  ///   valid.
  @inlinable
  public convenience init(
    id: NodeID? = nil, at address: String, in directory: String, peers: [String],
    machine: @escaping @Sendable (HostedReplica) throws -> Machine,
    configure: (inout RaftHostOptions) throws -> Void = { _ in }
  ) async throws {
    try await self.init(id, address, directory, peers, configure) {
      try RaftNode(
        id: $1, machine: machine($0), logStore: $2, snapshotStore: $3, transport: $4,
        configuration: $5.configuration, clock: $5.server.clock)
    }
  }

  /// Opens the directory and the port of a server whose machines apply their commands without
  /// waiting.
  @inlinable
  public convenience init(
    id: NodeID? = nil, at address: String, in directory: String, peers: [String],
    machine: @escaping @Sendable (HostedReplica) throws -> Machine,
    configure: (inout RaftHostOptions) throws -> Void = { _ in }
  ) async throws where Machine: SynchronousStateMachine {
    try await self.init(id, address, directory, peers, configure) {
      try RaftNode(
        id: $1, machine: machine($0), logStore: $2, snapshotStore: $3, transport: $4,
        configuration: $5.configuration, clock: $5.server.clock)
    }
  }

  @usableFromInline
  init(
    _ id: NodeID?, _ address: String, _ root: String, _ peers: [String],
    _ configure: (inout RaftHostOptions) throws -> Void, _ makeNode: @escaping MakeNode
  ) async throws {
    let path = FilePath.joining(root, "directory")
    var options = try RaftHostOptions(address, path, peers: peers, configure)
    guard FileStore.node(in: root, of: options.fileSystem) == nil else {
      throw StorageError(
        .foreign, "\(root) holds the data of a single group: correct the directory")
    }
    let start = try await ServerStart(
      id, in: path, on: options.fileSystem, options.registryStore, options.server)
    options.server = start.options
    let id = start.id
    let registry = try await RaftServer(GroupRegistry(), start)
    do {
      self.nodes = try NodeHost(
        id: id, on: registry.executor, clock: options.server.clock,
        memoryBytesMax: options.memoryBytesMax, flightRecords: options.configuration.flightRecords,
        openDatabasesMax: options.openDatabasesMax,
        markers: options.server.configuration.applyMarker.flatMap {
          MarkerFile(path: $0 + "-GROUPS")
        })
      let groups = DataDirectory(
        path: FilePath.joining(root, "groups"), files: options.fileSystem,
        clock: options.server.clock)
      let (store, condition) = try await groups.open(of: id, for: options.server) {
        try await SharedStore.open(
          directory: groups.path, node: id, sizeMax: options.logBytesMax,
          configuration: options.store,
          fileSystem: groups.files, clock: groups.clock)
      } closing: {
        await $0.close()
      }
      self.store = store
      // The registry refills the groups, so the server need not rejoin.
      if condition == .rebuilding {
        registry.shared.repairs.note("its groups", by: "by a rebuild")
        groups.endRebuilding()
      }
    } catch {
      await registry.shutdown()
      throw error
    }
    self.registry = registry
    self.network = GroupNetwork(
      over: registry.transport, at: registry.shared.endpoint, as: registry.member, for: self.nodes)
    self.health = HostHealth(
      registry.node, self.store, limit: options.configuration.diskStallLimit,
      machineVersion: Self.machineVersionMax(options))
    self.heartbeats = HostHeartbeats(
      self.nodes, caller: self.network.view(of: GroupNetwork.hostGroup),
      timeout: options.configuration.electionTimeoutMax, disk: self.store.disk
    ) { [health] in health.beat }
    self.replicas = ReplicaSupervisor(
      ReplicaFactory(options, registry, self.nodes, self.network, self.heartbeats, makeNode),
      self.store, failure: self.failure)
  }

  /// This server, with the address at which the others reach it.
  public var member: Member { self.registry.member }

  /// All servers that have joined, as far as this one knows.
  public var servers: [Member] { self.registry.members }

  /// The thread that serves the sockets and runs all nodes; see ``RaftServer/executor``.
  public var executor: any TaskExecutor { self.registry.executor }

  /// The replicas that were started, by the names of their groups, with the reason if one has
  /// stopped.
  ///
  /// Withheld replicas are left out, since their names still belong to other groups.
  package var startedReplicas:
    [(group: String, server: RaftServer<Machine>?, failure: NodeFailure?)]
  {
    self.releasedReplicas.map { ($0.name, $0.server, $0.failure) }
  }

  /// The replicas that are not withheld; see `WithheldReplicas`.
  var releasedReplicas: [GroupReplica<Machine>] {
    self.replicas.all.filter { !self.replicas.withheld.contains($0.log.group) }
  }

  var options: RaftHostOptions { self.replicas.factory.options }
  var logger: NodeLogger { self.registry.logger }
  var clock: any NodeClock { self.nodes.clock }

  /// Returns this server's replica of a group, which takes writes and reads as a single server
  /// does.
  ///
  /// The host runs the replica. Ask again for each request: a replica stops when its group is moved
  /// away, removed or replaced.
  ///
  /// - Throws: `ClusterError`, of the kind `notFound` if there is no such group, and `misdirected`
  ///   if it is on other servers, which `ClusterError.servers` lists. A replica that has failed is
  ///   `unavailable`, since the others may have failed too and redirects would never end.
  public func group(_ name: String, within limit: Duration = .seconds(10))
    async throws(ClusterError) -> RaftServer<Machine>
  {
    try await self.replica(of: name, mustBePrepared: true, within: limit)
  }

  /// Returns the sorted names of all groups, reflecting every change that any server has
  /// acknowledged.
  public func groupNames(within limit: Duration = .seconds(10)) async throws(ClusterError)
    -> [String]
  {
    try await self.registry.read(within: limit) { $0 }.groups.compactMap {
      $1.isBeingRemoved ? nil : $0
    }
  }

  /// Waits for this server's replica of a group, by default even if the application has not
  /// prepared it yet.
  func replica(of name: String, mustBePrepared: Bool = false, within limit: Duration = .seconds(10))
    async throws(ClusterError) -> RaftServer<Machine>
  {
    if case (let server, .running)? = try await self.runningReplica(of: name) { return server }
    let deadline = self.clock.deadline(in: limit)
    var group: GroupRegistry.Group?
    var registryChange: Promise<Void>?
    func look(before change: Promise<Void>) async throws(ClusterError) -> RaftServer<Machine>? {
      if let (server, phase) = try await self.runningReplica(of: name) {
        guard mustBePrepared, case .preparing(let error) = phase else { return server }
        let reason = "the replica of '\(name)' is not prepared\(error.map { ": \($0)" } ?? " yet")"
        try await self.wait(for: change, until: deadline, reason)
        return nil
      }
      // Consult the registry only after the stored replicas have started, since they do not need
      // it. Look again only when it has changed.
      if registryChange.map({ $0.current != nil }) ?? true, self.opened.current != nil {
        registryChange = self.registryChange.withLock { $0 }
        group = try await self.lookUp(name, within: deadline.remaining)
      }
      if let group {
        guard group.servers.contains(self.member.id) else {
          throw await self.redirection(to: group, named: name)
        }
        if let failure = self.replicas[group.number]?.replica?.failure {
          throw ClusterError(.unavailable, "the replica of '\(name)' has stopped: \(failure)")
        }
      }
      try await self.wait(
        for: change, until: deadline, "the replica of '\(name)' is not running yet")
      return nil
    }
    while true {
      if let server = try await self.replicas.watching(name, look) { return server }
    }
  }

  /// Returns the local replica that serves a name, if there is one.
  ///
  /// - Throws: A redirect if a move has not added the replica to its group yet, or has already
  ///   removed it.
  private func runningReplica(of name: String) async throws(ClusterError)
    -> (server: RaftServer<Machine>, phase: ReplicaRecord<Machine>.Phase)?
  {
    guard let record = self.replicas[name], let server = record.replica?.server else { return nil }
    let id = self.member.id
    guard server.node.hosting?.isOutsider == true,
      let group = try? await self.registry.node.inspect({ try? $0.group(name) }),
      group.arriving.contains(id) || group.leaving.contains(where: { $0.server == id })
    else { return (server, record.phase) }
    throw await self.redirection(to: group, named: name)
  }

  /// Returns an error that redirects to the group's servers, with the leader first.
  ///
  /// Asking them which one leads does not wake the group.
  private func redirection(to group: GroupRegistry.Group, named name: String) async -> ClusterError
  {
    let ids = self.serving(group)
    let present = self.nodes.present
    let all = self.servers.filter { ids.contains($0.id) }
    // Right after a start, no other server counts as present yet.
    let asked = all.filter { present.contains($0.id) }
    let responses = await self.registry.survey(
      asked.isEmpty ? all : asked, of: [group.number],
      within: self.options.configuration.electionTimeoutMin / 2)
    let live = all.filter { responses[$0.id] != nil }
    let leaders = live.filter { responses[$0.id]??.led.isEmpty == false }
    return ClusterError(
      "the group '\(name)' is on the servers \(ids.map { "\($0)" }.joined(separator: ", "))",
      redirectingTo: live.isEmpty ? all : leaders + live.filter { !leaders.contains($0) })
  }

  /// Returns the servers of a group, with their ``ServerOptions/metadata``, whether they respond or
  /// not.
  ///
  /// Until a move has ended, these are the servers from before the move.
  public func servers(of name: String, within limit: Duration = .seconds(10))
    async throws(ClusterError) -> [Member]
  {
    let ids = self.serving(try await self.lookUp(name, within: limit))
    return self.servers.filter { ids.contains($0.id) }
  }

  /// Returns the servers that can serve a group now, which during a move are the former ones.
  func serving(_ group: GroupRegistry.Group) -> [NodeID] {
    let assignments = group.assignments.map(\.server)
    let present = self.nodes.present
    let former = (assignments + group.leaving.map(\.server).filter(present.contains)).filter {
      !group.arriving.contains($0)
    }
    return (former.isEmpty ? assignments : former).sorted()
  }

  /// Looks up a group with a linearizable read of the registry.
  func lookUp(_ name: String, within limit: Duration) async throws(ClusterError)
    -> GroupRegistry.Group
  {
    try Self.check(name)
    return try await self.registry.read(within: limit) { registry in
      Result { () throws(ClusterError) in try registry.group(name) }
    }.get()
  }

  /// Throws `invalid` unless `name` is a valid name for a group.
  static func check(_ name: String) throws(ClusterError) {
    guard (1...256).contains(name.utf8.count),
      !name.unicodeScalars.contains(where: {
        [.control, .unassigned].contains($0.properties.generalCategory)
      })
    else {
      throw ClusterError(
        .invalid, "the name of a group has 1 to 256 bytes, and no control or unassigned characters")
    }
  }

  /// Sleeps between two checks of a condition.
  ///
  /// - Throws: An error of the given kind if the deadline has passed, the task is cancelled or the
  ///   server has stopped.
  func pause(
    until deadline: Deadline? = nil, _ reason: @autoclosure () -> String = "",
    _ kind: ClusterError.Kind = .unavailable, for time: Duration = .milliseconds(5)
  ) async throws(ClusterError) {
    try self.checkMayWait(until: deadline, reason, kind)
    await self.clock.sleep(for: time)
  }

  /// Waits for `change` or the deadline, between two checks of a condition.
  ///
  /// - Throws: An error of the given kind if the deadline has already passed, the task is cancelled
  ///   or the server has stopped.
  func wait(
    for change: Promise<Void>, until deadline: Deadline, _ reason: @autoclosure () -> String,
    _ kind: ClusterError.Kind = .unavailable
  ) async throws(ClusterError) {
    try self.checkMayWait(until: deadline, reason, kind)
    _ = await self.registry.replica.stopped.race {
      await change.race { await self.clock.sleep(until: deadline.end) }
    }
  }

  private func checkMayWait(
    until deadline: Deadline?, _ reason: () -> String, _ kind: ClusterError.Kind
  ) throws(ClusterError) {
    guard self.registry.replica.stopped.current == nil, !Task.isCancelled else {
      throw ClusterError(
        kind, Task.isCancelled ? "the task was cancelled" : "this server has stopped")
    }
    guard deadline?.isOver != true else { throw ClusterError(kind, "timeout: \(reason())") }
  }
}
