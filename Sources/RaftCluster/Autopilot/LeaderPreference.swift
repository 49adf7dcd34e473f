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

extension RaftNode {
  /// As a leader that is not preferred, hands over to a preferred voter, until the task is cancelled.
  package func returnLeadership(logger: NodeLogger) async {
    let timeout = self.configuration.electionTimeoutMax
    var preference = LeaderPreference(electionTimeout: timeout)
    while await self.watch(\.effectiveMembership).contains(where: {
      $0.membership?.members.contains(where: \.isPreferredLeader) == true
    }), !Task.isCancelled, case let metrics = self.metrics, metrics.failure == nil {
      let membership = metrics.effectiveMembership.membership
      func isPreferred(_ id: NodeID) -> Bool {
        membership?.member(id)?.isPreferredLeader == true && membership?.isVoter(id) == true
          && membership?.isWitness(id) == false
      }
      let working = isPreferred(self.id) ? [] : Redundancy(of: self)?.current.filter(isPreferred)
      let due = preference.due(among: working ?? [], at: self.clock.now())
      // Writes wait during a transfer, so the successor must have nearly all entries.
      if let successor = metrics.replication.first(where: {
        due.contains($0.id) && MoveStep.isCurrent($0, in: metrics)
      }), membership?.isJoint == false {
        logger.log(.info, "leadership returns to a preferred server", ["member": successor.id])
        _ = try? await self.transferLeadership(to: successor.id)
        // A transfer that fails counts too.
        _ = preference.due(
          among: working?.filter { $0 != successor.id } ?? [], at: self.clock.now())
      }
      await self.clock.sleep(for: timeout / 4)
    }
  }
}
