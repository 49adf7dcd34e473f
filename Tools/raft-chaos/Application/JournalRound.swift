import RaftCommandLine
import RaftConcurrency
import RaftFaultRun
import RaftService
import RaftServing

/// Runs an application with timers, effects and events under random faults, through `RaftClient`s.
struct JournalRound<Machine: JournalMachine>: Sendable {
  let round: Round
  let history = Guarded(JournalHistory())

  private var cluster: ChaosCluster { self.round.cluster }

  /// Runs the round; see ``Round/run()``.
  func run() async throws(Failure) -> Tally {
    let round = self.round
    try await round.begin()
    let writers = (0..<10).map { writer in Task { await self.work { try await self.write(writer) } }
    }
    let subscribers = (0..<3).map { id in Task { await self.work { try await self.subscribe(id) } }
    }
    defer { for client in writers + subscribers { client.cancel() } }
    var findings = try await Round.findings { () throws(Failure) in
      // So that the first fault meets timers, and no round passes without any.
      try await self.cluster.wait(for: "the first writes") {
        self.history.withLock { $0.acknowledgedCount } >= 100
      }
    }
    if findings.isEmpty { findings = try await round.injectFaults() }
    if findings.isEmpty { findings = await round.check.recover() }
    for writer in writers { writer.cancel() }
    for writer in writers { await writer.value }
    if findings.isEmpty { findings = await self.compare() }
    if findings.isEmpty { findings = await round.checkDatabases() }
    for subscriber in subscribers { subscriber.cancel() }
    for subscriber in subscribers { await subscriber.value }
    var tally = round.end(with: findings)
    let history = self.history.withLock { $0 }
    _ = Output.write("\(history)\n", toFile: round.directory + "/history")
    tally.acknowledged = history.acknowledgedCount
    return tally
  }

  // MARK: Clients

  private func connect(to server: ChaosServer? = nil) throws -> RaftClient<Machine> {
    try RaftClient((server.map { [$0] } ?? self.cluster.servers).map { "\($0.location.raft)" })
  }

  private func work(_ body: () async throws -> Void) async {
    do { try await body() } catch {
      if !Task.isCancelled {
        self.history.withLock { $0.errors.append("a client failed: \(error)") }
      }
    }
  }

  /// Sets, replaces and cancels timers; a limit that is often short leaves writes in doubt.
  private func write(_ writer: Int) async throws {
    var random = SeededGenerator(seed: self.round.seed << 8 + UInt64(writer))
    let (client, reader) = try (self.connect(), self.connect())
    for write in stride(from: writer, to: .max, by: 10) {
      let entry = JournalEntry(
        kind: Int.random(in: 0..<4, using: &random) == 0 ? .cancel : .set, write: write,
        timer: .random(in: 0..<100, using: &random), delay: .random(in: 0...2000, using: &random))
      let limit = Duration.milliseconds(Bool.random(using: &random) ? 300 : 10_000)
      var outcome: JournalHistory.Outcome
      do {
        outcome = .acknowledged(
          number: try await Machine.number(in: client.write(Machine.command(entry), within: limit)))
      } catch let error as ClusterError where error.isTransient {
        outcome = error.mayHaveTakenEffect ? .inDoubt : .rejected
      }
      self.history.withLock { $0.writes[write] = outcome }
      if writer == 0, case .acknowledged(let number) = outcome,
        let found = try? await Machine.entries(number...number, by: reader, .linearizable),
        found.map(\.write) != [write]
      {
        throw Failure(.failed, "a query after write \(write) shows \(found) as #\(number)")
      }
      try await ContinuousClock().sleep(for: .milliseconds(.random(in: 0...80, using: &random)))
    }
  }

  /// Subscriber 0 keeps its sequence, 1 often resumes with a new client, and 2 also falls behind.
  private func subscribe(_ id: Int) async throws {
    var position = EventPosition.start
    self.history.withLock { $0.subscribe(id, after: .start) }
    while !Task.isCancelled {
      let client = try self.connect()
      do {
        for try await (event, next) in client.events(after: position) {
          position = next
          self.history.withLock { $0.receive(event, at: id) }
          if id > 0, event.number % 50 == 0 { break }
        }
      } catch {
        guard error.kind == .eventsLost else { throw error }
        position = try await client.eventPosition(within: ChaosCluster.stepTimeout)
        self.history.withLock { $0.subscribe(id, after: position) }
      }
      await client.close()
      if id == 2, Int.random(in: 0..<8) == 0 { try await ContinuousClock().sleep(for: .seconds(5)) }
    }
  }

  // MARK: The end

  /// Waits until no timer, effect or event is outstanding, and returns what is wrong then.
  private func compare() async -> [String] {
    var (findings, journal, history) = ([String](), [JournalEntry](), JournalHistory())
    let start = ContinuousClock.now
    try? await self.cluster.wait(for: "timers, effects and events") {
      try? await ContinuousClock().sleep(for: .milliseconds(500))
      // Before the journal, which then has all that these have seen.
      history = self.history.withLock { $0 }
      history.effects = self.cluster.everyone.flatMap {
        String(decoding: FileContent.bytes(of: $0.effects) ?? [], as: UTF8.self)
          .split(separator: "\n")
      }
      do {
        journal = try await Machine.entries(1...Int.max, by: self.connect(), .linearizable)
        findings = history.violations(in: journal)
        for server in self.cluster.servers where findings.isEmpty {
          let own = try await Machine.entries(1...Int.max, by: self.connect(to: server), .local)
          if own != journal { findings.append("server \(server.id) has another journal") }
        }
      } catch {
        findings = ["the journal cannot be read: \(error)"]
      }
      return findings.isEmpty
    }
    self.round.timeline.report("the journal is checked after \(start.duration(to: .now).forPeople)")
    let (applied, subscriptions) = (Set(journal.map(\.write)), history.subscribers.values.joined())
    self.round.tally.withLock { tally in
      for (write, outcome) in history.writes {
        switch outcome {
        case .acknowledged: tally.lookups += self.cluster.servers.count
        case .rejected: tally.count("writes rejected without effect")
        case .inDoubt:
          tally.count("writes in doubt, \(applied.contains(write) ? "" : "not ")applied")
        }
      }
      tally.count("timers fired", journal.count { $0.kind == .fire })
      tally.count("effects received", Set(history.effects).count)
      tally.count("effects received again", history.effects.count - Set(history.effects).count)
      tally.count("events received", subscriptions.reduce(0) { $0 + $1.events.count })
      tally.count("losses of events reported", subscriptions.count - history.subscribers.count)
    }
    return findings
  }
}
