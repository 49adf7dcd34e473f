/// The state with which a node starts, after its stores were reconciled.
package struct Recovery: Sendable {
  package let engine: Engine.Recovered
  package let incarnation: Incarnation
  package let snapshot: (any StoredSnapshot)?
  /// The memberships of the snapshot and of the log.
  let memberships: [LoggedMembership]
  /// The reconciled content of the log store.
  private let stored: StoredLog
  /// The last entry that the log store reported, before it was reconciled.
  private let stated: LogID?

  /// Reads the stores, and finishes any operation that a crash interrupted.
  ///
  /// - Parameters:
  ///   - logStore: The log store.
  ///   - snapshotStore: The snapshot store.
  ///   - role: The role of the node; `nil` if the stores may be those of either.
  ///   - kept: The last entry whose effect the machine itself has persisted.
  /// - Throws: ``StorageError`` with kind ``StorageError/Kind/corrupted`` if the stores contradict
  ///   themselves or each other in a way that no crash can cause (`Inconsistency`).
  package init(
    logStore: any LogStore, snapshotStore: any SnapshotStore, role: Member.Role? = .replica,
    kept: LogID? = nil
  ) async throws(StorageError) {
    try await self.init(
      try await logStore.load(), logStore, try await snapshotStore.latest(), role: role, kept: kept)
  }

  /// Recovers with another snapshot, such as an earlier one in place of a corrupt one.
  ///
  /// It works if the log is not purged beyond the earlier snapshot. A log is purged only through
  /// entries that the newest snapshot of that time contained.
  ///
  /// - Throws: ``StorageError`` as the other initializer does.
  package init(
    _ failed: Recovery, with snapshot: any StoredSnapshot, logStore: any LogStore,
    role: Member.Role, kept: LogID?
  ) async throws(StorageError) {
    try await self.init(failed.stored, logStore, snapshot, role: role, kept: kept)
  }

  /// Recovers from a log that is loaded already.
  init(
    _ loaded: StoredLog, _ logStore: any LogStore, _ snapshot: (any StoredSnapshot)?,
    role: Member.Role?, kept: LogID?
  ) async throws(StorageError) {
    var stored = loaded
    if let role, let form = snapshot?.meta.form, (form == .withheld) != (role == .witness) {
      throw Self.otherRole(than: role)
    }
    try Self.check(stored)
    self.stated = stored.last
    // A restore stores the snapshot before the cluster ID, so a crash may have left the ID out.
    if stored.cluster == nil, let meta = snapshot?.meta, meta.isRestoredBackup,
      let cluster = meta.membership.membership?.terms.cluster
    {
      // The result can be ignored: after a failure, the store fails the next write too.
      let io = IOID(sequence: 0, vote: stored.vote ?? .initial, logID: nil)
      _ = logStore.adopt(cluster, completion: IOCompletion(io: io) { _, _ in })
      stored.cluster = cluster
    }
    if let last = snapshot?.meta.lastLogID {
      try await Self.align(&stored, with: last, logStore)
    } else if let purged = stored.purged {
      throw Inconsistency.snapshotMissing(purged: purged).error
    }
    var recovered = Engine.Recovered()
    recovered.incarnation = stored.incarnation
    recovered.cluster = stored.cluster
    recovered.vote = stored.vote
    recovered.applied = snapshot?.meta.lastLogID
    recovered.snapshot = snapshot?.meta.lastLogID
    recovered.snapshotSize = snapshot?.meta.byteCount ?? 0
    recovered.lastTimestamp = snapshot?.meta.timestamp ?? .epoch
    if let membership = snapshot?.meta.membership, membership.logID != nil {
      recovered.membership = MembershipState(committed: membership, effective: membership)
    }
    recovered.log = LogIDList(purged: stored.purged, last: stored.purged)
    self.stored = stored
    self.memberships =
      try await [recovered.membership.effective]
      + Self.outline(logStore, through: stored.last, role, into: &recovered)
    recovered.committed = try Self.committed(stored, recovered, kept)
    if let committed = recovered.committed {
      recovered.membership.commit(through: committed.index)
    }
    self.engine = recovered
    self.incarnation = stored.incarnation
    self.snapshot = snapshot
  }

  /// Completes the purge that follows a new snapshot, which a crash may have prevented.
  ///
  /// If the log conflicts with the snapshot, it is truncated first, as the installation would have
  /// done.
  private static func align(
    _ stored: inout StoredLog, with snapshot: LogID, _ logStore: any LogStore
  ) async throws(StorageError) {
    if let purged = stored.purged, purged.index > snapshot.index {
      throw Inconsistency.snapshotTooOld(purged: purged, snapshot: snapshot).error
    }
    if let purged = stored.purged, purged.index == snapshot.index {
      guard purged == snapshot else {
        throw Inconsistency.snapshotForeign(purged: purged, snapshot: snapshot).error
      }
      return
    }
    if let last = stored.last, last.index >= snapshot.index {
      let entries = try await logStore.entries(
        from: snapshot.index, through: snapshot.index, byteLimit: 0)
      if entries.first?.lastLogID == snapshot { return }
      logStore.truncate(after: stored.purged)
    }
    logStore.purge(through: snapshot)
    stored.purged = snapshot
    stored.last = snapshot
  }

  /// Reads from the log what the engine must know of it, and returns its memberships.
  private static func outline(
    _ logStore: any LogStore, through last: LogID?, _ role: Member.Role?,
    into recovered: inout Engine.Recovered
  ) async throws(StorageError) -> [LoggedMembership] {
    guard let last, case let first = recovered.log.last.nextIndex, first <= last.index else {
      return []
    }
    let outline = try await logStore.outline(from: first, through: last.index)
    if let role, outline.kinds.contains(role == .witness ? .command : .withheld) {
      throw Self.otherRole(than: role)
    }
    for stretch in outline.stretches {
      let next = recovered.log.last.nextIndex
      guard stretch.first <= next else {
        throw Inconsistency.gap(at: next, last: last).error
      }
      guard stretch.first == next, stretch.last >= next,
        recovered.log.last.map({ $0.leader <= stretch.leader }) ?? true
      else {
        throw Inconsistency.disorder(stretch, after: recovered.log.last).error
      }
      recovered.log.append(stretch.leader, from: stretch.first, through: stretch.last)
    }
    guard recovered.log.last.nextIndex > last.index else {
      throw Inconsistency.gap(at: recovered.log.last.nextIndex, last: last).error
    }
    guard recovered.log.last == last else {
      throw Inconsistency.endDiffers(found: recovered.log.last, stated: last).error
    }
    recovered.lastTimestamp = max(recovered.lastTimestamp, outline.timestamp)
    for membership in outline.memberships {
      guard let logID = membership.logID,
        logID.isNewer(than: recovered.membership.effective.logID)
      else { continue }
      recovered.membership.append(membership)
    }
    return outline.memberships
  }

  /// The error of a node that starts with the stores of the other role.
  ///
  /// A witness's stores hold no commands, so a replica would apply what it does not have.
  static func otherRole(than role: Member.Role) -> StorageError {
    switch role {
    case .replica:
      StorageError(
        .foreign,
        "the stores are those of a witness and hold no data: start the node as a witness, or as a "
          + "replica on empty stores")
    case .witness:
      StorageError(
        .foreign,
        "the stores are those of a replica: start the node as a replica, or as a witness on empty "
          + "stores")
    }
  }

  /// Checks that the node still has its vote and the membership.
  ///
  /// A vote is stored before every entry that was appended under it, and the first entry is a
  /// membership. The bootstrap entry belongs to no election, so a node that holds only that entry
  /// need not have voted.
  ///
  /// - Throws: ``StorageError`` with kind ``StorageError/Kind/corrupted``.
  package func checkVoteAndMembership() throws(StorageError) {
    if let last = self.stated, last.leader.term > 0 {
      guard let vote = self.engine.vote else { throw Inconsistency.voteMissing(last: last).error }
      guard vote.leader >= last.leader else {
        throw Inconsistency.voteTooOld(vote, last: last).error
      }
    }
    guard self.engine.log.last == nil || self.engine.membership.effective.logID != nil else {
      throw Inconsistency.membershipMissing(last: self.engine.log.last).error
    }
  }

  /// Checks the log on its own, before it is compared with a snapshot.
  private static func check(_ stored: StoredLog) throws(StorageError) {
    guard stored.last.isAtLeast(stored.purged) else {
      throw Inconsistency.endsBeforeStart(last: stored.last, purged: stored.purged).error
    }
  }

  /// The last entry known to be committed, from the stored commit index, the snapshot or the
  /// machine.
  ///
  /// Writes to the log are ordered, and an entry is written before a commit index that covers it,
  /// so that index must be within the log. The exception is a leader's snapshot, where a crash may
  /// come between truncating the log and purging it; but the snapshot is durable before both.
  private static func committed(
    _ stored: StoredLog, _ recovered: Engine.Recovered, _ kept: LogID?
  ) throws(StorageError) -> LogID? {
    let noted = try Self.noted(stored, recovered)
    // A machine may be ahead of the log: a leader applies what a quorum holds, possibly before its
    // own disk has it. The next leader then completes the log.
    guard let kept, kept.index >= noted.nextIndex, kept.index < recovered.log.last.nextIndex else {
      return noted
    }
    guard recovered.log.contains(kept) else {
      throw Inconsistency.machineContradicted(
        kept, found: recovered.log.logID(at: kept.index)
      ).error
    }
    return kept
  }

  private static func noted(
    _ stored: StoredLog, _ recovered: Engine.Recovered
  ) throws(StorageError) -> LogID? {
    guard let noted = stored.committed, noted.index >= recovered.applied.nextIndex else {
      return recovered.applied
    }
    guard noted.index < recovered.log.last.nextIndex else {
      throw Inconsistency.committedBeyondEnd(noted, last: stored.last).error
    }
    guard recovered.log.contains(noted) else {
      throw Inconsistency.committedContradicted(
        noted, found: recovered.log.logID(at: noted.index)
      ).error
    }
    return noted
  }
}
