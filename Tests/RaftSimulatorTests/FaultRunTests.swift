import Raft
import RaftConcurrency
import TestPace
import Testing

@testable import RaftFaultRun

@Suite("Real servers and hosts under faults", .serialized)
struct FaultRunTests {
  private typealias Features = [FaultRun.Feature]

  /// Runs these steps on three servers; the seed decides only their details.
  ///
  /// - Returns: What the run has reported.
  @discardableResult
  private static func run(
    _ steps: [FaultStep], with features: Features, checkingEachStep: Bool = false,
    filling: FaultRun.Filling = .oneDisk, episodes: [Episode] = [],
    trapTimer: HazardousTimer.Form? = nil, burstingAtEachStep: Bool = false
  ) async -> String {
    var run = FaultRun(seed: 1)
    (run.serverCount, run.steps, run.features) = (3, steps, features)
    (run.checksEachStep, run.fillings) = (checkingEachStep, [filling])
    run.episodes = episodes
    run.burstsAtEachStep = burstingAtEachStep
    run.trapTimers = [trapTimer]
    let lines = Guarded("\(run)\n")
    do { try await run.run { line in lines.withLock { $0 += line + "\n" } } } catch {
      Issue.record(error, "\(lines.withLock { $0 })")
    }
    return lines.withLock { $0 }
  }

  @Test(
    "Servers and hosts keep their promises, in memory and on SQLite",
    arguments: [(false, false), (true, false), (false, true), (true, true)].sampled(oneIn: 4))
  func promises(hosts: Bool, sqlite: Bool) async {
    let load: Features = [.keys, .locks, .timers, .effects, .subscribers, .clients, .rejections]
    await Self.run(
      [.powerCutInWrite, .pause, .backup],
      with: load + (hosts ? [.hosts] : []) + (sqlite ? [.sqlite, .failingTimers] : []))
  }

  @Test(
    "Concurrent queries of a client are linearizable behind a balancer, in memory and on SQLite",
    arguments: [(true, true), (false, false), (true, false), (false, true)].sampled(oneIn: 2))
  func bursts(hosts: Bool, sqlite: Bool) async {
    let features: Features = [.clients, .latency, .balancer]
    let report: String = await Self.run(
      [.isolation, .pause, .powerCutInWrite],
      with: features + (hosts ? [.hosts] : []) + (sqlite ? [.sqlite] : []), burstingAtEachStep: true
    )
    #expect(
      report.contains("bursts have ended: ") && !report.contains("bursts have ended: 0 plain"))
  }

  @Test(
    "Two servers serve while the third is faulty",
    arguments: TestDepth.cases(
      [FaultStep.isolation, .pause, .fullDisk, .hangingDisk], sample: [.isolation]))
  func availability(step: FaultStep) async {
    let report = await Self.run([step], with: [.effects], checkingEachStep: true)
    #expect(
      [[1, 2], [1, 3], [2, 3]].contains { report.contains("the servers \($0) must serve") })
  }

  @Test(
    "On full disks, servers and hosts restart, read, back up and delete, in memory and on SQLite",
    arguments: [(true, true), (false, false), (true, false), (false, true)].sampled(oneIn: 4))
  func fullDisks(hosts: Bool, sqlite: Bool) async {
    let features: Features = [.timers] + (hosts ? [.hosts] : []) + (sqlite ? [.sqlite] : [])
    for filling in [FaultRun.Filling.byOwnWrites, .byOtherProgram] {
      await Self.run([.fullDisk], with: features, filling: filling)
    }
  }

  #if SQLite
  @Test(
    "New builds migrate under faults, and one that fails for a journal halts its upgrade",
    arguments: [true, false].sampled(oneIn: 2))
  func migrations(hosts: Bool) async {
    let report = await Self.run(
      [.rollingRestart, .powerCutOfAll], with: [.sqlite, .timers] + (hosts ? [.hosts] : []))
    #expect(report.contains("corrects the rows"))
  }
  #endif

  @Test(
    "Points of the archived log have the states that the replicas had there",
    arguments: [(true, true), (false, false), (true, false), (false, true)].sampled(oneIn: 4))
  func archive(hosts: Bool, sqlite: Bool) async {
    let report = await Self.run(
      [.isolation, .backup],
      with: [.archive, .timers, .effects] + (hosts ? [.hosts] : []) + (sqlite ? [.sqlite] : []))
    #expect(report.contains("of them compared") && !report.contains("and 0 of them"))
  }

  @Test(
    "A bucket that fails gets an archive without a gap from separate directories",
    arguments: [(true, true), (false, false)].sampled(oneIn: 2))
  func uploads(hosts: Bool, sqlite: Bool) async {
    let report = await Self.run(
      [.powerCut, .newDisk],
      with: [.archive, .uploads, .keptLog] + (hosts ? [.hosts] : []) + (sqlite ? [.sqlite] : []))
    #expect(report.contains("of them compared") && !report.contains("and 0 of them"))
  }

  @Test("Hosts restore a lost block of each shared log, and outlast the loss of any file")
  func diskFaults() async { await Self.run([.badBlocks, .badFile], with: [.hosts, .timers]) }

  @Test(
    "The manual's procedures work after rebuilds, traps, recoveries and copies",
    arguments: [
      FaultStep.removedFile, .kills, .unsafeRecovery, .oldDiskAlone, .oldDiskInElection,
      .restoredCopy,
      .copiedDisks, .trap,
    ].sampled(oneIn: 8))
  func emergencies(step: FaultStep) async { await Self.run([step], with: [.growth, .timers]) }

  @Test(
    "One skip ends a timer that traps, on servers and hosts, in memory and on SQLite",
    arguments: [(false, false), (true, true), (true, false), (false, true)].sampled(oneIn: 2),
    TestDepth.cases(HazardousTimer.Form.allCases, sample: [.recurring]))
  func trappingTimers(deployment: (hosts: Bool, sqlite: Bool), form: HazardousTimer.Form) async {
    var features: Features = [.timers, .effects]
    if deployment.hosts { features.append(.hosts) }
    #if SQLite
    if deployment.sqlite { features.append(.sqlite) }
    #endif
    await Self.run([.trap], with: features, trapTimer: form)
  }

  @Test(
    "Jobs outlast a handover, end as their completions say, and keep their IDs in a restored group",
    arguments: [true, false].sampled(oneIn: 2))
  func episodes(sqlite: Bool) async {
    let report: String = await Self.run(
      [], with: [.hosts, .effects] + (sqlite ? [.sqlite] : []),
      episodes: [.handover, .outcomes, .tenant, .pause])
    #expect(report.contains("the tenant is restored"))
  }

  @Test("A seed fixes its plan, and fifty seeds take every step, feature and episode")
  func plans() {
    let runs = (1...50).map { FaultRun(seed: $0) }
    #expect(Set(runs.flatMap(\.steps)) == Set(FaultStep.allCases))
    #expect(
      Set(runs.flatMap(\.features) + [.sqlite, .failingTimers]) == Set(FaultRun.Feature.allCases))
    #expect(Set(runs.flatMap(\.episodes)) == Set(Episode.allCases))
    for run in runs {
      let shorter = FaultRun(seed: run.seed, stepCount: 4)
      #expect("\(shorter)" == "\(run)" && run.steps.starts(with: shorter.steps))
    }
  }
}

@Suite("The episode of a careless application", .timeLimit(.minutes(30)))
struct CarelessEpisodeTests {
  @Test(
    "Throws, chance and changed builds leave the history as it is",
    arguments: 1...UInt64(TestDepth.count(12, sample: 2)))
  func history(seed: UInt64) async throws {
    try await CarelessCluster.run(of: FaultRun(seed: seed))
  }

  @Test(
    "A replica does not take the state of a changed build that has yet to check its last digest")
  func uncheckedState() async throws { try await CarelessCluster.run(of: FaultRun(seed: 970_237)) }
}

@Suite("The episode of retries after hours", .timeLimit(.minutes(30)))
struct LateRetryEpisodeTests {
  @Test("No write is applied twice")
  func retries() async throws { try await LateRetryCluster<Journal>.run(of: FaultRun(seed: 1)) }
}

@Suite("The episodes of a fault run on the real clock", .realTime, .timeLimit(.minutes(5)))
struct SoloEpisodeTests {
  @Test(
    "Slow timers, blocked handlers, a dead receiver and a burst hold up nothing else",
    arguments: Episode.allCases.filter(\.isSolo))
  func episodes(episode: Episode) async throws {
    try await SoloServer<Journal>.run(episode, of: FaultRun(seed: 1), logger: NodeLogger { _ in })
  }
}
