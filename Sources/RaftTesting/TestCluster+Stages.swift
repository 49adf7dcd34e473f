package import Raft
import RaftConcurrency
package import RaftFileStore
package import RaftMemoryStore
package import RaftService

// For the library's own tests, whose subjects are formation, identity and corrupt disks. They start
// each server themselves, and know it by the number in its address, which need not be its node ID.
extension TestCluster {
  /// Runs a test with so many peers, of which none is started.
  package static func stage<Machine: StateMachine>(
    _ machine: Machine, peers: Int = 3,
    alongside work: (@Sendable (Server) async throws -> Void)? = nil,
    body: @Sendable (Self) async throws -> Void
  ) async throws where Server == RaftServer<Machine> {
    try await self.runUnstarted(peers, Site.program(Site.copies(of: machine), nil, work), body)
  }

  /// The same for machines that are created in their directories.
  package static func stage<Machine: StateMachine>(
    peers: Int, machine: @escaping @Sendable (String) throws -> Machine,
    alongside work: @escaping @Sendable (Server) async throws -> Void,
    body: @Sendable (Self) async throws -> Void
  ) async throws where Server == RaftServer<Machine> {
    try await self.runUnstarted(peers, Site.program(Site.inDirectory(machine), nil, work), body)
  }

  /// Runs a test with so many hosts as peers, of which none is started.
  package static func stageHosts<Machine: StateMachine>(
    peers: Int, machine: @escaping @Sendable (HostedReplica) throws -> Machine,
    configure: (@Sendable (NodeID, inout RaftHostOptions) throws -> Void)? = nil,
    prepare: (@Sendable (Server) -> Void)? = nil, body: @Sendable (Self) async throws -> Void
  ) async throws where Server == RaftHost<Machine> {
    try await self.runUnstarted(peers, Site.program(machine, configure, prepare, nil), body)
  }

  /// Starts a server with further options, and waits for nothing.
  ///
  /// Without a node ID it takes one as a real server does.
  @discardableResult
  package func start(
    _ number: Int, as node: NodeID? = nil, store: FileStoreConfiguration? = nil,
    _ configure: @escaping @Sendable (inout ServerOptions) -> Void = { _ in }
  ) async throws -> Server {
    self.change(number) {
      $0.variation = Site.Variation(node: node, store: store, configure: configure)
    }
    try await self.site.start(NodeID(UInt64(number)))
    return try self[number]
  }

  /// Shuts a server down in order, and throws its own error if it has failed.
  package func stop(_ number: Int, losingDisk: Bool = false) async throws {
    if let error = try await self.site.shutDown(NodeID(UInt64(number))) { throw error }
    if losingDisk { try self.erase(number) }
  }

  /// Shuts a server down in order, but so that its next start replays the log.
  package func stopWithoutSnapshot(_ id: NodeID) async throws {
    if let process = try self.site.server(id).running?.process {
      for replica in process.groups.compactMap(\.server) + [process.main] {
        replica.omitSnapshotAtStop()
      }
    }
    try await self.stop(id)
  }

  /// Cuts the power of a server, whose disk keeps what this mode keeps.
  package func crash(_ number: Int, _ mode: CrashMode) async throws {
    try await self.site.crash(NodeID(UInt64(number)), mode)
  }

  /// Begins the crash of a server from within its own code; ``crash(_:_:)`` must follow.
  package func cutOff(_ number: Int) throws {
    try self.site.running(NodeID(UInt64(number))).start.cutOff()
  }

  /// Lets the syncs of one server block while the time goes on, or those of none.
  ///
  /// Any work that takes longer than `limit` in real time counts as blocked, also on other servers.
  package func hangDisk(of number: Int?, limit: Duration = .milliseconds(2)) {
    for (id, server) in self.site.servers.withLock({ $0 }) {
      server.disk.setHanging(Int(id.rawValue) == number)
    }
    self.site.clock.passStuckWork(after: number == nil ? nil : limit)
  }

  /// The error with which a server has ended by itself.
  package func failure(of number: Int) -> (any Error)? {
    (try? self.site.running(NodeID(UInt64(number))))?.ended.current ?? nil
  }

  /// Takes a server that is not running out of the test.
  package func forget(_ number: Int) {
    self.site.servers.withLock { $0[NodeID(UInt64(number))] = nil }
  }

  /// Compares the replicas now, as at the end.
  package func check() async throws { try await self.site.check() }

  /// Lets the test pass although replicas ask for different actions, or timers are failing.
  package func allowMistakes(where isExpected: @escaping @Sendable (String) -> Bool = { _ in true })
  {
    self.site.allowsMistake.replace(with: isExpected)
  }

  package var network: InProcessNetwork { self.site.network }

  /// Empties the disk and the directory of a server that is not running.
  package func erase(_ number: Int) throws { try self.site.erase(NodeID(UInt64(number))) }

  package subscript(number: Int) -> Server {
    get throws { try self[NodeID(UInt64(number))] }
  }

  package func address(_ number: Int) -> String { Site.address(of: NodeID(UInt64(number))) }

  /// The disk of a server, which has its data in `/data`, or that of a host, in ``directory``.
  package func disk(_ number: Int) throws -> SimulatedFileSystem {
    try self.site.server(NodeID(UInt64(number))).disk
  }

  /// Gives a copy of this disk to a server that is not running.
  package func install(_ disk: SimulatedFileSystem, at number: Int) {
    self.change(number) { $0.disk = disk.copy() }
  }

  /// The real directory for the test's files, with that of each machine or host under its number.
  package var directory: String {
    get throws { try self.site.directory() }
  }

  /// Sets the wall clocks of all servers.
  package func setClocks(offBy error: Duration) { self.site.clock.setWallClock(offBy: error) }

  private func change(_ number: Int, _ body: (inout Site.Server) -> Void) {
    self.site.servers.withLock {
      body(&$0[NodeID(UInt64(number)), default: Site.Server(program: self.program)])
    }
  }
}

/// Lets the clusters of the body run without the task that looks for a standstill each real second.
///
/// That task runs in Swift's global pool, whose threads keep a block of memory from each of their first
/// thousand jobs. A test that counts the heap would see it grow with the real time.
package func withoutStandstillCheck(_ body: () async throws -> Void) async throws {
  try await VirtualClock.standstillSeconds.withValue(nil) { try await body() }
}
