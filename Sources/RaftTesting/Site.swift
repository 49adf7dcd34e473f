import Raft
import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftPlatform
import RaftService

/// The servers of a test cluster with their disks, their network and their clock, whatever they run.
final class Site: Sendable {
  /// What a start of a server gets.
  struct Start: Sendable {
    let site: Site
    let id: NodeID
    let disk: SimulatedFileSystem
    let variation: Variation?
    /// The transports that it has made: one to serve, and before that some to ask its peers.
    let transports = Guarded<[InProcessTransport]>([])
  }

  /// How a start differs from the cluster's usual ones.
  struct Variation: Sendable {
    /// `nil` for the ID that a real server would take, by its disk, its peers or its address.
    let node: NodeID?
    let store: FileStoreConfiguration?
    let configure: @Sendable (inout ServerOptions) -> Void
  }

  /// Opens a server, and returns it with the application's work.
  typealias Program =
    @Sendable (Start) async throws -> (any Process, work: @Sendable () async throws -> Void)

  struct Running: Sendable {
    let process: any Process
    let start: Start
    /// Kept when the server has stopped, with its error if it has one.
    let ended: Promise<(any Error)?>
  }

  struct Server: Sendable {
    var program: Program
    var disk = SimulatedFileSystem(journal: .nothing)
    var variation: Variation?
    var running: Running?
    var isIsolated = false
  }

  /// Without timers on the real clock, and without megabytes of zeros.
  static let store = FileStoreConfiguration(
    segmentSize: 1 << 20, segmentAllocation: .asWritten, reserveSize: 0, sealDelay: nil,
    scrubRate: nil)

  let clock: VirtualClock
  let network: InProcessNetwork
  /// The addresses of the first servers.
  let peers: [String]
  let servers = Guarded<[NodeID: Server]>([:])
  let records = Guarded<[NodeLogger.Record]>([])
  let mistake = Guarded<TestClusterError?>(nil)
  /// Says which mistakes the test expects, by their descriptions.
  let allowsMistake = GuardedClosure<@Sendable (String) -> Bool>({ _ in false })
  let endlessWait = Guarded<TestClusterError?>(nil)
  let isCheckedAtEnd = Guarded(true)
  /// The real directory for the files of machines, once one has asked for it.
  private let root = Guarded<String?>(nil)

  init(serverCount: Int) throws {
    guard serverCount > 0 else { throw TestClusterError("a cluster needs at least one server") }
    // A shell on macOS allows only 256, and tests run in parallel.
    raft_raise_descriptor_limit()
    self.clock = try VirtualClock()
    self.network = InProcessNetwork(clock: self.clock)
    self.peers = (1...serverCount).map { Self.address(of: NodeID(UInt64($0))) }
  }

  static func address(of id: NodeID) -> String { "server\(id):1" }

  /// Adds to the records, with the virtual time.
  var logger: NodeLogger {
    NodeLogger { [records, clock] record in
      var record = record
      record.time = clock.timestamp()
      records.withLock { $0.append(record) }
    }
  }

  var ids: [NodeID] { self.servers.withLock { $0.keys.sorted() } }

  /// The servers that were started and have been neither crashed nor stopped, in order.
  var running: [(id: NodeID, running: Running, isIsolated: Bool)] {
    self.servers.withLock {
      $0.compactMap { id, server in server.running.map { (id, $0, server.isIsolated) } }
    }
    .sorted { $0.id < $1.id }
  }

  func server(_ id: NodeID) throws(TestClusterError) -> Server {
    guard let server = self.servers.withLock({ $0[id] }) else {
      throw TestClusterError("there is no server \(id): the cluster has \(self.ids)")
    }
    return server
  }

  func running(_ id: NodeID) throws(TestClusterError) -> Running {
    guard let running = try self.server(id).running else {
      throw TestClusterError("server \(id) is not running: restart it first")
    }
    return running
  }

  func client<Machine>(group: String?) -> RaftClient<Machine> {
    RaftClient(
      ofAnyMachineAt: self.ids.map(Self.address), group: group,
      over: self.network.makeTransport(on: self.clock), clock: self.clock)
  }

  /// The real directory of a server; it may not exist yet.
  func directory(of id: NodeID) throws -> String { FilePath.joining(try self.directory(), "\(id)") }

  /// The real directory that contains those of the servers.
  func directory() throws -> String {
    try self.root.withLock { root in
      let parent = getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
      var name = Array(FilePath.joining(parent, "raft-test-XXXXXX").utf8CString)
      guard
        let path = root
          ?? mkdtemp(&name).map({ _ in
            String(decoding: name.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
          })
      else {
        throw TestClusterError("cannot create a directory in \(parent) (errno \(errno))")
      }
      root = path
      return path
    }
  }

  // MARK: Starting and stopping

  /// Starts a server that is not running; a new one needs a program.
  func start(_ id: NodeID, with program: Program? = nil) async throws {
    if let program {
      self.servers.withLock { $0[id, default: Server(program: program)].program = program }
    }
    let server = try self.server(id)
    guard server.running == nil else {
      throw TestClusterError("server \(id) is running: crash or stop it first")
    }
    let start = Start(site: self, id: id, disk: server.disk, variation: server.variation)
    // The server's tasks keep the test's task-local values, but are not the test's.
    let task = Task(executorPreference: self.clock) {
      try await VirtualClock.owner.withValue(nil) {
        try await NodeLogger.ofTest.withValue(self.logger) {
          try await self.launch(server.program, start)
        }
      }
    }
    // A server with corrupt data waits for its peers.
    try await self.clock.attend { await task.result }.get()
    await self.clock.settle()
  }

  private func launch(_ program: Program, _ start: Start) async throws {
    let (process, work) = try await program(start)
    let running = Running(process: process, start: start, ended: Promise())
    self.servers.withLock { $0[start.id]?.running = running }
    Task(executorPreference: self.clock) {
      do {
        try await process.serve {
          try await VirtualClock.owner.withValue(.application) { try await work() }
          _ = await Promise<Void>().value()
        }
        running.ended.fulfill(nil)
      } catch {
        running.ended.fulfill(error)
      }
    }
  }

  /// Cuts a server off from its network and its disk at once, and then ends its tasks.
  func crash(_ id: NodeID, _ mode: CrashMode = .dropUnsynced) async throws {
    let (running, disk) = try (self.running(id), self.server(id).disk)
    self.collectMistakes()
    running.start.cutOff()
    let rest = disk.copy()
    rest.crash(mode)
    disk.setHanging(false)
    self.servers.withLock {
      $0[id]?.running = nil
      $0[id]?.disk = rest
    }
    let error = StorageError(.closed, "the test has crashed this server")
    for replica in running.process.groups.compactMap(\.server) + [running.process.main] {
      replica.halt(error)
    }
    _ = try await self.end(of: running, id)
  }

  func stop(_ id: NodeID) async throws {
    if let error = try await self.shutDown(id) {
      throw TestClusterError("server \(id) has failed: \(error)")
    }
  }

  /// Stops a server in order, and returns its error if it has failed.
  func shutDown(_ id: NodeID) async throws -> (any Error)? {
    let running = try self.running(id)
    self.collectMistakes()
    self.servers.withLock { $0[id]?.running = nil }
    Task(executorPreference: self.clock) { await running.process.shutdown() }
    return try await self.end(of: running, id)
  }

  /// Lets time pass until the server's tasks have ended, also if the test is cancelled.
  private func end(of running: Running, _ id: NodeID) async throws -> (any Error)? {
    let clock = self.clock
    let result = await Task(executorPreference: clock) {
      await clock.settle()
      // Work that ignores its cancellation for longer probably waits in real time.
      let result = await clock.attend { await running.ended.value(within: .seconds(60)) }
      return if let result { result } else { await running.ended.wait() }
    }.value
    await clock.settle()
    return result
  }

  /// Replaces the disk and the directory of a server that is not running.
  func erase(_ id: NodeID) throws {
    self.servers.withLock { $0[id]?.disk = SimulatedFileSystem(journal: .nothing) }
    if self.root.withLock({ $0 != nil }) {
      try SystemFileSystem().removeAll(self.directory(of: id))
    }
  }

  func setIsolated(_ isIsolated: Bool, _ id: NodeID) {
    self.servers.withLock { $0[id]?.isIsolated = isIsolated }
    let address = Self.address(of: id)
    if isIsolated {
      self.network.isolate(address: address)
    } else {
      self.network.heal(address: address)
    }
  }

  /// Ends all servers, and removes their files.
  func close() async {
    for server in self.running { server.running.start.disconnect() }
    for server in self.running { try? await self.crash(server.id) }
    self.servers.withLock { $0 = [:] }
    if let root = self.root.withLock({ $0 }) { try? SystemFileSystem().removeAll(root) }
  }
}

extension Site.Start {
  var address: String { Site.address(of: self.id) }

  func disconnect() { for transport in self.transports.withLock({ $0 }) { transport.disconnect() } }

  /// Leaves the process without a network, and with a disk that takes no more changes.
  func cutOff() {
    self.disconnect()
    self.disk.failEverything(with: .crashed)
  }

  /// Sets the defaults of a test, before its own changes.
  func prepare(_ options: inout ServerOptions) {
    options.peers = self.site.peers
    options.allowsClients = true
    options.logger = self.site.logger
    options.makeTransport = { [network = self.site.network, clock = self.site.clock, transports] in
      let transport = network.makeTransport(on: clock)
      transports.withLock { $0.append(transport) }
      return transport
    }
    Self.prepare(&options.configuration)
  }

  /// Followers apply a write before the time moves, and few heartbeats are simulated.
  static func prepare(_ configuration: inout Configuration) {
    (configuration.commitNoticeDelay, configuration.heartbeatMinInterval) = (.zero, .zero)
    configuration.heartbeatInterval = .milliseconds(250)
  }

  /// `nil` if the server chooses its node ID itself.
  var node: NodeID? { self.variation.map(\.node) ?? self.id }

  var store: FileStoreConfiguration { self.variation?.store ?? Site.store }

  /// Sets what a test cannot change, and applies the variation.
  func complete(_ options: inout ServerOptions) {
    options.clock = self.site.clock
    self.variation?.configure(&options)
  }
}
