import RaftConcurrency

extension MachineWorker {
  /// Lets the machine open the state that it persisted itself.
  ///
  /// - Returns: `kept` is the last entry that the machine had persisted. `objection` is an error
  ///   that keeps the node from starting only if its log is empty.
  func recover() async throws(NodeFailure) -> (kept: LogID?, objection: (any Error)?) {
    await self.joinDatabaseBudget()
    // Errors of the start are thrown, but a store remembers corruption only if a node observes it.
    self.durability?.store.observeFailures { _ in }
    let time = TestThread.time
    time?.hold()
    defer { time?.release() }
    let objection = Guarded<(any Error)?>(nil)
    do {
      let kept = try await VolatileRecovery.startupError.withValue(objection) {
        try await self.initialStates.run {
          guard let durability else { return try await self.machine.recover() }
          return try await durability.recover(self.machine)
        }
      }
      let comparison = StateComparison(
        of: self.machine, initialStates: self.initialStates, clock: self.clock,
        aligningTo: kept == nil ? self.digestInterval : 0)
      if let check = self.stateCheck {
        check.start(with: self.machine, comparison, on: self.backgroundThread(named: "raft-digest"))
      } else if self.hosting == nil {
        self.comparison = comparison
      }
      return (kept, objection.withLock { $0 })
    } catch {
      throw self.failure(of: "recover", error)
    }
  }

  /// Restores a stored snapshot, unless the machine already has the effect of its entries.
  ///
  /// - Returns: The position of the machine's state.
  func take(
    _ snapshot: any StoredSnapshot, _ position: Position
  ) async throws(NodeFailure) -> Position {
    let meta = snapshot.meta
    self.stops.withLock { $0.first = meta.lastLogID.index.next }
    try self.adopt(meta.membership.membership, at: meta.lastLogID.index)
    guard let kept = position.persisted, kept.index >= meta.lastLogID.index else {
      guard !self.isMark(meta) else {
        throw .storage(Inconsistency.machineBehind(position.persisted, mark: meta.lastLogID).error)
      }
      try await self.restore(snapshot) { meta, content in
        try await self.machine.restore(from: meta, reading: content)
        // A machine may stop at its last byte, and a store may report corruption only at the end.
        while try await content.next() != nil {}
      }
      return Position(
        applied: meta.lastLogID, membership: meta.membership, timestamp: meta.timestamp)
    }
    guard kept.index > meta.lastLogID.index || kept == meta.lastLogID else {
      throw .storage(Inconsistency.machineContradicted(kept, found: meta.lastLogID).error)
    }
    if let durability { try await self.restore(snapshot, by: durability.restoreMemory) }
    return Position(
      applied: meta.lastLogID, membership: meta.membership, timestamp: meta.timestamp,
      persisted: kept == meta.lastLogID ? nil : kept)
  }

  /// Replaces the machine's state, or a part of it, by a stored snapshot.
  private func restore(
    _ snapshot: any StoredSnapshot,
    by restore: (SnapshotMeta, any SnapshotReader) async throws -> Void
  ) async throws(NodeFailure) {
    let content: any SnapshotReader
    do {
      content = try await snapshot.read()
    } catch {
      throw .storage(error)
    }
    do {
      try await self.initialStates.run {
        try await RereadableSnapshot.current.withValue(
          RereadableSnapshot(snapshot, reader: content)
        ) {
          try await restore(snapshot.meta, content)
        }
      }
    } catch let error as StorageError {
      throw .storage(error)
    } catch let pause as ApplyPause {
      throw self.pause(pause)
    } catch let error as DecodingError {
      throw self.pause(ApplyPause(at: snapshot.meta.lastLogID.index, decoding: "snapshot", error))
    } catch {
      throw .stateMachine("restore from a snapshot threw: \(error)")
    }
  }
}

extension MachineWorker.Position {
  /// Stops the process unless these entries follow the last applied one.
  func expect(_ slice: EntrySlice) {
    precondition(
      slice.first == self.applied.nextIndex,
      "\(slice) to be applied after \(String(describing: self.applied))")
  }

  /// Notes that these entries are applied.
  mutating func markApplied(_ slice: EntrySlice) {
    if let membership = slice.chunk.run.membership {
      self.membership = LoggedMembership(logID: slice.lastLogID, membership: membership)
    }
    self.timestamp = slice.chunk.run.timestamp
    self.applied = slice.lastLogID
    if let kept = self.persisted, slice.last >= kept.index { self.persisted = nil }
  }

  /// The entries that the machine has not already persisted; `nil` if there are none.
  ///
  /// - Throws: ``NodeFailure`` if the machine has persisted entries of a different leadership.
  func unappliedEntries(in slice: EntrySlice) throws(NodeFailure) -> EntrySlice? {
    guard let kept = self.persisted, slice.first <= kept.index else { return slice }
    let leader = slice.chunk.run.leader
    guard slice.last < kept.index ? leader <= kept.leader : leader == kept.leader else {
      let found = LogID(leader: leader, index: min(slice.last, kept.index))
      throw .storage(Inconsistency.machineContradicted(kept, found: found).error)
    }
    return slice.clamped(from: kept.index.next, through: slice.last)
  }
}

extension MachineWorker {
  /// Applies the following entries under this membership's version, or pauses if that is too new.
  func adopt(_ membership: Membership?, at index: LogIndex) throws(NodeFailure) {
    guard let terms = membership?.terms else { return }
    guard terms.machineVersion <= self.versionMax else {
      throw self.pause(
        ApplyPause(at: index, version: terms.machineVersion, supported: self.versionMax))
    }
    guard !terms.hasEnvelopes || self.machine.acceptsEnvelopes else {
      throw self.pause(
        ApplyPause(at: index, reason: "the cluster forwards writes, which needs a RaftServer"))
    }
    if let skipped = membership.flatMap(self.wronglyApplied(before:)) {
      let reason =
        "it has applied entry \(skipped), which the others have skipped: empty its directory"
      throw self.pause(ApplyPause(at: index, reason: reason))
    }
    if let durability, let cluster = terms.cluster {
      do { try durability.adopt(cluster) } catch { throw .storage(error) }
    }
    self.machine.adopt(terms)
  }

  /// The failure of the node for an error in applying these entries; an `ApplyPause` pauses it.
  func failure(applying slice: EntrySlice, _ error: any Error) -> NodeFailure {
    (error as? ApplyPause).map(self.pause) ?? self.failure(of: "apply of \(slice)", error)
  }

  /// The failure of the node for an error that the machine has thrown in `call`.
  ///
  /// A storage error of a durable machine counts as a failure of the storage, not of the machine.
  func failure(of call: String, _ error: any Error) -> NodeFailure {
    if self.durability != nil, let error = error as? StorageError { return .storage(error) }
    return .stateMachine("\(call) threw: \(error)")
  }

  /// Pauses applying: the machine is no longer used, but the node keeps running.
  private func pause(_ pause: ApplyPause) -> NodeFailure {
    self.workerState.pause = pause
    self.workerState.failure = pause.failure
    self.machine.close()
    return pause.failure
  }
}
