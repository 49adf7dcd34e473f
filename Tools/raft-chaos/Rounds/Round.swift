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

  /// Runs the round.
  ///
  /// - Returns: What it met, with the violations.
  /// - Throws: ``Failure`` if it could not be run.
  func run() async throws(Failure) -> Tally {
    let tally = Guarded(Tally())
    let history = HistoryLog()
    let ledger = Ledger()
    try await self.cluster.found(Self.voters)
    for server in self.cluster.servers { server.disableSyncs() }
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
    try? await ContinuousClock().sleep(for: Self.prelude)
    let injector = FaultInjector(
      cluster: self.cluster, seed: self.seed, kinds: self.kinds, duration: self.duration,
      tally: tally, report: { [timeline = self.timeline] in timeline.report($0) })
    var findings: [String] = []
    do throws(Failure) {
      try await injector.run()
    } catch {
      if error.code == .interrupted || Task.isCancelled {
        loading.cancel()
        throw error
      }
      findings.append(error.message)
    }
    let check = FinalCheck(
      cluster: self.cluster, history: history, ledger: ledger, timeline: self.timeline)
    // A cluster of which something is found already need not become whole.
    findings += Self.unexpectedEvents(self.cluster)
    if findings.isEmpty { findings += await check.recover() }
    backingUp.cancel()
    await backingUp.value
    if findings.isEmpty { findings += await backups?.complete() ?? [] }
    loading.cancel()
    await loading.value
    if findings.isEmpty { findings += await check.compare(tally) }
    findings += retryingClients.findings
    if findings.isEmpty { findings += await watcher.finish() }
    if findings.isEmpty, self.options.store == .sqlite {
      findings += await FinalCheck.databases(of: self.cluster, tally)
    }
    if findings.isEmpty { findings += await backups?.restore() ?? [] }
    for (effect, count) in retryingClients.counts + watcher.counts {
      tally.withLock { $0.count(effect, count) }
    }
    findings += check.checkLinearizability()
    return Self.sum(
      tally.withLock { $0 }, self.cluster, history, ledger, findings, seed: self.seed,
      in: self.directory)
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
