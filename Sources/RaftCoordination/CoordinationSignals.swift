package import Raft
import RaftConcurrency

/// Wakes the waiters and watches of a client when its replica applies what they wait for.
///
/// A waiter takes its promise before it reads the state, so it misses no change.
package final class CoordinationSignals: Sendable {
  private struct State {
    /// By the claims that wait for a permit.
    var grants: [UInt64: Promise<Void>] = [:]
    var commit: Promise<Void>?
  }

  private let state = Guarded(State())

  package init() {}

  /// Call it after each command; returns whether waiters at other replicas may need the command too.
  @discardableResult
  package func noteApplied(_ response: Coordination.Response, to coordination: Coordination) -> Bool
  {
    let isCommit = if case .committed = response { true } else { false }
    let woken = self.state.withLock { state in
      var woken = coordination.lastGranted.compactMap { state.grants.removeValue(forKey: $0) }
      if isCommit, let commit = state.commit.take() { woken.append(commit) }
      return woken
    }
    for promise in woken { promise.fulfill(()) }
    return isCommit || !coordination.lastGranted.isEmpty
  }

  /// Call it when a snapshot has replaced the state.
  package func noteRestored() {
    let state = self.state.withLock { exchange(&$0, with: State()) }
    // In their order, so that simulated runs are deterministic.
    for (_, promise) in state.grants.sorted(by: { $0.key < $1.key }) { promise.fulfill(()) }
    state.commit?.fulfill(())
  }

  /// Kept when the claim may have got a permit; its only waiter calls ``forget(_:)`` in the end.
  func nextGrant(to claim: UInt64) -> Promise<Void> {
    let promise = Promise<Void>()
    self.state.withLock { $0.grants[claim] = promise }
    return promise
  }

  func forget(_ claim: UInt64) { self.state.withLock { $0.grants[claim] = nil } }

  /// Kept when keys may have changed.
  func nextCommit() -> Promise<Void> {
    self.state.withLock { state in
      let promise = state.commit ?? Promise()
      state.commit = promise
      return promise
    }
  }
}

/// The replica in this process that a client reads from.
package struct LocalReplica: Sendable {
  let signals: CoordinationSignals
  private let hosting: HostedNode?
  /// The nanoseconds between two confirmations; long enough for a group to become quiescent.
  private let period: UInt64

  package init<Machine>(_ node: RaftNode<Machine>, _ signals: CoordinationSignals) {
    (self.signals, self.hosting) = (signals, node.hosting)
    self.period = UInt64(max(.seconds(1), node.configuration.heartbeatInterval * 4).nanoseconds)
  }

  /// Returns when a read has to confirm that the replica is current, or the task is cancelled.
  ///
  /// That is never while its group is quiescent, since the host then watches the other servers.
  /// Otherwise all watches read at the same times of day, so they cannot keep the group awake for
  /// each other.
  func waitUntilUnconfirmed(on clock: any NodeClock) async {
    while true {
      let rest = self.period - clock.timestamp().nanoseconds % self.period
      await clock.sleep(for: .nanoseconds(rest))
      guard await self.hosting?.endOfRest?.value() != nil, !Task.isCancelled else { return }
      // What woke the group gets a whole period to end.
      await clock.sleep(for: .nanoseconds(self.period))
    }
  }
}
