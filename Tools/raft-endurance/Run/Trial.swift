import RaftCommandLine
import RaftConcurrency
import RaftServing

/// The ageing of one cluster: its rounds, and then its comparison with a young twin.
final class Trial: Sendable {
  /// The rounds that fill the twin's caches before it is measured.
  private static let twinWarmUp = 10
  /// The rounds in which both clusters are measured.
  private static let comparedRounds = 40

  let cluster: ProcessCluster
  let twin: ProcessCluster
  private let options: RunOptions
  private let timeline: Timeline
  private let state: Guarded<TrialRecord>

  init(_ cluster: ProcessCluster, twin: ProcessCluster, _ options: RunOptions, _ timeline: Timeline)
  {
    self.cluster = cluster
    self.twin = twin
    self.options = options
    self.timeline = timeline
    self.state = Guarded(TrialRecord(kind: cluster.kind))
  }

  /// What was measured so far.
  var record: TrialRecord { self.state.withLock { $0 } }

  /// Performs all rounds, each no earlier than its share of the time allows.
  func age() async throws {
    let rounds = self.options.rounds
    let clock = ContinuousClock()
    try await self.explainingFailure(of: self.cluster, "at its start") {
      try await self.cluster.start()
    }
    let start = clock.now
    var earlyBackups: Set<String> = []
    for round in 1...rounds {
      try await self.explainingFailure(of: self.cluster, "in round \(round)") {
        try await self.performRound(round, until: start + self.options.duration * round / rounds)
      }
      if round == rounds / 2 { earlyBackups = try self.cluster.backupNames() }
      if round.isMultiple(of: rounds / 10) {
        self.timeline.report(self.record.progress(of: rounds))
      }
    }
    try await self.explainingFailure(of: self.cluster, "after its last round") {
      try await self.cluster.checkReplicas(after: rounds)
      guard try !self.cluster.backupNames().isSubset(of: earlyBackups) else {
        throw Failure(.failed, "no backup was taken in the second half of the run")
      }
    }
  }

  private func performRound(_ round: Int, until end: ContinuousClock.Instant) async throws {
    let before = self.cluster.processorTime
    let disruption = Disruption.planned(for: round, of: self.options.rounds)
    try await self.cluster.performRound(with: disruption)
    if case .restart = disruption { try await self.cluster.checkReplicas(after: round) }
    try await ContinuousClock().sleep(until: end)
    let levels = try await self.cluster.measure()
    let sample = Sample(levels: levels, processorTime: self.cluster.processorTime - before)
    let effectCount = try await self.cluster.effectCount()
    self.state.withLock { record in
      record.samples.append(sample)
      record.effectCount = effectCount
    }
  }

  /// Starts the twin, and lets both clusters perform the same rounds at the same time.
  func compare() async throws {
    try await self.explainingFailure(of: self.twin, "at its start") { try await self.twin.start() }
    var comparison = CostComparison()
    for round in 1...(Self.twinWarmUp + Self.comparedRounds) {
      let oldBefore = self.cluster.processorTime
      let youngBefore = self.twin.processorTime
      try await withThrowingDiscardingTaskGroup { group in
        for cluster in [self.cluster, self.twin].shuffled() {
          group.addTask {
            try await self.explainingFailure(of: cluster, "in round \(round) of the comparison") {
              try await cluster.performRound()
              _ = try await cluster.measure()
            }
          }
        }
      }
      guard round > Self.twinWarmUp else { continue }
      comparison.add(
        old: self.cluster.processorTime - oldBefore, young: self.twin.processorTime - youngBefore)
    }
    self.state.withLock { [comparison] in $0.comparison = comparison }
  }

  /// Runs a step, and then checks the processes.
  ///
  /// If one has crashed, the failure names that instead of the errors that followed from it.
  private func explainingFailure(
    of cluster: ProcessCluster, _ time: String, _ step: () async throws -> Void
  ) async throws {
    do {
      try await step()
      try cluster.checkProcesses()
    } catch {
      try Task.checkCancellation()
      // The connections of a process close before its end is known.
      try? await cluster.servers.wait(for: "an exit", within: .seconds(3)) { false }
      let exits = cluster.servers.all.flatMap(\.failures)
      let reason = exits.isEmpty ? "\(error)" : exits.joined(separator: "; ")
      throw Failure(Failure(error).code, "\(cluster.name), \(time): \(reason)")
    }
  }
}
