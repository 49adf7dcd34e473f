import RaftConcurrency
import Synchronization

/// The state with which a node's core admits writes and frees space on a disk that is filling up.
struct SpaceState {
  /// Claims the bytes of entries that are not yet durable here, or on a leader not yet applied.
  let claim: DiskClaim
  /// Why the disk is nearly full; `nil` if it is not.
  var shortage: StorageError?
  /// Whether the machine waits for space on its disk.
  var isMachineFull = false
  /// The estimate of the next snapshot that the ledger currently has.
  fileprivate var nextSnapshot: DiskLedger.NextSnapshot?
  /// The last position of the log when the leader's next entries or snapshot did not fit.
  ///
  /// It is cleared when the end of the log changes.
  fileprivate var stuckAfter: LogID?
  /// When a snapshot was last requested to free space, and which snapshot was the newest then.
  fileprivate var lastAttempt: (time: Instant, snapshot: LogID?)?
  /// The time of the last timer that was set to request another snapshot for space.
  fileprivate var alarm: Instant?
  /// The peak size of idempotency keys, timers and effects since the last snapshot for space.
  fileprivate var peakStateSize: Int = 0
  /// On a host: the last entry that was applied when the free pages of the database were counted.
  fileprivate var countedAfter: LogID?
  private let storeHasReserve: Bool
  /// Whether the node may take snapshots and purge its log to free space.
  ///
  /// It needs a store with a reserve. It is also false if the application has switched snapshots
  /// off, since that application needs its whole log.
  fileprivate let mayCompact: Bool
  fileprivate let isStateInMemory: Bool

  init(of core: RaftCore) {
    let settings = core.configuration
    self.claim = core.diskClaim
    self.storeHasReserve = core.reserve != nil
    self.mayCompact =
      self.storeHasReserve
      && (settings.snapshotAfter != nil || settings.snapshotAfterBytes != nil
        || settings.snapshotInterval != nil)
    self.isStateInMemory = core.worker.durability == nil && settings.role != .witness
  }

  /// Whether no command at all can be stored.
  ///
  /// Either the state machine waits for space, or the log store is nearly full and has no reserve.
  var isExhausted: Bool { self.isMachineFull || !self.storeHasReserve && self.shortage != nil }
}

// A leader appends a command only if it fits the room of the leader and of a majority.
extension EngineDriver {
  /// Checks whether a disk is nearly full, and tells the engine if that has changed.
  ///
  /// The engine reacts only by avoiding leadership. So any other problem that should keep this node
  /// from leading is reported to it as a shortage too.
  ///
  /// - Returns: Whether the engine was stepped, so that it may have instructions.
  mutating func notesShortage(of core: RaftCore) -> Bool {
    var shortage = core.logStore.shortage
    if self.space.isMachineFull {
      shortage = StorageError(.full, "the disk of the database is full: free some space")
    }
    if shortage != nil || self.space.shortage != nil { self.space.shortage = shortage }
    let isShort = shortage != nil || self.problems.withheld.contains(.leading)
    guard isShort != self.engine.isLowOnDiskSpace else { return false }
    self.step(.shortageChanged(isShort: isShort))
    return true
  }

  /// The room that this node reports to its leader; `nil` for no limit.
  ///
  /// A witness stores no payloads, so the size of a write says nothing about its needs. It reports
  /// a limit only once its disk is low.
  mutating func reportedRoom(of core: RaftCore) -> DiskRoom? {
    guard !self.space.isExhausted else { return .zero }
    // A follower that cannot catch up helps to commit nothing, however much room it has for smaller
    // writes, so it reports none. A hosted group does not do that, because the leader's host
    // applies each report to all of its groups.
    guard self.isHosted || self.space.stuckAfter == nil else { return .zero }
    guard let room = core.disk.room else { return nil }
    return room.forGrowth > 0 && core.configuration.role == .witness ? nil : room
  }

  /// Whether this follower has room for the entries of an append request.
  ///
  /// Entries that the leader creates itself need no room. They are small, and a leader cannot
  /// commit anything without its first one.
  mutating func hasRoom(for request: borrowing AppendRequest, of core: RaftCore) -> Bool {
    guard self.space.isExhausted || core.disk.slack < DiskRoom.bytesMax else { return true }
    var byteCount: Int?
    for slice in request.entries where slice.run.kind.isOfClients {
      byteCount = (byteCount ?? 0) + slice.byteCount
    }
    guard let byteCount, self.space.isExhausted || !core.disk.takes(byteCount) else { return true }
    // Only new entries from the current leader mark the node as stuck. After a repeated request, or
    // one from a former leader, no change of the log would clear that mark.
    let isNews = request.entries.last?.run.last ?? 0 >= self.engine.log.last.nextIndex
    if isNews, request.header.vote == self.engine.vote { self.noteStuck() }
    return false
  }

  /// Records that this follower has no room for what its leader sends, until its log next changes.
  mutating func noteStuck() {
    guard let end = self.engine.log.last, !self.engine.isLeader else { return }
    self.space.stuckAfter = end
    self.core.isStuckForSpace.store(true, ordering: .relaxed)
  }

  /// Removes the writes that do not fit on the disks from a leader's batch, and rejects them.
  mutating func rejectWritesWithoutRoom(of core: RaftCore) {
    guard let membership = self.engine.effective else { return }
    let room = core.disk.room(of: core.id, in: membership, at: self.now)
    // Only this node's own claim is subtracted from the room for deletions. The other claims
    // include that of the SQL change to which these entries may belong.
    let left = DiskRoom(
      forGrowth: room.forGrowth - core.disk.claimed,
      forDeletion: room.forDeletion - self.space.claim.byteCount)
    guard self.batch.writes.memoryByteCount > left.forGrowth else { return }
    var used = 0
    var rejected = Set<Int>()
    for (number, writer) in self.batch.writes.writers.enumerated() {
      let commands = self.batch.writes.commands(of: writer)
      let total = commands.reduce(used) { $0 + $1.count + EntryChunk.entryOverhead }
      func fits(_ command: PayloadReader) -> Bool {
        let use: SpaceUse = core.machine.spaceUse(of: command)
        return total <= left.byteCount(for: use, reserveSize: core.disk.reserveSize)
      }
      if total <= left.forGrowth || commands.allSatisfy(fits) {
        used = total
      } else {
        rejected.insert(number)
      }
    }
    guard !rejected.isEmpty else { return }
    self.plan.recorder?.add(1, to: .refusals)
    core.machine.reject(self.batch.writes.takeWriters(at: rejected), .storageFull)
  }

  /// Updates this node's claims at the end of a turn, and frees space if the disk is tight.
  mutating func settleSpace(of core: RaftCore) {
    if let end = self.space.stuckAfter, end != self.engine.log.last {
      self.space.stuckAfter = nil
      core.isStuckForSpace.store(false, ordering: .relaxed)
    }
    let isIdle = self.space.claim.byteCount == 0 && core.disk.slack == DiskRoom.bytesMax
    guard !isIdle else { return }
    self.space.claim.byteCount =
      self.engine.leadershipNow() == nil ? self.unflushed.byteCount : self.tail.unappliedBytes
    if self.isHosted { self.countFreePages(of: core) }
    guard self.space.mayCompact, self.failure == nil else { return }
    let stateSize: Int = core.machine.envelopeStateSize
    self.space.peakStateSize = max(self.space.peakStateSize, stateSize)
    if core.disk.isTight { self.compact(core) }
    let outlook = self.engine.snapshotOutlook()
    let known = self.space.nextSnapshot
    // The snapshot of a durable machine only refers to its database, but contains the idempotency
    // keys, timers and effects.
    let size = self.space.isStateInMemory ? outlook.lastSize + outlook.logSize : stateSize
    guard
      abs(size - (known?.size ?? 0)) > core.disk.reserveOfLog
        || known.map({ $0.isBuilding != outlook.isBuilding }) == true
    else { return }
    self.space.nextSnapshot = .init(size: size, isBuilding: outlook.isBuilding)
    self.space.claim.keep(for: self.space.nextSnapshot)
  }

  /// Recounts the free pages of a hosted database if entries were applied since the last count.
  ///
  /// A host measures its disk without asking its groups, so each group must do this itself.
  private mutating func countFreePages(of core: RaftCore) {
    guard core.disk.isTight || core.diskClaim.reusableBytes > 0,
      self.space.countedAfter != self.engine.applied, core.measureDatabase()
    else { return }
    self.space.countedAfter = self.engine.applied
  }

  /// Frees disk space by building a snapshot, and by purging the log's finished files.
  ///
  /// A snapshot helps if it lets a file be purged, or if the state may have shrunk since the
  /// last one. A hosted node purges nothing here: the shared log requests the purges that it needs.
  @inline(never)
  private mutating func compact(_ core: RaftCore) {
    let outlook = self.engine.snapshotOutlook()
    let isLow = core.disk.isLow
    let target = self.isHosted ? nil : core.disk.measurements.purgeTarget
    let helpsLog = target.map { self.engine.snapshot.nextIndex <= $0 } ?? false
    let hasNews = outlook.bytesSinceAttempt > (isLow ? 0 : outlook.lastSize / 8)
    // The snapshot of a durable machine shrinks only with its idempotency keys, timers and effects.
    let mayShrink: Bool =
      self.space.isStateInMemory
      || core.machine.envelopeStateSize + core.disk.reserveOfLog < self.space.peakStateSize
    let isWorthwhile = hasNews ? helpsLog || mayShrink && isLow : helpsLog && isLow
    if isWorthwhile, !outlook.isBuilding, !self.engine.isPaused {
      // Attempts are spaced out, since a whole state takes long to write and may not fit at all.
      let last = self.space.lastAttempt
      let isQuick = !self.space.isStateInMemory && last?.snapshot != self.engine.snapshot
      let seconds = !hasNews ? 60 : isQuick ? 0 : 1 + outlook.lastSize >> 24
      let due = last.map { $0.time + .seconds(seconds) } ?? self.now
      if due <= self.now {
        self.space.lastAttempt = (self.now, self.engine.snapshot)
        self.space.peakStateSize = 0
        self.step(.snapshotRequested)
      } else if exchange(&self.space.alarm, with: due) != due {
        self.spawn {
          await core.sleep(until: due)
          core.post(.watched)
        }
      }
    }
    // Entries that peers still need are kept. A peer without them would need room for a whole
    // snapshot.
    let kept = core.configuration.entriesKept
    if let target, let end = self.engine.snapshot?.index.next,
      case let count = kept > Configuration.defaultEntriesKept ? UInt64(kept) : 0,
      case let limit = LogIndex(end.rawValue - min(count, end.rawValue)),
      let last = min(target.next, limit, self.engine.firstNeeded(evenIfFailing: false) ?? end)
        .previous,
      last >= self.engine.log.first
    {
      self.step(.purgeRequested(through: last))
    }
    self.execute()
  }
}

extension EntryKind {
  /// Whether clients create such entries, so that their number is unbounded.
  fileprivate var isOfClients: Bool {
    switch self {
    case .command, .session, .withheld: true
    case .blank, .membership, .recovery: false
    }
  }
}

extension Mailbox.WriteBatch {
  /// The payloads of one writer's commands.
  fileprivate func commands(of writer: Writer) -> [PayloadReader] {
    (writer.first...writer.last).map {
      PayloadReader(
        self.payloads.buffer, ($0 == 0 ? 0 : Int(self.ends[$0 - 1]))..<Int(self.ends[$0]))
    }
  }
}

extension MachineBox {
  /// The size of the state that envelopes maintain: idempotency keys, timers and effects.
  @usableFromInline var envelopeStateSize: Int { self.envelopes?.stateSize ?? 0 }

  /// Classifies a command by its effect on disk space.
  ///
  /// Decoding runs on the core and must be quick, so a command above 64 KiB counts as growth unless
  /// its envelope says otherwise.
  @usableFromInline
  func spaceUse(of payload: PayloadReader) -> SpaceUse {
    var command: PayloadReader = payload
    if payload.isEnvelope, let use = self.envelopes?.spaceUse(of: &command) { return use }
    guard command.count <= 1 << 16, let decoded = try? Machine.decode(command) else {
      return .growth
    }
    return Machine.freesSpace(decoded) ? .deletion : .growth
  }
}
