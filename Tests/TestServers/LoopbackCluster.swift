import RaftCommandLine
import RaftConcurrency
import RaftFileStore
import RaftFiles
package import RaftService
import RaftServing
import TestPace
package import Testing

/// A `RaftServer` or a `RaftHost`.
package protocol RunnableServer: Sendable {
  func serve() async throws
  func waitUntilReady(within limit: Duration) async throws(ClusterError)
  func shutdown() async
}

extension RaftServer: RunnableServer {
  package func serve() async throws { try await self.run() }
}

extension RaftHost: RunnableServer {
  package func serve() async throws { try await self.run() }
}

/// Servers or hosts on real ports, in real directories and in real time, known by numbers from 0.
///
/// It is for tests whose subject is one of these. All others use `TestCluster`.
package final class LoopbackCluster<Server>: Sendable {
  private struct Running: Sendable {
    let number: Int
    let server: any RunnableServer
    let end: Task<Void, any Error>
    let mayFail: Bool
  }

  package static var limit: Duration { .generous }

  package let directory: String
  package let addresses: [String]
  private let running = Guarded<[Running]>([])
  private let records = Guarded<[NodeLogger.Record]>([])

  private init(_ count: Int, in directory: String) throws {
    self.directory = directory
    self.addresses = try (0..<count).map { _ in "\(try ServerLocation(data: "").raft)" }
  }

  /// Calls the body with so many free addresses, and stops all servers afterwards.
  package static func run(addresses count: Int, body: (LoopbackCluster) async throws -> Void)
    async throws
  {
    let directory = try TemporaryDirectory(prefix: "raft-service-tests-")
    defer { directory.remove() }
    let cluster = try LoopbackCluster(count, in: directory.path)
    do { try await body(cluster) } catch {
      Issue.record(error, "\(cluster.records.withLock { $0.suffix(30).map { $0.line(.text) } })")
    }
    await cluster.stopAll()
  }

  /// Collects records for ``count(ofMessage:)`` and for the report of a failed test.
  package var logger: NodeLogger {
    NodeLogger { record in self.records.withLock { $0.append(record) } }
  }

  package func count(ofMessage message: String) -> Int {
    self.records.withLock { $0.count { $0.message == message } }
  }

  package subscript(number: Int) -> Server {
    get throws {
      let found = self.running.withLock { $0.last { $0.number == number } }
      return try #require(found?.server as? Server)
    }
  }

  /// Runs a server in a task; unless it may fail, a failure of that task fails the test.
  @discardableResult
  package func launch(_ server: some RunnableServer, as number: Int, mayFail: Bool = false) -> Task<
    Void, any Error
  > {
    let end = Task { try await server.serve() }
    let running = Running(number: number, server: server, end: end, mayFail: mayFail)
    self.running.withLock { $0.append(running) }
    return end
  }

  /// Opens and runs a server at each address, numbered from 0, and waits until all are ready.
  package func startAll(
    _ open: (_ address: String, _ directory: String) async throws -> Server
  ) async throws -> [Server] where Server: RunnableServer {
    for (number, address) in self.addresses.enumerated() {
      self.launch(try await open(address, "\(self.directory)/\(number)"), as: number)
    }
    try await self.waitUntilReady()
    return try self.addresses.indices.map { try self[$0] }
  }

  /// Runs a host at each address, and waits until all are ready.
  package func startHosts<Machine>(
    _ machine: @escaping @Sendable (HostedReplica) throws -> Machine,
    configure: (inout RaftHostOptions) -> Void = { _ in }
  ) async throws -> [Server] where Server == RaftHost<Machine> {
    try await self.startAll {
      try await RaftHost(at: $0, in: $1, peers: self.addresses, machine: machine) {
        $0.server.logger = self.logger
        $0.registryStore = .forTests
        configure(&$0)
      }
    }
  }

  /// Waits until all running servers are ready.
  package func waitUntilReady() async throws {
    for running in self.running.withLock({ $0 }) {
      try await running.server.waitUntilReady(within: Self.limit)
    }
  }

  /// Shuts a server down, and throws if it has failed.
  package func stop(_ number: Int) async throws {
    let found = self.running.withLock { all in
      all.lastIndex { $0.number == number }.map { all.remove(at: $0) }
    }
    let running = try #require(found)
    await running.server.shutdown()
    try await running.end.value
  }

  package func stopAll() async {
    let all = self.running.withLock { exchange(&$0, with: []) }
    for running in all.sorted(by: { $0.number < $1.number }) {
      await running.server.shutdown()
      do { try await running.end.value } catch { if !running.mayFail { Issue.record(error) } }
    }
  }

  package static func until(
    sourceLocation: SourceLocation = #_sourceLocation, _ condition: () async throws -> Bool
  ) async throws {
    let deadline = ContinuousClock.now + Self.limit
    while try await !condition() {
      try #require(ContinuousClock.now < deadline, sourceLocation: sourceLocation)
      _ = await Promise<Void>().value(within: .milliseconds(10))
    }
  }
}

extension FileStoreConfiguration {
  /// The default at full depth; otherwise a start writes, and a search reads, far fewer empty bytes.
  fileprivate static var forTests: Self {
    TestDepth.isFull ? Self() : Self(segmentSize: 2 << 20, reserveSize: 1 << 20)
  }
}

/// Three addresses for servers of any machine, with a directory for each name.
package typealias LoopbackSite = LoopbackCluster<Any>

extension LoopbackSite {
  package static func with(_ body: (LoopbackSite) async throws -> Void) async throws {
    try await self.run(addresses: 3, body: body)
  }

  package var file: String { "\(self.directory)/state.backup" }

  /// The directory of the server at an index.
  package func directory(_ name: String, at index: Int = 0) -> String {
    "\(self.directory)/\(name)-\(index + 1)"
  }

  /// Starts the server at an index, among so many peers.
  package func start<Machine: StateMachine>(
    _ machine: Machine, in name: String, at index: Int = 0, of count: Int = 1,
    _ configure: (inout ServerOptions) -> Void = { _ in },
    snapshots: (any SnapshotStore) -> any SnapshotStore = { $0 }
  ) async throws -> (server: RaftServer<Machine>, end: Task<Void, any Error>) {
    var options = ServerOptions(address: self.addresses[index])
    (options.peers, options.logger) = (Array(self.addresses.prefix(count)), self.logger)
    configure(&options)
    let id = NodeID(UInt64(index + 1))
    let store = try await FileStore.open(
      directory: self.directory(name, at: index), node: id, configuration: .forTests)
    let server = try await RaftServer(
      id: id, machine: machine, logStore: store.log, snapshotStore: snapshots(store.snapshots),
      options: options)
    return (server, self.launch(server, as: index, mayFail: true))
  }

  /// Starts servers, and waits until they are ready.
  package func cluster<Machine: StateMachine>(
    _ machine: Machine, in name: String, of count: Int = 3,
    _ configure: (inout ServerOptions) -> Void = { _ in }
  ) async throws -> [RaftServer<Machine>] {
    var servers: [RaftServer<Machine>] = []
    for index in 0..<count {
      servers.append(
        try await self.start(machine, in: name, at: index, of: count, configure).server)
    }
    for server in servers { try await server.waitUntilReady(within: Self.limit) }
    return servers
  }

  /// The names of backups and of their unfinished files.
  package func backups() throws -> [String] {
    try SystemFileSystem().names(in: self.directory).filter { $0.contains("backup") }
  }
}
