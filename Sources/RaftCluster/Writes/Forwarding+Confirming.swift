import Raft
import Synchronization

// Decides when the log gets its first `Confirmation`, which release 0.4.0 cannot read.
//
// A cluster that had actions under that release keeps its way back until the version of its machine is
// raised. Any other one begins as soon as all members are known to read confirmations.
extension Forwarding {
  /// Whether ``beginConfirming(as:)`` has something to do.
  var mayBeginConfirming: Bool {
    guard let application, !application.isConfirming.load(ordering: .relaxed) else { return false }
    return application.shallConfirm.load(ordering: .relaxed)
      ? self.versions.isSupportedByAll(.confirmations) : application.read(\.isUnused)
  }

  /// Logs the first confirmation if it is due; returns the reason if that has not worked.
  func beginConfirming(as leadership: LeaderID) async -> ClusterError? {
    guard let application, self.mayBeginConfirming else { return nil }
    if !application.shallConfirm.load(ordering: .relaxed) {
      // A leader that still replays its log may yet find actions.
      if !self.node.metrics.hasCaughtUp {
        do { _ = try await self.node.writeBarrier() } catch {
          return ClusterError(.unavailable, "the leader is changing")
        }
      }
      guard application.read(\.isUnused) else { return nil }
      application.shallConfirm.store(true, ordering: .relaxed)
      guard self.mayBeginConfirming else { return nil }
    }
    let first = [WriteEnvelope(entry: .confirmation(.first))]
    return await self.propose(ForwardedBatch(first, as: leadership))
  }

  /// Notices a cluster without actions, or a raise of the version that this replica has not just missed.
  func noteVersion() {
    guard let application, !application.isConfirming.load(ordering: .relaxed) else { return }
    let metrics = self.node.metrics
    if metrics.hasCaughtUp, application.read(\.isUnused) {
      application.shallConfirm.store(true, ordering: .relaxed)
    }
    let isCurrent = metrics.hasCaughtUp || metrics.leadership != nil
    let former = application.currentVersion.exchange(
      isCurrent ? metrics.machineVersion : .max, ordering: .relaxed)
    guard former < metrics.machineVersion else { return }
    application.shallConfirm.store(true, ordering: .relaxed)
    guard let leadership = metrics.leadership else { return }
    // The next write may come only after a restart.
    Task(executorPreference: self.node.clock.taskExecutor) {
      guard await self.versions.members(unconfirmedFor: .confirmations) == [] else { return }
      _ = await self.beginConfirming(as: leadership)
    }
  }
}

extension Metrics {
  /// The version in force, once the replica has caught up.
  var currentVersion: Int? { self.hasCaughtUp ? self.machineVersion : nil }
}
