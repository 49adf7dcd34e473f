import RaftConcurrency
import Synchronization

/// Owns a node's state machine, and runs all work on it as a queue of jobs.
///
/// Applying entries, freezing a snapshot and restoring one can take long, and the core must never
/// wait. So the core queues jobs here. The worker's task does them one at a time, and reports back
/// through the mailbox. While the worker is idle, the core or a reader may borrow the machine as a
/// *guest*, which saves a switch between tasks.
///
/// Only one of them has the machine at any time, and entries are applied once and in order. After a
/// failure or a pause, the worker rejects all further jobs, so that no caller waits forever.
final class MachineWorker: Sendable {
  enum Job: Sendable {
    /// Apply entries that are in memory.
    case apply([LogTail.Item])
    /// Apply entries that must be read from the log store.
    case applyStored(ClosedRange<LogIndex>)
    /// Write a snapshot of the present state.
    case buildSnapshot
    /// Restore a snapshot.
    case install(any StoredSnapshot)
    /// End a divergence with the snapshot of another replica, or for `nil` with the present state.
    case resume((any StoredSnapshot)?)
    /// Notify the writers of entries from this index on that the outcome is unknown.
    case abandon(from: LogIndex)
    /// Give the application access to the machine.
    case lend(MachineAccess)
    /// Take a digest if no entry has been applied for a while.
    case digestIfIdle
    /// Close the database until it is needed again.
    case sleep
    /// Wake the worker of a group that has become quiescent, so that its task can end.
    case rest
  }

  /// An access to the machine by the application; exactly one of the functions is called, once.
  struct MachineAccess: Sendable {
    let lend: @Sendable () async -> Void
    let reject: @Sendable () -> Void
    /// Whether it waits until the host lets the machine's database be open.
    var needsDatabase = false
  }

  /// The position in the log of the machine's state.
  struct Position: Sendable {
    var applied: LogID?
    var membership: LoggedMembership
    /// The timestamp of the last applied entry.
    var timestamp = Timestamp.epoch
    /// The last entry that the machine had persisted when it was opened, as long as that is ahead
    /// of `applied`; commands through it are not applied again.
    var persisted: LogID?
  }

  /// The state of the worker.
  struct WorkerState {
    var position: Position
    /// Why no more entries are applied and access to the machine is rejected.
    var failure: NodeFailure?
    /// Set together with `failure` if the node continues without its machine.
    var pause: ApplyPause?
    /// How many snapshots the worker has installed and reported to the core.
    var installs: UInt64 = 0
    /// How many bytes of entries the worker has applied and reported to the core.
    var byteCount: UInt64 = 0
    /// Whether a snapshot waits until the database has finished a large change, or the state is checked.
    var isSnapshotDeferred = false
    /// The last entry that waits because the replica has diverged.
    var heldThrough: LogIndex?
  }

  let machine: any UntypedMachine
  let applying: EntryApplying
  /// `nil` unless the machine is a ``DurableStateMachine`` with a store.
  let durability: DurablePart?
  let logStore: any LogStore
  /// Set before the node runs, and cleared when it stops.
  let repairer = Guarded<Repairer?>(nil)
  let snapshotStore: any SnapshotStore
  let clock: any NodeClock
  let instruments: Instruments
  /// A digest is taken after each entry whose index is a multiple of this; 0 for never.
  let digestInterval: UInt64
  /// The newest version of the state machine under which entries are applied.
  let versionMax: Int
  let queue = JobQueue<Job>()
  let holder = MachineHolder()
  let initialStates = InitialStates()
  /// Computes the digests of a `Codable` machine that provides none; set before the node runs.
  @exclusivity(unchecked) nonisolated(unsafe) var comparison: StateComparison?
  /// Checks the state against the digests in the log; a server sets it before the node runs.
  @exclusivity(unchecked) nonisolated(unsafe) var stateCheck: StateCheck?
  /// Until when the snapshot of an orderly stop may be written; `nil` if none is wanted.
  let lastSnapshotDeadline = Guarded<Instant?>(nil)
  let omitsLastSnapshot = Atomic(false)
  /// The node's connection to its host, if it has one; set before the node runs.
  @exclusivity(unchecked) nonisolated(unsafe) var hosting: HostedNode?
  /// Times the replica's operations and queries; a server sets it before the node runs.
  @exclusivity(unchecked) nonisolated(unsafe) var callMeter: CallMeter?
  /// Times whole batches of commands; `nil` if the machine times each operation itself.
  @exclusivity(unchecked) nonisolated(unsafe) var batchMeter: BatchMeter?
  /// The state that belongs to whoever has the machine, and therefore needs no lock.
  ///
  /// The worker has it from taking a job until it asks for the next. A guest has it between
  /// ``JobQueue/enter()`` and ``JobQueue/leave()``.
  @exclusivity(unchecked) nonisolated(unsafe) var workerState = WorkerState(
    position: Position(applied: nil, membership: .none))
  /// The memory of entries that were handed over and are not yet applied, in bytes.
  private let backlog = Atomic<Int>(0)
  /// How many snapshots are being written.
  let builds = Atomic<Int>(0)
  /// Records which entry is being applied, in case of a crash; set before the worker runs.
  @exclusivity(unchecked) nonisolated(unsafe) var marker: ApplyMarker?
  /// The entries before which applying must stop.
  let stops = Guarded(EntryStops())
  /// The index after the last of `stops`, or 0 if there is none; it is read without the lock.
  let endOfStops = Atomic<UInt64>(0)
  /// The last index known to be in the log store, which is how far a replay can read ahead.
  let lastStored = Atomic<UInt64>(0)
  /// The log is purged before this index.
  private let purged = Atomic<UInt64>(0)
  /// On a host: whether a task is serving jobs, which ``Job/rest`` would end.
  private let isServing = Atomic(false)

  init(
    machine: any UntypedMachine, applying: EntryApplying, durability: DurablePart?,
    logStore: any LogStore, snapshotStore: any SnapshotStore,
    clock: any NodeClock, instruments: Instruments, digestInterval: Int, versionMax: Int
  ) {
    self.versionMax = versionMax
    self.digestInterval = UInt64(digestInterval)
    self.clock = clock
    self.instruments = instruments
    self.machine = machine
    // A database may block, so the core never applies entries to it inline.
    self.applying =
      durability == nil ? applying : EntryApplying(waiting: applying.waiting, inline: nil)
    self.durability = durability
    self.logStore = logStore
    self.snapshotStore = snapshotStore
    durability?.journal.holder = self.holder
  }

  var backlogBytes: Int { self.backlog.load(ordering: .relaxed) }

  /// Queues a job; `false` if the queue is closed.
  @discardableResult
  func add(_ job: Job) -> Bool {
    if case .apply(let items) = job {
      let bytes = items.reduce(0) { $0 + $1.slice.memoryByteCount }
      self.backlog.wrappingAdd(bytes, ordering: .relaxed)
      if self.durability != nil { return self.queue.add(job) { Self.merge($0, items) } }
    }
    return self.queue.add(job)
  }

  /// Merges entries into a waiting batch, since each batch costs a durable machine one commit.
  private static func merge(_ last: Job, _ items: [LogTail.Item]) -> Job? {
    guard case .apply(let waiting) = last, waiting.count < 64,
      waiting.reduce(0, { $0 + $1.slice.memoryByteCount }) < 1 << 20
    else { return nil }
    return .apply(waiting + items)
  }

  /// Adds entries that must be read from the log store.
  func applyStored(_ range: ClosedRange<LogIndex>) {
    self.queue.add(.applyStored(range)) { last in
      guard case .applyStored(let before) = last, before.upperBound.next == range.lowerBound
      else { return nil }
      return .applyStored(before.lowerBound...range.upperBound)
    }
  }

  /// Notes that the log will be purged through this index; a snapshot that the machine has, or will
  /// soon restore, contains these entries.
  func note(purged index: LogIndex) {
    self.purged.store(index.next.rawValue, ordering: .releasing)
  }

  /// Frees memory, and lets the serving task end, because the group has become quiescent.
  ///
  /// A task that starts later checks for quiescence itself.
  func rest() {
    if self.enterForReading() {
      self.machine.rest()
      self.leave()
    }
    if self.isServing.load(ordering: .sequentiallyConsistent) { self.add(.rest) }
  }

  /// Adds an empty job, after which the worker looks again at what it waits for.
  func wake() { self.add(.lend(MachineAccess(lend: {}, reject: {}))) }

  /// Closes the queue to new jobs; the waiting ones are still done.
  func close() {
    self.queue.close()
  }

  /// Closes the queue and rejects all waiting jobs, even while the machine hangs.
  func abandon() {
    self.queue.close()
    for job in self.queue.removeAll() { self.reject(job) }
    self.machine.close()
  }

  /// Does the jobs until the queue is closed; after a failure it rejects them.
  ///
  /// `snapshot` is the snapshot from which the node has started, if any.
  func run(
    from start: Position, after snapshot: SnapshotMeta? = nil,
    report: @escaping @Sendable (Event) -> Void
  ) async {
    defer { self.durability?.store.close() }
    self.durability?.store.observeFailures { report(.stop(.storage($0))) }
    do {
      if let snapshot, self.workerState.failure == nil {
        try await self.replaceWithMark(snapshot, report)
      }
    } catch {
      self.workerState.failure = error
      report(.stop(error))
    }
    self.workerState.position = start
    if self.workerState.failure == nil { self.reportDigest(start, report) }
    // A snapshot may have commands that no digest covers. A later request in the log ends that doubt.
    if snapshot != nil, self.durability == nil { self.stateCheck?.noteCommand() }
    self.holder.endStart()
    guard self.hosting != nil else { return await self.serve(report) }
    self.endUse(for: nil)
    // A task retains its peak stack memory. So each period of activity gets a new task, and a
    // quiescent group uses little memory.
    while await self.queue.waitForJob() {
      self.isServing.store(true, ordering: .sequentiallyConsistent)
      await withDiscardingTaskGroup { $0.addTask { await self.serve(report) } }
      self.isServing.store(false, ordering: .sequentiallyConsistent)
    }
    self.machine.close()
  }

  /// Does jobs until the queue is closed, or on a host until the group is quiescent and has none.
  @inline(never)
  private func serve(_ report: @escaping @Sendable (Event) -> Void) async {
    let isHosted = self.hosting != nil
    await withDiscardingTaskGroup { group in
      if !isHosted { self.startComparison(in: &group, report) }
      while self.hosting?.isQuiescent != true || !self.queue.isEmpty
        || self.builds.load(ordering: .acquiring) > 0, let job = await self.queue.next()
      {
        if case .rest = job { continue }
        self.holder.take()
        defer { self.holder.release() }
        guard self.workerState.failure == nil else {
          self.reject(job)
          if self.workerState.pause != nil { self.skip(job, report) }
          continue
        }
        var position = self.workerState.position
        do throws(NodeFailure) {
          if let account = self.durability?.shared?.account {
            try await self.beginUse(for: job, of: account)
          }
          try await self.work(job, &position, &group, report)
          if self.workerState.isSnapshotDeferred {
            try await self.work(.buildSnapshot, &position, &group, report)
          }
        } catch {
          self.workerState.failure = error
          report(self.workerState.pause.map(Event.paused) ?? .stop(error))
          if self.workerState.pause != nil { self.skip(job, report) }
        }
        self.workerState.position = position
        if isHosted { self.endUse(for: job) }
      }
      if !isHosted {
        self.machine.close()
        self.comparison?.close()
      }
      // The node does not wait for a snapshot that is being written.
      group.cancelAll()
    }
  }

  /// Completes a job that a paused machine skips, so that the engine does not wait for it.
  private func skip(_ job: Job, _ report: (Event) -> Void) {
    if exchange(&self.workerState.isSnapshotDeferred, with: false) {
      report(.input(.snapshotBuildFailed))
    }
    switch job {
    case .apply: self.backlog.store(0, ordering: .relaxed)
    case .buildSnapshot: report(.input(.snapshotBuildFailed))
    case .install(let snapshot):
      report(.workerReport(.snapshotInstalled(through: snapshot.meta.lastLogID)))
    case .applyStored, .resume, .abandon, .lend, .digestIfIdle, .sleep, .rest: break
    }
  }

  /// Notifies whoever waits for a job that will not be done.
  func reject(_ job: Job) {
    switch job {
    case .lend(let loan):
      loan.reject()
    case .apply(let items):
      for item in items { self.machine.reject(item.writers, .outcomeUnknown) }
    case .applyStored, .buildSnapshot, .install, .resume, .abandon, .digestIfIdle, .sleep, .rest:
      break
    }
  }

  private func work(
    _ job: Job, _ position: inout Position, _ group: inout DiscardingTaskGroup,
    _ report: @escaping @Sendable (Event) -> Void
  ) async throws(NodeFailure) {
    // The machine may wait for other threads, and a loan for anything.
    let time: (any TestTime)? = if case .lend = job { nil } else { TestThread.time }
    time?.hold()
    defer { time?.release() }
    switch job {
    case .apply(let items):
      try await self.apply(items, &position, report)
    case .applyStored(let range):
      try await self.applyAroundStops(through: range.upperBound, &position, report)
    case .buildSnapshot:
      try await self.buildSnapshot(position, &group, report)
    case .install(let snapshot):
      position = try await self.take(snapshot, position)
      try await self.replaceWithMark(snapshot.meta, report)
      self.workerState.installs += 1
      report(.workerReport(.snapshotInstalled(through: snapshot.meta.lastLogID)))
      self.reportDigest(position, report)
      self.endWait(before: position, report)
      await self.noteInstalled(at: position, report)
    case .resume(let snapshot):
      try await self.resume(with: snapshot, &position, report)
    case .abandon(let index):
      self.machine.abandon(from: index)
    case .lend(let loan):
      await loan.lend()
    case .digestIfIdle:
      self.reportDigestIfIdle(position, report)
    case .sleep:
      if let (store, account) = self.durability?.shared { account.sendToSleep(store) }
    case .rest:
      break
    }
  }

  private func apply(
    _ items: [LogTail.Item], _ position: inout Position, _ report: @Sendable (Event) -> Void
  ) async throws(NodeFailure) {
    let last = items.last?.slice.last ?? 0
    // After a wait at a stop, earlier entries may still have to be read from the log store.
    let isInTurn = items.first?.slice.first == position.applied.nextIndex
    guard !self.isSuperseded(position.applied), isInTurn, self.stateCheck?.isDiverged != true,
      self.stop(after: position.applied, through: last) == nil
    else {
      self.reject(.apply(items))
      for item in items { self.forget(item) }
      guard !self.isSuperseded(position.applied) else { return }
      return try await self.applyAroundStops(through: last, &position, report)
    }
    self.machine.preview(items.map(\.slice))
    // Note all writers first, so that each gets a response even if an entry cannot be applied.
    for item in items where !item.writers.isEmpty {
      self.machine.expect(item.writers, from: item.slice.chunk.run.first)
    }
    for item in items {
      let start = self.instruments.isTiming ? self.clock.now() : nil
      try await self.apply(item.slice, &position, report)
      if let start {
        self.instruments.applied(through: item.slice.last, from: start, to: self.clock.now())
      }
      self.forget(item)
    }
    try self.commitAndReport(position, items.reduce(0) { $0 + $1.slice.byteCount }, report)
  }

  /// Commits a batch to the database, if there is one, and reports it as applied.
  func commitAndReport(_ position: Position, _ byteCount: Int, _ report: (Event) -> Void)
    throws(NodeFailure)
  {
    guard let applied = position.applied else { return }
    if let durability, position.persisted == nil {
      do { try durability.commit(through: applied) } catch {
        throw self.failure(of: "the end of the batch at \(applied)", error)
      }
    }
    self.workerState.byteCount += UInt64(byteCount)
    report(.workerReport(.applied(through: applied, byteCount: byteCount)))
  }

  /// The number of entries that count as calls.
  func commandCount(in slice: EntrySlice) -> Int {
    slice.count - self.machine.comparisons(in: slice).count
  }

  /// Subtracts a batch from the backlog.
  private func forget(_ item: LogTail.Item) {
    self.backlog.wrappingSubtract(item.slice.memoryByteCount, ordering: .relaxed)
  }

  /// Whether the next entry to apply is purged, because a snapshot that contains it is queued.
  func isSuperseded(_ applied: LogID?) -> Bool {
    applied.nextIndex.rawValue < self.purged.load(ordering: .acquiring)
  }

  /// Applies entries, and takes a digest after each one at which replicas are compared.
  func apply(
    _ slice: EntrySlice, _ position: inout Position, _ report: (Event) -> Void
  ) async throws(NodeFailure) {
    var part = slice
    while true {
      let stop = self.digestIndex(in: part, after: position.timestamp)
      let rest = self.cut(&part, after: .max, or: stop)
      try await self.apply(part, &position)
      if stop != nil, let digest = self.digest(position.applied, kept: position.persisted) {
        report(.digested(digest))
      }
      guard let rest else { return }
      part = rest
    }
  }

  private func apply(_ slice: EntrySlice, _ position: inout Position) async throws(NodeFailure) {
    position.expect(slice)
    try self.adopt(slice.chunk.run.membership, at: slice.first)
    let news = try position.unappliedEntries(in: slice)
    do {
      if let kept = position.persisted { try self.durability?.replay(slice, through: kept.index) }
      if let news {
        let call: CallMeter.Call? = self.batchMeter?.begin(news)
        defer {
          call?.end(at: news.lastLogID, count: self.commandCount(in: news), hasFailed: false)
        }
        try await self.applying.waiting(news)
      }
    } catch {
      throw self.failure(applying: news ?? slice, error)
    }
    position.markApplied(slice)
  }
}
