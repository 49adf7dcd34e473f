import RaftCommandLine
import RaftConcurrency
import RaftFaultRun
import RaftFiles
import RaftJSON
import RaftPlatform
import RaftService
import RaftServing

/// Gives one or all servers of a new cluster a ``DiskFault``, and then acts only as a service manager.
struct BlockTrial: Sendable {
  /// What happens to the servers before their files are changed.
  private enum Timing: CaseIterable { case running, stop, kill, powerCut }

  /// The effect that counts the trials which needed `raftctl recover`.
  static let recovered = "clusters that needed raftctl recover"
  /// More than the time for which a server waits for a missing file, and then for a majority.
  private static let healingLimit: Duration = .seconds(75)

  let cluster: ChaosCluster
  let subject: any BlockSubject
  let seed: UInt64
  let faultyCount: Int
  let timeline: Timeline
  /// How many writes were acknowledged.
  private let count = Guarded(0)
  private let errors = Guarded<[String]>([])

  init(
    _ cluster: ChaosCluster, _ subject: any BlockSubject, seed: UInt64, faultyCount: Int,
    _ timeline: Timeline
  ) {
    (self.cluster, self.subject, self.seed) = (cluster, subject, seed)
    (self.faultyCount, self.timeline) = (faultyCount, timeline)
  }

  func run() async throws(Failure) -> Tally {
    var (random, tally) = (SeededGenerator(seed: self.seed), Tally())
    try await self.cluster.found(3)
    try await self.cluster.wait(for: "the groups") {
      self.cluster.launch.groups == nil
        ? true : await self.cluster.client.request("/create", .null) != nil
    }
    try await self.write(.random(in: 100...350, using: &random))
    let former = self.files()
    try await self.write(.random(in: 20...150, using: &random))
    var findings = try await self.injectFaults(formerly: former, &random, &tally)
    if findings.isEmpty {
      findings = try await Round.findings { () throws(Failure) in try await self.awaitHealth() }
    }
    if !findings.isEmpty, self.faultyCount > 1, self.errors.withLock({ $0.isEmpty }) {
      self.timeline.report("the cluster waits for an operator")
      tally.count(Self.recovered)
      findings = try await Round.findings { () throws(Failure) in
        try await ClusterRecovery(cluster: self.cluster, timeline: self.timeline).run()
        try await self.awaitHealth()
      }
    }
    for line in self.cluster.servers.flatMap(\.process.logLines) {
      for event in ["repaired", "corrupt database moved aside", "corrupt data moved aside"]
      where line.contains(" \(event) ") {
        tally.count(event)
      }
    }
    (tally.rounds, tally.acknowledged) = (1, self.count.withLock { $0 })
    tally.lookups = 3 * tally.acknowledged
    tally.findings = (self.errors.withLock { $0.prefix(3) } + findings).map {
      Tally.Finding(seed: self.seed, what: $0)
    }
    return tally
  }

  private func files() -> DiskFault.Files {
    self.cluster.servers.reduce(into: [:]) {
      $0.merge(DiskFault.files(in: $1.data, of: SystemFileSystem())) { first, _ in first }
    }
  }

  private func write(_ count: Int) async throws(Failure) {
    for _ in 0..<count { try await self.cluster.wait(for: "a write") { await self.writeNext() } }
  }

  private func writeNext() async -> Bool {
    guard await self.subject.write(self.count.withLock { $0 }) else { return false }
    self.count.withLock { $0 += 1 }
    return true
  }

  /// Returns what has gone wrong if the servers keep running.
  private func injectFaults(
    formerly former: DiskFault.Files, _ random: inout SeededGenerator, _ tally: inout Tally
  ) async throws(Failure) -> [String] {
    let timing = Timing.allCases.randomElement(using: &random) ?? .kill
    // Otherwise the last write could be on one server only that has no fault.
    try await self.awaitHealth(writing: 0)
    for server in self.cluster.servers where timing != .running {
      if timing == .stop { try await server.process.stop() } else { await server.process.kill() }
      if timing == .powerCut { _ = try server.cutPower(&random) }
    }
    var places: Set<String> = []
    var pending = self.cluster.servers.shuffled(using: &random).suffix(self.faultyCount)
    while let server = pending.last {
      let files = DiskFault.files(in: server.data, of: SystemFileSystem())
      guard
        let fault = DiskFault(of: DiskFault.Kind.allCases, among: files, formerly: former, &random),
        places.insert("\(fault.path.dropFirst(server.data.count)) \(fault.block)").inserted,
        await self.apply(fault, at: server)
      else { continue }
      pending.removeLast()
      self.timeline.report("\(timing), \(fault)")
      tally.count("faults: \(fault.kind)")
    }
    guard timing == .running else { return [] }
    let findings = try await Round.findings { () throws(Failure) in try await self.awaitHealth() }
    // What the running servers have not read, their next start does.
    if findings.isEmpty { await self.cluster.killAll() }
    return findings
  }

  /// Returns `false` if the server has removed the file meanwhile.
  private func apply(_ fault: DiskFault, at server: ChaosServer) async -> Bool {
    var status = stat()
    guard stat(fault.path, &status) == 0 else { return false }
    if fault.kind == .readError {
      server.control[.badBlock] = Int64(status.st_ino) << 20 + Int64(fault.block)
    }
    guard fault.kind == .otherProgram, fault.path.hasSuffix(".sqlite") else {
      return (try? fault.apply(to: SystemFileSystem())) != nil
    }
    let launch = self.cluster.launch
    let table = launch.isApplication ? "journal" : launch.groups == nil ? "kv" : "registers"
    return await ClusterRecovery.output(of: "sqlite3", [fault.path, "DELETE FROM \(table)"]) != nil
  }

  /// Restarts servers that have ended, until all vote, read all data, and take further writes.
  private func awaitHealth(writing more: Int = 70)
    async throws(Failure)
  {
    let goal = self.count.withLock { $0 } + more
    try await self.cluster.wait(for: "all servers to work", within: Self.healingLimit) {
      var isHealthy = true
      for server in self.cluster.servers {
        await self.supervise(server)
        guard await self.cluster.isVoter(server),
          let errors = await self.subject.errors(after: self.count.withLock { $0 }, at: server)
        else {
          isHealthy = false
          continue
        }
        self.errors.withLock { $0 += errors.map { "wrong data at server \(server.id): \($0)" } }
      }
      guard self.errors.withLock({ $0.isEmpty }) else { return true }
      guard isHealthy, self.count.withLock({ $0 }) < goal else { return isHealthy }
      while self.count.withLock({ $0 }) < goal, await self.writeNext() {}
      return false
    }
  }

  /// A start may wait for the other servers, so nothing waits for it.
  private func supervise(_ server: ChaosServer) async {
    guard !server.isRunning else { return }
    try? await ContinuousClock().sleep(for: .milliseconds(200))
    try? await self.cluster.start(server, waiting: false)
  }
}
