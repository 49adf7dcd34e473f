import Raft
import RaftCoordination
import RaftSessions

/// A client that holds locks and semaphores, changes keys and watches them, over sessions that
/// expire, and whose process stands still or ends now and then.
final class CoordinatingClient: UserMachineClient, @unchecked Sendable {
  /// The locks, and a semaphore.
  static let names = ["lock/a", "lock/b", "semaphore"]
  private static let permits = 2

  private let number: Int
  private let simulation: NodeRun
  private let record: CoordinationRecord
  private let clock: ClientClock
  private let reader: WatchReader
  /// Whether it changes more keys than the servers remember, and seldom reads its watch.
  private let writesMuch: Bool
  private var routes: [ClientRoute]
  private var client: CoordinationClient

  private var world: NodeWorld { self.simulation.world }

  init(_ number: Int, of simulation: NodeRun, _ record: CoordinationRecord) {
    self.number = number
    self.simulation = simulation
    self.record = record
    var random = Random(seed: simulation.world.scenario.seed ^ UInt64(number) << 32)
    self.writesMuch = simulation.world.scenario.seed % 8 == 3 && number.isMultiple(of: 2)
    self.clock = ClientClock(simulation.world, &random)
    let route = ClientRoute(
      of: NodeClient(number: number, simulation: simulation), record, self.clock)
    self.routes = [route]
    self.client = Self.client(over: route, record, self.clock, &random)
    self.reader = WatchReader(
      number.isMultiple(of: 2) ? "" : "shared/", by: self.client, simulation.world, record)
  }

  private static func client(
    over route: ClientRoute, _ record: CoordinationRecord, _ clock: ClientClock,
    _ random: inout Random
  ) -> CoordinationClient {
    let session = ClientSession<Coordination>(
      lifetime: .milliseconds(random.pick([500, 3000, 60_000])), clock: clock, seed: random.next()
    ) { id, command throws(WriteError) in
      try await route.write(command, to: id)
    }
    return CoordinationClient(askingEvery: .milliseconds(30), clock: clock) {
      command, limit throws(SessionError) in
      do throws(SessionError) {
        let response = try await session.write(command, within: limit)
        record.once.recordOutcome(.responded(response), of: command)
        return response
      } catch {
        if case .outcomeUnknown = error {
          record.once.recordOutcome(.unknown, of: command)
        } else {
          record.once.recordOutcome(.notWritten, of: command)
        }
        throw error
      }
    } read: { query in
      try await route.ask(query)
    }
  }

  // MARK: Turns

  func turn(_ random: inout Random) async {
    switch random.below(100) {
    case 0..<32: await self.hold(random.pick(Self.names), &random)
    case 32..<40: await self.lead(&random)
    case 40..<70: await self.commit(&random)
    case 70..<75:
      // A session may have several commands under way.
      let seeds = (0..<random.number(in: 2...5)).map { _ in random.next() }
      await withDiscardingTaskGroup { group in
        for seed in seeds {
          group.addTask {
            var random = Random(seed: seed)
            await self.commit(&random)
          }
        }
      }
    case 75..<95:
      if self.writesMuch, random.happens(perMille: 900) {
        await self.commitMany(&random)
      } else {
        await self.reader.read(for: random.draw(0...500_000_000))
      }
    default: self.restart(&random)
    }
  }

  /// Another process takes this one's place, and knows nothing of its session and claims.
  private func restart(_ random: inout Random) {
    self.routes.last?.isCut = true
    let route = ClientRoute(
      of: NodeClient(number: self.number, simulation: self.simulation), self.record, self.clock)
    self.routes.append(route)
    self.client = Self.client(over: route, self.record, self.clock, &random)
    self.reader.move(to: self.client)
  }

  func finish() async {
    for route in self.routes { await route.untilQuiet() }
    await self.reader.readToTheEnd()
  }

  // MARK: Keys

  private func commit(_ random: inout Random) async {
    let key = "shared/\(random.below(6))"
    let value = (0..<4).map { _ in UInt8(truncatingIfNeeded: random.next()) }
    var changes = [Coordination.Change.put(key, value), .put("own/\(self.number)", value)]
    if random.happens(perMille: 200) { changes.append(.delete("shared/\(random.below(6))")) }
    var conditions: [Coordination.Condition] = []
    if random.happens(perMille: 300), let entry = try? await self.client.entry(at: key) {
      conditions = [.init(key, version: entry.version)]
    }
    _ = try? await self.client.commit(.init(if: conditions, changes), within: .seconds(2))
  }

  /// Changes thousands of keys, as many at a time as a transaction may.
  private func commitMany(_ random: inout Random) async {
    for _ in 0..<25 {
      let value = UInt8(truncatingIfNeeded: random.next())
      let changes = (0..<128).map { Coordination.Change.put("shared/many/\($0)", [value]) }
      _ = try? await self.client.commit(.init(changes), within: .milliseconds(500))
    }
  }

  // MARK: Locks

  private func hold(_ name: String, _ random: inout Random) async {
    let lease = Duration.milliseconds(random.number(in: 100...random.pick([200, 2000])))
    let limit = Duration.milliseconds(random.pick([0, 300, 2000]))
    let seed = random.next()
    let permits = name == "semaphore" ? Self.permits : 1
    // The client disappears without releasing its lock, and gets no more responses.
    let leaves = random.happens(perMille: 100)
    let client = self.client
    do {
      try await client.withLock(
        name, by: "client \(self.number)", permits: permits, lease: lease, within: limit
      ) { token in
        self.world.coverage.permitsHeld += 1
        if leaves { self.routes.last?.isCut = true }
        await self.work(with: token, of: name, Random(seed: seed))
      }
    } catch CoordinationError.leaseLost {
      self.world.coverage.leasesLost += 1
    } catch {}
    if leaves { self.restart(&random) }
  }

  /// Works whenever it is elected, for a while.
  private func lead(_ random: inout Random) async {
    let lease = Duration.milliseconds(random.number(in: 100...random.pick([200, 2000])))
    let seed = random.next()
    let client = self.client
    let leading = Task {
      try await client.takeTurns(at: "lock/a", by: "client \(self.number)", lease: lease) { token in
        self.world.coverage.permitsHeld += 1
        await self.work(with: token, of: "lock/a", Random(seed: seed))
      }
    }
    await self.world.sleep(for: random.draw(0...2_000_000_000))
    leading.cancel()
    _ = await leading.result
  }

  /// Changes the resource behind a name now and then, until it is enough or the resource rejects.
  private func work(with token: UInt64, of name: String, _ random: Random) async {
    var random = random
    // One who does not notice that the lease is over.
    let isStubborn = random.happens(perMille: 200)
    var isCounted = !isStubborn && self.world.profile.wallClockError == 0
    if isCounted {
      self.judge { record throws(Finding) in try record.permits.workBegan(under: name) }
    }
    defer { if isCounted { self.record.permits.workEnded(under: name) } }
    for _ in 0..<random.number(in: 1...4) {
      guard name == "semaphore" || self.isLetIn(with: token, of: name) else { return }
      if self.world.isChaotic, random.happens(perMille: 150) {
        self.clock.stop(for: random.draw(0...3_000_000_000))
        if isCounted { self.record.permits.workEnded(under: name) }
        isCounted = false
      }
      let pause = random.draw(0...300_000_000)
      if isStubborn {
        await self.world.sleep(for: pause)
        await self.clock.untilAwake()
      } else {
        await self.clock.sleep(for: .nanoseconds(pause))
        guard !Task.isCancelled else { return }
      }
    }
  }

  private func isLetIn(with token: UInt64, of name: String) -> Bool {
    let isLetIn = self.judge { record throws(Finding) in
      try record.tokens.present(token, of: name, heldIn: record.state)
    }
    if isLetIn == false { self.world.coverage.tokensRefused += 1 }
    return isLetIn ?? false
  }

  /// Runs a check of the record, and fails the run if it finds something.
  @discardableResult
  private func judge<Result>(
    _ body: (CoordinationRecord) throws(Finding) -> Result
  ) -> Result? {
    do throws(Finding) {
      return try body(self.record)
    } catch {
      self.world.fail(error)
      return nil
    }
  }
}
