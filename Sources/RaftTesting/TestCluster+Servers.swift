public import Raft
import RaftFiles
import RaftMemoryStore
public import RaftService

extension TestCluster {
  /// Runs a test on a cluster of servers, and then compares their replicas.
  ///
  /// - Parameters:
  ///   - machine: The state machine in its initial state: a value, of which each start gets a copy.
  ///   - servers: How many servers form the cluster.
  ///   - configure: Changes the options of a server at each start, except its clock. It may wrap
  ///     the transport that `makeTransport` returns, but not replace it.
  ///   - work: The application's own work, which runs beside each server anew at each start.
  ///   - body: The test; it begins when all servers are ready.
  /// - Throws: The body's error; ``TestClusterError`` if a server has failed or paused, or if the
  ///   replicas differ.
  @discardableResult
  public static func run<Machine: StateMachine, Value: Sendable>(
    _ machine: Machine, servers: Int = 3,
    configure: (@Sendable (NodeID, inout ServerOptions) throws -> Void)? = nil,
    alongside work: (@Sendable (Server) async throws -> Void)? = nil,
    body: @Sendable (Self) async throws -> Value
  ) async throws -> Value where Server == RaftServer<Machine> {
    try await self.run(servers, Site.program(Site.copies(of: machine), configure, work), body)
  }

  /// Runs a test on a cluster of servers whose machines are classes, or keep files.
  ///
  /// The closure creates a machine at each start. It gets the server's own real directory, which is
  /// removed at the end. The other parameters are those of ``run(_:servers:configure:alongside:body:)``.
  @discardableResult
  public static func run<Machine: StateMachine, Value: Sendable>(
    machine: @escaping @Sendable (_ directory: String) throws -> Machine, servers: Int = 3,
    configure: (@Sendable (NodeID, inout ServerOptions) throws -> Void)? = nil,
    alongside work: (@Sendable (Server) async throws -> Void)? = nil,
    body: @Sendable (Self) async throws -> Value
  ) async throws -> Value where Server == RaftServer<Machine> {
    try await self.run(servers, Site.program(Site.inDirectory(machine), configure, work), body)
  }

  /// Creates a client of the servers, on the cluster's network and clock.
  ///
  /// It begins with server 1, reaches no isolated server, and outlasts upgrades of the machine.
  public func client<Machine>() -> RaftClient<Machine> where Server == RaftServer<Machine> {
    self.site.client(group: nil)
  }

  /// Stops a server if it runs, and starts it with another version of the machine from now on.
  ///
  /// The server's earlier options and work are replaced too.
  ///
  /// - Returns: The same cluster, for access to the servers that run this machine.
  @discardableResult
  public func upgrade<Old, New: StateMachine>(
    _ id: NodeID, to machine: New,
    configure: (@Sendable (NodeID, inout ServerOptions) throws -> Void)? = nil,
    alongside work: (@Sendable (RaftServer<New>) async throws -> Void)? = nil
  ) async throws -> TestCluster<RaftServer<New>> where Server == RaftServer<Old> {
    try await self.upgrade(id, running: Site.program(Site.copies(of: machine), configure, work))
  }

  /// Upgrades a server to a machine that is created in the server's directory.
  @discardableResult
  public func upgrade<Old, New: StateMachine>(
    _ id: NodeID, machine: @escaping @Sendable (_ directory: String) throws -> New,
    configure: (@Sendable (NodeID, inout ServerOptions) throws -> Void)? = nil,
    alongside work: (@Sendable (RaftServer<New>) async throws -> Void)? = nil
  ) async throws -> TestCluster<RaftServer<New>> where Server == RaftServer<Old> {
    try await self.upgrade(id, running: Site.program(Site.inDirectory(machine), configure, work))
  }
}

extension Site {
  typealias Factory<Machine> = @Sendable (Start) throws -> Machine

  static func copies<Machine: StateMachine>(of machine: Machine) throws -> Factory<
    Machine
  > {
    guard !(Machine.self is AnyObject.Type),
      (machine as? any DurableStateMachine)?.durableStore == nil
    else {
      throw TestClusterError(
        "all servers would share one \(Machine.self): pass a closure that creates it, as 'machine:'"
      )
    }
    return { _ in machine }
  }

  static func inDirectory<Machine>(
    _ machine: @escaping @Sendable (String) throws -> Machine
  ) -> Factory<Machine> {
    { start in
      let directory = try start.site.directory(of: start.id)
      try SystemFileSystem().createDirectory(directory)
      return try machine(directory)
    }
  }

  static func program<Machine: StateMachine>(
    _ makeMachine: @escaping Factory<Machine>,
    _ configure: (@Sendable (NodeID, inout ServerOptions) throws -> Void)?,
    _ work: (@Sendable (RaftServer<Machine>) async throws -> Void)?
  ) -> Program {
    { start in
      var options = ServerOptions(address: start.address)
      start.prepare(&options)
      try configure?(start.id, &options)
      start.complete(&options)
      let machine = try makeMachine(start)
      let opened = try await ServerStart(
        start.node, in: "/data", on: start.disk, start.store, options)
      try start.followRebuilds()
      func synchronous(_ machine: some SynchronousStateMachine) async throws -> Any {
        try await RaftServer(machine, opened)
      }
      var server: RaftServer<Machine>?
      if let machine = machine as? any SynchronousStateMachine {
        server = try await synchronous(machine) as? RaftServer<Machine>
      }
      let process = if let server { server } else { try await RaftServer(machine, opened) }
      return (process, { try await work?(process) })
    }
  }
}

extension Site.Start {
  /// Takes a machine's real files away with the simulated directory, in which a real server has them.
  fileprivate func followRebuilds() throws {
    for path in DataDirectory(path: "/data", files: self.disk).setAsidePaths
    where self.disk.lacks(path + "/FOLLOWED") {
      let (files, directory) = (SystemFileSystem(), try self.site.directory(of: self.id))
      try files.removeAll(directory)
      try files.createDirectory(directory)
      try self.disk.replaceFile(at: path + "/FOLLOWED", with: [])
    }
  }
}
