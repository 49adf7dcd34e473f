import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftService
import RaftTesting

/// Starts the servers of a run, and keeps the faults of their machines until ``endFaults()``.
final class Machines<Server: DeployedServer> {
  /// The disk of a stopped server, and the real files of its databases.
  struct Image {
    let disk: SimulatedFileSystem
    let files: [String: [UInt8]]
  }

  let cluster: TestCluster<Server>
  let network: Guarded<FaultyTransport.Conditions>
  /// The one server whose wall clock is wrong, and by how much.
  let wrongClock = Guarded<[Int: Duration]>([:])
  /// The servers that may end by themselves because of their disks.
  var faultyDisks: Set<Int> = []
  /// The servers whose database may have a corrupt page that nothing has read yet.
  var faultyDatabases: Set<Int> = []
  /// The server that gets an empty disk if it fails with corruption which it cannot repair.
  var rebuildable: Int?
  var backupToRestore: String?
  private let plan: FaultRun
  private let logger: NodeLogger
  private let configure: @Sendable (inout Configuration) -> Void
  private var random: SeededGenerator

  init(
    _ cluster: TestCluster<Server>, _ plan: FaultRun, logger: NodeLogger,
    configure: @escaping @Sendable (inout Configuration) -> Void
  ) {
    (self.cluster, self.plan, self.logger, self.configure) = (cluster, plan, logger, configure)
    self.random = SeededGenerator(seed: ~plan.seed)
    self.network = Guarded(
      .init(random: .init(seed: self.random.next()), hasLatency: plan.uses(.latency)))
  }

  var all: [Int] { self.cluster.ids.map { Int($0.rawValue) } }
  var running: [Int] { self.cluster.running.map { Int($0.rawValue) } }

  func client(of group: String) -> RaftClient<Server.Machine> {
    let clock = self.cluster.clock
    let base = self.cluster.network.makeTransport(
      on: clock.taskExecutor ?? globalConcurrentExecutor)
    let transport = FaultyTransport(base: base, clock: clock, conditions: self.network)
    let (addresses, group) = (self.all.map(self.cluster.address), group.isEmpty ? nil : group)
    guard self.plan.uses(.balancer) else {
      return RaftClient(ofAnyMachineAt: addresses, group: group, over: transport, clock: clock)
    }
    let balancer = Balancer(
      base: transport, clock: clock, random: .init(.init(seed: self.random.next()))
    ) {
      [cluster] in cluster.ids.map { cluster.address(Int($0.rawValue)) }
    }
    return RaftClient(
      ofAnyMachineAt: [Balancer.address], group: group, over: balancer, clock: clock)
  }

  /// Boots a machine, whose monotonic clock then begins anywhere.
  func start(_ number: Int) async throws {
    guard let base = self.cluster.clock.executing else { return }
    let clock = MachineClock(
      base: base, uptime: self.random.time(upTo: self.random.pick([3000, 1 << 30]))
    ) {
      [wrongClock] in wrongClock.withLock { $0[number] } ?? .milliseconds(7 * number)
    }
    let store = FileStoreConfiguration(
      segmentSize: 64 << 10, segmentAllocation: .asWritten, reserveSize: 128 << 10, sealDelay: nil,
      scrubRate: nil)
    let id = NodeID(UInt64(number))
    try await self.cluster.start(number, as: id, store: store) {
      [plan, logger, network, configure, backupToRestore] options in
      (options.clock, options.logger, options.restore) = (clock, logger, backupToRestore)
      options.eventBytesMax = FaultRun.emptyHistory.eventBytesMax
      if let make = options.makeTransport {
        options.makeTransport = {
          FaultyTransport(base: try make(), clock: base, conditions: network)
        }
      }
      if !plan.uses(.hosts) { configure(&options.configuration) }
      guard plan.uses(.autopilot) else { return }
      (options.zone, options.isPreferredLeader) = ("zone\(number)", number == 2)
      options.deadVoters = DeadVoterPolicy(after: .seconds(5))
    }
  }

  /// Loses some or all of what the server has not synced, unless it is down already.
  func cutPower(of number: Int) async throws {
    guard self.running.contains(number) else { return }
    try self.checkRuns(number)
    let seed = self.random.next()
    let modes: [CrashMode] = [
      .dropUnsynced, .torn(seed: seed), .prefix(seed: seed), .sectors(seed: seed), .keepAll,
    ]
    try await self.cluster.crash(number, self.random.pick(modes))
  }

  private func checkRuns(_ number: Int) throws {
    guard let error = self.cluster.failure(of: number), !self.faultyDisks.contains(number) else {
      return
    }
    if case NodeFailure.storage(let cause) = error, cause.isOfDatabase,
      self.faultyDatabases.contains(number)
    {
      return
    }
    throw FaultRun.Violation("server failed: number \(number): \(error)")
  }

  /// Mends network and disks, and starts the servers that are down; a wrong clock stays.
  func endFaults() async throws {
    self.cluster.network.heal()
    self.cluster.hangDisk(of: nil)
    self.network.withLock { $0.isLossy = false }
    for number in self.all {
      try self.cluster.disk(number).capacity = nil
      // As a service manager does.
      if let failure = self.cluster.failure(of: number) {
        try await self.cutPower(of: number)
        if self.needsRebuild(number, after: failure) { try self.cluster.erase(number) }
      }
      do { if !self.running.contains(number) { try await self.start(number) } } catch {
        guard self.needsRebuild(number, after: error) else { throw error }
        try self.cluster.erase(number)
        try await self.start(number)
      }
    }
  }

  private func needsRebuild(_ number: Int, after error: any Error) -> Bool {
    var cause = error as? StorageError
    if case NodeFailure.storage(let stored) = error { cause = stored }
    return number == self.rebuildable && cause?.kind == .corrupted && cause?.isOfDatabase == false
  }

  /// The paths of the real files of a server.
  func files(of number: Int) throws -> [String] {
    func files(at path: String) -> [String] {
      (try? SystemFileSystem().names(in: path))?.flatMap { files(at: "\(path)/\($0)") } ?? [path]
    }
    return files(at: "\(try self.cluster.directory)/\(number)")
  }

  func image(of number: Int) throws -> Image {
    try Image(
      disk: self.cluster.disk(number).copy(),
      files: self.files(of: number).reduce(into: [:]) {
        $0[$1] = try? SystemFileSystem().readFile(at: $1)
      })
  }

  func install(_ image: Image, at number: Int) throws {
    try self.cluster.erase(number)
    self.cluster.install(image.disk, at: number)
    for (path, bytes) in image.files {
      try SystemFileSystem().createDirectory(FilePath.parent(of: path))
      try SystemFileSystem().replaceFile(at: path, with: bytes)
    }
  }
}
