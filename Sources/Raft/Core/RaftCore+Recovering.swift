extension RaftCore {
  /// Opens the machine and the stores, repairs them if need be, and restores the newest snapshot.
  func recover() async throws(NodeFailure) -> (Recovery, MachineWorker.Position) {
    let (kept, objection) = try await self.worker.recover()
    var stored: StoredLog
    do { stored = try await self.logStore.load() } catch { throw .storage(error) }
    while true {
      if let repairer { stored = try await repairer.repairAtStart(stored, kept: kept) }
      do { return try await self.restore(stored, kept, objection) } catch {
        guard case .storage(let cause) = error, cause.kind == .corrupted,
          await self.repairer?.canRetryStart() == true
        else { throw error }
      }
    }
  }

  private func restore(_ stored: StoredLog, _ kept: LogID?, _ objection: (any Error)?)
    async throws(NodeFailure) -> (Recovery, MachineWorker.Position)
  {
    var recovery: Recovery
    do throws(StorageError) {
      let snapshot =
        if let repairer { try await repairer.latestSnapshot() } else {
          try await self.snapshotStore.latest()
        }
      recovery = try await Recovery(
        stored, self.logStore, snapshot, role: self.configuration.role, kept: kept)
      try recovery.checkVoteAndMembership()
      try await self.makeDurable(stored)
    } catch {
      throw .storage(error)
    }
    if let objection {
      guard recovery.engine.log.last != nil else {
        throw .stateMachine("recover threw: \(objection)")
      }
      self.log(.warning, "server would not start with an empty log", ["reason": objection])
    }
    self.openApplyMarker(through: recovery.engine.log.last?.index)
    let position = MachineWorker.Position(applied: nil, membership: .none, persisted: kept)
    while let snapshot = recovery.snapshot {
      do throws(NodeFailure) {
        return (recovery, try await self.worker.take(snapshot, position))
      } catch {
        if self.worker.workerState.pause != nil { break }
        guard let next = await self.recovery(recovery, without: snapshot, after: error, kept) else {
          throw error
        }
        recovery = next
      }
    }
    return (recovery, position)
  }

  /// Makes the loaded log durable, since the engine acknowledges all of it without another write.
  ///
  /// A process that was killed may have left writes that are readable, but not durable. Writes are
  /// ordered, so they are durable when a later one is. A node without a vote has promised nothing,
  /// and saves one before it does.
  private func makeDurable(_ stored: StoredLog) async throws(StorageError) {
    guard let vote = stored.vote, !(self.logStore is any SyncingLogStore) else { return }
    try await self.logStore.saveDurably(vote)
  }

  /// Logs the entry that the previous process was applying when it ended, and starts to mark
  /// entries for this process.
  private func openApplyMarker(through last: LogIndex?) {
    guard self.worker.marker == nil,
      let file = self.hosting?.host.markers
        ?? self.configuration.applyMarker.flatMap(MarkerFile.init),
      let marker = file.marker(of: self.hosting?.group ?? 0, through: last, clock: self.clock)
    else { return }
    self.worker.marker = marker
    self.machine.markEntries(in: marker)
    if let index = marker.held ?? marker.delayed {
      return self.worker.changeStops { $0.crashed = index }
    }
    if let index = marker.doubted { self.worker.changeStops { $0.trial = index } }
    guard let index = marker.interrupted else { return }
    let hint =
      "after two traps in that entry, the next start pauses before it, and names its operation"
    self.log(.warning, "previous process ended while it applied", ["entry": index, "hint": hint])
  }

  /// Recovers from the previous snapshot if the newest one is corrupt.
  ///
  /// It returns `nil` if the failure is not corruption, if there is no older snapshot, or if the
  /// log does not continue from it.
  private func recovery(
    _ failed: Recovery, without snapshot: any StoredSnapshot, after failure: NodeFailure,
    _ kept: LogID?
  ) async -> Recovery? {
    guard case .storage(let error) = failure, error.kind == .corrupted else { return nil }
    // A repair starts again, and also checks the entries after the earlier snapshot.
    if self.repairer?.store != nil, (try? await self.isCorrupt(snapshot)) == true { return nil }
    await self.snapshotStore.setAside(snapshot)
    guard let earlier = try? await self.snapshotStore.latest(),
      earlier.meta.lastLogID < snapshot.meta.lastLogID
    else { return nil }
    return try? await Recovery(
      failed, with: earlier, logStore: self.logStore, role: self.configuration.role, kept: kept)
  }
}
