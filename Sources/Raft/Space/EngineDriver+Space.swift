import RaftConcurrency
import Synchronization

/// What a core keeps in order to stay within the room on its disk.
struct SpaceState {
  /// The bytes of entries that are not yet durable here, or on a leader not yet applied.
  let claim: DiskClaim
  /// Why the disk is nearly full.
  var shortage: StorageError?
  /// Whether the machine waits for space on its disk.
  var isMachineFull = false
  /// What the ledger was last told about the next snapshot.
  fileprivate var nextSnapshot: DiskLedger.NextSnapshot?
  /// The end of the log, while the entries after it do not fit.
  fileprivate var stuckAfter: LogID?
  /// When it last asked for a snapshot to free space, and the newest one then.
  fileprivate var lastAttempt: (time: Instant, snapshot: LogID?)?
  /// The end of the last pause between two such snapshots for which a timer was set.
  fileprivate var alarm: Instant?
  /// The greatest size of the keys, timers and effects since it last asked for such a snapshot.
  fileprivate var peakStateSize: Int = 0
  /// On a host: the last entry that was applied when the free pages of the database were counted.
  fileprivate var countedAfter: LogID?
  private let storeHasReserve: Bool
  /// An application that has switched snapshots off needs its whole log.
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

  /// Whether no command at all can be stored, since there is no reserve to draw on.
  var isExhausted: Bool { self.isMachineFull || !self.storeHasReserve && self.shortage != nil }
}

// A leader appends a command only if it fits the room of the leader and of a majority.
extension EngineDriver {
  /// Reads whether a disk is nearly full; returns whether the engine was told of a change.
  ///
  /// The engine's only response is to avoid leading, so other problems count as a shortage there.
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

  /// The room for this node's responses; a witness stores too little of a write to be compared with its cost.
  mutating func reportedRoom(of core: RaftCore) -> DiskRoom? {
    guard !self.space.isExhausted else { return .zero }
    // A follower that cannot catch up commits nothing, however much room it has for smaller writes. On a host
    // that is true of one group only, whereas the leader's host applies each report to all of its groups.
    guard self.isHosted || self.space.stuckAfter == nil else { return .zero }
    guard let room = core.disk.room else { return nil }
    return room.forGrowth > 0 && core.configuration.role == .witness ? nil : room
  }

  /// Whether a follower can store these entries.
  ///
  /// Those of the leader itself are small, and it cannot commit anything without its first one.
  mutating func hasRoom(for request: borrowing AppendRequest, of core: RaftCore) -> Bool {
    guard self.space.isExhausted || core.disk.slack < DiskRoom.bytesMax else { return true }
    var byteCount: Int?
    for slice in request.entries where slice.run.kind.isOfClients {
      byteCount = (byteCount ?? 0) + slice.byteCount
    }
    guard let byteCount, self.space.isExhausted || !core.disk.takes(byteCount) else { return true }
    // No progress would follow a request that is repeated, or that comes from a former leader.
    let isNews = request.entries.last?.run.last ?? 0 >= self.engine.log.last.nextIndex
    if isNews, request.header.vote == self.engine.vote { self.noteStuck() }
    return false
  }

  /// Notes that what the leader has sent does not fit, until the log next changes.
  mutating func noteStuck() {
    guard let end = self.engine.log.last, !self.engine.isLeader else { return }
    self.space.stuckAfter = end
    self.core.isStuckForSpace.store(true, ordering: .relaxed)
  }

  /// Takes the writes that do not fit out of a leader's batch, and rejects them.
  mutating func rejectWritesWithoutRoom(of core: RaftCore) {
    guard let membership = self.engine.effective else { return }
    let room = core.disk.room(of: core.id, in: membership, at: self.now)
    // The claims of others include that of the very change whose part this may be.
    let left = DiskRoom(
      forGrowth: room.forGrowth - core.disk.claimed,
      forDeletion: room.forDeletion - self.space.claim.byteCount)
    guard self.batch.writes.memoryByteCount > left.forGrowth else { return }
    var (used, rejected) = (0, Set<Int>())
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

  /// Tells the ledger what this node needs, and frees space if that is tight; at the end of a turn.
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
    let (outlook, known) = (self.engine.snapshotOutlook(), self.space.nextSnapshot)
    // The snapshot of a durable machine only refers to its state, but has the keys, timers and effects.
    let size = self.space.isStateInMemory ? outlook.lastSize + outlook.logSize : stateSize
    guard
      abs(size - (known?.size ?? 0)) > core.disk.reserveOfLog
        || known.map({ $0.isBuilding != outlook.isBuilding }) == true
    else { return }
    self.space.nextSnapshot = .init(size: size, isBuilding: outlook.isBuilding)
    self.space.claim.keep(for: self.space.nextSnapshot)
  }

  /// A host measures its disk without asking its groups, so each counts for itself after it has changed.
  private mutating func countFreePages(of core: RaftCore) {
    guard core.disk.isTight || core.diskClaim.reusableBytes > 0,
      self.space.countedAfter != self.engine.applied, core.measureDatabase()
    else { return }
    self.space.countedAfter = self.engine.applied
  }

  /// Builds a snapshot that frees a file of the log, or that lacks what was deleted, and purges that file.
  ///
  /// The shared log of a host asks its groups for what it needs.
  @inline(never)
  private mutating func compact(_ core: RaftCore) {
    let (outlook, isLow) = (self.engine.snapshotOutlook(), core.disk.isLow)
    let target = self.isHosted ? nil : core.disk.measurements.purgeTarget
    let helpsLog = target.map { self.engine.snapshot.nextIndex <= $0 } ?? false
    let hasNews = outlook.bytesSinceAttempt > (isLow ? 0 : outlook.lastSize / 8)
    // The snapshot of a durable machine shrinks only with its keys, timers and effects.
    let mayShrink: Bool =
      self.space.isStateInMemory
      || core.machine.envelopeStateSize + core.disk.reserveOfLog < self.space.peakStateSize
    let isWorthwhile = hasNews ? helpsLog || mayShrink && isLow : helpsLog && isLow
    if isWorthwhile, !outlook.isBuilding, !self.engine.isPaused {
      // A whole state takes long to write, and may not fit at all.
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
    // A peer that lacked the entries would need room for a whole snapshot.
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
  fileprivate func commands(of writer: Writer) -> [PayloadReader] {
    (writer.first...writer.last).map {
      PayloadReader(
        self.payloads.buffer, ($0 == 0 ? 0 : Int(self.ends[$0 - 1]))..<Int(self.ends[$0]))
    }
  }
}

extension MachineBox {
  @usableFromInline var envelopeStateSize: Int { self.envelopes?.stateSize ?? 0 }

  /// The core decodes the command, so a long one always counts as growth.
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
