import RaftConcurrency
import RaftService

/// The application of one journal: its writers, readers, subscribers, lock and receiver of effects.
final class Workload<Machine: JournalMachine>: Sendable {
  /// The ways to the journal.
  struct Access: Sendable {
    let clock: any NodeClock
    let client: RaftClient<Machine>
    /// The replica on any running server.
    let replica: @Sendable () async throws -> RaftServer<Machine>
  }

  struct State {
    var random: SeededGenerator
    var writeCount = 0
    var jobCount = 0
    /// The last two jobs of the ordinary load, which it may cancel.
    var recentJobs: [Job] = []
    /// The version of the machine that further writes need.
    var version = 1
    var isWriting = false
    /// The last acknowledged write with a key.
    var keyed: (entry: JournalEntry, number: Int)?
    var mayMeetFullDisk = false
    /// The cluster's time can follow a slow clock for a while, and then jump ahead.
    var mayMeetTimeJump = false
    /// The addresses of the servers whose jobs run under the lock and are not cancelled, by their tokens.
    var holders: [UInt64: String] = [:]
    /// How many queries of bursts have had an outcome.
    var probeCounts: [Probe.Form: Int] = [:]
  }

  let group: String
  let history = Guarded(FaultRun.emptyHistory)
  let receiver: JobReceiver
  let state: Guarded<State>
  let plan: FaultRun
  /// An idle group must have the time to become quiescent.
  private var isIdle: Bool { self.group == "idle" }

  init(_ plan: FaultRun, group: String, seed: UInt64) {
    (self.plan, self.group, self.state) = (plan, group, Guarded(State(random: .init(seed: seed))))
    self.receiver = JobReceiver(seed: ~seed)
    if !plan.uses(.effects) { self.history.withLock { $0.lastOptionalEffect = .max } }
  }

  func draw<Value: Sendable>(_ body: (inout SeededGenerator) -> Value) -> Value {
    self.state.withLock { body(&$0.random) }
  }

  func fail(_ text: String) { self.history.withLock { $0.errors.append(text) } }

  private var choosesClient: Bool { self.plan.uses(.clients) && self.draw { $0.happens(oneIn: 2) } }

  // MARK: Requests

  /// Begins writes and reads at random times while the state says so, and waits for their ends.
  func run(_ access: Access) async {
    await withDiscardingTaskGroup { group in
      while self.state.withLock({ $0.isWriting }), !Task.isCancelled {
        group.addTask { await self.request(access, burstingOneIn: 24) }
        if self.hasJobs { group.addTask { await self.requestJob(access) } }
        await access.clock.sleep(for: self.draw { $0.time(upTo: self.isIdle ? 8000 : 1000) })
      }
    }
  }

  /// The effects of the journal's entries are then beside others with queues, policies and completions.
  var hasJobs: Bool { self.plan.uses(.effects) && !self.isIdle }

  func nextJobNumber() -> Int {
    self.state.withLock { state in
      state.jobCount += 1
      return state.jobCount
    }
  }

  /// Asks for a job, cancels a recent one, or sets the recurring timer again; the records show what took effect.
  private func requestJob(_ access: Access) async {
    let number: Int = self.nextJobNumber()
    let spellings: [Job.Spelling] = Job.Spelling.allCases
    let orderedSpelling: Job.Spelling = spellings[Int(self.plan.seed / 6 % UInt64(spellings.count))]
    let record = self.state.withLock { state -> JobRecord? in
      switch state.random.draw(0...9) {
      case 0...1:
        guard !state.recentJobs.isEmpty else { return nil }
        var job: Job = state.random.pick(state.recentJobs)
        job.stage = state.random.draw(1...job.stageCount)
        let keepsCompletion: Bool = !state.random.happens(oneIn: 3)
        return JobRecord(kind: keepsCompletion ? .cancelKeepingCompletion : .cancel, job: job)
      case 2: return JobRecord(kind: state.random.happens(oneIn: 8) ? .stop : .start)
      case 3...4:
        let job = Job(number: number, orderedSpelling: orderedSpelling, &state.random)
        state.recentJobs = state.recentJobs.suffix(1) + [job]
        return JobRecord(kind: state.random.happens(oneIn: 3) ? .plan : .ask, job: job)
      default: return nil
      }
    }
    guard let record else { return }
    _ = try? await access.replica().write(Machine.command(record), within: .seconds(5))
  }

  /// Asks for a chain of jobs that outlasts a backup, so that a restored cluster applies its completions again.
  func requestChain(_ access: Access) async {
    guard self.hasJobs else { return }
    let job = Job(number: self.nextJobNumber(), receiver: .slow, stageCount: 3)
    _ = try? await access.replica().write(
      Machine.command(JobRecord(kind: .ask, job: job)), within: .milliseconds(300))
  }

  /// Writes, and then reads, perhaps at another server.
  func request(_ access: Access) async {
    let entry = self.nextEntry()
    let key = self.plan.uses(.keys) && self.draw({ $0.happens(oneIn: 2) }) ? "\(entry.write)" : nil
    for _ in 0..<(key == nil ? 1 : 2) {
      let limit = Duration.milliseconds(self.draw { $0.pick([30, 500, 5000, 5000]) })
      let number = await self.write(entry) { command in
        self.choosesClient
          ? try await access.client.write(command, key: key, within: limit)
          : try await access.replica().write(command, key: key, within: limit)
      }
      if key != nil, let number { self.state.withLock { $0.keyed = (entry, number) } }
    }
    await self.read(access)
  }

  /// An entry for a check, which cancels a timer of its own, and whose effect succeeds at once.
  func plainEntry() -> JournalEntry {
    self.state.withLock { state in
      state.writeCount += 1
      var entry = JournalEntry(kind: .cancel, write: state.writeCount, timer: -state.writeCount)
      entry.version = state.version
      return entry
    }
  }

  /// The same, as large as the run's largest.
  func largeEntry() -> JournalEntry {
    var entry = self.plainEntry()
    if self.plan.uses(.largeOperations) { entry.padding = Self.padding(of: entry) }
    return entry
  }

  private static func padding(of entry: JournalEntry) -> String {
    String(repeating: "\(entry.write % 10)", count: 40_000)
  }

  func nextEntry() -> JournalEntry {
    var entry = self.plainEntry()
    return self.draw { random in
      func draws(_ feature: FaultRun.Feature, oneIn count: Int) -> Bool {
        self.plan.uses(feature) && random.happens(oneIn: count)
      }
      if draws(.timers, oneIn: 2) { entry.kind = .set }
      if draws(.changedBuilds, oneIn: 3) { entry.isUnsteady = true }
      if draws(.rejections, oneIn: 8) { entry.isRejected = true }
      if draws(.failingTimers, oneIn: 8) { entry.outage = 1500 }
      if draws(.largeOperations, oneIn: 3) { entry.padding = Self.padding(of: entry) }
      (entry.timer, entry.repeats) = (random.draw(1...20), random.pick([0, 0, 3]))
      // The loss of a timer would not show if a later write replaced it.
      if entry.outage > 0 { entry.timer = 20 + entry.write }
      entry.delay = entry.repeats > 0 ? random.draw(1...1000) : random.draw(0...4000)
      return entry
    }
  }

  /// Makes one attempt, which must succeed; returns the entry's number.
  @discardableResult
  func requireWrite(
    _ entry: JournalEntry, by send: (Machine.Command) async throws -> Machine.Response
  )
    async throws -> Int
  {
    var reason = ""
    let number = await self.write(entry) { command in
      do { return try await send(command) } catch {
        reason = "\(error)"
        throw error
      }
    }
    guard let number else { throw FaultRun.Violation("a write fails: \(reason)") }
    return number
  }

  /// Makes one attempt and records its outcome; returns the entry's number if it is acknowledged.
  @discardableResult
  func write(_ entry: JournalEntry, by send: (Machine.Command) async throws -> Machine.Response)
    async -> Int?
  {
    let (seen, former) = self.history.withLock {
      (
        $0.highestSeen,
        $0.writes.updateValue($0.writes[entry.write] ?? .inDoubt, forKey: entry.write)
      )
    }
    do {
      let number = try Machine.number(in: await send(Machine.command(entry)))
      if entry.isRejected == true {
        self.fail("error lost: write \(entry.write) has thrown, but is #\(number)")
      } else if case .acknowledged(let first) = former, first != number {
        self.fail("key ignored: write \(entry.write) is both #\(first) and #\(number)")
      } else if former ?? .rejected == .rejected, number <= seen {
        self.fail("not linearizable: write \(entry.write) is #\(number), but began after #\(seen)")
      }
      self.history.withLock {
        ($0.writes[entry.write], $0.highestSeen) = (
          .acknowledged(number: number), max($0.highestSeen, number)
        )
      }
      return number
    } catch is Rejection where entry.isRejected == true {
      self.history.withLock { $0.writes[entry.write] = .rejected }
    } catch let error as ClusterError where self.mayFail(entry, with: error) {
      guard former ?? .rejected == .rejected else { return nil }
      self.history.withLock {
        $0.writes[entry.write] =
          error.mayHaveTakenEffect && entry.isRejected != true ? .inDoubt : .rejected
      }
    } catch {
      self.fail("false error: write \(entry.write): \(error)")
    }
    return nil
  }

  /// Whether faults can cause the error; `Deployment.requireAvailability()` allows none.
  private func mayPass(_ error: ClusterError) -> Bool {
    error.kind == .unavailable || error.kind == .misdirected && self.plan.uses(.hosts)
  }

  private func mayFail(_ entry: JournalEntry, with error: ClusterError) -> Bool {
    switch error.kind {
    case .outcomeUnknown: true
    case .lockLost: entry.token > 0
    case .storageFull: self.state.withLock { $0.mayMeetFullDisk }
    default: self.mayPass(error)
    }
  }

  /// A journal only grows, so a read is linearizable if it has all that was seen before it began.
  private func read(_ access: Access) async {
    let (seen, isOfClient) = (self.history.withLock { $0.highestSeen }, self.choosesClient)
    let start = access.clock.now()
    do {
      let entries =
        isOfClient
        ? try await Machine.entries(seen...Int.max, by: access.client, .linearizable)
        : try await Machine.entries(seen...Int.max, at: access.replica())
      guard let last = entries.last else {
        return self.fail("not linearizable: a read lacks #\(seen)")
      }
      self.history.withLock {
        $0.reads.formUnion(entries)
        $0.highestSeen = max($0.highestSeen, last.number)
      }
    } catch {
      self.check(readError: error, isOfClient: isOfClient, after: access.clock.now() - start)
    }
  }

  /// Fails unless faults can make a read end with this error after this time.
  func check(readError error: any Error, isOfClient: Bool, after time: Duration) {
    guard !Task.isCancelled else { return }
    guard let error = error as? ClusterError, self.mayPass(error) else {
      return self.fail("false error: a read: \(error)")
    }
    // A client goes on to other servers for ten seconds.
    if isOfClient, time < .seconds(9) { self.fail("query given up: \(error)") }
  }

  /// Follows the events until the task is cancelled; it changes its server only after an error.
  ///
  /// - Parameter subscriber: Number 1 sometimes falls behind.
  func subscribe(as subscriber: Int, _ access: Access) async {
    var position: EventPosition? = .start
    self.history.withLock { $0.subscribe(subscriber, after: .start) }
    while !Task.isCancelled {
      do {
        let start = if let position { position } else { try await access.replica().eventPosition() }
        if position == nil { self.history.withLock { $0.subscribe(subscriber, after: start) } }
        position = start
        let events =
          self.choosesClient
          ? access.client.events(after: start) : try await access.replica().events(after: start)
        for try await (event, next) in events {
          position = next
          self.history.withLock { $0.receive(event, at: subscriber) }
          if subscriber == 1, event.number == 20 { await access.clock.sleep(for: .seconds(25)) }
        }
      } catch let error as ClusterError where error.kind == .eventsLost {
        position = nil
      } catch let error as ClusterError where self.mayPass(error) {
        await access.clock.sleep(for: .milliseconds(300))
      } catch {
        return self.fail("false error: subscriber \(subscriber): \(error)")
      }
    }
  }

  // MARK: Beside each replica

  func work(at server: RaftServer<Machine>) async {
    async let _: Void = self.holdLock(at: server)
    if self.plan.uses(.effects) {
      try? await server.performEffects(returning: Receipt.self, timeout: JobReceiver.timeout) {
        entry, id, attempt in
        if let job = entry.job {
          return try await self.receiver.receive(
            job, as: id, attempt: attempt, on: server.node.clock)
        }
        guard entry.number > 0 else { return nil }
        let mayFail = entry.timer > 0
        if mayFail, self.plan.uses(.hangingHandlers), self.draw({ $0.happens(oneIn: 30) }) {
          let clock = server.node.clock
          await Task(executorPreference: clock.taskExecutor) {
            await clock.sleep(for: .seconds(200))
          }.value
          throw CancellationError()
        }
        await server.node.clock.sleep(for: self.draw { $0.time(upTo: 200) })
        if mayFail, self.draw({ $0.happens(oneIn: 30) }) { throw CancellationError() }
        self.history.withLock { $0.effects.append("\(id) \(entry)") }
        return nil
      }
    }
    _ = await Promise<Void>().value()
  }

  /// The job of a suspended process can outlast its lease.
  func notePause(at address: String) {
    self.state.withLock { $0.holders = $0.holders.filter { $1 != address } }
  }

  private func beginJob(_ token: UInt64, at address: String) {
    let other = self.state.withLock { state in
      defer { state.holders[token] = address }
      return state.mayMeetTimeJump ? nil : state.holders.values.first
    }
    if let other { self.fail("jobs overlap: \(address) begins while \(other) is not cancelled") }
  }

  /// A holder goes on for a write after its cancellation, as a process does that was suspended.
  private func holdLock(at server: RaftServer<Machine>) async {
    guard self.plan.uses(.locks), !self.isIdle else { return }
    let clock = server.node.clock
    try? await server.runOnOneServer("job", lease: .seconds(5)) { lock in
      @Sendable func write(after pause: Duration) async {
        await clock.sleep(for: pause)
        guard self.state.withLock({ $0.isWriting }) else { return }
        var entry = self.nextEntry()
        entry.token = Int64(lock.token)
        await self.write(entry) { try await lock.write($0, within: .seconds(2)) }
      }
      self.beginJob(lock.token, at: server.member.address)
      await withTaskCancellationHandler {
        for _ in 0..<3 { await write(after: .seconds(2)) }
      } onCancel: {
        self.state.withLock { $0.holders[lock.token] = nil }
      }
      self.state.withLock { $0.holders[lock.token] = nil }
      Task(executorPreference: clock.taskExecutor) { await write(after: .seconds(3)) }
      // A transient error passes the job to the next server.
      throw ClusterError(.unavailable, "the turn of this server is over")
    }
  }
}
