public import Raft
public import RaftService

extension TestCluster {
  /// Runs a test on a cluster of hosts, and then compares the replicas of each group.
  ///
  /// - Parameters:
  ///   - machine: Creates the machine of a replica at each start; its directory is a real one.
  ///   - servers: How many hosts form the cluster.
  ///   - configure: Changes the options of a host at each start, except its clock and disk. It may
  ///     wrap the transport that `makeTransport` returns, but not replace it.
  ///   - prepare: Called before a host runs, for `prepareEachReplica` and `runOnEachReplica`.
  ///   - work: The application's own work, which runs beside each host anew at each start.
  ///   - body: The test; it begins when all hosts are ready.
  /// - Throws: The body's error; ``TestClusterError`` if a replica has failed or paused, or if the
  ///   replicas of a group differ.
  @discardableResult
  public static func runHosts<Machine: StateMachine, Value: Sendable>(
    machine: @escaping @Sendable (HostedReplica) throws -> Machine, servers: Int = 3,
    configure: (@Sendable (NodeID, inout RaftHostOptions) throws -> Void)? = nil,
    prepare: (@Sendable (Server) -> Void)? = nil,
    alongside work: (@Sendable (Server) async throws -> Void)? = nil,
    body: @Sendable (Self) async throws -> Value
  ) async throws -> Value where Server == RaftHost<Machine> {
    try await self.run(servers, Site.program(machine, configure, prepare, work), body)
  }

  /// The replica that leads a group, as soon as the hosts that are not isolated have one.
  public func leader<Machine>(of group: String) async throws -> RaftServer<Machine>
  where Server == RaftHost<Machine> {
    try await self[self.site.replica(in: group, isLeader: true).metrics.id].group(group)
  }

  /// A replica that follows the leader of a group, and is not isolated.
  public func follower<Machine>(of group: String) async throws -> RaftServer<Machine>
  where Server == RaftHost<Machine> {
    try await self[self.site.replica(in: group, isLeader: false).metrics.id].group(group)
  }

  /// Creates a client of a group, on the cluster's network and clock.
  ///
  /// It begins with host 1, reaches no isolated host, and outlasts upgrades of the machine.
  public func client<Machine>(group: String) -> RaftClient<Machine>
  where Server == RaftHost<Machine> {
    self.site.client(group: group)
  }

  /// Creates such a client of the hosts, whose `group(_:)` returns the client of each group.
  public func client<Machine>() -> RaftClient<Machine> where Server == RaftHost<Machine> {
    self.site.client(group: nil)
  }

  /// Stops a host if it runs, and starts it with another version of the machine from now on.
  ///
  /// The host's earlier options and work are replaced too.
  ///
  /// - Returns: The same cluster, for access to the hosts that run this machine.
  @discardableResult
  public func upgrade<Old, New: StateMachine>(
    _ id: NodeID, machine: @escaping @Sendable (HostedReplica) throws -> New,
    configure: (@Sendable (NodeID, inout RaftHostOptions) throws -> Void)? = nil,
    prepare: (@Sendable (RaftHost<New>) -> Void)? = nil,
    alongside work: (@Sendable (RaftHost<New>) async throws -> Void)? = nil
  ) async throws -> TestCluster<RaftHost<New>> where Server == RaftHost<Old> {
    try await self.upgrade(id, running: Site.program(machine, configure, prepare, work))
  }
}

extension Site {
  static func program<Machine: StateMachine>(
    _ machine: @escaping @Sendable (HostedReplica) throws -> Machine,
    _ configure: (@Sendable (NodeID, inout RaftHostOptions) throws -> Void)?,
    _ prepare: (@Sendable (RaftHost<Machine>) -> Void)?,
    _ work: (@Sendable (RaftHost<Machine>) async throws -> Void)?
  ) -> Program {
    { start in
      let (path, peers) = (try start.site.directory(of: start.id), start.site.peers)
      func set(_ options: inout RaftHostOptions) throws {
        start.prepare(&options.server)
        Start.prepare(&options.configuration)
        (options.store, options.registryStore) = (start.store, start.store)
        try configure?(start.id, &options)
        start.complete(&options.server)
        options.fileSystem = start.disk
      }
      func synchronous<Same: SynchronousStateMachine>(_: Same.Type) async throws -> Any {
        try await RaftHost(
          id: start.node, at: start.address, in: path, peers: peers,
          machine: { unsafeBitCast(try machine($0), to: Same.self) }, configure: set)
      }
      var made: RaftHost<Machine>?
      if let type = Machine.self as? any SynchronousStateMachine.Type {
        made = try await synchronous(type) as? RaftHost<Machine>
      }
      let host =
        if let made { made } else {
          try await RaftHost(
            id: start.node, at: start.address, in: path, peers: peers, machine: machine,
            configure: set)
        }
      prepare?(host)
      return (host, { try await work?(host) })
    }
  }
}
