import Raft
import RaftCluster
import RaftConcurrency
import RaftService

// Lets time pass, with or without the heartbeats in between.
extension Site {
  /// How long elections, joins and catching up may take.
  static let timeout = Duration.seconds(60)
  /// How often a condition is checked.
  private static let step = Duration.milliseconds(50)

  /// The main group, followed by those of hosts.
  var groups: [ReplicaGroup] {
    var groups = [String?.none: ReplicaGroup(name: nil)]
    for (_, running, isIsolated) in self.running where !isIsolated {
      let named = running.process.groups.map { (String?($0.group), $0.server) }
      for case (let name, let replica?) in [(nil, running.process.main)] + named {
        guard case let metrics = replica.metrics, metrics.failure == nil else { continue }
        groups[name, default: ReplicaGroup(name: name)].replicas.append((replica, metrics))
      }
    }
    return groups.values.sorted { $0.prefix < $1.prefix }
  }

  /// Lets time pass until there is no obstacle, and returns the last one if the limit is reached.
  func wait(within limit: Duration = Site.timeout, while obstacle: () async throws -> String?)
    async throws -> String?
  {
    let deadline = self.clock.now() + limit
    while true {
      await self.clock.settle()
      guard let obstacle = try await obstacle() else { return nil }
      guard self.clock.now() < deadline else { return obstacle }
      try await self.pass(until: min(deadline, self.clock.now() + Self.step))
    }
  }

  private func pass(until time: Instant) async throws {
    await self.clock.sleep(until: time)
    try Task.checkCancellation()
  }

  /// What has yet to happen in the groups that have a majority.
  var backlog: String? { self.groups.lazy.filter(\.hasMajority).compactMap(\.backlog).first }

  /// The same, including the votes of servers that join.
  func unreadiness() async -> String? {
    if let backlog { return backlog }
    guard self.groups[0].hasMajority else { return nil }
    for (id, running, isIsolated) in self.running where !isIsolated {
      let (main, leader) = (running.process.main, self.groups[0].leader?.metrics)
      guard case let metrics = main.metrics, metrics.failure == nil, metrics.pause == nil,
        metrics.problems[.diverged] == nil,
        // A server that was removed stays so, unless it is empty.
        metrics.lastLogID == nil
          || leader?.effectiveMembership.membership?.isMember(metrics.id) == true,
        case let readiness = await main.readiness, !readiness.passes
      else { continue }
      return "server \(id) is not ready: \(readiness)"
    }
    // A host that has not noticed another one yet would give it no replicas.
    let members = self.groups[0].members.map(\.metrics.id)
    for (id, running, _) in self.running where members.contains(running.process.main.metrics.id) {
      guard let present = await running.process.present, !members.allSatisfy(present.contains)
      else { continue }
      return "host \(id) reaches only \(present)"
    }
    return nil
  }

  /// Waits until the servers have got over a change, as far as they can.
  func recover() async throws { _ = try await self.wait { await self.unreadiness() } }

  /// The leader of a group, or one of its followers, as soon as there is a leader.
  func replica(in group: String?, isLeader: Bool) async throws -> any Replica {
    var found: (any Replica)?
    let obstacle = try await self.wait {
      guard let group = self.groups.first(where: { $0.name == group }) else {
        return "no server that can be reached has the group '\(group ?? "")'"
      }
      guard let leader = group.leader else {
        return "\(group.prefix)there is no leader among the servers that run and are not isolated, "
          + "\(group.replicas.map(\.metrics.id))"
      }
      let follower = group.members.first {
        $0.metrics.id != leader.metrics.id && $0.metrics.role == .replica
      }
      found = isLeader ? leader.replica : follower?.replica
      return found == nil ? "\(group.prefix)there is no follower" : nil
    }
    guard let found else { throw self.failure ?? TestClusterError(obstacle ?? "") }
    return found
  }

  /// Lets time pass in jumps, with a round of heartbeats after each.
  ///
  /// A jump ends at the next timer, and at the next deadline of the test or the application. It is also
  /// at most three times the time that has passed, which bounds how late the library's periodic tasks are.
  /// The leaders' heartbeats arrive before the followers look at their timers, so nobody campaigns.
  func advance(by duration: Duration) async throws {
    guard duration >= .zero, duration <= .seconds(100 * 366 * 86400) else {
      throw TestClusterError("the time can advance by zero to 100 years, but not by \(duration)")
    }
    let start = self.clock.now()
    let end = start + duration
    // A backlog that outlasts the timeout must not delay each jump.
    var isStuck = false
    while true {
      await self.clock.settle()
      isStuck = try await self.wait(within: isStuck ? .zero : Self.timeout) { self.backlog } != nil
      try Task.checkCancellation()
      let (now, time, groups) = (self.clock.now(), self.clock.timestamp(), self.groups)
      guard now < end else { return }
      let due = groups.compactMap { $0.leader?.replica.application?.nextDue(after: time) }
      var limit = min(end, now + max((now - start) * 3, .seconds(1)))
      if let due = due.min() { limit = min(limit, now + (due - time)) }
      guard await self.jump(toward: limit, groups.compactMap(\.leader?.replica)) else {
        try await self.pass(until: min(limit, now + Self.step))
        continue
      }
    }
  }

  /// Runs on the clock's thread, so that no sleep ends between the jump and the heartbeats.
  private func jump(toward limit: Instant, _ leaders: [any Replica]) async -> Bool {
    await self.clock.onThread {
      guard self.clock.jump(toward: limit) else { return false }
      for leader in leaders { leader.triggers.timeSkipped() }
      return true
    }
  }
}
