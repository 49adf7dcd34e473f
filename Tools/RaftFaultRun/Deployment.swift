import RaftConcurrency
import RaftFiles
import RaftService
import RaftTesting

/// The course of a ``FaultRun``: it forms the cluster, takes the steps under load, and checks the end.
final class Deployment<Server: DeployedServer> {
  typealias Load = Workload<Server.Machine>
  typealias Violation = FaultRun.Violation

  /// A backup, and for each journal what was acknowledged before it began.
  struct Backup: Sendable {
    let path: String
    let before: [(seen: Int, keyed: (entry: JournalEntry, number: Int)?)]
    /// How many effects had been received at its end; it must have all others as pending.
    var effectCounts: [Int] = []
  }

  let plan: FaultRun
  let machines: Machines<Server>
  let loads: [Load]
  /// The version of the machine in the program that is installed.
  let version: Guarded<Int>
  let backup = Guarded<Backup?>(nil)
  let audit: ArchiveAudit
  /// Gets the jobs of the group of ``Episode/tenant``.
  let tenantReceiver: JobReceiver
  let report: @Sendable (String) -> Void
  var images: [Int: Machines<Server>.Image] = [:]
  /// That of server 1 before the cluster has grown.
  var foundersImage: Machines<Server>.Image?
  /// For each server, those of the replicas on its disks that were replaced.
  var lostIncarnations: [Int: [Incarnation]] = [:]
  var lastNumber: Int
  /// The operator's commands that run beside the faults.
  var commands: [Task<Void, any Error>] = []
  private(set) var accesses: [Load.Access] = []
  var requests: [Task<Void, any Error>] = []
  private(set) var subscribers: [Task<Void, any Error>] = []

  var cluster: TestCluster<Server> { self.machines.cluster }

  private init(
    _ plan: FaultRun, _ machines: Machines<Server>, _ loads: [Load], _ version: Guarded<Int>,
    _ audit: ArchiveAudit, tenantReceiver: JobReceiver, report: @escaping @Sendable (String) -> Void
  ) {
    (self.plan, self.machines, self.loads, self.version) = (plan, machines, loads, version)
    (self.audit, self.report, self.lastNumber) = (audit, report, plan.serverCount)
    self.tenantReceiver = tenantReceiver
  }

  static func run(
    _ plan: FaultRun, _ showsLogs: Bool, _ output: @escaping @Sendable (String) -> Void
  )
    async throws
  {
    let loads = zip(Server.groups, 1...).map { Load(plan, group: $0, seed: plan.seed << 8 + $1) }
    let (version, audit) = (Guarded(1), ArchiveAudit())
    let tenantReceiver = JobReceiver(seed: plan.seed)
    @Sendable func configure(_ configuration: inout Configuration) {
      configuration.machineVersionMax = version.withLock { $0 }
      (configuration.snapshotAfter, configuration.entriesKept) = (plan.snapshotAfter, 10)
      configuration.purgeBatch = 1
      if !plan.uses(.keptLog) { configuration.entriesKeptForPeers = 10 }
      if plan.uses(.largeOperations) { configuration.writeBytesMax = 64 << 10 }
    }
    try await Server.stage(
      peers: plan.serverCount, configure: configure,
      alongside: { group, server in
        // A drill has no receiver of its effects, and a witness no machine.
        let number = Int(server.member.address.dropLast(2).drop { !$0.isNumber }) ?? 0
        guard number < Machines<Server>.firstCopy, number != plan.witness else { return }
        if group == Self.tenant { return try await tenantReceiver.serve(server) }
        await withDiscardingTaskGroup { tasks in
          if plan.uses(.archive) { tasks.addTask { await audit.observe(server) } }
          await loads.first { $0.group == group }?.work(at: server)
        }
      },
      body: { cluster in
        @Sendable func report(_ text: String) {
          output("\(cluster.clock.now().nanoseconds / 1_000_000) ms: \(text)")
        }
        let logger = NodeLogger { record in
          // A replica keeps only its first mistake, which may be an expected one.
          if ["command is incomplete", "command was undone"].contains(record.message) {
            loads[0].fail("mistake: \(record)")
          }
          guard showsLogs else { return }
          report("  \(record.message)" + record.fields.map { " \($0)=\($1)" }.sorted().joined())
        }
        let machines = Machines(cluster, plan, logger: logger, configure: configure)
        try await Deployment(
          plan, machines, loads, version, audit, tenantReceiver: tenantReceiver, report: report
        ).run()
      })
  }

  private func run() async throws {
    // The time must also move while the operator waits for a call, and nothing else does.
    let time = self.cluster.task { [cluster] in
      while !Task.isCancelled {
        await cluster.clock.sleep(for: .seconds(1))
        for id in cluster.ids { try FullDisks.availableBytes(in: "\(cluster.directory)/\(id)") }
      }
    }
    defer {
      for task in self.requests + self.subscribers + self.commands + [time] { task.cancel() }
      self.cluster.hangDisk(of: nil)
      for number in self.machines.all { self.machines.resume(number) }
      for case let root? in self.machines.builds.keys.map({ try? self.machines.root(of: $0) }) {
        Build.install(nil, in: root)
      }
    }
    self.machines.build.onFault = self.loads[0].fail
    if self.plan.uses(.changedBuilds) {
      self.cluster.allowMistakes { $0.contains("than at the leader, whose record is used") }
    }
    try SystemFileSystem().createDirectory(self.machines.archiveDirectory)
    if self.plan.uses(.growth) { try await self.found() }
    try await self.form()
    for (load, access) in zip(self.loads, self.accesses) {
      try await (self.cluster[1] as? RaftHost<Server.Machine>)?.createGroup(load.group)
      try await self.requireWrite(load, access)
      load.state.withLock { $0.isWriting = true }
      self.requests.append(self.cluster.task { await load.run(access) })
      for number in 0..<(self.plan.uses(.subscribers) ? 3 : 0) {
        self.subscribers.append(self.cluster.task { await load.subscribe(as: number, access) })
      }
    }
    for (index, step) in self.plan.steps.enumerated() {
      try await self.runEpisodes(afterSteps: index)
      var random = SeededGenerator(seed: self.plan.seed << 8 &+ UInt64(16 + index))
      if step.needsHealth { try await self.awaitHealth() }
      await self.beginRequests(for: random.time(upTo: 40))
      if self.plan.uses(.archive), random.happens(oneIn: 4) {
        try await self.withoutArchive { try await self.take(step, &random) }
      } else {
        try await self.take(step, &random)
      }
      await self.beginRequests(for: random.time(upTo: random.pick([100, 3000, 8000])))
      if random.happens(oneIn: 2) || self.plan.checksEachStep {
        try await self.requireAvailability()
      }
      if self.plan.uses(.archive) { try await self.restoreRandomPoints(&random) }
      for number in self.machines.running { try self.machines.checkExit(of: number) }
      if let error = self.loads.compactMap({ $0.history.withLock { $0.errors.first } }).first {
        throw Violation(error)
      }
      guard random.happens(oneIn: 2) else { continue }
      self.report("the faults end")
      try await self.machines.endFaults()
    }
    try await self.runEpisodes(afterSteps: self.plan.steps.count)
    try await self.awaitHealth()
    try await self.requireLockAndBackup()
    try await self.requireService()
    for load in self.loads { load.state.withLock { $0.isWriting = false } }
    for task in self.requests { try await self.cluster.wait(for: task) }
    if self.plan.uses(.clients) {
      self.report("the queries of bursts have ended: \(self.loads[0].probeSummary)")
    }
    let journals = try await self.finalJournals()
    if self.plan.uses(.archive) { try await self.requireArchive() }
    if let backup = self.backup.withLock({ $0 }) { try await self.restore(backup, of: journals) }
  }

  /// Begins with one or two voters, keeps an image of the first, and grows to three.
  private func found() async throws {
    let founders = Array(1...Int(self.plan.seed % 2) + 1)
    self.report("the servers \(founders) begin")
    for number in founders { try await self.machines.start(number, peers: founders) }
    for load in self.loads {
      try await (self.cluster[1] as? RaftHost<Server.Machine>)?.createGroup(load.group)
      let replica = try await self.cluster[1].replica(of: load.group)
      try await load.requireWrite(load.plainEntry()) {
        try await replica.write($0, within: .seconds(30))
      }
    }
    try await self.cluster.stop(1)
    self.foundersImage = try self.machines.image(of: 1)
    try await self.machines.start(1, peers: founders)
    for number in founders.count + 1...3 {
      try await self.machines.start(number, peers: Array(1...self.plan.serverCount))
    }
    for load in self.loads {
      guard let host = try self.cluster[1] as? RaftHost<Server.Machine> else { break }
      try await self.wait { host.servers.count == 3 ? nil : "not healthy: the hosts do not join" }
      try await host.moveGroup(load.group, to: [1, 2, 3])
    }
  }

  func form() async throws {
    let first = Array(1...self.plan.serverCount)
    for number in first where !self.machines.running.contains(number) {
      try await self.machines.start(number, peers: first)
    }
    try await self.awaitHealth()
    self.accesses = self.loads.map { load in
      Load.Access(clock: self.cluster.clock, client: self.machines.client(of: load.group)) {
        [cluster, network = self.machines.network, witness = self.plan.witness] in
        let pauses = network.withLock { $0.pauses }
        let numbers = Machines<Server>.originals(in: cluster.running).filter {
          $0 != witness && pauses[cluster.address($0)] == nil
        }
        guard !numbers.isEmpty else { throw ClusterError(.unavailable, "all servers are down") }
        return try await cluster[load.state.withLock { $0.random.pick(numbers) }].replica(
          of: load.group)
      }
    }
  }

  /// Lets time pass after some requests have begun, so that faults meet them.
  func beginRequests(for time: Duration) async {
    let (load, access) = (self.loads[0], self.accesses[0])
    self.requests.append(self.cluster.task { await load.request(access) })
    let odds: Int = self.plan.burstsAtEachStep ? 1 : 3
    self.requests.append(self.cluster.task { await load.request(access, burstingOneIn: odds) })
    await self.cluster.clock.sleep(for: time)
  }

  // MARK: Checks

  /// Waits until there is no obstacle, and throws the last one after the limit.
  func wait(within limit: Duration = .seconds(90), while obstacle: () async throws -> String?)
    async throws
  {
    let deadline = self.cluster.clock.deadline(in: limit)
    var backoff = Backoff(from: .milliseconds(100), upTo: .seconds(1))
    while let obstacle = try await obstacle() {
      guard await deadline.pause(for: backoff.next()) else { throw Violation(obstacle) }
    }
  }

  /// Ends the faults; the cluster must then get back all its redundancy by itself.
  func awaitHealth() async throws {
    self.report("waiting for health")
    try await self.machines.endFaults()
    for task in exchange(&self.commands, with: []) { try await self.cluster.wait(for: task) }
    try await self.wait {
      try await self.machines.endFaults()
      for id in self.cluster.ids {
        guard let server = try? self.cluster[id] else {
          let error: String? = self.machines.startErrors[Int(id.rawValue)]
          return "not healthy: server \(id) does not start: \(error ?? "it has stopped by itself")"
        }
        guard let problem = await self.problem(of: server) else { continue }
        // The newest server may know why it is no voter.
        let last = try? await self.cluster[self.cluster.ids.max() ?? id].readiness
        return
          "not healthy: server \(id): \(problem); the newest server: \(last?.description ?? "down")"
      }
      return nil
    }
    self.machines.recovering = []
    await self.noteRoom()
    try self.deleteSetAsideData()
  }

  private func problem(of server: Server) async -> String? {
    if case let readiness = await server.readiness, !readiness.passes { return "\(readiness)" }
    let voters = server.metrics.committedMembership.membership?.configurations ?? []
    guard voters == [self.cluster.ids] else { return "the voters are \(voters)" }
    if let problem = await server.groupProblem { return problem }
    guard await Set(self.lostIncarnations.values.joined()).isDisjoint(with: server.incarnations())
    else {
      return "a replica votes in the name of one that was lost"
    }
    do {
      let result = try await server.canStop(server.metrics.id, within: .seconds(2))
      return result.passes ? nil : "\(result)"
    } catch {
      return "\(error)"
    }
  }

  /// Faults may have prevented both so far.
  private func requireLockAndBackup() async throws {
    try await self.requireJob(self.loads[0], self.accesses[0])
    guard self.plan.steps.contains(.backup), self.backup.withLock({ $0 == nil }) else { return }
    try self.backUp(at: self.machines.all[0], named: "last-backup")
    try await self.awaitHealth()
    if self.backup.withLock({ $0 == nil }) { throw Violation("not healthy: a backup fails") }
  }

  /// Makes the calls that may fail under faults; on a healthy cluster they must succeed.
  private func requireService() async throws {
    let (load, ids) = (self.loads[0], Array(self.cluster.ids.suffix(3)))
    let server = try self.cluster[ids[0]]
    if self.plan.steps.contains(.transfer) {
      try await (server as? RaftHost<Server.Machine>)?.moveGroup(load.group, to: ids)
      try await self.awaitHealth()
      try await self.require("a transfer") { try await $0.transferLeadership() }
    }
    let entry = load.plainEntry()
    try await self.require("a write and a read at a server") { replica in
      guard
        let number = await load.write(
          entry, by: { try await replica.write($0, key: "\(entry.write)") }),
        try await !Server.Machine.entries(number...number, at: replica).isEmpty
      else { throw Violation("its entry is missing") }
    }
  }

  /// Repeats a call at random servers, since a host may have no replica.
  private func require(_ name: String, _ call: (RaftServer<Server.Machine>) async throws -> Void)
    async throws
  {
    try await self.wait {
      do { try await call(self.accesses[0].replica()) } catch {
        return "not healthy: \(name) fails: \(error)"
      }
      return nil
    }
  }

  private func requireWrite(_ load: Load, _ access: Load.Access) async throws {
    do {
      try await load.requireWrite(load.plainEntry()) { try await access.client.write($0) }
    } catch {
      throw Violation("not healthy: \(error)")
    }
  }

  func journal(by access: Load.Access) async throws -> [JournalEntry] {
    try await Server.Machine.entries(1...Int.max, by: access.client, .linearizable)
  }

  /// Waits until no timer, effect or event is outstanding, and compares with what the application saw.
  func finalJournals() async throws -> [[JournalEntry]] {
    self.report("checking the journals")
    var journals = self.loads.map { _ in [JournalEntry]() }
    for (index, load) in self.loads.enumerated() {
      if load.hasJobs { try await self.checkJobs(load, by: self.accesses[index].client) }
      try await self.requireWrite(load, self.accesses[index])
      try await self.wait {
        // Before the journal, which then has all that the history has seen.
        let history = load.history.withLock { $0 }
        journals[index] = try await self.journal(by: self.accesses[index])
        return history.violations(in: journals[index]).first
      }
    }
    return journals
  }

  /// The recurring timer must still run, and each job must end.
  private func checkJobs(_ load: Load, by client: RaftClient<Server.Machine>) async throws {
    try await client.write(Server.Machine.command(JobRecord(kind: .start)))
    let count = try await Server.Machine.records(by: client).count
    try await self.wait(within: .seconds(10)) {
      try await Server.Machine.records(by: client).dropFirst(count).contains { $0.kind == .run }
        ? nil : "timer lost: the recurring one does not run"
    }
    try await client.write(Server.Machine.command(JobRecord(kind: .stop)))
    var records: [JobRecord] = []
    try await self.wait(within: .seconds(180)) {
      records = try await Server.Machine.records(by: client)
      return load.receiver.history.withLock { $0 }.violation(in: records)
    }
    self.report("the jobs have ended: \(records.summary)")
  }
}
