import Raft
import Synchronization

// Decides when the log gets its first `Confirmation`, which release 0.4.0 cannot read.
//
// A cluster that had actions under that release keeps its way back until the version of its machine is
// raised. Any other one begins with its first write.
extension Forwarding {
  /// Whether ``beginConfirming(as:)`` has something to do.
  var mayBeginConfirming: Bool {
    guard let application, !application.isConfirming.load(ordering: .relaxed) else { return false }
    return self.isDueAfterRaise
      || !self.versions.isKnownToLack(.confirmations) && application.read(\.isUnused)
  }

  private var isDueAfterRaise: Bool {
    self.application?.hasSeenRaise.load(ordering: .relaxed) == true
      && self.versions.isSupportedByAll(.confirmations)
  }

  /// Logs the first confirmation if it is due; returns the reason if that has not worked.
  func beginConfirming(as leadership: LeaderID) async -> ClusterError? {
    guard let application, self.mayBeginConfirming else { return nil }
    if !self.isDueAfterRaise {
      guard await self.versions.allowsForNewState(.confirmations) else { return nil }
      // A leader that still replays its log may yet find actions.
      if !self.node.metrics.hasCaughtUp {
        do { _ = try await self.node.writeBarrier() } catch {
          return ClusterError(.unavailable, "the leader is changing")
        }
      }
      guard application.read(\.isUnused) else { return nil }
    }
    let first = [WriteEnvelope(entry: .confirmation(.first))]
    return await self.propose(ForwardedBatch(first, as: leadership))
  }

  /// Notices raises until confirmations have begun; every turn of the node wakes this task.
  func watchVersion() async {
    for await _ in self.node.metricsUpdates {
      guard self.application?.isConfirming.load(ordering: .relaxed) == false else { return }
      self.noteVersion()
    }
  }

  /// Notices a raise of the version, as opposed to an old one that this replica receives late.
  func noteVersion() {
    guard let application, !application.isConfirming.load(ordering: .relaxed) else { return }
    let metrics = self.node.metrics
    let isCurrent = metrics.hasCaughtUp || metrics.leadership != nil
    let former = application.currentVersion.exchange(
      isCurrent ? metrics.machineVersion : .max, ordering: .relaxed)
    guard former < metrics.machineVersion else { return }
    application.hasSeenRaise.store(true, ordering: .relaxed)
    guard let leadership = metrics.leadership else { return }
    // The next write may come only after a restart.
    Task(executorPreference: self.node.clock.taskExecutor) {
      guard await self.versions.members(unconfirmedFor: .confirmations) == [] else { return }
      _ = await self.beginConfirming(as: leadership)
    }
  }
}
