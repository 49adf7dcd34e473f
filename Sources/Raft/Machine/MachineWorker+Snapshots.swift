import RaftConcurrency
import Synchronization

// Builds snapshots, and the marks that replace them for a durable machine.
extension MachineWorker {
  /// An immutable copy of the state, with the metadata of its snapshot.
  struct Frozen: Sendable {
    let meta: SnapshotMeta
    private let state: any FrozenState

    init(_ state: any FrozenState, as meta: SnapshotMeta) {
      var meta = meta
      meta.form = state.form
      self.meta = meta
      self.state = state
    }

    /// Writes the snapshot's content; it throws if an encoded value could not be read back.
    func write(to writer: any SnapshotWriter) async throws {
      try await SnapshotEncoding.checking { try await self.state.write(to: SnapshotSink(writer)) }
    }

    func store(in store: any SnapshotStore) async throws -> any StoredSnapshot {
      let writer = try await store.begin(self.meta)
      do {
        try await self.write(to: writer)
        return try await writer.commit()
      } catch {
        await writer.abandon()
        throw error
      }
    }
  }

  /// Freezes the whole state.
  func freeze(as meta: SnapshotMeta) async throws -> Frozen {
    let state = try await SnapshotEncoding.checking {
      try await self.initialStates.run { try await self.machine.freeze() }
    }
    return Frozen(state, as: meta)
  }

  /// Whether a stored snapshot is only a mark, whose state is in the machine's database.
  func isMark(_ meta: SnapshotMeta) -> Bool { self.durability != nil && meta.form == .handle }

  /// Syncs a durable machine, and returns its mark; `nil` if a whole snapshot is needed.
  private func mark(as meta: SnapshotMeta) throws(NodeFailure) -> Frozen? {
    guard let durability else { return nil }
    do { try durability.sync() } catch { throw .storage(error) }
    guard durability.holdsState else { return nil }
    // After a downgrade, an older release would send a mark to its peers as if it were the state.
    guard meta.membership.membership?.terms.allowsMarks == true else { return nil }
    return Frozen(durability.freezeMemory(), as: meta)
  }

  /// Freezes the state, and starts a task that writes it to the snapshot store.
  ///
  /// While a database has a large change staged or the state is being checked, the snapshot is
  /// deferred, and tried again after each job. A snapshot that cannot be built is reported, and the node continues.
  func buildSnapshot(
    _ position: Position, _ group: inout DiscardingTaskGroup,
    _ report: @escaping @Sendable (Event) -> Void
  ) async throws(NodeFailure) {
    self.workerState.isSnapshotDeferred =
      (self.durability?.store as? any SleepingStore)?.hasStagedChange == true
      || self.stateCheck?.wakesAfterHashing() == true
    guard !self.workerState.isSnapshotDeferred else { return }
    // A snapshot of a state that contradicts the log would replace the entries that lead to the right one.
    guard let meta = position.snapshotMeta, self.stateCheck?.isDiverged != true else {
      return report(.input(.snapshotBuildFailed))
    }
    let frozen: Frozen
    let mark: Frozen?
    do { mark = try self.mark(as: meta) } catch {
      // The node keeps running if the database's file was removed, since the open database may be
      // the last copy of the state.
      guard case .storage(let cause) = error, cause.kind == .missing else { throw error }
      return report(.snapshotFailed(cause))
    }
    if let mark {
      frozen = mark
    } else {
      do { frozen = try await self.freeze(as: meta) } catch {
        return report(.snapshotFailed(error))
      }
    }
    let stateSize = self.durability?.store.byteCount ?? 0
    self.builds.wrappingAdd(1, ordering: .relaxed)
    group.addTask(executorPreference: self.backgroundThread(named: "raft-freeze")) {
      defer {
        self.builds.wrappingSubtract(1, ordering: .releasing)
        // The worker of a quiescent group ends its task when it sees that the build has ended.
        if self.hosting != nil { self.wake() }
      }
      do {
        let permit = try await self.hosting?.host.snapshotBuilds.acquire()
        defer { permit?.release() }
        let meta = try await frozen.store(in: self.snapshotStore).meta
        self.noteStored(meta, stateSize: stateSize, report)
        report(.input(.snapshotBuilt(meta)))
      } catch {
        // The node continues: the log still has all entries, and the next threshold tries again.
        report(.snapshotFailed(error))
      }
    }
  }

  /// Replaces the snapshot that a durable machine has just restored by a mark, to free its space.
  func replaceWithMark(_ snapshot: SnapshotMeta, _ report: (Event) -> Void)
    async throws(NodeFailure)
  {
    guard let durability else { return }
    var meta = snapshot
    meta.byteCount = 0
    meta.contentHash = 0
    let mark = self.isMark(meta) ? nil : try self.mark(as: meta)
    // A failure is ignored: the next mark replaces the snapshot.
    let stored = try? await mark?.store(in: self.snapshotStore).meta
    self.noteStored(stored ?? snapshot, stateSize: durability.store.byteCount, report)
  }

  private func noteStored(_ meta: SnapshotMeta, stateSize: UInt64, _ report: (Event) -> Void) {
    self.durability?.snapshot.withLock { $0 = max($0 ?? 0, meta.lastLogID.index) }
    if self.isMark(meta) { report(.marked(size: meta.byteCount, stateSize: stateSize)) }
  }

  /// A thread for a long calculation, or for calls that block.
  ///
  /// Simulators control all tasks, so they get none. If no thread can be created, the task runs in
  /// the global pool.
  func backgroundThread(named name: String, isUrgent: Bool = false) -> (any TaskExecutor)? {
    guard self.clock is SystemClock else { return self.clock.taskExecutor }
    if let hosting { return hosting.host.thread(named: name, isUrgent: isUrgent) }
    return try? BackgroundThread(named: name, isUrgent: isUrgent)
  }
}

extension MachineWorker.Position {
  /// The metadata of a snapshot at this position; `nil` if the machine's state is not the one here.
  ///
  /// That is so before the first entry, and while the persisted state is ahead of `applied`.
  var snapshotMeta: SnapshotMeta? {
    guard let applied = self.applied, self.persisted == nil else { return nil }
    return SnapshotMeta(lastLogID: applied, membership: self.membership, timestamp: self.timestamp)
  }
}
