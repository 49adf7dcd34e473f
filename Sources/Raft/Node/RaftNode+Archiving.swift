import RaftConcurrency

/// What a node keeps of its log for the archive.
struct ArchiveHold: Sendable {
  /// The first entry that the archive lacks.
  var first: LogIndex = 0
  /// Until when a host keeps these entries even beyond the budget of its shared log.
  var until: Instant
  /// Tells the archiver that so many entries wait that the node may soon purge some.
  let urge: @Sendable () -> Void
}

/// What an archiver uses of a node, without the type of its machine.
package struct ArchivedLog: Sendable {
  fileprivate let core: RaftCore

  package var metrics: Metrics { self.core.board.latest }

  /// Reads about a mebibyte of entries.
  package func entries(from first: LogIndex, through last: LogIndex) async throws(StorageError)
    -> [EntrySlice]
  {
    try await self.core.logStore.entries(from: first, through: last, byteLimit: 1 << 20)
  }

  /// The last applied entry, and on a leader a time through which the cluster has stamped no later one.
  ///
  /// It asks nobody, so that idle groups stay quiescent. A successor may have been elected since the last
  /// contact with a quorum, so the time is a little in the past, unless the group is being removed.
  package func progress(isEnding: Bool = false) -> (metrics: Metrics, completeThrough: Timestamp?) {
    let (core, own) = (self.core, self.core.clock.timestamp())
    let (clock, now) = (core.logClock.withLock { $0 }, core.clock.now())
    var time = clock?.time(own: own, at: now)
    let metrics = core.board.latest
    // A quiescent leader does not notice that the clocks were set; only its own clock can show that.
    if let clock, let known = time, core.hosting?.isQuiescent == true,
      !metrics.clockSkews.contains(where: { $0.node == core.id })
    {
      if abs(ClusterClock.offset(of: own, at: now) - clock.offset) > 2_000_000_000 {
        core.hosting?.wake()
      }
      time = min(known, own)
    }
    guard metrics.hasQuorumContact, metrics.applied == metrics.lastLogID else {
      return (metrics, nil)
    }
    return (metrics, time.map { isEnding ? $0 : $0 - core.configuration.electionTimeoutMax * 2 })
  }

  /// Lets the node purge the entries before an index.
  package func noteArchived(before index: LogIndex, holdingRestUntil end: Instant) {
    let former = self.core.setup.withLock { setup in
      let former = setup.archive?.first ?? index
      setup.archive?.first = index
      setup.archive?.until = end
      return former
    }
    guard former < min(index, self.metrics.snapshot.nextIndex) else { return }
    self.core.send(
      DriverRequest { driver in
        driver.engine.noteArchived(before: index)
        driver.execute()
      })
  }
}

extension RaftNode {
  package var archivedLog: ArchivedLog { ArchivedLog(core: self.core) }

  /// Keeps entries until they are archived, within the limits for peers; call it before the node runs.
  package func keepLogForArchive(until end: Instant, urge: @escaping @Sendable () -> Void) {
    self.core.setup.withLock { $0.archive = ArchiveHold(until: end, urge: urge) }
  }
}

extension EngineDriver {
  /// Tells the engine which entries to keep for the archive when it purges after this snapshot.
  ///
  /// If many entries are not archived yet, it also asks the archiver to hurry.
  mutating func keepUnarchivedEntries(before snapshot: SnapshotMeta) {
    guard let hold = self.core.setup.withLock({ $0.archive }) else { return }
    self.engine.noteArchived(before: hold.first)
    let count = hold.first.distance(to: snapshot.lastLogID.index)
    if 2 * count >= self.core.configuration.entriesKeptForPeers
      || self.engine.snapshotOutlook().logSize >= 8 << 20
    {
      hold.urge()
    }
  }

  /// The first entry that a host must keep for the archive when it purges to free space.
  ///
  /// Nothing is kept once the hold has expired or the disk is tight. The archive then gets a gap.
  var firstAwaitedByArchive: LogIndex {
    guard let hold = self.core.setup.withLock({ $0.archive }), self.now < hold.until,
      !self.core.disk.isTight
    else { return LogIndex(.max) }
    return hold.first
  }
}
