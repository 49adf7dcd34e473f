import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftMemoryStore
import RaftPlatform
import RaftService

/// One server on the real clock, for an ``Episode`` that the cluster of a run cannot have.
///
/// On a virtual clock, work takes no time and handlers get no threads of their own. This server has both. It has no
/// peers, so that a slow computer cannot cost it its leadership, and its checks count events and measure no time.
struct SoloServer<Machine: JournalMachine>: Sendable {
  private typealias Violation = FaultRun.Violation

  /// Ends only a wait for something that never happens.
  private static var limit: Duration { .seconds(60) }

  private let server: RaftServer<Machine>
  private let receiver: JobReceiver

  /// Starts a server, runs the episode, and throws the first broken promise.
  static func run(_ episode: Episode, of plan: FaultRun, logger: NodeLogger) async throws {
    let parent: String = getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
    let directory: String = FilePath.joining(parent, "raft-solo-\(UInt64.random(in: 0 ... .max))")
    try SystemFileSystem().createDirectory(directory)
    defer { try? SystemFileSystem().removeAll(directory) }
    let network = InProcessNetwork()
    var options = ServerOptions(address: "solo:1")
    options.peers = [options.address]
    options.logger = logger
    options.makeTransport = { network.makeTransport() }
    // The backlog then takes a hundred short effects in queues.
    if episode == .flood { options.effectCountMax = 4 }
    if episode == .burst { (options.keyLifetime, options.keyRetention) = (.seconds(2), .zero) }
    let store = FileStoreConfiguration(segmentAllocation: .asWritten, reserveSize: 0)
    let start = try await ServerStart(
      1, in: "/data", on: SimulatedFileSystem(journal: .nothing), store, options)
    let machine: Machine = NodeLogger.ofTest.withValue(logger) { Machine.make(in: directory) }
    let solo = try await Self(
      server: Self.open(machine, start), receiver: JobReceiver(seed: plan.seed))
    try await solo.server.run {
      try await solo.server.waitUntilReady(within: Self.limit)
      var random: SeededGenerator = plan.generator(for: episode)
      switch episode {
      case .slowTimers: try await solo.passSlowTimers(&random)
      case .blockedHandlers: try await solo.blockHandlers(&random)
      case .flood: try await solo.floodQueue(&random)
      case .burst:
        try await solo.retryBehindBurst()
        try await solo.overload(&random)
        try await solo.overloadWithReads()
      case .handover, .outcomes, .tenant, .carelessness, .pause, .lateRetries:
        preconditionFailure("\(episode) needs a cluster")
      }
    }
  }

  /// Chooses the initializer that an application with this machine would get.
  private static func open(_ machine: Machine, _ start: ServerStart) async throws -> RaftServer<
    Machine
  > {
    func synchronous(_ machine: some SynchronousStateMachine) async throws -> Any {
      try await RaftServer(machine, start)
    }
    if let machine = machine as? any SynchronousStateMachine,
      let server = try await synchronous(machine) as? RaftServer<Machine>
    {
      return server
    }
    return try await RaftServer(machine, start)
  }

  // MARK: Episodes

  /// A write must pass timers that take time and are due together, and these must keep their order.
  ///
  /// Only a few timers should run during the write. The check allows as many as block for two seconds, since the
  /// writer may wait for a processor meanwhile. Each of them needs one as well.
  private func passSlowTimers(_ random: inout SeededGenerator) async throws {
    let milliseconds: Int = random.pick([30, 60, 100])
    let countMax: Int = 2000 / milliseconds
    let timerCount: Int = 2 * countMax + random.draw(20...60)
    let work = SlowWork(taking: .milliseconds(milliseconds), slowCount: 2 * countMax)
    defer { work.end() }
    // Its own response may wait behind the timers too.
    async let burst: Void = self.write([
      JobRecord(kind: .burst, job: Job(number: timerCount), work: work.id)
    ])
    try await self.wait { work.count > 0 ? nil : "timer lost: none of a burst fires" }
    let before: Int = work.count
    try await self.write([JobRecord(kind: .work, work: work.id)])
    let count: Int = work.count - before
    work.end()
    try await burst
    guard count <= countMax else {
      throw Violation("writes held up: one has waited for \(count) timers of \(milliseconds) ms")
    }
    try await self.wait {
      let numbers: [Int] = try await self.records().filter { $0.kind == .work }.map(\.job.number)
      return numbers.filter { $0 > 0 } == Array(1...timerCount)
        ? nil : "timers out of order: a burst of \(timerCount) has fired as \(numbers)"
    }
  }

  /// Each attempt that counts must have had a call, although its handler had to wait for a thread.
  private func blockHandlers(_ random: inout SeededGenerator) async throws {
    // The handlers of one replica get at most 64 threads.
    let jobs: [Job] = (1...random.draw(70...90)).map {
      Job(number: $0, receiver: .blocking, attemptsMax: 1)
    }
    try await self.write(jobs.map { JobRecord(kind: .ask, job: $0) })
    // The leader then has them all, and begins their attempts together.
    _ = try await self.server.pendingEffects(within: Self.limit)
    let timeout: Duration = .milliseconds(random.draw(20...100))
    async let _: Void = self.receiver.serve(self.server, concurrency: jobs.count, timeout: timeout)
    defer { self.receiver.unblock() }
    // A handler that has a thread exceeds its timeout only after the others have waited as long.
    try await self.waitForEnds(1)
    self.receiver.unblock()
    try await self.waitForEnds(jobs.count)
    let records: [JobRecord] = try await self.records()
    // A handler may be on its way to the receiver when its time is over.
    try await self.wait {
      let uncalled: [Job] = jobs.filter { self.receiver.events(.called, of: $0).isEmpty }
      return uncalled.first.map {
        "attempt without a call: \(uncalled.count) jobs, such as \($0) with \(records.outcomes(of: $0))"
      }
    }
    if let violation = self.receiver.history.withLock({ $0.violation(in: records) }) {
      throw Violation(violation)
    }
  }

  /// A queue with a capacity must not fill the backlog, by count or by bytes, and must keep to that capacity.
  private func floodQueue(_ random: inout SeededGenerator) async throws {
    let capacity: Int = random.pick([3, 1000, 1000])
    let isLarge: Bool = random.happens(oneIn: 2)
    let queue = Job.Queue(
      label: "dead", spelling: random.pick(Job.Spelling.allCases), capacity: capacity)
    async let _: Void = self.receiver.serve(self.server, timeout: Self.limit)
    // A full backlog admits writes until the server performs effects.
    try await self.requireSuccess(of: Job(number: -1, receiver: .instant))
    var askedCount: Int = 0
    var pendingCount: Int = 0
    // Each round asks for about a tenth of the backlog.
    for _ in 0..<12 {
      let jobs: [Job] = (1...(isLarge ? 1 : 10)).map {
        Job(
          number: askedCount + $0, receiver: .limited, queue: queue, pause: 3_600_000,
          paddingCount: isLarge ? 9 << 10 : 0)
      }
      askedCount += jobs.count
      try await self.write(jobs.map { JobRecord(kind: .ask, job: $0) })
      // The leader gives up those that exceed the queue's share, which is about half of the backlog.
      try await self.wait {
        let pending = try await self.server.pendingEffects(limit: 1000, within: Self.limit)
        pendingCount = pending.count { !$0.hasEnded }
        return pendingCount <= 7 * jobs.count
          ? nil : "backlog filled: one queue keeps \(pendingCount) of \(askedCount) effects"
      }
    }
    guard capacity == 3 ? pendingCount == capacity : 3..<askedCount ~= pendingCount else {
      throw Violation(
        "wrong capacity: a queue for \(capacity) has taken \(pendingCount) of \(askedCount) effects"
      )
    }
    try await self.requireSuccess(
      of: Job(number: -2, receiver: .instant, queue: Job.Queue(label: "healthy", capacity: 1000)))
    try await self.waitForEnds(2 + askedCount - pendingCount)
    for record in try await self.records() where record.job.queue == queue {
      guard let outcome = record.outcome else { continue }
      guard outcome.hasFoundQueueFull, outcome.status == .givenUp, outcome.attemptCount == 0,
        self.receiver.events(.called, of: record.job).isEmpty
      else { throw Violation("false outcome: \(record.job) did not fit, and has \(outcome)") }
    }
  }

  /// A retry that waits behind a burst until its key has expired must not be applied again.
  ///
  /// Keys last for 2 s here. The first attempt and the retry time out behind one slow write, and a burst of 3 s lies
  /// between them. On a slow computer the attempts may come in another order, which is no violation.
  private func retryBehindBurst() async throws {
    let slow = SlowWork(taking: .milliseconds(800), slowCount: 1)
    let burst = SlowWork(taking: .milliseconds(300), slowCount: 10)
    defer { for work in [slow, burst] { work.end() } }
    let transfer = JobRecord(kind: .work, job: Job(number: -1))
    func attempt() async -> Bool {
      let command: Machine.Command = Machine.command(transfer)
      return (try? await self.server.write(command, key: "k", within: .milliseconds(100))) != nil
    }
    async let blocking: Void = self.write([JobRecord(kind: .work, work: slow.id)])
    try await self.wait { slow.count > 0 ? nil : "write lost: a slow one never begins" }
    let deadline = self.server.node.clock.deadline(in: .milliseconds(500))
    var hasSucceeded: Bool = await attempt()
    try await withThrowingDiscardingTaskGroup { group in
      for _ in 0..<10 {
        group.addTask { try await self.write([JobRecord(kind: .work, work: burst.id)]) }
        _ = await deadline.pause(for: .milliseconds(10))
      }
      // As a client does, the caller retries only for half of the key's lifetime.
      if !hasSucceeded, !deadline.isOver { hasSucceeded = await attempt() }
    }
    try await blocking
    try await self.write([JobRecord(kind: .work)])
    let count: Int = try await self.records().count { $0.job == transfer.job }
    guard count == 1 || count == 0 && !hasSucceeded else {
      throw Violation("write doubled: one with a key has taken effect \(count) times in a burst")
    }
  }

  /// Writes that arrive much faster than they are applied must be rejected, and then have no effect.
  private func overload(_ random: inout SeededGenerator) async throws {
    let work = SlowWork(taking: .milliseconds(random.pick([5, 20, 50])), slowCount: .max)
    defer { work.end() }
    let errors = Guarded<[Int: ClusterError]>([:])
    let deadline = self.server.node.clock.deadline(in: Self.limit)
    var count: Int = 0
    await withDiscardingTaskGroup { group in
      while errors.withLock({ $0.values.count { $0.kind == .overloaded } }) < 50,
        await deadline.pause(for: .milliseconds(10))
      {
        for number in count + 1...count + 10 {
          let record = JobRecord(kind: .work, job: Job(number: number), work: work.id)
          group.addTask {
            do throws(ClusterError) {
              _ = try await self.server.write(Machine.command(record), within: .seconds(6))
            } catch {
              errors.withLock { $0[number] = error }
            }
          }
        }
        count += 10
      }
      work.end()
    }
    guard !deadline.isOver else {
      throw Violation("overload unnoticed: of \(count) writes, fewer than 50 are rejected")
    }
    let numbers: [Int] = try await self.records().map(\.job.number).filter { $0 > 0 }
    let applied = Set<Int>(numbers)
    guard applied.count == numbers.count else {
      throw Violation("write doubled: an overload has left \(numbers.sorted())")
    }
    for number in 1...count {
      let error: ClusterError? = errors.withLock { $0[number] }
      guard error?.mayHaveTakenEffect == true || applied.contains(number) == (error == nil) else {
        throw Violation("false response: write \(number) of an overload has got \(error as Any)")
      }
    }
  }

  /// Reads that arrive too fast must be rejected, also while they wait for writes that wait for earlier reads.
  private func overloadWithReads() async throws {
    let work = SlowWork(taking: .milliseconds(20), slowCount: .max)
    defer { work.end() }
    let rejectionCount = Guarded(0)
    let deadline = self.server.node.clock.deadline(in: Self.limit)
    await withDiscardingTaskGroup { group in
      while rejectionCount.withLock({ $0 }) < 50, await deadline.pause(for: .milliseconds(100)) {
        group.addTask { try? await self.write([JobRecord(kind: .work)]) }
        for _ in 0..<15 {
          group.addTask {
            do throws(ClusterError) {
              try await self.server.read(.linearizable) { _ in SlowWork.perform(work.id) }
            } catch {
              if error.kind == .overloaded { rejectionCount.withLock { $0 += 1 } }
            }
          }
        }
      }
      work.end()
    }
    guard !deadline.isOver else {
      throw Violation("overload unnoticed: fewer than 50 reads are rejected")
    }
  }

  // MARK: Calls

  private func write(_ records: [JobRecord]) async throws {
    do {
      _ = try await self.server.write(
        contentsOf: records.map { Machine.command($0) }, within: Self.limit)
    } catch {
      throw Violation("\(error.kind == .overloaded ? "backlog filled" : "false error"): \(error)")
    }
  }

  private func records() async throws -> [JobRecord] { try await Machine.records(at: self.server) }

  private func requireSuccess(of job: Job) async throws {
    try await self.write([JobRecord(kind: .ask, job: job)])
    try await self.wait {
      let outcomes: [JobRecord.Outcome] = try await self.records().outcomes(of: job)
      return outcomes.map(\.status) == [.succeeded]
        ? nil : "completion lost: \(job) has \(outcomes)"
    }
  }

  private func waitForEnds(_ count: Int) async throws {
    try await self.wait {
      let endCount: Int = try await self.records().count { $0.kind == .end }
      return endCount >= count ? nil : "completion lost: \(endCount) of \(count) jobs have ended"
    }
  }

  /// Waits until there is no obstacle, and throws the last one after the limit.
  private func wait(while obstacle: () async throws -> String?) async throws {
    let deadline = self.server.node.clock.deadline(in: Self.limit)
    var backoff = Backoff(from: .milliseconds(5), upTo: .milliseconds(100))
    while let obstacle = try await obstacle() {
      guard await deadline.pause(for: backoff.next()) else { throw Violation(obstacle) }
    }
  }
}
