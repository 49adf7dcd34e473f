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
    /// The version of the machine that further writes need.
    var version = 1
    var isWriting = false
    /// The last acknowledged write with a key.
    var keyed: (entry: JournalEntry, number: Int)?
  }

  let group: String
  let history = Guarded(FaultRun.emptyHistory)
  let state: Guarded<State>
  private let plan: FaultRun
  /// An idle group must have the time to become quiescent.
  private var isIdle: Bool { self.group == "idle" }

  init(_ plan: FaultRun, group: String, seed: UInt64) {
    (self.plan, self.group, self.state) = (plan, group, Guarded(State(random: .init(seed: seed))))
    if !plan.uses(.effects) { self.history.withLock { $0.lastOptionalEffect = .max } }
  }

  private func draw<Value: Sendable>(_ body: (inout SeededGenerator) -> Value) -> Value {
    self.state.withLock { body(&$0.random) }
  }

  private func fail(_ text: String) { self.history.withLock { $0.errors.append(text) } }

  private var choosesClient: Bool { self.plan.uses(.clients) && self.draw { $0.happens(oneIn: 2) } }

  // MARK: Requests

  /// Begins writes and reads at random times while the state says so, and waits for their ends.
  func run(_ access: Access) async {
    await withDiscardingTaskGroup { group in
      while self.state.withLock({ $0.isWriting }), !Task.isCancelled {
        group.addTask { await self.request(access) }
        await access.clock.sleep(for: self.draw { $0.time(upTo: self.isIdle ? 8000 : 1000) })
      }
    }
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

  func nextEntry() -> JournalEntry {
    self.state.withLock { state in
      state.writeCount += 1
      var entry = JournalEntry(
        kind: self.plan.uses(.timers) && state.random.happens(oneIn: 2) ? .set : .cancel,
        write: state.writeCount, timer: state.random.draw(1...20),
        delay: state.random.draw(0...4000))
      entry.version = state.version
      entry.isUnsteady = self.plan.uses(.changedBuilds) && state.random.happens(oneIn: 3)
      return entry
    }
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
      if case .acknowledged(let first) = former, first != number {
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
    } catch let error as ClusterError where Self.mayPass(error) {
      guard former ?? .rejected == .rejected else { return nil }
      self.history.withLock {
        $0.writes[entry.write] = error.mayHaveTakenEffect ? .inDoubt : .rejected
      }
    } catch {
      self.fail("false error: write \(entry.write): \(error)")
    }
    return nil
  }

  private static func mayPass(_ error: ClusterError) -> Bool {
    error.isTransient || error.kind == .misdirected
  }

  /// A journal only grows, so a read is linearizable if it has all that was seen before it began.
  private func read(_ access: Access) async {
    let seen = self.history.withLock { $0.highestSeen }
    do {
      let entries =
        self.choosesClient
        ? try await Machine.entries(seen...Int.max, by: access.client, .linearizable)
        : try await Machine.entries(seen...Int.max, at: access.replica())
      guard let last = entries.last else {
        return self.fail("not linearizable: a read lacks #\(seen)")
      }
      self.history.withLock {
        $0.reads.formUnion(entries)
        $0.highestSeen = max($0.highestSeen, last.number)
      }
    } catch let error as ClusterError where Self.mayPass(error) {
    } catch {
      if !Task.isCancelled { self.fail("false error: a read: \(error)") }
    }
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
      } catch let error as ClusterError where Self.mayPass(error) {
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
      try? await server.performEffects(timeout: .seconds(2)) { entry, id in
        guard entry.number > 0 else { return }
        if self.plan.uses(.hangingHandlers), self.draw({ $0.happens(oneIn: 30) }) {
          let clock = server.node.clock
          await Task(executorPreference: clock.taskExecutor) {
            await clock.sleep(for: .seconds(200))
          }.value
          throw CancellationError()
        }
        await server.node.clock.sleep(for: self.draw { $0.time(upTo: 200) })
        if self.draw({ $0.happens(oneIn: 30) }) { throw CancellationError() }
        self.history.withLock { $0.effects.append("\(id) \(entry)") }
      }
    }
    _ = await Promise<Void>().value()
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
      for _ in 0..<3 { await write(after: .seconds(2)) }
      Task(executorPreference: clock.taskExecutor) { await write(after: .seconds(3)) }
    }
  }
}
