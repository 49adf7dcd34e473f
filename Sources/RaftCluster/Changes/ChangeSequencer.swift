import Raft
import RaftCollections
import RaftConcurrency

/// Decides what a leader proposes next: it runs waiting commands, and cuts their change into entries.
///
/// Commands run on the applied state and the changes in flight. If a proposal fails, those after it are
/// skipped by all replicas, so the sequencer waits for them, discards what is pending, and runs their
/// commands again.
final class ChangeSequencer: @unchecked Sendable {
  /// A change and its writes, as far as they are not proposed yet.
  private struct Remainder {
    var change: (any StateChange)?
    var responses: ArraySlice<UInt8> = []
    var writes: [ChangeEntry.Write] = []
    var group = JobGroup()
    var version = 1
  }

  typealias Prepared = (entries: PreparedEntries, tag: Proposal)

  /// Requests another call of ``prepare(after:as:at:isInDoubt:)``; set before the node runs.
  var wake: @Sendable () -> Void = {}
  /// Runs and times a batch of commands; set before the node runs.
  var timing: @Sendable (() -> Void) -> Void = { $0() }
  /// What further changes may cost; set before the node runs.
  var room: @Sendable () -> DiskRoom = { .unlimited }
  /// The cost of the parts that are not applied yet.
  let claim: DiskClaim
  private let queue: ChangeQueue
  private let store: any ChangeStore
  private let holder: MachineHolder
  let evaluator: WriteEvaluator
  private let makeThreads: () -> CommandThreads?
  private lazy var threads = self.makeThreads()
  /// The jobs that run beside the machine, since they take long.
  private var running: (loan: MachineLoan, batch: WriteEvaluator.Batch)?
  private let partBytes: Int
  private var leadership: LeaderID?
  /// The proposals with a ``ChangeEntry`` that are not applied yet.
  private var inFlight = Deque<Proposal>()
  /// The number of the last one; 0 if the next one begins a chain.
  private var lastNumber: UInt64 = 0
  /// The lowest index that the entry after them can get.
  private var nextIndex: LogIndex = 0
  private var remainder: Remainder?
  /// The leadership whose log may have changes that are neither applied nor in flight.
  private var inDoubt: LeaderID?
  private var barrier: Proposal?
  /// Whether nothing may be computed until all proposals are applied.
  private var isDraining = false
  /// No copy of the base begins before this time, since the last one has failed.
  private var nextCopy = Timestamp.epoch
  private var lastCopyStart = Timestamp.epoch

  init(
    _ queue: ChangeQueue, _ store: any ChangeStore, _ applier: EnvelopeApplier, claim: DiskClaim,
    partBytes: Int, makeThreads: @escaping () -> CommandThreads?
  ) {
    (self.queue, self.store, self.partBytes, self.makeThreads) = (
      queue, store, partBytes, makeThreads
    )
    (self.evaluator, self.holder) = (WriteEvaluator(store, applier), applier.holder)
    self.claim = claim
  }

  /// Ends each call that may have changed what is pending.
  private func settle() {
    self.claim.byteCount = self.inFlight.reduce(self.remainder?.change?.cost ?? 0) { $0 + $1.cost }
    self.check()
  }

  /// Traps in debug builds unless the caller has the machine, and the state is consistent.
  private func check() {
    #if DEBUG
    self.holder.check()
    let numbers = self.inFlight.compactMap(\.number)
    assert(numbers.count == self.inFlight.count, "a proposal outside the chain is in flight")
    assert(zip(numbers, numbers.dropFirst()).allSatisfy(<), "the chain is out of order: \(numbers)")
    assert(
      numbers.last ?? self.lastNumber == self.lastNumber,
      "the chain does not end with the last entry")
    assert(self.lastNumber == 0 || self.lastNumber < self.nextIndex.rawValue, "a number is reused")
    assert(!self.inFlight.contains { $0.outcome == .applied }, "an applied entry is in flight")
    assert(self.running == nil || self.remainder == nil, "commands run within a change")
    assert(self.leadership != nil || numbers.isEmpty && !self.isUnfinished, "a follower has work")
    assert(self.isUnfinished || !self.queue.hasUnfinished, "nothing will finish a group of jobs")
    #endif
  }

  // MARK: Applying

  /// Notes that an entry of the chain has taken effect.
  func noteApplied(_ number: UInt64, at logID: LogID) {
    defer { self.settle() }
    guard logID.leader == self.leadership, let proposal = self.inFlight.first,
      proposal.number == number
    else { return }
    self.inFlight.removeFirst()
    proposal.noteApplied(at: logID)
    self.evaluator.forget(through: number)
    if self.hasWork || self.inFlight.first?.isLost == true { self.wake() }
  }

  private var isUnfinished: Bool { self.remainder != nil || self.running != nil }
  private var hasWork: Bool { self.isUnfinished || self.queue.first != nil }

  /// Notes that the machine has reached a leadership; `nil` if a snapshot replaces its state.
  func reach(_ leadership: LeaderID?) {
    defer { self.settle() }
    if let own = self.leadership, own != leadership {
      for group in self.reset() { group.complete(with: .failure(.outcomeUnknown)) }
      self.leadership = nil
    }
    if self.queue.first != nil { self.wake() }
  }

  /// Forgets all that is not applied, and returns its jobs.
  private func reset() -> [JobGroup] {
    let running = self.running.take()
    running?.loan.cancel()
    self.store.runCommands(under: nil)
    let groups =
      self.inFlight.map(\.group) + [self.remainder?.group, running?.batch.group].compactMap { $0 }
    (self.inFlight, self.lastNumber, self.remainder, self.isDraining) = (Deque(), 0, nil, false)
    self.nextIndex = 0
    self.queue.noteUnfinished(nil)
    self.evaluator.forget(through: .max)
    self.store.discardPending()
    return groups
  }

  // MARK: Proposing

  /// Returns the next entries to propose, if there are any.
  ///
  /// - Parameters:
  ///   - applied: The last applied entry.
  ///   - leadership: The node's leadership, if it leads.
  ///   - time: The cluster's time, if the node knows it.
  ///   - isInDoubt: Whether no command may get that time before the members' clocks are read again.
  func prepare(
    after applied: ApplyContext?, as leadership: LeaderID?, at time: Timestamp?, isInDoubt: Bool
  )
    -> Prepared?
  {
    defer { self.settle() }
    self.queue.beginTurn()
    guard self.recoverFromFailure(), self.rejectMisplacedJobs(leadership), let leadership,
      self.finishBarrier(), let applied
    else { return nil }
    // Until then, entries that are not pending here may still change the state.
    guard applied.logID.leader == leadership, self.inDoubt != leadership else {
      return self.proposeBarrier(as: leadership)
    }
    self.leadership = leadership
    self.isDraining = self.isDraining && !self.inFlight.isEmpty
    guard !self.isDraining else { return nil }
    if self.inFlight.isEmpty, self.remainder == nil { self.lastNumber = 0 }
    // Only a lower bound, since other entries may come between those of the chain.
    let index = max(applied.logID.index.next, self.nextIndex)
    let context = ApplyContext(
      logID: LogID(leader: leadership, index: index),
      timestamp: max(time ?? .epoch, applied.timestamp), version: applied.version)
    do throws(StorageError) {
      let prepared = try self.prepare(in: context, knowsTime: time != nil && !isInDoubt)
      if prepared != nil, self.hasWork { self.wake() }
      return prepared
    } catch {
      // The chain is intact, but the store can no longer tell what is pending in it.
      self.remainder?.group.complete(
        with: .failure(error.kind == .full ? .storageFull : .stopped(.storage(error))))
      (self.remainder, self.isDraining) = (nil, true)
      self.queue.noteUnfinished(nil)
      // Writes may have waited for a copy, so repeated ones must take only a small share of the time.
      let now = max(context.timestamp, self.lastCopyStart).nanoseconds
      let pause = self.store.takesChanges ? 0 : 10 * (now - self.lastCopyStart.nanoseconds)
      self.nextCopy = Timestamp(nanoseconds: now + max(60_000_000_000, pause))
      self.evaluator.forgetUnproposed()
      self.store.discardPending()
      self.wake()
      return nil
    }
  }

  /// Returns `false` while proposals after a failed one are still in flight.
  private func recoverFromFailure() -> Bool {
    guard self.inFlight.contains(where: \.isLost) else { return true }
    guard self.inFlight.allSatisfy(\.isLost) else { return false }
    let cause = self.inFlight.first { $0.error != nil }
    // A leader without a quorum gives its writes up, but keeps their entries.
    if self.inFlight.contains(where: { $0.error == .outcomeUnknown }) {
      self.inDoubt = self.leadership
    }
    self.queue.putBack(self.reset().flatMap { $0.takeJobs() })
    // Otherwise, the jobs that wait for such a proposal would repeat it for ever.
    if let cause, cause.group.isPreparatory, let error = cause.error { self.queue.rejectAll(error) }
    return true
  }

  /// Lets jobs wait for the log as writes do: until it is applied, or the node gives up.
  private func proposeBarrier(as leadership: LeaderID) -> Prepared? {
    // Before the first change, members may be unable to read a placeholder.
    guard self.queue.first != nil, self.store.takesChanges || self.inDoubt == leadership else {
      return nil
    }
    let entries = EncodedEntries([ChangeEntry.placeholder])
    let barrier = Proposal(entries, .barrier)
    self.barrier = barrier
    return (PreparedEntries(entries, version: 1, as: leadership), barrier)
  }

  /// Returns `false` while a barrier is in flight.
  private func finishBarrier() -> Bool {
    switch self.barrier?.outcome {
    case nil: return true
    case .pending: return false
    case .applied: self.inDoubt = nil
    case .failed(let error): self.queue.rejectAll(error)
    case .skipped: preconditionFailure("a barrier is in no chain")
    }
    self.barrier = nil
    return true
  }

  /// Rejects the jobs of other leaderships; returns `false` if this server can run none.
  private func rejectMisplacedJobs(_ leadership: LeaderID?) -> Bool {
    let isUnfit = self.store.status.obstacle != nil
    if self.isUnfinished, self.inFlight.isEmpty, isUnfit || leadership != self.leadership {
      // The change will get no further part, and no proposal is left to fail.
      self.queue.putBack(self.reset().flatMap { $0.takeJobs() })
    }
    while let job = self.queue.take(if: { $0.leadership != leadership }) {
      job.complete(.failure(.notLeader(nil)))
    }
    guard isUnfit else { return true }
    self.queue.rejectAll(.notLeader(nil))
    return false
  }

  private func prepare(in context: ApplyContext, knowsTime: Bool) throws(StorageError) -> Prepared?
  {
    if let (loan, batch) = self.running {
      guard loan.lend() else { return nil }
      // The store has discarded its pages, also if the commands had already run.
      if loan.isCancelled {
        batch.group.complete(with: .failure(.notLeader(nil)))
        batch.failure = StorageError(.full, "the pending pages were discarded")
      }
      _ = try self.finish(batch)
      // Other groups may have claimed the room meanwhile. The leader's own quarter of the cost is written.
      guard self.remainder?.change?.cost ?? 0 <= self.room().forDeletion / 3 * 4 else {
        throw StorageError(.full, "the room for the change is gone")
      }
    }
    self.evaluator.limitChange(to: self.room())
    if !self.store.takesChanges {
      if self.remainder == nil, self.queue.first?.mayCopyBase == true,
        context.timestamp >= self.nextCopy
      {
        self.lastCopyStart = context.timestamp
        self.remainder = Remainder(change: try self.store.copyBase())
      }
      if self.store.status.hasMigrations {
        // The commands need the base, whose last copy has not fitted.
        if self.remainder == nil, context.timestamp < self.nextCopy {
          self.queue.rejectAll(.storageFull)
        }
      } else if self.remainder?.change?.admitsCommands ?? true,
        let prepared = self.queue.takeCommands(as: context.logID.leader)
      {
        return prepared
      }
      guard self.remainder != nil else { return nil }
    }
    // A copy of the base shares the log with commands, which should not wait behind much of it.
    let partsMax = self.remainder?.change?.admitsCommands == true ? 4 : 16
    // A part that ends early takes long to apply, and queries wait for all that is committed.
    let load = self.inFlight.reduce(0) {
      $0
        + ($1.isLast || $1.byteCount >= self.partBytes
          ? $1.byteCount : partsMax * self.partBytes / 4)
    }
    guard load < partsMax * self.partBytes else { return nil }
    if self.remainder == nil {
      guard self.queue.first != nil else { return nil }
      if knowsTime, try !self.runJobs(in: context) {
        self.wake()
        return nil
      }
      guard self.running == nil else { return nil }
      // The first job waits for the log. An empty entry tells the time if nothing else does.
      if self.remainder == nil, self.inFlight.isEmpty { self.remainder = Remainder() }
    }
    return try self.nextEntry(in: context)
  }

  /// Runs the first jobs, unless they have to wait; `false` if all were rejected, and left no remainder.
  private func runJobs(in context: ApplyContext) throws(StorageError) -> Bool {
    // A job of another leadership may have come since the misplaced ones were rejected.
    guard let first = self.queue.first, first.leadership == context.logID.leader else {
      return true
    }
    if case .replacement(let makeChange) = first.work {
      guard self.inFlight.isEmpty, self.queue.take(if: { _ in true }) != nil else { return true }
      self.remainder = Remainder(group: JobGroup([first]))
      self.remainder?.change = try makeChange()
      return true
    }
    let batch = WriteEvaluator.Batch()
    let loan = MachineLoan(
      from: self.holder, machineThreads: self.threads?.machines, requestTurn: self.wake)
    let work: @Sendable () -> Void = {
      let start: ContinuousClock.Instant = loan.workTime
      self.timing {
        self.evaluator.runJobs(of: self.queue, into: batch, bytesMax: self.partBytes, from: context)
        {
          loan.wasInterrupted ? loan.workTime - start : nil
        }
      }
    }
    if let threads {
      self.store.runCommands(under: loan)
      guard loan.start(on: threads.commands, work) else {
        self.running = (loan, batch)
        self.queue.noteUnfinished(batch.group)
        return true
      }
    } else {
      work()
    }
    return try self.finish(batch)
  }

  private func finish(_ batch: WriteEvaluator.Batch) throws(StorageError) -> Bool {
    let isOver = batch.version == nil || batch.isRejected
    if self.running.take() != nil, isOver { self.queue.noteUnfinished(nil) }
    self.store.runCommands(under: nil)
    guard let version = batch.version else { return true }
    // Otherwise clients that retry would fill the log with their failures.
    guard !batch.isRejected else {
      self.evaluator.forget(batch)
      batch.group.complete(with: .failure(batch.rejection))
      return false
    }
    self.remainder = Remainder(
      responses: batch.responses[...], writes: batch.writes + batch.coordination,
      group: batch.group,
      version: version)
    if let failure = batch.failure { throw failure }
    self.remainder?.change = try self.store.takeChange()
    return true
  }

  /// Proposes the next piece of the remainder: first long responses, then the parts of the change.
  private func nextEntry(in context: ApplyContext) throws(StorageError) -> Prepared? {
    guard var rest = self.remainder else { return nil }
    var entry = ChangeEntry(number: context.logID.index.rawValue, previous: self.lastNumber)
    entry.time = self.evaluator.time
    entry.responses = Array(rest.responses.prefix(self.partBytes))
    rest.responses = rest.responses.dropFirst(self.partBytes)
    var isLast = rest.responses.isEmpty
    let cost = rest.change?.cost ?? 0
    if isLast, let change = rest.change {
      (entry.part, isLast) = try change.nextPart(bytes: self.partBytes)
      self.isDraining = change.needsAppliedLog
    }
    var entries = EncodedEntries()
    if isLast {
      entry.writes = rest.writes
      for _ in rest.writes.indices.dropFirst() { entries.append(ChangeEntry.placeholder) }
      entry.number += UInt64(entries.count)
      self.evaluator.noteProposed(as: entry.number)
    }
    entries.append(entry.bytes)
    let proposal = Proposal(
      entries, .entry(number: entry.number, isLast: isLast), rest.group,
      cost: max(0, cost - (rest.change?.cost ?? 0)))
    self.inFlight.append(proposal)
    self.nextIndex = context.logID.index + entries.count
    (self.lastNumber, self.remainder) = (entry.number, isLast ? nil : rest)
    self.queue.noteUnfinished(self.remainder?.group)
    let prepared = PreparedEntries(
      entries, version: rest.version, as: context.logID.leader,
      forwarders: isLast ? rest.group.forwarders : [])
    return (prepared, proposal)
  }
}
