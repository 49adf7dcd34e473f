import RaftCommandLine
import RaftConcurrency
import RaftServing

/// The ageing of one cluster: its rounds, its comparison with a young twin, and a restart of all processes.
final class Trial: Sendable {
  /// The twin's first rounds, which include the costs of its start and are not measured.
  private static let twinWarmUp = 10

  let cluster: ProcessCluster
  let twin: ProcessCluster
  private let options: RunOptions
  private let timeline: Timeline
  private let state: Guarded<[Elder: TrialRecord]>

  init(_ cluster: ProcessCluster, twin: ProcessCluster, _ options: RunOptions, _ timeline: Timeline)
  {
    self.cluster = cluster
    self.twin = twin
    self.options = options
    self.timeline = timeline
    let records = Elder.allCases.map { ($0, TrialRecord(kind: cluster.kind, elder: $0)) }
    self.state = Guarded(Dictionary(uniqueKeysWithValues: records))
  }

  /// What was measured so far.
  var records: [TrialRecord] {
    self.state.withLock { records in Elder.allCases.compactMap { records[$0] } }
  }

  /// Performs all rounds, each no earlier than its share of the time allows.
  func age() async throws {
    let rounds = self.options.rounds
    let clock = ContinuousClock()
    try await self.explainingFailure(of: self.cluster, "at its start") {
      try await self.cluster.start()
    }
    var schedule = RoundSchedule(rounds: rounds, over: self.options.duration, from: clock.now)
    var earlyBackups: Set<String> = []
    for round in 1...rounds {
      try await self.explainingFailure(of: self.cluster, "in round \(round)") {
        try await self.performRound(round, until: schedule.endOfRound(beginningAt: clock.now))
      }
      if round == rounds / 2 { earlyBackups = try self.cluster.backupNames() }
      if round.isMultiple(of: rounds / 10) {
        for record in self.records { self.timeline.report(record.progress(of: rounds)) }
      }
    }
    try await self.explainingFailure(of: self.cluster, "after its last round") {
      try await self.cluster.checkReplicas(after: rounds)
      guard try !self.cluster.backupNames().isSubset(of: earlyBackups) else {
        throw Failure(.failed, "no backup was taken in the second half of the run")
      }
      try await self.cluster.checkRecurringTimer()
    }
  }

  private func performRound(_ round: Int, until end: ContinuousClock.Instant) async throws {
    let before: [Duration] = Elder.allCases.map(self.cluster.processorTime)
    let disruption = Disruption.planned(for: round, of: self.options.rounds)
    try await self.cluster.performRound(with: disruption)
    if case .restart = disruption { try await self.cluster.checkReplicas(after: round) }
    try await ContinuousClock().sleep(until: end)
    for (elder, start) in zip(Elder.allCases, before) {
      let levels = try await self.cluster.measure(elder)
      let time: Duration = self.cluster.processorTime(of: elder) - start
      let effectCount = try await self.cluster.effectCount(of: elder)
      self.state.withLock { records in
        records[elder]?.samples.append(Sample(levels: levels, processorTime: time))
        records[elder]?.effectCount = effectCount
      }
    }
  }

  /// Starts the twin, and lets both clusters perform the same rounds at the same time.
  func compare() async throws {
    try await self.explainingFailure(of: self.twin, "at its start") { try await self.twin.start() }
    for round in 1...(Self.twinWarmUp + self.options.comparedRounds) {
      let before: [(old: Duration, young: Duration)] = Elder.allCases.map(self.processorTimes)
      try await withThrowingDiscardingTaskGroup { group in
        for cluster in [self.cluster, self.twin].shuffled() {
          group.addTask {
            try await self.explainingFailure(of: cluster, "in round \(round) of the comparison") {
              try await cluster.performRound()
              for elder in Elder.allCases { _ = try await cluster.measure(elder) }
            }
          }
        }
      }
      guard round > Self.twinWarmUp else { continue }
      for (elder, start) in zip(Elder.allCases, before) {
        let end = self.processorTimes(of: elder)
        self.state.withLock {
          $0[elder]?.comparison.add(old: end.old - start.old, young: end.young - start.young)
        }
      }
    }
  }

  private func processorTimes(of elder: Elder) -> (old: Duration, young: Duration) {
    (self.cluster.processorTime(of: elder), self.twin.processorTime(of: elder))
  }

  /// Checks that the old processes stop cleanly, and that new ones find all their data.
  func restart() async throws {
    try await self.explainingFailure(of: self.cluster, "at the restart of all processes") {
      try await self.cluster.restart()
      try await self.cluster.checkReplicas(
        after: self.options.rounds + Self.twinWarmUp + self.options.comparedRounds)
      try await self.cluster.checkRecurringTimer()
    }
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
