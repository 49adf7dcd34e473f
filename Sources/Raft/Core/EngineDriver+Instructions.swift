import RaftConcurrency

extension EngineDriver {
  /// Whether instructions are measured or reported to watchers.
  var isWatched: Bool { self.isMeasuring || self.core.events.isWatched }

  /// Reports and measures an instruction before it is carried out.
  @inline(never)
  mutating func observe(_ instruction: Instruction) {
    if self.core.events.isWatched { self.notify(of: instruction) }
    if self.isMeasuring { self.measure(instruction) }
  }

  /// Carries out one instruction.
  mutating func execute(_ instruction: consuming Instruction) {
    switch consume instruction {
    case .saveVote(let vote, let io):
      self.handleDurability(self.store.save(vote, completion: self.core.completion(of: io)), io)
    case .adoptCluster(let cluster, let io):
      self.handleDurability(self.store.adopt(cluster, completion: self.core.completion(of: io)), io)
    case .appendProposed(let run, let io):
      self.appendProposed(run, io)
    case .appendReceived(let first, let last, let io):
      self.appendReceived(from: first, through: last, io)
    case .truncate(let last):
      self.tail.truncate(from: last.nextIndex)
      self.store.truncate(after: last)
    case .purge(let logID):
      self.tail.skip(to: logID.index.next)
      self.core.worker.note(purged: logID.index)
      self.store.purge(through: logID)
    case .noteCommitted(let logID):
      self.store.note(committed: logID)
    case .rejectProposed(let rejection):
      self.reject(
        self.barrier.isEmpty ? self.takeBatch().writers : self.takeBarrier(), rejection)
    case .abandonWrites(let last):
      self.openBatches.abandon()
      self.commitNotices.removeAll { $0.logID.index >= last.nextIndex }
      self.core.machine.reject(self.tail.takeWriters(from: last.nextIndex), .outcomeUnknown)
      self.core.worker.add(.abandon(from: last.nextIndex))
    case .sendAppend(let peer, let through, let message, let header, let isSized):
      self.sendAppend(
        to: peer, header, through: through, message: message, isSized: isSized)
    case .sendHeartbeat(let peer, let message, let header):
      self.sendHeartbeat(to: peer, header, message: message, isNotice: false)
    case .sendCommitNotice(let peer, let message, let header):
      self.sendHeartbeat(to: peer, header, message: message, isNotice: true)
    case .requestVote(let peer, let request):
      self.requestVote(of: peer, request)
    case .requestPreVote(let peer, let request):
      self.requestPreVote(of: peer, request)
    case .sendTransfer(let peer, let request):
      self.sendTransfer(to: peer, request)
    case .sendSnapshot(let peer, let vote, let session, let message):
      self.sendSnapshot(to: peer, vote, session: session, message: message)
    case .apply(let logID):
      self.apply(through: logID)
    case .buildSnapshot:
      self.core.worker.add(.buildSnapshot)
    case .receiveSnapshot(let meta, let requestID):
      self.receiveSnapshot(meta, requestID)
    case .installSnapshot(let meta):
      self.install(meta)
    case .respond(let requestID, let response):
      self.respond(requestID, response)
    case .stop(let reason):
      self.failure = .protocolViolated(reason)
    }
  }

  private var store: any LogStore { self.core.logStore }

  /// Tells the engine at once if the store has made a write durable synchronously.
  private mutating func handleDurability(_ durability: Durability, _ io: IOID) {
    if case .flushed = durability { self.flushed(io) }
  }

  /// Appends a leader's new entries: the open batch of commands, or entries without payloads.
  private mutating func appendProposed(_ run: EntryRun, _ io: IOID) {
    let chunk: EntryChunk
    let writers: [Writer]
    var opened: Instant?
    if run.kind == .command {
      var writes = self.takeBatch()
      // Writes from the `WriteSource` need no writers here, since the source learns each outcome
      // when its envelope is applied.
      if !writes.bounds.isEmpty {
        writes.writers.removeAll { $0.form == .batch || $0.form == .fireAndForget }
      }
      chunk = EntryChunk(run: run, bytes: writes.payloads.buffer.compact, ends: writes.ends.compact)
      writers = writes.writers
      opened = writes.opened
      if self.monitor != nil {
        self.openBatches.appended(run.count, through: run.last, at: self.now)
      }
    } else {
      chunk = EntryChunk(emptyPayloads: run)
      writers = run.kind == .blank ? self.takeBarrier() : []
    }
    let durability = self.append(EntrySlice(chunk), writers: writers, io)
    if let opened, self.plan.isTiming {
      self.core.instruments.appended(
        run, opened: opened, taken: self.now, at: self.core.clock.now())
    }
    self.handleDurability(durability, io)
  }

  /// Appends the given range of the entries in the message that is being handled.
  private mutating func appendReceived(from first: LogIndex, through last: LogIndex, _ io: IOID) {
    for index in self.incoming.indices {
      guard let slice = self.incoming[index].clamped(from: first, through: last) else { continue }
      guard slice.first == first, slice.last == last else { break }
      self.handleDurability(self.append(slice, writers: [], io), io)
      return
    }
    preconditionFailure("the message does not hold \(first)...\(last): \(self.incoming)")
  }

  private mutating func append(
    _ slice: EntrySlice, writers: consuming [Writer], _ io: IOID
  ) -> Durability {
    if self.isMeasuring { self.note(slice.count, in: .appendBatch) }
    self.tail.append(slice, writers: writers)
    let durability = self.store.append(slice, completion: self.core.completion(of: io))
    if case .pending = durability {
      self.unflushed.add(slice.memoryByteCount, under: io.sequence, at: self.now)
    }
    return durability
  }

  private func reject(_ writers: [Writer], _ rejection: ProposalRejection) {
    switch rejection {
    case .notLeader: self.core.machine.reject(writers, .notLeader(self.leaderHint))
    case .noQuorum: self.core.machine.reject(writers, .noQuorum)
    case .transferring(let target):
      self.core.machine.reject(writers, .transferring(to: self.hint(at: target)))
    }
  }

  /// Whether this is the only entry to apply, and belongs to a comparison.
  ///
  /// Two such entries follow a rare write, and would outnumber it in the times by which a slow machine is found.
  private func isLoneComparison(_ index: LogIndex) -> Bool {
    self.tail.unapplied == index
      && self.tail.find(from: index, through: index, bytesMax: .max)
        .contains { !self.core.worker.machine.comparisons(in: $0).isEmpty }
  }

  /// Has committed entries applied, inline if possible and otherwise by the worker.
  private mutating func apply(through logID: LogID) {
    let last = logID.index
    if let monitor {
      self.openBatches.committed(
        through: last, isTimed: !self.isLoneComparison(last), at: self.now, monitor)
    }
    if let missing = self.tail.skipEntriesNotInMemory(through: last) {
      self.core.worker.note(storedUpTo: self.tail.first)
      self.core.worker.applyStored(missing)
    }
    guard self.tail.unapplied <= last, !self.applyInline(through: last) else { return }
    let items = self.tail.takeAllToApply(through: last)
    guard !items.isEmpty else { return }
    for index in items.indices { self.notifyCommitted(items[index], through: last) }
    let free = self.core.hosting?.host.memory.share ?? .max
    if self.core.worker.backlogBytes >= min(self.core.configuration.pendingBytesMax, free),
      items.allSatisfy({ $0.writers.isEmpty })
    {
      // The worker's backlog is too large, so it reads these entries from the log store later.
      self.core.worker.applyStored(items[0].slice.first...last)
    } else {
      self.core.worker.add(.apply(items))
    }
  }

  /// Whether the entries to apply fire a timer that would run inline on a host's event loop.
  ///
  /// The timers of many groups are often due together, and each group finds out separately that its
  /// machine is slow. Applied inline, one slow timer of each group would delay the calls and
  /// heartbeats of all groups.
  private func hasHostedTimer(through last: LogIndex) -> Bool {
    guard self.core.hosting != nil, self.core.worker.applying.inline != nil else { return false }
    return self.core.worker.machine.hasTimer(
      in: self.tail.find(from: self.tail.unapplied, through: last, bytesMax: .max))
  }

  /// Whether the entries to apply make the machine hash its whole state, which would delay heartbeats.
  private func hasStateHashed(through last: LogIndex) -> Bool {
    let worker: MachineWorker = self.core.worker
    guard worker.stateCheck?.hashesAtRequest == true else { return false }
    return self.tail.find(from: self.tail.unapplied, through: last, bytesMax: .max)
      .contains { worker.machine.comparisons(in: $0).contains(.request) }
  }

  /// Applies entries in this turn if the machine is synchronous.
  ///
  /// It returns `false` if there are too many entries, if the machine was slow lately, if the
  /// worker is busy, for timers on a host, or to hash a state. Otherwise its report to the engine
  /// includes what the worker has applied but not yet reported, and the worker's own late report is
  /// ignored.
  private mutating func applyInline(through last: LogIndex) -> Bool {
    let core = self.core
    let worker = core.worker
    guard self.now >= self.inlineApplyFrom,
      self.tail.unapplied.distance(to: last) < core.configuration.inlineApplyEntriesMax,
      !self.hasHostedTimer(through: last), !self.hasStateHashed(through: last),
      worker.enter(received: self.installsHandled)
    else { return false }
    // Only a follower needs to look ahead for the leader's record of actions. On the leader,
    // applying the entries is what produces that record.
    if self.tail.unapplied < last, self.engine.leadership == nil {
      worker.machine.preview(
        self.tail.find(from: self.tail.unapplied, through: last, bytesMax: .max))
    }
    var applied = MachineWorker.Applied(
      until: self.now.advanced(byNanoseconds: Self.inlineApplyTimeMax))
    while applied.canContinue, let item = self.tail.takeNextToApply(through: last) {
      self.notifyCommitted(item, through: last)
      worker.applyInline(item, &applied)
      self.recycleWriters(of: consume item)
    }
    if applied.hasFailed {
      if let pause = worker.workerState.pause {
        self.note(pause)
      } else {
        self.failure = worker.failure
      }
    }
    worker.leave(&applied)
    self.clockRead = core.clock.now()
    let took = self.clockRead.nanoseconds - self.now.nanoseconds
    let isLate = took > Self.inlineApplyTimeMax
    // One delay of a few milliseconds may be due to preemption, so it counts only if it repeats.
    if took > Self.inlineApplyPauseMax || isLate && self.wasApplyLate {
      self.inlineApplyFrom = self.now.advanced(byNanoseconds: took * 100)
    }
    self.wasApplyLate = isLate
    for digest in applied.digests { self.note(digest) }
    // After a pause, the worker must still fail the writers of the remaining entries.
    guard !applied.hasFailed else { return self.failure != nil }
    if let reached = applied.last {
      if let monitor {
        self.openBatches.applied(through: reached.index, at: self.clockRead, monitor)
      }
      let unreceived = Int(applied.workerByteCount - self.workerBytesHandled)
      self.workerBytesHandled = applied.workerByteCount
      self.step(.applied(through: reached, byteCount: applied.byteCount + unreceived))
    }
    if let rest = applied.rest { self.leave(rest, through: last) }
    return true
  }

  /// Keeps the array of completed writers for reuse by a later batch, unless it is large.
  private mutating func recycleWriters(of item: consuming LogTail.Item) {
    guard (1...8192).contains(item.writers.capacity) else { return }
    swap(&self.spareWriters, &item.writers)
    self.spareWriters.removeAll(keepingCapacity: true)
  }

  /// Passes the remaining entries to the worker.
  ///
  /// The machine already has the writers of a batch that was applied in part.
  private mutating func leave(_ rest: EntrySlice, through last: LogIndex) {
    var items = [LogTail.Item(slice: rest, writers: [])]
    while let item = self.tail.takeNextToApply(through: last) {
      self.notifyCommitted(item, through: last)
      items.append(item)
    }
    self.core.worker.add(.apply(items))
  }

  /// Handles a report of the worker.
  mutating func receive(_ report: Input) {
    switch report {
    case .applied(let logID, let byteCount):
      // The report is stale if the core has since applied these or later entries inline.
      guard logID.index >= self.engine.applied.nextIndex else { return }
      self.workerBytesHandled += UInt64(byteCount)
      if let monitor { self.openBatches.applied(through: logID.index, at: self.now, monitor) }
    case .snapshotInstalled: self.installsHandled += 1
    default: break
    }
    self.step(report)
  }

  /// The time limit for applying entries inline, in nanoseconds from the start of the turn.
  ///
  /// If it is exceeded twice in a row, the worker applies all entries for a while.
  private static let inlineApplyTimeMax: Int64 = 1_000_000
  /// The time in nanoseconds after which a single slow inline apply hands applying to the worker.
  private static let inlineApplyPauseMax: Int64 = 10_000_000

  /// Notifies the senders of submitted commands that these are committed.
  ///
  /// The machine receives all writers of a batch at once, so notices for entries beyond the commit
  /// index are queued until those are committed.
  private mutating func notifyCommitted(_ item: LogTail.Item, through last: LogIndex) {
    self.responseCount += item.writers.count
    for index in item.writers.indices where item.writers[index].form == .submission {
      let writer = item.writers[index]
      let run = item.slice.chunk.run
      self.commitNotices.append(
        CommitNotice(
          logID: LogID(leader: run.leader, index: run.first + writer.last),
          notify: self.core.machine.commitNotice(writer.token)))
    }
    guard !self.commitNotices.isEmpty else { return }
    let ready = self.commitNotices.prefix { $0.logID.index <= last }
    for notice in ready { notice.notify(notice.logID) }
    self.commitNotices.removeFirst(ready.count)
  }

  /// Passes the received snapshot to the worker, which restores the state machine from it.
  private mutating func install(_ meta: SnapshotMeta) {
    guard let snapshot = self.received, snapshot.meta == meta else {
      preconditionFailure("\(meta) was not received: \(String(describing: self.received?.meta))")
    }
    self.received = nil
    self.core.worker.add(.install(snapshot))
  }

  /// Receives an offered snapshot into the store, in a task of its own.
  private mutating func receiveSnapshot(_ meta: SnapshotMeta, _ requestID: RequestID) {
    guard let offer = self.offer(requestID) else {
      preconditionFailure("no snapshot was offered under \(requestID)")
    }
    let core = self.core
    self.spawn {
      await SnapshotReception(of: offer, by: core).run { result in
        switch result {
        case .success(let snapshot): core.post(.snapshotReceived(snapshot, requestID))
        case .failure(let error): core.post(.receptionFailed(requestID, error))
        }
      }
    }
  }
}
