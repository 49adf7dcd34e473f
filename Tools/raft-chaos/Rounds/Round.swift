import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftPlatform
import RaftServing
import RaftSimulator

/// Runs one cluster under random faults, and checks it afterwards.
struct Round: Sendable {
  /// How many voters a cluster begins with.
  static let voters = 5
  /// How long the cluster is left in peace before the faults.
  private static let prelude: Duration = .milliseconds(500)

  let cluster: ChaosCluster
  let seed: UInt64
  let kinds: Set<FaultKind>
  let duration: Duration
  let options: ChaosOptions
  let timeline: RaftCommandLine.Timeline
  /// Everything of this round.
  let directory: String
  let tally = Guarded(Tally())
  let history = HistoryLog()
  let ledger = Ledger()

  var check: FinalCheck {
    FinalCheck(
      cluster: self.cluster, history: self.history, ledger: self.ledger, timeline: self.timeline)
  }

  /// Forms the cluster; the preparation is its last work with real syncs.
  func begin(preparing prepare: () async -> Bool = { true }) async throws(Failure) {
    try await self.cluster.found(Self.voters)
    try await self.cluster.wait(for: "the preparation of the cluster") { await prepare() }
    for server in self.cluster.servers { server.disableSyncs() }
  }

  /// Injects the faults, and returns what has gone wrong so far.
  func injectFaults() async throws(Failure) -> [String] {
    let injector = FaultInjector(
      cluster: self.cluster, seed: self.seed, kinds: self.kinds, duration: self.duration,
      tally: self.tally, report: { [timeline = self.timeline] in timeline.report($0) })
    return try await Self.findings { () throws(Failure) in try await injector.run() }
      + Self.unexpectedEvents(self.cluster)
  }

  /// The failure of a step, unless that was interrupted.
  static func findings(of step: () async throws(Failure) -> Void) async throws(Failure) -> [String]
  {
    do { try await step() } catch {
      guard error.code != .interrupted, !Task.isCancelled else { throw error }
      return [error.message]
    }
    return []
  }

  func checkDatabases() async -> [String] {
    self.options.store == .sqlite ? await FinalCheck.databases(of: self.cluster, self.tally) : []
  }

  /// Checks the history, and adds up the round.
  func end(with findings: [String]) -> Tally {
    Self.sum(
      self.tally.withLock { $0 }, self.cluster, self.history, self.ledger,
      findings + self.check.checkLinearizability(), seed: self.seed, in: self.directory)
  }

  /// Runs the round.
  ///
  /// - Returns: What it met, with the violations.
  /// - Throws: ``Failure`` if it could not be run.
  func run() async throws(Failure) -> Tally {
    let (tally, history, ledger, check) = (self.tally, self.history, self.ledger, self.check)
    try await self.begin()
    var load = Workload(
      client: self.cluster.client, history: history, ledger: ledger, seed: self.seed)
    load.readsAreStale = self.options.readsAreStale
    let retryingClients = RetryingClients(
      client: self.cluster.client, ledger: ledger, seed: self.seed,
      forgetsSession: self.options.sessionsAreForgotten)
    let watcher = Watcher(client: self.cluster.client)
    let backups =
      self.options.isSelfHealing
      ? BackupCheck(self.cluster, ledger, tally, in: self.directory) : nil
    let backingUp = Task { await backups?.run(for: self.duration) }
    defer { backingUp.cancel() }
    let loading = Task { [load] in
      await withTaskGroup { group in
        group.addTask { await load.run() }
        group.addTask { await retryingClients.run() }
        group.addTask { await watcher.run() }
      }
    }
    defer { loading.cancel() }
    try? await ContinuousClock().sleep(for: Self.prelude)
    var findings = try await self.injectFaults()
    // A cluster of which something is found already need not become whole.
    if findings.isEmpty { findings += await check.recover() }
    backingUp.cancel()
    await backingUp.value
    if findings.isEmpty { findings += await backups?.complete() ?? [] }
    loading.cancel()
    await loading.value
    if findings.isEmpty { findings += await check.compare(tally) }
    findings += retryingClients.findings
    if findings.isEmpty { findings += await watcher.finish() }
    if findings.isEmpty { findings += await self.checkDatabases() }
    if findings.isEmpty { findings += await backups?.restore() ?? [] }
    for (effect, count) in retryingClients.counts + watcher.counts {
      tally.withLock { $0.count(effect, count) }
    }
    return self.end(with: findings)
  }

  /// Ends and words of servers that no fault explains.
  static func unexpectedEvents(_ cluster: ChaosCluster) -> [String] {
    var findings = cluster.everyone.flatMap(\.process.failures)
    for server in cluster.everyone {
      let flipped = server.flips.map(\.path)
      let unexplained = server.wordsOnCorruption.first { line in
        !flipped.contains { line.contains($0) }
      }
      if let unexplained {
        findings.append(
          "server \(server.id) reports corruption that was not injected: \(unexplained)")
      }
    }
    return findings
  }

  /// Adds up a round, and writes down its history.
  static func sum(
    _ met: Tally, _ cluster: ChaosCluster, _ history: HistoryLog, _ ledger: Ledger,
    _ findings: [String], seed: UInt64, in directory: String
  ) -> Tally {
    _ = Output.write(history.text, toFile: directory + "/history")
    // A checker would accept an empty file from a round that has no registers.
    if history.history.eventCount > 0 {
      _ = Output.write(JepsenHistory(history.history).text, toFile: directory + "/history.edn")
    }
    var tally = met
    tally.rounds = 1
    for operation in history.history.operations {
      switch operation.outcome {
      case .succeeded: tally.succeeded += 1
      case .failed: tally.failed += 1
      case .unknown, .pending: tally.unknown += 1
      }
    }
    tally.acknowledged = ledger.acknowledged.count
    for server in cluster.everyone {
      tally.count("servers rebuilt for damaged data", server.rebuildCount)
      tally.count(
        "snapshots installed", server.process.logLines.count { $0.contains("snapshot installed") })
      tally.count("syncs of servers", Int(server.control[.seenSyncs]))
      tally.count("readings of a clock that is off", Int(server.control[.seenShifted]))
    }
    let late = Self.unexpectedEvents(cluster).filter { !findings.contains($0) }
    tally.findings = (findings + late).map { Tally.Finding(seed: seed, what: $0) }
    return tally
  }
}
