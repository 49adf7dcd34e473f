import RaftCommandLine
import RaftService
import Synchronization

/// The calls of a cluster, round after round, and the checks of their results.
///
/// It runs in the first process, so that this one ages in many roles: as a leader, as a caller, and as the
/// home of a client, an observer and a subscriber. All activities of a round run at once. The round ends
/// when its timers and effects have ended too and the counters are exact, so the state has the same size
/// after every round.
final class Workload<Application: CounterApplication>: Sendable {
  typealias Replica = Application.Replica

  private let server: RaftServer<Replica>
  private let host: RaftHost<Replica>?
  private let mix: RoundMix
  private let peers: [String]
  private let client: RaftClient<Replica>
  private let followers: Followers
  private let lastRound = Atomic(0)

  /// Begins to follow a cluster to which nothing was written yet.
  init(
    at server: RaftServer<Replica>, of host: RaftHost<Replica>?, mix: RoundMix, peers: [String]
  ) async throws {
    let client = try RaftClient<Replica>(peers, group: host.map { _ in EnduranceServer.group })
    let events = try await retrying("subscribing") { _ in try await client.events() }
    self.server = server
    self.host = host
    self.mix = mix
    self.peers = peers
    self.client = client
    self.followers = Followers(observing: Application.observeCounters(at: server), events: events)
  }

  /// Makes the calls of one round.
  ///
  /// - Throws: `Failure` if a result is wrong, or if the cluster does not serve a call in time.
  func performNextRound() async throws {
    let round = self.lastRound.add(1, ordering: .relaxed).newValue
    let activities: [@Sendable (Int) async throws -> Void] = [
      self.writeItems, self.setTimers, self.requestEffects, self.writeWithKeys, self.takeLocks,
      self.useClients, self.observeBriefly, self.useNewGroup,
    ]
    try await withThrowingDiscardingTaskGroup { group in
      // The caller runs on the server's thread. An application's calls usually come from the pool.
      for activity in activities {
        group.addTask(executorPreference: globalConcurrentExecutor) { try await activity(round) }
      }
      group.addTask { try await self.commitOneByOne(in: round) }
    }
    self.server.node.triggers.buildSnapshot()
    try await self.checkState(after: round)
  }

  // MARK: Writes

  private func commitOneByOne(in round: Int) async throws {
    for number in RoundMix.numbers(self.mix.commits, in: round) {
      try await retrying("commit \(number)") { isRepeated in
        let isApplied = try await self.server.write(Application.operation(.commit(number)))
        try self.require(isApplied || isRepeated, "it did not follow its predecessor")
      }
    }
  }

  /// Writes a batch, and checks that a new subscriber and a query see it.
  private func writeItems(in round: Int) async throws {
    let numbers = RoundMix.numbers(self.mix.items, in: round)
    let events = try await retrying("subscribing") { _ in try await self.server.events() }
    try await self.writeBatch(numbers.map(Change.item))
    let counters = try await retrying("a query") { _ in
      try await Application.counters(at: self.server, .linearizable)
    }
    try self.require(counters[.items] == numbers.upperBound, "a query missed acknowledged writes")
    var iterator = events.makeAsyncIterator()
    for number in numbers {
      let event = try await iterator.next()?.0
      try self.require(event == number, "a new subscriber missed event \(number)")
    }
  }

  private func setTimers(in round: Int) async throws {
    try await self.writeBatch(RoundMix.numbers(self.mix.schedules, in: round).map(Change.schedule))
  }

  private func requestEffects(in round: Int) async throws {
    try await self.writeBatch(RoundMix.numbers(self.mix.orders, in: round).map(Change.order))
  }

  private func writeBatch(_ changes: [Change]) async throws {
    try await retrying("a batch") { isRepeated in
      for result in try await self.server.write(contentsOf: changes.map(Application.operation)) {
        try self.require(try result.get() || isRepeated, "a write did not follow its predecessor")
      }
    }
  }

  private func writeWithKeys(in round: Int) async throws {
    try await withThrowingDiscardingTaskGroup { group in
      for number in RoundMix.numbers(self.mix.keyedWrites, in: round) {
        group.addTask {
          try await retrying("a write with a key") { _ in
            let write = Application.operation(.count(.keyed))
            _ = try await self.server.write(write, key: "write \(number)")
            _ = try await self.server.write(write, key: "write \(number)")
          }
        }
      }
    }
  }

  // MARK: What comes and goes

  private func takeLocks(in round: Int) async throws {
    for name in ["shared", "lock \(round)"] {
      _ = try await retrying("a write under a lock") { _ in
        try await self.server.withLock(name) { lock in
          try await lock.write(Application.operation(.count(.locked)), key: "\(name) in \(round)")
        }
      }
    }
  }

  private func useClients(in round: Int) async throws {
    let visitor = try RaftClient<Replica>(
      self.peers, group: self.host.map { _ in EnduranceServer.group })
    let numbers = RoundMix.numbers(self.mix.clientWrites, in: round)
    for number in numbers {
      let client = number == numbers.lowerBound ? visitor : self.client
      let counters = try await retrying("a call of a client") { _ in
        _ = try await client.write(Application.operation(.count(.keyed)), key: "client \(number)")
        return try await Application.counters(through: client)
      }
      let acknowledged = (round - 1) * self.mix.keyedWrites + number
      try self.require(counters[.keyed] >= acknowledged, "a client missed acknowledged writes")
    }
    // Every other visitor is only dropped.
    if round.isMultiple(of: 2) { await visitor.close() }
  }

  /// Observes until a commit of this round shows, and cancels a subscriber that waits.
  private func observeBriefly(in round: Int) async throws {
    let first = RoundMix.numbers(self.mix.commits, in: round).lowerBound
    try await withThrowingDiscardingTaskGroup { group in
      group.addTask {
        // Its cancellation is its only purpose; other subscribers check the events.
        do { for try await _ in try await self.server.events() {} } catch {}
      }
      try await retrying("observing") { _ in
        _ = try await Application.observeCounters(at: self.server).first { $0[.commits] >= first }
      }
      group.cancelAll()
    }
  }

  /// On a host, creates a group, writes to it and removes it with a pending timer.
  private func useNewGroup(in round: Int) async throws {
    guard let host else { return }
    // A name that comes again must not bring back its former data.
    let name = round.isMultiple(of: 2) ? "again" : "group \(round)"
    try await retrying("using a new group") { isRepeated in
      try await host.createGroup(name)
      let isApplied = try await host.group(name).write(Application.operation(.schedule(1)))
      try self.require(isApplied || isRepeated, "it was not empty")
    }
    _ = try await retrying("removing a group") { _ in try await host.removeGroup(name) }
  }

  // MARK: Checks

  private func checkState(after round: Int) async throws {
    let expected = self.mix.counters(after: round)
    let clock = ContinuousClock()
    let deadline = clock.now + retryLimit
    while case let differences = try self.followers.differences(from: expected),
      !differences.isEmpty
    {
      try self.require(clock.now < deadline, differences.joined(separator: ", "))
      try await clock.sleep(for: .milliseconds(20))
    }
    try await retrying("listing timers and effects") { _ in
      let timers = try await self.server.pendingTimers().count
      try self.require(timers == Change.standingTimerCount, "\(timers) timers are pending")
      let effects = try await self.server.pendingEffects().count
      try self.require(effects == 0, "\(effects) effects are pending")
    }
  }

  private func require(_ condition: Bool, _ problem: @autoclosure () -> String) throws(Failure) {
    guard condition else { throw Failure(.failed, "wrong data: \(problem())") }
  }
}
