import Raft
import RaftConcurrency
import RaftMemoryStore
import RaftService

// Checks a cluster at the end of its test.
extension Site {
  /// The first server or replica that has failed or paused.
  var failure: TestClusterError? {
    for (id, running, _) in self.running {
      let (main, groups) = (running.process.main, running.process.groups)
      if case let error?? = running.ended.current {
        return TestClusterError("server \(id) has failed: \(error)")
      }
      let replicas = groups.map { ("group '\($0.group)': ", $0.server, $0.failure) }
      for (prefix, replica, failure) in [("", main, nil)] + replicas.sorted(by: { $0.0 < $1.0 }) {
        if let failure = failure ?? replica?.metrics.failure, failure != .shutdown {
          return TestClusterError("\(prefix)server \(id) has failed: \(failure)")
        }
        if let pause = replica?.metrics.pause {
          return TestClusterError("\(prefix)server \(id) has paused: \(pause)")
        }
      }
    }
    return nil
  }

  /// Keeps the first mistake that a running replica has found in the application.
  func collectMistakes() {
    for (id, running, _) in self.running {
      let groups = running.process.groups.map { ("group '\($0.group)': ", $0.server) }
      for (prefix, replica) in [("", running.process.main)] + groups {
        // A replica that has differed has taken another's state, so the comparison at the end would pass.
        let texts: [String?] = [
          replica?.application?.mistake, replica?.metrics.divergences.first?.description,
        ]
        guard let text = texts.compactMap(\.self).first(where: { !self.allows($0) }) else {
          continue
        }
        self.mistake.withLock { $0 = $0 ?? TestClusterError("\(prefix)server \(id): \(text)") }
      }
    }
  }

  private func allows(_ mistake: String) -> Bool { self.allowsMistake.current(mistake) }

  /// Whether a test that has waited for so long, as for an event that never comes, must be ended.
  func givesUp(after time: Duration) -> Bool {
    let hasTimers = self.groups.contains {
      $0.leader?.replica.application?.nextDue(after: .epoch) != nil
    }
    let hours = hasTimers ? 48 : 1
    guard time > .seconds(hours * 3600) else { return false }
    let text = "the test has waited in vain for \(hours) h of the cluster's time"
    self.endlessWait.withLock { $0 = TestClusterError(text) }
    return true
  }

  /// Fails a test that awaits a task which needs the time to move; stopping the servers ends that task.
  func endStandstill() async {
    let text =
      "the test awaits something while the cluster's time stands still: start tasks with cluster.task, "
      + "and await them with cluster.wait(for:)"
    self.endlessWait.withLock { $0 = TestClusterError(text) }
    // What it awaits may not depend on a server.
    self.logger.log(.error, text, [:])
    await Task(executorPreference: self.clock) {
      await VirtualClock.owner.withValue(.test) { await self.close() }
    }.value
    self.clock.cancelBody()
  }

  /// Heals the network, restarts the servers, and compares the replicas when they have caught up.
  func check() async throws {
    await self.clock.settle()
    if let failure { throw failure }
    for id in self.ids {
      self.setIsolated(false, id)
      guard let running = try self.server(id).running else { continue }
      // The test has shut it down directly.
      if running.ended.current != nil { try await self.stop(id) }
    }
    self.network.heal()
    for id in self.ids where try self.server(id).running == nil { try await self.start(id) }
    var states: [(group: ReplicaGroup, states: [(id: NodeID, state: ReplicaState)])] = []
    let obstacle = try await self.wait {
      if let failure { throw failure }
      // A replica that differs never becomes ready, and the comparison says how it differs.
      if self.groups.allSatisfy({ $0.divergence == nil }), let reason = await self.unreadiness() {
        return reason
      }
      let groups = self.groups
      if let backlog = groups.lazy.compactMap(\.backlog).first { return backlog }
      states = []
      for group in groups { states.append((group, try await Self.states(of: group))) }
      let isUnchanged = groups.flatMap(\.members).allSatisfy {
        $0.replica.metrics.applied == $0.metrics.applied
      }
      return isUnchanged ? nil : "the replicas do not come to rest"
    }
    if let obstacle { throw TestClusterError("the cluster does not recover: \(obstacle)") }
    for (group, states) in states { try Self.compare(states, in: group) }
    self.collectMistakes()
    if let mistake = self.mistake.withLock({ $0 }) { throw mistake }
    for group in self.groups {
      guard let failure = group.leader?.replica.application?.timerFailure, !self.allows(failure)
      else { continue }
      throw TestClusterError(group.prefix + failure)
    }
    for (group, states) in states {
      guard let reason = states.lazy.compactMap(\.state.snapshotFailure).first else { continue }
      throw TestClusterError("\(group.prefix)the state has no snapshot: \(reason)")
    }
  }

  private static func states(of group: ReplicaGroup) async throws -> [(
    id: NodeID, state: ReplicaState
  )] {
    var states: [(id: NodeID, state: ReplicaState)] = []
    for (replica, metrics) in group.members where metrics.role == .replica {
      states.append((metrics.id, try await replica.state()))
    }
    return states
  }

  /// Compares with the most frequent state first, so that the odd server is named.
  private static func compare(_ states: [(id: NodeID, state: ReplicaState)], in group: ReplicaGroup)
    throws
  {
    func count(_ state: ReplicaState) -> Int { states.count { $0.state == state } }
    for usual in states.sorted(by: { count($0.state) > count($1.state) }) {
      for (id, state) in states {
        guard let difference = state.difference(from: usual.state) else { continue }
        throw TestClusterError(
          "\(group.prefix)server \(id) differs from server \(usual.id) \(difference)")
      }
    }
    // All replicas may differ from the log in the same way.
    if let divergence = group.divergence {
      throw TestClusterError("\(group.prefix)\(divergence)")
    }
  }
}
