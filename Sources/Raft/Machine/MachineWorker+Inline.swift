// Lets the core apply entries itself, without a task switch, if the machine is synchronous.
extension MachineWorker {
  /// The results of entries that the core applies itself.
  struct Applied {
    /// When to leave the rest to the worker; the first entries are applied in any case.
    let end: Instant
    /// How many more entries are applied before the clock is read.
    var stretch = MachineWorker.firstStretch
    var last: LogID?
    var byteCount = 0
    /// How many bytes the worker has applied and reported to the core.
    var workerByteCount: UInt64 = 0
    /// The digests after entries at which replicas are compared.
    var digests: [StateDigest] = []
    /// The rest of a batch that was not applied before the deadline.
    var rest: EntrySlice?
    /// Whether the machine failed to apply an entry; ``MachineWorker/failure`` has the reason.
    var hasFailed = false

    init(until end: Instant) {
      self.end = end
    }

    /// Whether further entries can be applied.
    var canContinue: Bool { self.rest == nil && !self.hasFailed }
  }

  /// The number of entries that are applied before the clock is first read.
  private static let firstStretch = 32
  /// The number of entries that are applied between later readings of the clock.
  private static let laterStretch = 512

  /// Lets the core apply entries until ``leave(_:)``; `false` unless the machine is synchronous and
  /// the worker idle.
  ///
  /// - Parameter installs: How many of the worker's reports of installed snapshots the core has
  ///   handled. While one waits, the core may not apply entries: the engine would learn of entries
  ///   after a snapshot before it learns of the snapshot.
  func enter(received installs: UInt64) -> Bool {
    guard self.applying.inline != nil, self.queue.enter() else { return false }
    guard self.workerState.failure == nil, self.workerState.installs == installs,
      !self.isSuperseded(self.workerState.position.applied),
      self.stateCheck?.isDiverged != true, !self.hasStop(after: self.workerState.position.applied)
    else {
      self.queue.leave()
      return false
    }
    self.holder.take()
    return true
  }

  /// Lets the calling thread read the machine until ``leave()``.
  ///
  /// - Returns: `false` unless the worker is idle and the machine's state is in memory.
  func enterForReading() -> Bool {
    guard self.durability == nil, self.queue.enter() else { return false }
    guard self.workerState.failure == nil else {
      self.queue.leave()
      return false
    }
    self.holder.take()
    return true
  }

  /// Why the core could not apply an entry; to be read before ``leave(_:)``.
  var failure: NodeFailure? { self.workerState.failure }

  /// Returns the machine to the worker, and completes the results.
  func leave(_ applied: inout Applied) {
    applied.last = self.workerState.position.applied
    applied.workerByteCount = self.workerState.byteCount
    self.leave()
  }

  /// Returns the machine to the worker.
  func leave() {
    self.holder.release()
    self.queue.leave()
  }

  /// Applies a batch, between ``enter(received:)`` and ``leave(_:)``.
  ///
  /// If the deadline passes first, the remaining writers are registered with the machine.
  func applyInline(_ item: LogTail.Item, _ applied: inout Applied) {
    let start = self.instruments.isTiming ? self.clock.now() : nil
    var next = 0
    do throws(NodeFailure) {
      try self.applyUntilEnd(item, &next, &applied)
    } catch {
      self.workerState.failure = error
      applied.hasFailed = true
      self.machine.reject(Array(item.writers[next...]), .outcomeUnknown)
      return
    }
    if next < item.writers.count {
      self.machine.expect(
        Array(item.writers[next...]), from: item.slice.chunk.run.first)
    }
    if let start, applied.rest == nil {
      self.instruments.applied(through: item.slice.last, from: start, to: self.clock.now())
    }
  }

  /// Applies entries until the batch ends or its deadline passes; `next` is the next writer's
  /// index.
  private func applyUntilEnd(
    _ item: LogTail.Item, _ next: inout Int, _ applied: inout Applied
  ) throws(NodeFailure) {
    var part = item.slice
    if part.chunk.run.kind == .membership {
      try self.adopt(part.chunk.run.membership, at: part.first)
    }
    while true {
      if applied.stretch <= 0 {
        guard self.clock.now() < applied.end else {
          applied.rest = part
          return
        }
        applied.stretch = Self.laterStretch
      }
      let stop = self.digestIndex(in: part, after: self.workerState.position.timestamp)
      let rest = self.cut(&part, after: applied.stretch, or: stop)
      self.workerState.position.expect(part)
      if self.workerState.position.persisted == nil {
        try self.applySlice(part, item.writers, &next)
      } else if let news = try self.workerState.position.unappliedEntries(in: part) {
        try self.applySlice(news, item.writers, &next)
      }
      self.workerState.position.markApplied(part)
      applied.stretch -= part.count
      applied.byteCount += part.byteCount
      if stop == part.last,
        let digest = self.digest(
          self.workerState.position.applied, kept: self.workerState.position.persisted)
      {
        applied.digests.append(digest)
      }
      guard let rest else { return }
      part = rest
    }
  }

  private func applySlice(
    _ slice: EntrySlice, _ writers: [Writer], _ next: inout Int
  ) throws(NodeFailure) {
    let call: CallMeter.Call? = self.batchMeter?.begin(slice)
    defer { call?.end(at: slice.lastLogID, count: self.commandCount(in: slice), hasFailed: false) }
    do {
      try self.applying.inline?(slice, writers, &next)
    } catch {
      throw self.failure(applying: slice, error)
    }
  }
}
