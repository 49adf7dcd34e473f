import RaftConcurrency
import Synchronization

extension RaftNode {
  /// Has the node store a snapshot when it has stopped, so that its next start runs no command again.
  ///
  /// The next build may apply commands in another way, and would then change what was acknowledged.
  package func storeSnapshotAtStop(before deadline: Deadline) {
    guard self.configuration.buildsSnapshots else { return }
    self.core.worker.lastSnapshotDeadline.withLock { $0 = deadline.end }
  }

  /// Has the node store no such snapshot, for a test in which the next build shall replay the log.
  package func omitSnapshotAtStop() {
    self.core.worker.omitsLastSnapshot.store(true, ordering: .relaxed)
  }
}

extension MachineWorker {
  /// Stores the snapshot of an orderly stop, unless the newest one has the effect of all commands.
  ///
  /// The core has stopped, so no entry follows. The log stays as it is until the next snapshot.
  ///
  /// - Parameters:
  ///   - loaded: The last entry of the log at the start. A replay that has not reached it may have gone wrong without
  ///     having met the digest that shows it, so its state is not stored.
  ///   - log: Writes to the node's log output.
  func storeLastSnapshot(
    after loaded: LogID?, log: (NodeLogger.Level, String, [String: Any]) -> Void
  ) async {
    // A durable machine runs no command again.
    guard let deadline = self.lastSnapshotDeadline.withLock({ $0 }), self.durability == nil,
      !self.omitsLastSnapshot.load(ordering: .relaxed),
      self.workerState.failure == nil, let lastCommand = self.machine.lastCommand,
      let meta = self.workerState.position.snapshotMeta,
      loaded.map({ $0 <= meta.lastLogID }) ?? true
    else { return }
    await self.stateCheck?.settle()
    guard self.stateCheck?.isDiverged != true else { return }
    let time: (any TestTime)? = TestThread.time
    do {
      guard try await self.snapshotStore.latest()?.meta.lastLogID.index ?? 0 < lastCommand else {
        return
      }
      let permit = try await self.hosting?.host.snapshotBuilds.acquire()
      defer { permit?.release() }
      guard self.clock.now() < deadline else { throw CancellationError() }
      let frozen: Frozen = try await {
        self.holder.take()
        time?.hold()
        defer {
          time?.release()
          self.holder.release()
        }
        return try await self.freeze(as: meta)
      }()
      _ = try await onExecutor(self.backgroundThread(named: "raft-content", isUrgent: true)) {
        try await frozen.store(in: self.snapshotStore)
      }
    } catch {
      let reason: String = self.clock.now() < deadline ? "\(error)" : "drainTimeout is over"
      log(
        .warning, "no snapshot at the stop",
        ["reason": reason, "effect": "the next start applies the last operations again"])
    }
  }
}
