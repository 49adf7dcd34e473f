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
    /// By their paths within the server's directory.
    let files: [String: [UInt8]]
    let losses: Set<Loss>?
  }

  /// What a server may have lost; it may find that out much later.
  enum Loss {
    /// A snapshot, or a block of its log or identity, which it restores.
    case block
    /// It stops, and its next start replaces the database.
    case database
    /// A sector, or SQLite's shared memory: it may stop with an I/O error, and needs only a restart.
    case access
    /// It stops, and is rebuilt.
    case files
  }

  /// Copies of the cluster have the numbers from here on.
  static var firstCopy: Int { 100 }

  let cluster: TestCluster<Server>
  let network: Guarded<FaultyTransport.Conditions>
  /// The one server whose wall clock is wrong, and by how much.
  let wrongClock = Guarded<[Int: Duration]>([:])
  /// The servers that are isolated or paused, or whose disk is full or hangs.
  var impaired: Set<Int> = []
  /// The servers whose data is new, old or corrupt, until the cluster is healthy again.
  var recovering: Set<Int> = []
  /// The pairs of servers between which at least one direction is cut.
  var cutLinks: Set<Set<Int>> = []
  /// The servers that the balancer's health check has taken out.
  let unready = Guarded<Set<Int>>([])
  var losses: [Int: Set<Loss>] = [:]
  /// Whether a start lists all present servers as its peers.
  var listsCurrentPeers: Bool
  /// The servers that run with themselves as their only peer.
  private var listingNoOthers: Set<Int> = []
  /// The servers whose databases have lacked space since the faults last ended.
  private var withoutSpace: Set<Int> = []
  /// Why the last start of a corrupt server has failed.
  private(set) var startErrors: [Int: String] = [:]
  var backupToRestore: String?
  let bucket: FaultyBucket
  /// What each server runs from its next start on, and the numbers of the builds that they run now.
  var build = Build()
  private(set) var builds: [Int: Int] = [:]
  let plan: FaultRun
  private let logger: NodeLogger
  private let configure: @Sendable (inout Configuration) -> Void
  private var random: SeededGenerator

  init(
    _ cluster: TestCluster<Server>, _ plan: FaultRun, logger: NodeLogger,
    configure: @escaping @Sendable (inout Configuration) -> Void
  ) {
    (self.cluster, self.plan, self.logger, self.configure) = (cluster, plan, logger, configure)
    self.random = SeededGenerator(seed: ~plan.seed)
    self.bucket = FaultyBucket(seed: plan.seed, clock: cluster.clock)
    self.listsCurrentPeers = plan.uses(.currentPeers) || plan.uses(.growth)
    self.network = Guarded(
      .init(random: .init(seed: self.random.next()), hasLatency: plan.uses(.latency)))
  }

  var all: [Int] { Self.originals(in: self.cluster.ids) }
  var running: [Int] { Self.originals(in: self.cluster.running) }

  static func originals(in ids: [NodeID]) -> [Int] {
    ids.map { Int($0.rawValue) }.filter { $0 < Self.firstCopy }
  }

  /// The settings of a server's store; a stripe of parity is full after 256 KiB.
  var store: FileStoreConfiguration {
    let isLarge = self.plan.uses(.largeOperations)
    return FileStoreConfiguration(
      segmentSize: isLarge ? 1 << 20 : 64 << 10, segmentAllocation: .asWritten,
      reserveSize: isLarge || self.plan.usesSQLite ? 1 << 20 : 128 << 10, sealDelay: nil,
      scrubRate: nil)
  }

  /// A transport of no server, for clients and the operator.
  func outsider() -> FaultyTransport {
    let clock = self.cluster.clock
    let base = self.cluster.network.makeTransport(
      on: clock.taskExecutor ?? globalConcurrentExecutor)
    return FaultyTransport(base: base, clock: clock, conditions: self.network)
  }

  /// A client that also lists the address at which a copy may run later.
  func client(of group: String) -> RaftClient<Server.Machine> {
    let clock: any NodeClock = self.cluster.clock
    let transport = ReturnPath(base: self.outsider(), clock: clock, conditions: self.network)
    let addresses = (Array(1...self.plan.serverCount) + [Self.firstCopy]).map(self.cluster.address)
    let group = group.isEmpty ? nil : group
    guard self.plan.uses(.balancer) else {
      return RaftClient(ofAnyMachineAt: addresses, group: group, over: transport, clock: clock)
    }
    let balancer = Balancer(
      base: transport, clock: clock, random: .init(.init(seed: self.random.next()))
    ) {
      [cluster, unready] in
      let (all, unready) = (cluster.ids.map { Int($0.rawValue) }, unready.withLock { $0 })
      let ready = all.filter { !unready.contains($0) }
      return (ready.isEmpty ? all : ready).map(cluster.address)
    }
    return RaftClient(
      ofAnyMachineAt: [Balancer.address], group: group, over: balancer, clock: clock)
  }

  // MARK: Starting and stopping

  /// Boots a machine, whose monotonic clock then begins anywhere.
  ///
  /// - Parameters:
  ///   - node: The number of the server whose ID it has, if it is a copy.
  ///   - peers: By default the first servers, or the present ones.
  func start(
    _ number: Int, as node: Int? = nil, peers: [Int]? = nil, restoring backup: String? = nil
  )
    async throws
  {
    guard let base = self.cluster.clock.executing else { return }
    let (address, node) = (self.cluster.address(number), node ?? number)
    let clock = MachineClock(
      base: base, uptime: self.random.time(upTo: self.random.pick([3000, 1 << 30])),
      error: { [wrongClock] in wrongClock.withLock { $0[number] } ?? .milliseconds(7 * number) },
      waitWhilePaused: { [network] in await network.withLock { $0.pauses[address] }?.value() })
    let current = Set(self.all + [node]).sorted()
    self.listingNoOthers.remove(number)
    if peers == [number] { self.listingNoOthers.insert(number) }
    let peers = (peers ?? (self.listsCurrentPeers ? current : nil))?.map(self.cluster.address)
    let marker = try Self.markerPaths(of: number, in: self.cluster)[0]
    try SystemFileSystem().createDirectory(FilePath.parent(of: marker))
    Build.install(self.build, in: try self.root(of: number))
    self.builds[number] = self.build.number
    let schedule: BackupSchedule? = try self.backupSchedule(of: number)
    try await self.cluster.start(number, as: NodeID(UInt64(node)), store: self.store) {
      [plan, logger, network, configure, backup = backup ?? self.backupToRestore] options in
      (options.clock, options.logger, options.restore) = (clock, logger, backup)
      (options.peers, options.allowsOperators) = (peers ?? options.peers, true)
      options.configuration.applyMarker = marker
      options.eventBytesMax = FaultRun.emptyHistory.eventBytesMax
      if let make = options.makeTransport {
        options.makeTransport = {
          FaultyTransport(base: try make(), clock: base, conditions: network)
        }
      }
      if !plan.uses(.hosts) { configure(&options.configuration) }
      options.backups = schedule
      if node == plan.witness { options.configuration.role = .witness }
      guard plan.uses(.autopilot) else { return }
      (options.zone, options.isPreferredLeader) = ("zone\(number)", number == 2)
      options.deadVoters = DeadVoterPolicy(after: .seconds(5))
    }
  }

  /// Loses some or all of what the server has not synced, unless it is down already.
  func cutPower(of number: Int, _ mode: CrashMode? = nil) async throws {
    guard self.running.contains(number) else { return }
    try self.checkExit(of: number)
    self.resume(number)
    try await self.cluster.crash(number, mode ?? self.crashMode())
  }

  func cutPowerOfAll() async throws {
    for number in self.all { try await self.cutPower(of: number) }
  }

  func crashMode() -> CrashMode {
    let seed = self.random.next()
    return self.random.pick([
      .dropUnsynced, .torn(seed: seed), .prefix(seed: seed), .sectors(seed: seed), .keepAll,
    ])
  }

  /// Suspends a process while its clocks go on: its sleeps do not end, and it gets no messages.
  func pause(_ number: Int) {
    guard self.running.contains(number) else { return }
    let address = self.cluster.address(number)
    self.network.withLock { $0.pauses[address] = $0.pauses[address] ?? Promise() }
    self.isolate(number)
  }

  func resume(_ number: Int) {
    self.network.withLock { $0.pauses.removeValue(forKey: self.cluster.address(number)) }?.fulfill(
      ())
  }

  func isolate(_ number: Int) {
    self.cluster.network.isolate(address: self.cluster.address(number))
    self.impaired.insert(number)
  }

  /// Throws if a server has ended by itself, unless the manual says that it does so after its loss.
  func checkExit(of number: Int) throws {
    // The run has cut the power of a halted disk.
    guard let error = self.cluster.failure(of: number), try !self.cluster.disk(number).isHalted,
      !self.isExplained(error, at: number)
    else { return }
    throw FaultRun.Violation("server failed: number \(number): \(error)")
  }

  func isExplained(_ error: any Error, at number: Int) -> Bool {
    var cause = error as? StorageError
    if case NodeFailure.storage(let stored) = error { cause = stored }
    // A database that lacks space would wait for it, but must not block the thread of a virtual clock.
    if cause?.kind == .full, cause?.message.contains("state.sqlite") == true {
      self.withoutSpace.insert(number)
      return 2 * self.withoutSpace.count < self.all.count
    }
    guard let cause, let losses = self.losses[number] else { return false }
    return cause.kind == .io
      ? losses.contains(.access)
      : cause.kind == .corrupted && losses.contains(cause.isOfDatabase ? .database : .files)
  }

  /// Mends network and disks, and starts the servers that are down; a wrong clock stays.
  func endFaults() async throws {
    self.cluster.network.heal()
    self.cluster.hangDisk(of: nil)
    self.network.withLock { $0.isLossy = false }
    (self.impaired, self.cutLinks) = ([], [])
    defer { self.withoutSpace = [] }
    for number in self.all {
      self.resume(number)
      try FullDisks.free(self.root(of: number))
      try self.cluster.disk(number).capacity = nil
      // As a service manager does.
      if self.cluster.failure(of: number) != nil { try await self.cutPower(of: number) }
      if await self.needsLongerList(number) { try await self.cutPower(of: number) }
    }
    // A corrupt server waits for the others within its start.
    let (corrupt, running) = (
      self.all.filter { self.losses[$0]?.contains(.files) == true }, self.running
    )
    for number in self.all.filter({ !corrupt.contains($0) }) + corrupt
    where !running.contains(number) {
      try await self.startUnlessCorrupt(number)
    }
  }

  /// Whether a server lacks a file, and waits for the operator since it knows no peer to be rebuilt from.
  private func needsLongerList(_ number: Int) async -> Bool {
    guard self.listingNoOthers.contains(number), self.losses[number]?.contains(.files) == true
    else { return false }
    return (try? await self.cluster[number].readiness.description)?.contains("was removed") == true
  }

  /// A corrupt server may fail to start, since it keeps its data while the others are no majority.
  func startUnlessCorrupt(_ number: Int) async throws {
    self.startErrors[number] = nil
    do { try await self.start(number) } catch {
      self.startErrors[number] = "\(error)"
      guard try self.isExplained(error, at: number) || self.cluster.disk(number).isHalted else {
        throw FaultRun.Violation("server failed: the start of number \(number): \(error)")
      }
    }
  }

  // MARK: Disks

  /// The real directory of a server, which has its databases.
  func root(of number: Int) throws -> String { "\(try self.cluster.directory)/\(number)" }

  /// The real directory of the scheduled backups that all servers share, or else their bucket.
  var archiveDirectory: String { get throws { "\(try self.cluster.directory)/archive" } }

  private func ownBackups(of number: Int) throws -> String {
    "\(try self.cluster.directory)/backups-\(number)"
  }

  private func backupSchedule(of number: Int) throws -> BackupSchedule? {
    guard self.plan.uses(.archive) else { return nil }
    let archive: String = try self.archiveDirectory
    // The check for gaps comes at the end, and needs all files.
    let count: Int = self.plan.uses(.keptLog) && !self.plan.uses(.uploads) ? 1000 : 3
    var schedule = BackupSchedule(
      in: archive, every: .seconds(20), keeping: count, logEvery: .seconds(1))
    guard self.plan.uses(.uploads) else { return schedule }
    schedule.directory = try self.ownBackups(of: number)
    try SystemFileSystem().createDirectory(schedule.directory)
    schedule.upload = BackupUpload { [bucket] in try await bucket.put($0, into: archive) }
    return schedule
  }

  /// The directory of a server on its simulated disk; for a host, that of its registry and of its groups.
  func directories(of number: Int) throws -> [String] {
    let root = try self.root(of: number)
    return self.plan.uses(.hosts) ? ["\(root)/directory", "\(root)/groups"] : ["/data"]
  }

  /// The corrupt data that a server has moved aside.
  func setAsidePaths(of number: Int) throws -> [String] {
    let disk = try self.cluster.disk(number)
    return try self.directories(of: number).flatMap {
      DataDirectory(path: $0, files: disk).setAsidePaths
    }
  }

  static func markerPaths(of number: Int, in cluster: TestCluster<Server>) throws -> [String] {
    let path = "\(try cluster.directory)/\(number)/APPLYING"
    return [path, path + "-GROUPS"]
  }

  /// The paths of the real files of a server.
  func files(of number: Int) throws -> [String] {
    func files(at path: String) -> [String] {
      (try? SystemFileSystem().names(in: path))?.flatMap { files(at: "\(path)/\($0)") } ?? [path]
    }
    return files(at: try self.root(of: number))
  }

  func erase(_ number: Int) throws {
    try self.cluster.erase(number)
    try SystemFileSystem().removeAll(self.ownBackups(of: number))
    self.losses[number] = nil
    self.recovering.insert(number)
  }

  func image(of number: Int) throws -> Image {
    let root = try self.root(of: number)
    return try Image(
      disk: self.cluster.disk(number).copy(),
      files: self.files(of: number).reduce(into: [:]) {
        $0[String($1.dropFirst(root.count))] = try? SystemFileSystem().readFile(at: $1)
      }, losses: self.losses[number])
  }

  func install(_ image: Image, at number: Int) throws {
    try self.erase(number)
    self.cluster.install(image.disk, at: number)
    self.losses[number] = image.losses
    for (name, bytes) in image.files {
      let path = "\(try self.cluster.directory)/\(number)\(name)"
      try SystemFileSystem().createDirectory(FilePath.parent(of: path))
      try SystemFileSystem().replaceFile(at: path, with: bytes)
    }
  }
}
