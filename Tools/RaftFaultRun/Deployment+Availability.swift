import RaftConcurrency
import RaftService
import RaftTesting

// "A cluster works while a majority of its voters run and reach each other", whatever the others do.
extension Deployment {
  /// For so long the majority exists before it must work: over four times U, the longest failover.
  private static var settlingTime: Duration { .seconds(10) }
  /// How late a timer may then fire, with its effect.
  private static var timerDelay: Duration { .seconds(5) }
  /// How long a lock may stay without a working holder: its lease, a waiter's notice, and a whole job.
  private static var jobDelay: Duration { .seconds(20) }

  /// Keeps the faults as they are; if they leave a healthy majority, each call must succeed at once.
  func requireAvailability() async throws {
    guard self.healthyMajority(of: self.loads[0].group) != nil else { return }
    await self.beginRequests(for: Self.settlingTime)
    let healthChecks: Task<Void, any Error>? =
      self.plan.uses(.balancer) ? await self.beginHealthChecks() : nil
    defer {
      healthChecks?.cancel()
      self.machines.unready.withLock { $0 = [] }
    }
    for (load, access) in zip(self.loads, self.accesses) {
      guard let servers = self.healthyMajority(of: load.group) else { continue }
      self.report("the servers \(servers) must serve\(load.group.isEmpty ? "" : " \(load.group)")")
      for number in [nil] + self.servers(among: servers, reachingLeaderOf: load.group) {
        do {
          if let number {
            try await self.call(load, at: number)
          } else {
            try await self.call(load, access)
          }
        } catch {
          // The operator's commands, or the autopilot, may have changed the voters meanwhile.
          guard let servers = self.healthyMajority(of: load.group) else { break }
          let serving = self.servers(among: servers, reachingLeaderOf: load.group)
          guard number.map(serving.contains) ?? true else { continue }
          throw Violation("not available: \(number.map { "server \($0)" } ?? "a client"): \(error)")
        }
      }
    }
  }

  /// Does what a balancer's health check has done by now, and repeats it each second until it is cancelled.
  ///
  /// Before that, clients meet the faulty servers. One check is not enough: a follower with a full disk is ready
  /// until the first write that it cannot store.
  private func beginHealthChecks() async -> Task<Void, any Error> {
    let probe: @Sendable () async -> Void = {
      [cluster, network = self.machines.network, unready = self.machines.unready] in
      let pauses = network.withLock { $0.pauses }
      var failing = Set(Machines<Server>.originals(in: cluster.ids))
      for number in failing where pauses[cluster.address(number)] == nil {
        if (try? await cluster[number].readiness.passes) == true { failing.remove(number) }
      }
      unready.withLock { [failing] in
        if !Task.isCancelled { $0 = failing }
      }
    }
    await probe()
    return self.cluster.task { [clock = self.cluster.clock] in
      while !Task.isCancelled {
        await clock.sleep(for: .seconds(1))
        await probe()
      }
    }
  }

  /// Writes and reads at a server.
  private func call(_ load: Load, at number: Int) async throws {
    let replica = try await self.cluster[number].replica(of: load.group)
    let entry = load.largeEntry()
    let position = try await load.requireWrite(entry) {
      try await replica.write($0, key: self.plan.uses(.keys) ? "\(entry.write)" : nil)
    }
    _ = try await Server.Machine.entries(position...position, at: replica)
  }

  /// Sets a timer by a client, and waits for its event, its firing and its effect.
  func call(_ load: Load, _ access: Load.Access) async throws {
    var entry = load.plainEntry()
    (entry.kind, entry.delay) = (.set, 300)
    let start = try await access.client.eventPosition()
    let position = try await load.requireWrite(entry) { try await access.client.write($0) }
    do throws {
      for try await (event, _) in access.client.events(after: start, within: .seconds(10))
      where event.number >= position { break }
    } catch let error as ClusterError where error.kind == .eventsLost {}
    try await self.wait(within: Self.timerDelay) {
      let later = try await Server.Machine.entries(
        position...Int.max, by: access.client, .linearizable)
      guard let fired = later.first(where: { $0.kind == .fire && $0.write == entry.write }) else {
        return "the timer of write \(entry.write) does not fire"
      }
      let hasRun = load.history.withLock { $0.effects.contains { $0.hasSuffix(" \(fired)") } }
      return hasRun || !self.plan.uses(.effects) ? nil : "the effect of \(fired) does not run"
    }
    try await self.requireJob(load, access)
  }

  /// Waits for a new write under the lock.
  func requireJob(_ load: Load, _ access: Load.Access) async throws {
    guard self.plan.uses(.locks), load === self.loads[0] else { return }
    let seen = load.history.withLock { $0.highestSeen }
    try await self.wait(within: Self.jobDelay) {
      try await Server.Machine.entries(seen + 1...Int.max, by: access.client, .linearizable)
        .contains { $0.token > 0 } ? nil : "lock stuck: nobody writes under it"
    }
  }

  /// Servers without a fault that reach each other, if they are a majority of the group and the registry.
  ///
  /// A witness counts only beside a leader, since it cannot stand in for a replica that lags.
  private func healthyMajority(of group: String) -> [Int]? {
    let machines = self.machines
    guard !machines.network.withLock({ $0.isLossy }) else { return nil }
    let faulty = machines.impaired.union(machines.recovering).union(
      machines.wrongClock.withLock { $0.keys })
    let healthy = machines.running.filter {
      !faulty.contains($0) && self.cluster.failure(of: $0) == nil
    }
    for first in healthy {
      var connected = healthy.reduce([first]) { all, next in
        all.contains { $0 == next || machines.cutLinks.contains([$0, next]) } ? all : all + [next]
      }
      if !connected.contains(where: { (try? self.cluster[$0].metrics.state) == .leader }) {
        connected.removeAll { $0 == self.plan.witness }
      }
      if self.isMajority(connected, of: group) { return connected.sorted() }
    }
    return nil
  }

  /// Judges by all memberships that these servers know.
  private func isMajority(_ numbers: [Int], of group: String) -> Bool {
    let servers = numbers.compactMap { try? self.cluster[$0] }
    let replicas = servers.compactMap { $0.metrics(of: group) }
    // After its start, a sole voter may wait for listed peers.
    let hasAbsentPeers: Bool = !Set(1...self.lastNumber).isSubset(of: numbers)
    let mayWait: Bool = servers.map(\.metrics).contains { metrics in
      hasAbsentPeers && metrics.isUnconfirmed
        && metrics.effectiveMembership.membership?.voters == [metrics.id]
    }
    return !replicas.isEmpty && !mayWait
      && (servers.map(\.metrics) + replicas).allSatisfy { metrics in
        [metrics.effectiveMembership, metrics.committedMembership].allSatisfy {
          $0.membership?.isQuorum { numbers.contains(Int($0.rawValue)) } ?? true
        }
      }
  }

  /// The voters of the group whose link to its leader is intact; the leader need not change for the others.
  private func servers(among numbers: [Int], reachingLeaderOf group: String) -> [Int] {
    func metrics(_ number: Int) -> Metrics? { try? self.cluster[number].metrics(of: group) }
    let leaders = self.machines.running.filter { metrics($0)?.state == .leader }
    return numbers.filter { number in
      guard number != self.plan.witness, let own = metrics(number),
        let voters = own.effectiveMembership.membership?.configurations
      else { return false }
      return voters.allSatisfy { $0.contains(own.id) } && own.removedAt == nil
        && !leaders.contains { self.machines.cutLinks.contains([$0, number]) }
    }
  }
}
