// Applications use log indexes as versions, revisions, session IDs and fencing tokens. A recovered
// log lacks entries whose indexes clients have seen, so it continues far above them, as etcd's
// revisions do after a restore with `--bump-revision`. A log can skip indexes only by a snapshot,
// which needs the state machine: therefore the first start does it, not `perform`.

extension UnsafeRecovery {
  /// The lowest index at which a recovered log continues.
  package static var indexMin: UInt64 { 1 << 40 }

  /// The index at which a log continues: the time in microseconds, if that is ahead of the log.
  ///
  /// Only the time distinguishes two restores of one backup. Its upper limit keeps indexes below
  /// 2^53, so that JSON clients read them exactly.
  package static func index(after last: LogIndex, at time: Timestamp) -> LogIndex {
    let index = min(time.nanoseconds / 1000, 1 << 52)
    return LogIndex(
      index > max(last.rawValue, self.indexMin) ? index : last.rawValue + self.indexMin)
  }
}

extension LoggedMembership {
  /// The position of this membership, if it is the entry that an unsafe recovery appended.
  fileprivate var recoveryEntry: LogID? {
    guard let record = self.membership?.unsafeRecovery, self.logID?.index == record.last?.next
    else { return nil }
    return self.logID
  }
}

extension SnapshotMeta {
  /// Whether this snapshot is a restored backup; in any other cluster, term 0 has only entry 0.
  var isRestoredBackup: Bool {
    self.lastLogID.leader.term == 0 && self.lastLogID.index.rawValue >= UnsafeRecovery.indexMin
  }

  /// Whether this is the snapshot with which a cluster continues after an `UnsafeRecovery`, or
  /// begins when a backup is restored.
  ///
  /// Clients may have seen changes before `lastLogID` that the state lacks. A machine that serves
  /// watches should forget its history when it restores this snapshot. Every replica starts from
  /// this snapshot or from a later one.
  public var isRecoveryPoint: Bool {
    guard let entry = self.membership.recoveryEntry else { return self.isRestoredBackup }
    // No other entry has the leadership of the recovery.
    return self.lastLogID.leader == entry.leader && self.lastLogID.index > entry.index
  }
}

extension RaftCore {
  /// At the first start after an unsafe recovery, applies the log and replaces it by a snapshot at
  /// a far higher index; any other start is returned as it is.
  ///
  /// Committing the snapshot is the atomic step: after a crash before it, the next start begins
  /// again, and after a crash following it, `Recovery` purges the log.
  func completeUnsafeRecovery(
    _ start: (Recovery, MachineWorker.Position)
  ) async throws(NodeFailure) -> (Recovery, MachineWorker.Position) {
    var (recovery, position) = start
    let membership = recovery.engine.membership.effective
    guard let entry = membership.recoveryEntry, entry == recovery.engine.log.last,
      entry.leader.node == self.id, self.worker.workerState.pause == nil,
      membership.membership?.member(self.id)?.incarnation == recovery.incarnation
    else { return start }
    // With snapshots turned off, the machine and the snapshot store may not support them, and the
    // log is the only copy of the data.
    guard recovery.snapshot != nil || self.configuration.buildsSnapshots else {
      self.warnOfReusedIndexes("snapshots are turned off")
      return start
    }
    do {
      try await self.worker.applyStored(0...entry.index, &position) { _ in }
      self.worker.workerState.byteCount = 0
    } catch {
      // A single voter does not lead while paused, so the log stays unchanged for a build that can
      // apply it.
      guard self.worker.workerState.pause == nil else { return start }
      throw error
    }
    // The replay has stopped at the difference, and a snapshot would replace the entries that lead to the right state.
    guard self.worker.stateCheck?.isDiverged != true else {
      throw .stateMachine(
        "the recovery replays the log to another state than a leader has logged: start the build that wrote the "
          + "log, or accept this state by one start with a digestInterval of 0")
    }
    let index = UnsafeRecovery.index(after: entry.index, at: self.clock.timestamp())
    self.machine.continueAfterRecovery(at: index)
    let meta = SnapshotMeta(
      lastLogID: LogID(leader: entry.leader, index: index), membership: membership,
      timestamp: position.timestamp)
    guard let snapshot = try await self.writeSnapshot(meta) else {
      // The machine built no snapshot, so the log is kept; its commands are not applied again.
      position = start.1
      position.persisted = entry
      return (recovery, position)
    }
    do {
      position = try await self.worker.take(snapshot, position)
    } catch {
      await self.snapshotStore.setAside(snapshot)
      throw error
    }
    do {
      recovery = try await Recovery(
        recovery, with: snapshot, logStore: self.logStore, role: .replica, kept: nil)
    } catch {
      throw .storage(error)
    }
    return (recovery, position)
  }

  /// Stores the machine's state; `nil` if the machine declines.
  private func writeSnapshot(
    _ meta: SnapshotMeta
  ) async throws(NodeFailure) -> (any StoredSnapshot)? {
    do {
      return try await self.worker.freeze(as: meta).store(in: self.snapshotStore)
    } catch {
      if let error = error as? StorageError { throw .storage(error) }
      self.warnOfReusedIndexes("\(error)")
      return nil
    }
  }

  private func warnOfReusedIndexes(_ reason: String) {
    let effect = "indexes of lost entries are used again: fencing tokens and versions may go back"
    self.log(.warning, "no snapshot after recovery", ["reason": reason, "effect": effect])
  }
}

extension Configuration {
  /// Whether any setting makes a snapshot due; a machine or a store need not support snapshots otherwise.
  var buildsSnapshots: Bool {
    self.snapshotAfter != nil || self.snapshotAfterBytes != nil || self.snapshotInterval != nil
  }
}
