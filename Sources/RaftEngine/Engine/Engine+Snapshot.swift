extension Engine {
  // MARK: Building

  /// Whether a snapshot is due, by the number or bytes of entries applied since the last one or the
  /// last attempt, by time, or by the length of the log.
  @inline(__always)
  func snapshotIsDue() -> Bool {
    guard let applied = self.applied else { return false }
    if let after = self.configuration.snapshotAfter {
      let last = max(self.snapshot?.index.next ?? 0, self.snapshotTried?.next ?? 0)
      if last.distance(to: applied.index.next) >= after { return true }
    }
    if let bytes = self.configuration.snapshotAfterBytes, self.bytesApplied >= bytes { return true }
    if self.growth.isDue { return true }
    return self.snapshotDeadline <= self.now
  }

  /// When time alone makes a snapshot due.
  @inline(__always)
  var snapshotDeadline: Instant {
    guard let interval = self.configuration.snapshotInterval, !self.isBuildingSnapshot,
      let applied = self.applied, applied.isNewer(than: self.snapshot)
    else { return .distantFuture }
    return self.snapshotTriedAt.advanced(byNanoseconds: interval)
  }

  mutating func considerSnapshot() {
    if self.isSnapshotWanted { self.snapshotRequested() }
    if self.snapshotIsDue() { self.buildSnapshot() }
  }

  /// Builds a snapshot, or queues one behind the current build, because the request also covers the
  /// entries applied since that one began (openraft#1828).
  mutating func snapshotRequested() {
    if self.isBuildingSnapshot {
      self.isSnapshotWanted = true
    } else {
      self.buildSnapshot()
      // A writer gets its response before the engine learns that the entry is applied.
      self.isSnapshotWanted = !self.isBuildingSnapshot && self.applying.isAfter(self.applied)
    }
  }

  /// Ends an attempt to build a snapshot, and begins the next one if it was requested or is due.
  private mutating func snapshotAttempted() {
    self.isBuildingSnapshot = false
    self.considerSnapshot()
  }

  mutating func snapshotBuildFailed() {
    self.snapshotAttempted()
  }

  private mutating func buildSnapshot() {
    guard !self.isBuildingSnapshot, let applied = self.applied,
      applied.isNewer(than: self.snapshot) || self.isSnapshotCorrupt
    else { return }
    self.isSnapshotCorrupt = false
    self.isBuildingSnapshot = true
    self.snapshotTried = applied.index
    self.snapshotTriedAt = self.now
    self.bytesApplied = 0
    self.growth.attempt()
    self.instructions.append(.buildSnapshot)
  }

  mutating func snapshotBuilt(_ meta: SnapshotMeta) {
    // A snapshot installed from the leader may be newer than this one. The attempt must still end,
    // or no further snapshot would be built (openraft#1829).
    if meta.lastLogID.isNewer(than: self.snapshot) {
      self.growth.measure(
        entryCount: self.snapshot.nextIndex.distance(to: meta.lastLogID.index.next))
      self.snapshot = meta.lastLogID
      self.growth.succeed(snapshotSize: meta.byteCount)
      self.purge()
      self.purgeLongEntries(before: meta)
    }
    self.snapshotAttempted()
  }

  /// What a runtime needs to know to keep room for the next snapshot.
  ///
  /// It is mutating so that the engine is not copied.
  package mutating func snapshotOutlook()
    -> (lastSize: Int, logSize: Int, bytesSinceAttempt: Int, isBuilding: Bool)
  {
    (self.growth.snapshotSize, self.growth.byteCount, self.bytesApplied, self.isBuildingSnapshot)
  }

  /// Notes that a durable machine has stored a mark in place of a snapshot.
  package mutating func noteMark(size: UInt64, stateSize: UInt64) {
    self.growth.mark(size: size, stateSize: stateSize)
  }

  /// Notes how far the log is archived, and purges what was kept only for that.
  package mutating func noteArchived(before index: LogIndex) {
    self.firstUnarchived = index
    if self.isPurgeHeld { self.purge() }
  }

  private var firstKept: LogIndex? {
    self.firstUnarchived.map { min($0, self.firstNeeded ?? $0) } ?? self.firstNeeded
  }

  /// Compacts the log: purges the entries that the snapshot covers, except those kept for slow
  /// peers.
  ///
  /// A leader keeps more, up to a limit, for responsive peers that still need them. Otherwise such
  /// a peer could need one snapshot after another.
  mutating func purge() {
    self.isPurgeHeld = false
    guard let snapshot = self.snapshot else { return }
    let bytes = self.growth.keptBytes
    let bySize = self.configuration.keepsEntriesBySize ? bytes?.always : nil
    let kept = UInt64(max(self.growth.entryCount(of: bySize), self.configuration.entriesKept))
    guard snapshot.index.rawValue >= kept else { return }
    var through = LogIndex(snapshot.index.rawValue - kept)
    if let needed = self.firstKept, needed <= through {
      self.isPurgeHeld = true
      let count = self.configuration.entriesKeptForPeers
      let isLowered = count < EngineConfiguration.defaultEntriesKeptForPeers
      let size = bytes?.forPeers ?? (isLowered ? nil : self.growth.bytesForPeers)
      let extra = UInt64(count > 0 ? max(count, self.growth.entryCount(of: size)) : 0)
      let limit = through.rawValue >= extra ? LogIndex(through.rawValue - extra) : nil
      guard let last = [needed.previous, limit].compactMap(\.self).max() else { return }
      through = last
    }
    guard through >= self.log.first,
      self.log.first.distance(to: through.next) >= self.configuration.purgeBatch,
      let logID = self.log.logID(at: through)
    else { return }
    self.log.purge(through: logID)
    self.instructions.append(.purge(through: logID))
  }

  /// Purges retained entries beyond a byte limit; for a peer that lags further, sending the
  /// snapshot is cheaper.
  private mutating func purgeLongEntries(before snapshot: SnapshotMeta) {
    guard let bytesMax = self.configuration.keptBytesMax else { return }
    let limit =
      self.growth.keptBytes.map { self.firstKept == nil ? 2 * $0.always : $0.forPeers }
      ?? SnapshotGrowth(byteCountMin: bytesMax).limit(after: snapshot.byteCount)
    guard let index = self.growth.sizes.index(limit, before: snapshot.lastLogID.index) else {
      return
    }
    self.purgeRequested(through: index)
  }

  // MARK: Receiving

  mutating func snapshotOffered(
    _ meta: SnapshotMeta, under leader: Vote, from sender: Sender, _ requestID: RequestID
  ) {
    if sender.node == self.id, self.beginRestore(meta, requestID) { return }
    guard Self.isWellFormed(meta, under: leader), leader.leader.node == sender.node,
      sender.node != self.id
    else {
      self.respond(requestID, .rejected(.malformed))
      return
    }
    guard self.follow(leader, sender), case .following(var following) = self.role else {
      self.respond(requestID, .snapshot(self.vote))
      return
    }
    guard (meta.form == .withheld) == (self.configuration.role == .witness) else {
      self.stopForRole(requestID)
      return
    }
    guard self.agrees(meta) else {
      self.diverged(at: meta.lastLogID, requestID)
      return
    }
    guard meta.lastLogID.index >= self.committed.nextIndex else {
      // This node has already committed all that the snapshot covers, so it reports success.
      self.respondWhenFlushed(requestID, .snapshot(self.vote))
      return
    }
    guard following.receiving == nil, following.installing == nil else {
      self.respond(requestID, .rejected(.busy))
      return
    }
    following.receiving = requestID
    self.role = .following(following)
    // A snapshot that outlasted the vote would leave this node following an earlier leader, whose
    // entries contradict it (transcript `snapshot-waits-for-the-vote`).
    if self.io.flushed < self.voteWrite {
      self.instructions.hold(
        .receiveSnapshot(meta, requestID), untilFlushed: self.voteWrite, under: self.vote)
    } else {
      self.instructions.append(.receiveSnapshot(meta, requestID))
    }
  }

  /// Whether the snapshot's last entry is consistent with the entries committed on this node.
  private func agrees(_ meta: SnapshotMeta) -> Bool {
    guard let committed = self.committed, committed.index < meta.lastLogID.index else {
      return self.compare(meta.lastLogID) != .contradiction
    }
    return committed.leader <= meta.lastLogID.leader
  }

  mutating func snapshotReceptionFailed(_ requestID: RequestID) {
    guard case .following(var following) = self.role, following.receiving == requestID else {
      return
    }
    following.receiving = nil
    self.role = .following(following)
  }

  /// Installs the snapshot, which is durable now.
  ///
  /// It covers only committed entries, so it is valid even if the vote has changed. It is skipped
  /// if this node has committed as far in the meantime.
  mutating func snapshotReceived(_ meta: SnapshotMeta, _ requestID: RequestID) {
    guard self.agrees(meta) else {
      self.snapshotReceptionFailed(requestID)
      self.diverged(at: meta.lastLogID, requestID)
      return
    }
    guard case .following(var following) = self.role, following.receiving == requestID,
      meta.lastLogID.index >= self.committed.nextIndex
    else {
      // The leader counts the response as a durable copy, so pending writes must complete first.
      self.snapshotReceptionFailed(requestID)
      self.respondWhenFlushed(requestID, .snapshot(self.vote))
      return
    }
    following.receiving = nil
    following.installing = requestID
    self.role = .following(following)
    if self.isOwnBackup(meta), let cluster = self.cluster { self.adopt(cluster) }
    let keepsLog = self.log.contains(meta.lastLogID)
    if !keepsLog {
      // The log ends before the snapshot's end, or has another entry there.
      self.instructions.append(.truncate(after: self.log.purged))
      self.log.truncate(after: self.log.purged?.index)
      self.io.cut(after: self.log.purged?.index)
    }
    self.io.covered(through: meta.lastLogID.index)
    self.log.purge(through: meta.lastLogID)
    self.changeCommittedMembership { $0.install(meta.membership, keepingLog: keepsLog) }
    self.committed = meta.lastLogID
    self.lastTimestamp = max(self.lastTimestamp, meta.timestamp)
    self.applying = meta.lastLogID
    self.snapshot = meta.lastLogID
    self.growth.restart(snapshotSize: meta.byteCount)
    self.instructions.append(.purge(through: meta.lastLogID))
    self.instructions.append(.noteCommitted(meta.lastLogID))
    self.instructions.append(.installSnapshot(meta))
  }

  mutating func snapshotInstalled(through logID: LogID) {
    self.applied = logID
    self.bytesApplied = 0
    self.growth.clear()
    if self.isSnapshotWanted { self.snapshotRequested() }
    guard case .following(var following) = self.role, let requestID = following.installing else {
      return
    }
    following.installing = nil
    self.role = .following(following)
    self.respondWhenFlushed(requestID, .snapshot(self.vote))
  }

  // MARK: Sending

  mutating func snapshotResponded(
    _ vote: Vote, through logID: LogID, _ sent: SentRequest, by incarnation: Incarnation?
  ) {
    guard let index = self.index(of: sent) else { return }
    guard vote == self.vote else {
      self.peerFailed(.remote, sent)
      self.handleHigherVote(vote)
      return
    }
    guard !self.leaderships[0].progress[index].hasLostData, var lead = self.takeLeaderState() else {
      return
    }
    guard self.acceptIncarnation(incarnation, at: index, &lead) else {
      self.restoreLeaderState(consume lead)
      self.peerFailed(.refused, sent)
      return
    }
    lead.progress[index].acknowledged(sent)
    lead.progress[index].matched(
      through: logID.index, message: sent.message, messages: self.lastMessageNumber)
    // The response to an earlier snapshot also ends the wait, if the log continues after that
    // snapshot (transcript `older-snapshot-is-enough`).
    if case .snapshotting(let message) = lead.progress[index].state,
      message == sent.message || lead.progress[index].next >= self.log.first
    {
      lead.progress[index].state = .probing
      lead.progress[index].delivered()
    }
    self.renewContact(&lead)
    self.commit(&lead)
    self.replicate(&lead)
    self.sendTransferIfCaughtUp(&lead)
    self.restoreLeaderState(consume lead)
    self.transferIfNotVoter()
  }
}

extension Engine {
  /// The first index that a responsive peer still needs; `nil` if there is none.
  ///
  /// A peer that gets a snapshot needs the entries after it. Otherwise it would need another
  /// snapshot at once.
  package var firstNeeded: LogIndex? { self.firstNeeded(evenIfFailing: true) }

  /// The same, perhaps without the peers that take no entries, as one with a full disk does.
  package func firstNeeded(evenIfFailing: Bool) -> LogIndex? {
    self.lead?.progress.compactMap { progress -> LogIndex? in
      guard evenIfFailing || progress.fault == nil else { return nil }
      // A database takes long to send, so its receiver counts even while it does not respond. The
      // transfer has its own timeout.
      guard !progress.hasLostData, progress.pendingRemoval == nil,
        self.isResponsive(progress) || progress.isGettingSnapshot && self.growth.stateSize != nil
      else { return nil }
      if case .snapshotting = progress.state { return progress.afterSnapshot }
      let first = progress.matched == nil ? progress.next : progress.matched.nextIndex
      return first >= self.log.first ? first : nil
    }.min()
  }

  /// The first entry in a leader's log that some peer may lack, even one that does not respond.
  package var firstUnreplicated: LogIndex? {
    self.lead?.progress.map { $0.matched?.next ?? self.log.first }.filter { $0 >= self.log.first }
      .min()
  }

  private func isResponsive(_ progress: Progress) -> Bool {
    progress.acknowledgedAt.map {
      self.now < $0.advanced(byNanoseconds: self.configuration.electionTimeoutMax)
    } ?? false
  }

  /// Whether the peer has acknowledged a message sent within the last election timeout.
  package func isResponsive(_ id: NodeID) -> Bool {
    self.lead?.progress.contains { $0.id == id && self.isResponsive($0) } ?? false
  }

  /// Whether the replication to this peer has a fault.
  package func isFailing(_ id: NodeID) -> Bool {
    self.lead?.progress.contains { $0.id == id && $0.fault != nil } ?? false
  }

  /// Begins to send snapshots to the waiting peers, in their order, up to
  /// ``EngineConfiguration/snapshotsSentMax`` at once.
  mutating func sendSnapshots(_ lead: inout Leadership) {
    guard !lead.snapshotQueue.isEmpty, self.hasContact(since: lead.contact) else { return }
    var underWay = lead.progress.count { $0.isGettingSnapshot }
    var waiting: [NodeID] = []
    for id in lead.snapshotQueue {
      // A peer in backoff leaves the queue, and joins it again at the end after the backoff.
      guard let index = lead.progress.firstIndex(where: { $0.id == id }),
        lead.progress[index].next < self.log.first, self.canSend(to: index, &lead),
        !self.isUncommittedLearner(id)
      else { continue }
      guard underWay < self.configuration.snapshotsSentMax else {
        waiting.append(id)
        continue
      }
      underWay += 1
      let message = self.nextMessage()
      // A durable machine sends a frozen state instead of its mark, and that may be at any index
      // from which the log continues.
      let after = self.growth.stateSize == nil ? self.snapshot.nextIndex : self.log.first
      lead.progress[index].beginSnapshot(message: message, after: after)
      self.instructions.append(
        .sendSnapshot(
          to: id, self.vote, session: lead.progress[index].session, message: message))
    }
    lead.snapshotQueue = waiting
  }

  /// Whether a new leader could still drop the entry that adds this learner.
  ///
  /// It gets no snapshot until then. A node that restarts with a snapshot which does not name it takes
  /// itself for removed, and only the log of a leader that knows it can correct that.
  private func isUncommittedLearner(_ id: NodeID) -> Bool {
    guard let member = self.effective?.member(id), self.effective?.isVoter(id) == false else {
      return false
    }
    guard let known = self.membership.committed.membership?.member(id) else { return true }
    return known.incarnation != member.incarnation
  }
}

extension LogID {
  /// Whether this position is after the other.
  package func isNewer(than other: LogID?) -> Bool {
    LogID?.some(self).isAfter(other)
  }
}
