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
    let first = [WriteEnvelope(.application(.confirmation(.first)))]
    return await self.propose(ForwardedBatch(first, as: leadership))
  }

  /// Waits until this leader has applied the entries of its predecessors, and has checked their digests.
  ///
  /// Until then its actions may be those of a changed build. In the log they would bind the former build too, to which
  /// an operator returns in order to keep the history.
  ///
  /// - Returns: `false` if the state contradicts a digest, or if applying pauses or the leadership ends before that.
  func waitForCheckedHistory(as leadership: LeaderID) async -> Bool {
    if self.node.metrics.applied?.leader != leadership {
      let metrics: Metrics? = await self.node.metricsUpdates.first {
        $0.applied?.leader == leadership || $0.leadership != leadership
          || $0.problems.withholding(.requests) != nil
      }
      guard metrics?.applied?.leader == leadership else { return false }
    }
    return await self.node.stateCheck?.matchesAppliedDigests() ?? true
  }

  /// Proposes the record of commands that have asked for nothing, if the next writes should take it along.
  ///
  /// The ``TimerTask`` starts that schedule, and so only after ``waitForCheckedHistory(as:)``.
  func shareRecord(as leadership: LeaderID) {
    guard let application, self.pipeline == nil,
      application.recordSchedule.isShared(at: self.node.clock.now()),
      // It is read first, so that the state has the actions of that command.
      case let last = application.beginRecord(at: self.node.clock.now()),
      let record = application.read({
        $0.unconfirmed.causes.isEmpty ? $0.confirmation(through: last, bytesMax: 0) : nil
      })
    else { return }
    let batch = ForwardedBatch([WriteEnvelope(.application(.confirmation(record)))], as: leadership)
    self.node.submit(batch.entries)
  }

  /// Why a command that only this leader runs must not use an action, which an older member cannot read.
  func obstacle(to action: Action) -> String? {
    let feature: PeerVersions.Feature = action.feature
    guard self.versions.isKnownToLack(feature) else { return nil }
    // The member may have been upgraded meanwhile.
    Task.detached(executorPreference: self.node.clock.taskExecutor) {
      _ = await self.versions.members(lacking: feature)
    }
    return "it needs this release of the library on all members: finish the upgrade"
  }

  /// Asks the older members again before the first commands under a version of the machine run.
  ///
  /// An application may use newer actions under that version, and ``obstacle(to:)`` cannot wait for a survey. A response
  /// from before the upgrade would fail such a command, and its idempotency key would keep that failure.
  func askOlderMembers(beforeCommandsOf required: Int) async {
    guard self.application != nil, self.versions.hasOlderMember else { return }
    let current: Int = self.node.metrics.machineVersion
    let version: Int = max(required, current)
    guard version > self.surveyedVersion.load(ordering: .relaxed) else { return }
    // While the upgrade is under way, the commands fail anyway, and need not wait for members that are down.
    if version > current, (try? await self.node.raiseMachineVersion(to: version)) == nil { return }
    await self.versions.askOlderMembers()
    guard !Task.isCancelled else { return }
    self.surveyedVersion.max(version, ordering: .relaxed)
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
