package import Raft

/// Says which preferred servers have worked for long enough to be given leaderships.
///
/// Each server says only of itself that it is preferred, and a preferred leader keeps its place. So
/// servers with different settings cannot pass a leadership around. A server that keeps failing
/// waits twice as long each time.
package struct LeaderPreference {
  private struct History {
    /// Since when the server works; `nil` if it does not.
    var since: Instant?
    var doublings = 0
    /// When its last turn ended.
    var droppedAt: Instant?
  }

  private static let doublingsMax = 6

  private let delay: Duration
  private var servers: [NodeID: History] = [:]

  package init(electionTimeout: Duration) { self.delay = electionTimeout * 5 }

  /// Notes that a server has its turn, whoever gave it that.
  mutating func noteLeading(_ id: NodeID, at now: Instant) {
    let wait = self.delay * (1 << Self.doublingsMax)
    self.servers[id, default: History()].since = now.advanced(byNanoseconds: -wait.nanoseconds)
  }

  /// Notes the preferred servers that work now, and returns those that have waited.
  package mutating func due(among working: [NodeID], at now: Instant) -> [NodeID] {
    let memory = self.delay * (3 << Self.doublingsMax)
    var due: [NodeID] = []
    for id in Set(working).union(self.servers.keys).sorted() {
      var history = self.servers[id] ?? History()
      if history.droppedAt.map({ $0 + memory <= now }) == true {
        (history.doublings, history.droppedAt) = (0, nil)
      }
      let hasWaited =
        history.since.map { $0 + self.delay * (1 << history.doublings) <= now } == true
      if working.contains(id) {
        history.since = history.since ?? now
        if hasWaited { due.append(id) }
      } else if exchange(&history.since, with: nil) != nil, hasWaited {
        if history.droppedAt != nil {
          history.doublings = min(history.doublings + 1, Self.doublingsMax)
        }
        history.droppedAt = now
      }
      self.servers[id] = history.since == nil && history.droppedAt == nil ? nil : history
    }
    return due
  }
}

extension Formation {
  /// As a leader that is not preferred, hands over to a preferred voter, until the task is cancelled.
  ///
  /// Followers count the turns of preferred servers too, since any of them may lead next.
  ///
  /// - Parameter replica: Is asked before each transfer whether the attempts of its side effects allow that.
  package func returnLeadership(of replica: ReplicaService<Machine>) async {
    let (node, timeout) = (self.node, self.node.configuration.electionTimeoutMax)
    var preference = LeaderPreference(electionTimeout: timeout)
    var former: NodeID?
    while await node.watch(\.effectiveMembership).contains(where: {
      $0.membership?.members.contains(where: \.isPreferredLeader) == true
    }), !Task.isCancelled, node.metrics.failure == nil {
      await node.clock.sleep(for: timeout / 4)
      let (metrics, now) = (node.metrics, node.clock.now())
      guard let leader = metrics.leader, let membership = metrics.effectiveMembership.membership
      else { continue }
      func isPreferred(_ id: NodeID) -> Bool {
        membership.member(id)?.isPreferredLeader == true && membership.isVoter(id)
          && !membership.isWitness(id)
      }
      if let ended = exchange(&former, with: leader), ended != leader, isPreferred(ended) {
        _ = preference.due(among: [], at: now)
      }
      guard !isPreferred(leader) else {
        preference.noteLeading(leader, at: now)
        continue
      }
      let current = Redundancy(of: node)?.current ?? []
      let due = preference.due(among: current.filter(isPreferred), at: now)
      if due.isEmpty { replica.abandonHandover() }
      // Writes wait during a transfer, so the successor must have nearly all entries.
      guard !membership.isJoint, !node.runsLongCommand,
        let id = metrics.replication.first(where: {
          due.contains($0.id) && MoveStep.isCurrent($0, in: metrics)
        })?.id, replica.prepareHandover()
      else { continue }
      if await self.handOver(to: id, reaching: current, in: membership) {
        former = id
        preference.noteLeading(id, at: node.clock.now())
      } else {
        replica.abandonHandover()
        _ = preference.due(
          among: current.filter { isPreferred($0) && $0 != id }, at: node.clock.now())
      }
    }
  }

  /// Transfers the leadership, if the successor reaches the voters among these members.
  private func handOver(to id: NodeID, reaching others: [NodeID], in membership: Membership) async
    -> Bool
  {
    guard let successor = membership.member(id) else { return false }
    for member in membership.members
    where member.id != id && others.contains(member.id) && membership.isVoter(member.id) {
      guard await self.ask([successor], about: member)[id] == true else { return false }
    }
    self.logger.log(.info, "leadership returns to a preferred server", ["member": id])
    return (try? await self.node.transferLeadership(to: id)) != nil
  }
}
