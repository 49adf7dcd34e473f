import Raft
import RaftCollections
import RaftConcurrency
import Synchronization

/// Decides what a leader proposes next: it runs waiting commands, and cuts their effect into entries.
///
/// Commands run on the applied state and the effects in flight. If a proposal fails, those after it are
/// skipped by all replicas, so the sequencer waits for them, discards what is pending, and runs their
/// commands again. Use it only with exclusive access to the node's machine.
final class EffectSequencer: @unchecked Sendable {
  /// Entries that were proposed together.
  final class Proposal: Sendable {
    /// The number of its ``EffectEntry``; `nil` if it has the commands themselves.
    let number: UInt64?
    let group: JobGroup
    /// Whether it completes the effect of its group.
    let isLast: Bool
    let size: (entries: Int, bytes: Int)
    let isApplied = Atomic(false)
    /// Set when it is known to have had no effect here: with the reason, unless it was skipped.
    let failure = Guarded<WriteError??>(nil)

    init(_ entries: [[UInt8]], number: UInt64?, _ group: JobGroup, isLast: Bool) {
      (self.number, self.group, self.isLast) = (number, group, isLast)
      self.size = (entries.count, entries.reduce(0) { $0 + $1.count })
    }

    var hasFailed: Bool { self.failure.withLock { $0 != nil } }

    /// Takes the node's result; returns whether the sequencer has to learn of it.
    func finish(with result: Result<LogID, WriteError>) -> Bool {
      guard !self.isApplied.load(ordering: .acquiring) else { return false }
      guard self.number != nil else {
        self.group.complete(with: result)
        return false
      }
      var error: WriteError?
      if case .failure(let reason) = result {
        error = reason
        self.group.complete(with: result)
      }
      self.failure.withLock { $0 = .some(error) }
      return true
    }
  }

  /// An effect and its writes, as far as they are not proposed yet.
  private struct Remainder {
    var effect: (any Effect)?
    var responses: ArraySlice<UInt8> = []
    var writes: [EffectEntry.Write] = []
    var group = JobGroup()
    var version = 1
  }

  typealias Prepared = (entries: PreparedEntries, tag: Proposal)

  /// Requests another call of ``prepare(after:as:at:)``; set before the node runs.
  var wake: @Sendable () -> Void = {}
  private let queue: EffectQueue
  private let store: any EffectStore
  private var evaluator: WriteEvaluator
  private let partBytes: Int
  private var leadership: LeaderID?
  /// The proposals with an ``EffectEntry`` that are not applied yet.
  private var inFlight = Deque<Proposal>()
  /// The number of the last one; 0 if the next one begins a chain.
  private var lastNumber: UInt64 = 0
  private var remainder: Remainder?
  /// Whether nothing may be computed until all proposals are applied.
  private var isDraining = false
  /// No copy of the base begins before this time, since the last one has failed.
  private var nextCopy = Timestamp.epoch

  init(_ queue: EffectQueue, _ store: any EffectStore, _ applier: EnvelopeApplier, partBytes: Int) {
    (self.queue, self.store, self.partBytes) = (queue, store, partBytes)
    self.evaluator = WriteEvaluator(store, applier)
  }

  // MARK: Applying

  /// Notes that an entry of the chain has taken effect.
  func noteApplied(_ number: UInt64, at logID: LogID) {
    guard logID.leader == self.leadership, let proposal = self.inFlight.first,
      proposal.number == number
    else { return }
    self.inFlight.removeFirst()
    proposal.isApplied.store(true, ordering: .releasing)
    if proposal.isLast { proposal.group.complete(with: .success(logID)) }
    self.evaluator.forget(through: number)
    if self.remainder != nil || self.queue.first != nil || self.inFlight.first?.hasFailed == true {
      self.wake()
    }
  }

  /// Notes that the machine has reached a leadership; `nil` if a snapshot replaces its state.
  func reach(_ leadership: LeaderID?) {
    if let own = self.leadership, own != leadership {
      for group in self.reset() { group.complete(with: .failure(.outcomeUnknown)) }
      self.leadership = nil
    }
    if self.queue.first != nil { self.wake() }
  }

  /// Forgets all that is not applied, and returns its jobs.
  private func reset() -> [JobGroup] {
    let groups = self.inFlight.map(\.group) + [self.remainder?.group].compactMap { $0 }
    (self.inFlight, self.lastNumber, self.remainder, self.isDraining) = (Deque(), 0, nil, false)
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
  func prepare(after applied: ApplyContext?, as leadership: LeaderID?, at time: Timestamp?)
    -> Prepared?
  {
    self.queue.beginTurn()
    guard self.recoverFromFailure(), self.rejectMisplacedJobs(leadership), let leadership,
      // Until then, entries of earlier leaders may still change the state.
      let applied, applied.logID.leader == leadership
    else { return nil }
    self.leadership = leadership
    self.isDraining = self.isDraining && !self.inFlight.isEmpty
    guard !self.isDraining else { return nil }
    if self.inFlight.isEmpty, self.remainder == nil { self.lastNumber = 0 }
    // The entries in flight precede the next one, and others may.
    let index = self.inFlight.reduce(applied.logID.index.next) { $0 + $1.size.entries }
    let context = ApplyContext(
      logID: LogID(leader: leadership, index: index),
      timestamp: max(time ?? .epoch, applied.timestamp), version: applied.version)
    do throws(StorageError) {
      let prepared = try self.prepare(in: context, knowsTime: time != nil)
      if prepared != nil, self.remainder != nil || self.queue.first != nil { self.wake() }
      return prepared
    } catch {
      // The chain is intact, but the store can no longer tell what is pending in it.
      self.remainder?.group.complete(
        with: .failure(error.kind == .full ? .storageFull : .stopped(.storage(error))))
      (self.remainder, self.isDraining) = (nil, true)
      self.nextCopy = Timestamp(nanoseconds: context.timestamp.nanoseconds + 60_000_000_000)
      self.evaluator.forgetUnproposed()
      self.store.discardPending()
      self.wake()
      return nil
    }
  }

  /// Returns `false` while proposals after a failed one are still in flight.
  private func recoverFromFailure() -> Bool {
    guard self.inFlight.contains(where: \.hasFailed) else { return true }
    guard self.inFlight.allSatisfy(\.hasFailed) else { return false }
    let error = self.inFlight.lazy.compactMap { $0.failure.withLock { $0 ?? nil } }.first
    let wasCopying = !self.store.takesEffects
    self.queue.putBack(self.reset().flatMap { $0.takeJobs() })
    // The copy has no jobs of its own, and those that wait for it would start it again for ever.
    if wasCopying, let error { self.queue.rejectAll(error == .outcomeUnknown ? .noQuorum : error) }
    return true
  }

  /// Rejects the jobs of other leaderships; returns `false` if this server can run none.
  private func rejectMisplacedJobs(_ leadership: LeaderID?) -> Bool {
    while let job = self.queue.take(if: { $0.leadership != leadership }) {
      job.complete(.failure(.notLeader(nil)))
    }
    guard self.store.status.obstacle != nil else { return true }
    self.queue.rejectAll(.notLeader(nil))
    return false
  }

  private func prepare(in context: ApplyContext, knowsTime: Bool) throws(StorageError) -> Prepared?
  {
    if !self.store.takesEffects {
      if self.remainder == nil, self.queue.first?.mayCopyBase == true,
        context.timestamp >= self.nextCopy
      {
        self.remainder = Remainder(effect: try self.store.copyBase())
      }
      if self.remainder?.effect?.admitsCommands ?? true,
        let prepared = self.passOnCommands(as: context.logID.leader)
      {
        return prepared
      }
      guard self.remainder != nil else { return nil }
    }
    // A copy of the base shares the log with commands, which should not wait behind much of it.
    let partsMax = self.remainder?.effect?.admitsCommands == true ? 4 : 16
    guard self.inFlight.reduce(0, { $0 + $1.size.bytes }) < partsMax * self.partBytes else {
      return nil
    }
    if self.remainder == nil {
      guard self.queue.first != nil else { return nil }
      if knowsTime { try self.runJobs(in: context) }
      // The first job waits for the log. An empty entry tells the time if nothing else does.
      if self.remainder == nil, self.inFlight.isEmpty { self.remainder = Remainder() }
    }
    return try self.nextEntry(in: context)
  }

  /// Proposes the envelopes of the first job as they are, for replicas that run commands themselves.
  private func passOnCommands(as leadership: LeaderID) -> Prepared? {
    while let job = self.queue.take(if: { $0.leadership == leadership }) {
      guard case .envelopes(let envelopes) = job.work else {
        job.complete(.failure(.noQuorum))
        continue
      }
      return (
        PreparedEntries(envelopes, version: job.version, as: leadership),
        Proposal(envelopes, number: nil, JobGroup([(job, [])]), isLast: true)
      )
    }
    return nil
  }

  /// Runs the first jobs, unless they have to wait; their effect becomes the remainder.
  private func runJobs(in context: ApplyContext) throws(StorageError) {
    guard let first = self.queue.first else { return }
    if case .replacement(let makeEffect) = first.work {
      guard self.inFlight.isEmpty, self.queue.take(if: { _ in true }) != nil else { return }
      self.remainder = Remainder(group: JobGroup([(first, [])]))
      self.remainder?.effect = try makeEffect()
      return
    }
    var batch = WriteEvaluator.Batch()
    do throws(StorageError) {
      // A version that a member lacks is rejected, which must not fail other jobs.
      while batch.byteCount < self.partBytes,
        let job = self.queue.take(if: {
          $0.leadership == first.leadership && $0.version == first.version
            && self.evaluator.canRun($0, at: context.timestamp)
        })
      {
        try self.evaluator.run(job, into: &batch, from: context)
      }
    } catch {
      self.remainder = Remainder(group: JobGroup(batch.jobs))
      throw error
    }
    guard !batch.jobs.isEmpty else { return }
    self.remainder = Remainder(
      responses: batch.responses[...], writes: batch.writes + batch.coordination,
      group: JobGroup(batch.jobs), version: first.version)
    self.remainder?.effect = try self.store.takeEffect()
  }

  /// Proposes the next piece of the remainder: first long responses, then the parts of the effect.
  private func nextEntry(in context: ApplyContext) throws(StorageError) -> Prepared? {
    guard var rest = self.remainder else { return nil }
    var entry = EffectEntry(number: context.logID.index.rawValue, previous: self.lastNumber)
    entry.responses = Array(rest.responses.prefix(self.partBytes))
    rest.responses = rest.responses.dropFirst(self.partBytes)
    var isLast = rest.responses.isEmpty
    if isLast, let effect = rest.effect {
      (entry.part, isLast) = try effect.nextPart(bytes: self.partBytes)
      self.isDraining = effect.needsAppliedLog
    }
    var entries: [[UInt8]] = []
    if isLast {
      entry.writes = rest.writes
      entries = Array(repeating: EffectEntry.placeholder, count: max(0, rest.writes.count - 1))
      entry.number += UInt64(entries.count)
      self.evaluator.noteProposed(as: entry.number)
    }
    entries.append(entry.bytes)
    let proposal = Proposal(entries, number: entry.number, rest.group, isLast: isLast)
    self.inFlight.append(proposal)
    (self.lastNumber, self.remainder) = (entry.number, isLast ? nil : rest)
    self.queue.noteUnfinished(self.remainder?.group)
    return (PreparedEntries(entries, version: rest.version, as: context.logID.leader), proposal)
  }
}
