import RaftConcurrency

extension RaftNode {
  /// The newest version of the state machine whose snapshots this node can take.
  package var machineVersionMax: Int { self.core.worker.versionMax }

  /// The position of the machine's database, if it has one; the node cannot run afterwards.
  package func examineDatabase() async throws(NodeFailure) -> LogID? {
    guard let store = self.core.worker.durability?.store else { return nil }
    defer { store.close() }
    return try await self.core.worker.recover().kept
  }

  /// A snapshot with all that the machine has applied; it is built and stored if necessary and possible.
  ///
  /// - Throws: `StorageError`, of the kind `application` if the machine or the store declines.
  package func currentSnapshot() async throws(StorageError) -> any StoredSnapshot {
    let core = self.core
    if core.worker.durability?.holdsState == true || self.problems[.filesMissing] != nil {
      return try await core.frozenSnapshot()
    }
    let position = try await core.withMachine { core.worker.workerState.position }
    guard let applied = position.applied, position.persisted == nil else {
      throw StorageError(.missing, "this server has not applied its log yet")
    }
    let deadline = core.clock.now() + self.configuration.snapshotTimeout
    let first = core.snapshotFailures.withLock { $0 }
    var requestedAfter: Int?
    while true {
      let failures = core.snapshotFailures.withLock { $0 }
      if let snapshot = try await self.latestSnapshot(),
        snapshot.meta.lastLogID.index >= applied.index
      {
        return snapshot
      }
      guard failures.fullCount == first.fullCount else { return try await core.frozenSnapshot() }
      // The first failure may belong to an attempt that began before this call.
      guard failures.count < first.count + 2 else {
        throw StorageError(.application, failures.reason)
      }
      if let failure = self.metrics.failure ?? self.metrics.pause?.failure {
        throw StorageError(.closed, "\(failure)")
      }
      guard !Task.isCancelled else { throw StorageError(.closed, "the task was cancelled") }
      guard core.clock.now() < deadline else {
        throw StorageError(.io, "timeout: no snapshot within \(self.configuration.snapshotTimeout)")
      }
      if exchange(&requestedAfter, with: failures.count) != failures.count {
        self.triggers.buildSnapshot()
      }
      await core.clock.sleep(for: .milliseconds(10))
    }
  }

  /// Makes this empty node the first server of a new cluster with the state of another's snapshot.
  ///
  /// Indexes continue as after an unsafe recovery. If the snapshot cannot be read, stored or
  /// decoded, the node stops with the error that `describe` returns, and its stores stay empty.
  package func bootstrap(
    with members: [Member], restoring backup: any StoredSnapshot, holdsWork: Bool = false,
    describe: @escaping @Sendable (StorageError) -> StorageError
  ) async throws {
    let core = self.core
    // The form of the content depends on the versions.
    var terms = backup.meta.membership.membership?.terms ?? Membership.Terms()
    terms.largestPromise = self.configuration.engine.promise
    terms.holdsRestoredWork = holdsWork
    // Reuses the cluster ID that an interrupted bootstrap stored; no other node knows it.
    // A client knows the restored cluster by the first half of the ID.
    terms.cluster =
      try await self.withState(\.cluster)
      ?? ClusterID(
        high: terms.cluster?.high ?? .random(in: 0 ... .max), low: .random(in: 0 ... .max))
    let membership = try Membership(voters: members, terms: terms)
    // A machine with a database may have the state of an interrupted restore.
    let kept = try await core.withMachine { core.worker.workerState.position.persisted }
    let index = UnsafeRecovery.index(
      after: max(backup.meta.lastLogID.index, kept?.index ?? 0), at: core.clock.timestamp())
    let logID = LogID(leader: LeaderID(term: 0, node: self.id), index: index)
    let meta = SnapshotMeta(
      lastLogID: logID, membership: LoggedMembership(logID: logID, membership: membership),
      timestamp: backup.meta.timestamp, byteCount: backup.meta.byteCount)
    let snapshot = RestoredSnapshot(meta: meta, source: backup)
    try await withUnsafeContinuation {
      core.send(RestoreRequest(snapshot: snapshot, describe: describe, reply: $0))
    }.get()
    self.triggers.startElection()
  }
}

extension SnapshotMeta {
  /// When a backup was restored as this snapshot; `nil` unless it is the first state of a restored cluster.
  ///
  /// A restore takes its index from the time, so every replica reads the same.
  package var restoreTime: Timestamp? {
    guard self.lastLogID.leader.term == 0, self.lastLogID.index > 0,
      self.membership.logID == self.lastLogID
    else { return nil }
    return Timestamp(nanoseconds: min(self.lastLogID.index.rawValue, .max / 1000) * 1000)
  }
}

extension RaftCore {
  /// Runs the body on the machine's worker, after its waiting jobs.
  func withMachine<Value: Sendable>(_ body: @escaping @Sendable () async -> Value)
    async throws(StorageError) -> Value
  {
    let value = await withUnsafeContinuation { (reply: UnsafeContinuation<Value?, Never>) in
      let loan = MachineWorker.MachineAccess(
        lend: { reply.resume(returning: await body()) }, reject: { reply.resume(returning: nil) })
      if !self.worker.add(.lend(loan)) { loan.reject() }
    }
    guard let value else { throw StorageError(.closed, "the state machine has stopped") }
    return value
  }
}
