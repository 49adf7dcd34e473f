import Raft
import RaftCollections
import RaftConcurrency
import RaftSessions
import Synchronization

/// Runs writes on the leader before they enter the log, for a state machine that logs changes.
///
/// With such a state machine, as on SQLite, only the leader runs a command, and the log carries the
/// resulting change. The leader does not wait for one change to commit before it computes the next.
/// So the applied state alone cannot say whether an idempotency key is new, a lock is held, or a
/// timer is still pending.
///
/// The evaluator therefore remembers what the writes *in flight*, which have run but are not
/// applied yet, will do to keys, locks and timers. It checks each new write against those and the
/// applied state, lets the `ChangeStore` run the command, and collects the outcomes in a ``Batch``.
/// The ``ChangeSequencer`` turns that batch into entries, and reports when they are proposed,
/// applied or lost.
///
/// Invariant: each write is decided as if all writes before it were already applied. A write for
/// which that cannot be known yet waits. The evaluator has no lock; only whoever holds the state
/// machine may use it.
final class WriteEvaluator {
  /// The writes that are evaluated together, and whose results form one change.
  final class Batch: @unchecked Sendable {
    /// The jobs in the batch, which complete together.
    let group = JobGroup(isPreparatory: false)
    /// The state machine version that the batch's jobs need; `nil` while it has no jobs.
    var version: Int?
    /// The storage error that has aborted the batch, if any.
    var failure: StorageError?
    /// The outcomes of the commands, in the order in which they ran.
    var writes: [ChangeEntry.Write] = []
    /// The encoded response of each write, followed by its encoded actions.
    var responses: [UInt8] = []
    /// The library's own commands, such as lock requests.
    ///
    /// They are applied after `writes`, because the fences of those were checked without them.
    var coordination: [ChangeEntry.Write] = []
    /// The size of the jobs, their responses and their actions.
    var byteCount = 0
    /// The number of writes that failed for lack of disk space, or because a migration fails.
    var unfitCount = 0
    /// The error that the jobs get if the whole batch is rejected.
    var rejection = WriteError.storageFull
    /// Whether a timer was deferred to a later batch; all later timers are then deferred too.
    var holdsTimers = false
    /// Whether a timer has failed because the disks are full, which the log does not record.
    var hasUnfitTimer: Bool = false
    /// The number of the library's commands for which the disk reserve has no space left.
    var unfitCoordinationCount: Int = 0
    /// The evaluator's version before the batch, which is restored if the batch is rejected.
    var formerVersion = 1

    /// Whether everything in the batch failed for lack of space or because a migration fails.
    ///
    /// Such a batch is not logged, so that clients that retry cannot fill the log with failures.
    var isRejected: Bool {
      let hasRejection: Bool =
        self.unfitCount + self.unfitCoordinationCount > 0 || self.holdsTimers || self.hasUnfitTimer
      return hasRejection && self.unfitCount == self.writes.count
        && self.unfitCoordinationCount == self.coordination.count && self.failure == nil
    }
  }

  /// What some writes in flight will do to keys, locks and timers once their entry is applied.
  private struct Additions {
    /// The idempotency keys that the writes will store.
    var keys: [[UInt8]] = []
    /// Whether the writes include a coordination command, which may change who holds a lock.
    var hasCoordination = false
    /// The timers that the writes fire.
    var firedTimers: Set<Stamp> = []
    /// The IDs of the timers that the writes set or cancel.
    var timerIDs: Set<String> = []
    /// The recurring timers that the writes set, by ID.
    var recurrences: [String: Set<Recurrence>] = [:]
    /// The earliest due time of the timers that the writes set.
    var earliestTimer: Timestamp?

    var isEmpty: Bool {
      self.keys.isEmpty && !self.hasCoordination && self.firedTimers.isEmpty
        && self.timerIDs.isEmpty && self.recurrences.isEmpty && self.earliestTimer == nil
    }
  }

  /// How long a batch may run before it starts no further timers, since all writes wait for it.
  ///
  /// Each batch of timers waits for its commit, so a much shorter limit would lower their
  /// throughput.
  private static let timerTimeMax: Duration = .milliseconds(50)

  /// Called with the error message of each command that exceeds a quota; set before the node runs.
  var onQuota: @Sendable (String) -> Void = { _ in }
  /// The size of the reserve on the disk of the Raft log, in bytes; set before the node runs.
  var reserveSize = 0
  /// For how long a job may run before it takes no further write with a key; set before the node runs.
  var keyMargin: Duration = .seconds(60)
  private let store: any ChangeStore
  private unowned let applier: EnvelopeApplier
  /// The idempotency keys of all writes in flight, with their fingerprints and responses.
  private var keys: [[UInt8]: (fingerprint: UInt64, response: [UInt8])] = [:]
  /// The additions of the entries that are proposed but not applied, in the order of their numbers.
  private var proposed = Deque<(number: UInt64, additions: Additions)>()
  /// The additions of the writes that have run, but are not in a proposed entry yet.
  private var unproposed = Additions()
  /// The timestamp that the last command was given; no later command gets an earlier one.
  private(set) var time = Timestamp.epoch
  /// The highest state machine version of the commands so far, which also holds for the next one.
  private var version = 1
  /// Whether the disks have no space for writes that add data.
  private var isFull = false
  /// Whether the disks still have space for writes such as lock renewals; see `SpaceUse.upkeep`.
  private var takesUpkeep: Bool = true
  /// Whether the disks have space for further idempotency keys.
  private var takesKeys = true

  init(_ store: any ChangeStore, _ applier: EnvelopeApplier) {
    self.store = store
    self.applier = applier
  }

  /// Limits the disk space that the next change, and its keys, timers and side effects, may use.
  func limitChange(to room: DiskRoom) {
    self.isFull = room.forGrowth == 0
    self.takesUpkeep = room.byteCount(for: .upkeep, reserveSize: self.reserveSize) > 0
    self.store.limitChange(to: room, reserveSize: self.reserveSize)
    // The log can be purged only after a snapshot with all keys, timers and effects, so leave space
    // for one. Leave a margin too, because a large snapshot cannot use the reserve.
    let snapshot = self.applier.stateSize
    let spare = room.forDeletion - snapshot - min(snapshot, self.reserveSize)
    // Keys, and timers with effects, each get a small allowance in any case. Otherwise one kind
    // could use up the space and block all deletions that need the other.
    let few = self.reserveSize / 8
    self.takesKeys =
      !self.isFull || spare > 0 || self.applier.gauge.byteCount.load(ordering: .relaxed) <= few
    guard let application = self.applier.application else { return }
    let rest = spare < few ? few - application.read(\.pendingByteCount) : 0
    application.buffer.room.withLock {
      $0 = DiskRoom(forGrowth: room.forGrowth, forDeletion: max(spare, rest, 0))
    }
  }

  /// Returns whether the job's keys and fences can be decided now, without waiting for the log.
  private func canRun(_ job: ChangeJob, at now: Timestamp) -> Bool {
    guard case .envelopes(let envelopes) = job.work else {
      guard case .commands = job.work else { return false }
      return true
    }
    return (0..<envelopes.count).allSatisfy { index in
      var reader = envelopes[index]
      guard WriteEnvelope.readPlain(from: &reader) == nil,
        let envelope = try? WriteEnvelope(from: &reader)
      else { return true }
      // The outcome of a lock command depends on the index and time of its entry, which are not
      // known while it is in flight.
      let isLockInDoubt =
        self.unproposed.hasCoordination || self.proposed.contains { $0.additions.hasCoordination }
      guard envelope.fence == nil || !isLockInDoubt else { return false }
      // The lease seems to have expired since the last applied entry, but the log may contain an
      // extension that is not applied yet.
      if let fence = envelope.fence, !self.applier.holds(fence, at: max(now, self.time)),
        self.applier.holds(fence, at: self.applier.time)
      {
        return false
      }
      // A key that has expired by the clock must also expire in the log before it is used again.
      guard let key = envelope.key, let record = self.applier.liveRecord(of: key) else {
        return true
      }
      return record.expiry.time > now.nanoseconds
    }
  }

  /// Runs jobs from the front of the queue, until one has to wait or does not fit the batch.
  ///
  /// - Parameters:
  ///   - bytesMax: The size limit of the batch, which does not apply to its first job.
  ///   - first: The context of the batch's first write.
  ///   - elapsed: Returns how long the batch has run, or `nil` until it is first interrupted to let
  ///     entries be applied. The batch takes further jobs only while this is `nil`.
  func runJobs(
    of queue: ChangeQueue, into batch: Batch, bytesMax: Int, from first: ApplyContext,
    elapsed: () -> Duration?
  ) {
    // A leader whose migration fails redirects writers to its successor. It can do so only for a
    // whole batch, so each job then gets its own.
    let isAlone = self.store.status.schema.obstacle != nil
    // An oversized job, or one that needs a version that a member lacks, may be rejected. That must
    // not fail other jobs, so a batch is limited in size and has only one version.
    while batch.failure == nil, batch.version == nil || !isAlone && elapsed() == nil,
      let job = queue.take(if: {
        $0.leadership == first.logID.leader && self.canRun($0, at: first.timestamp)
          && (batch.version == nil
            || $0.version == batch.version && batch.byteCount + $0.byteCount <= bytesMax)
      })
    {
      let keyDeadline: Deadline = queue.clock.deadline(in: self.keyMargin)
      do { try self.run(job, into: batch, from: first, keyDeadline, elapsed: elapsed) } catch {
        batch.failure = error
      }
    }
  }

  /// Runs the writes of one job, and adds the job to the batch even if a storage error is thrown.
  ///
  /// Keys expire while a long job runs. So after `keyDeadline`, its writes with keys fail.
  private func run(
    _ job: ChangeJob, into batch: Batch, from first: ApplyContext, _ keyDeadline: Deadline,
    elapsed: () -> Duration?
  ) throws(StorageError) {
    batch.group.add(job)
    if batch.version == nil { batch.formerVersion = self.version }
    batch.version = job.version
    batch.byteCount += job.byteCount
    self.time = max(self.time, first.timestamp, self.applier.state.changeTime)
    self.version = max(self.version, first.version, job.version)
    let (items, hasEnvelopes) =
      switch job.work {
      case .envelopes(let items): (items, true)
      case .commands(let items): (items, false)
      case .replacement: (EncodedEntries(), false)
      }
    let buffer = self.applier.actions
    for index in 0..<items.count {
      var reader = items[index]
      // The envelopes were checked before they were accepted.
      guard let envelope = hasEnvelopes ? try? WriteEnvelope(from: &reader) : WriteEnvelope() else {
        continue
      }
      var timer: ApplicationState.Timer?
      switch envelope.body {
      case .command: break
      // Leaders append these outside the chain of changes.
      case .comparison, .undoNotice: continue
      case .timer(let due):
        // Skip timers once the batch has run too long. The `TimerTask` submits them again, after
        // the writes that are waiting.
        guard batch.writes.isEmpty || elapsed() ?? .zero < Self.timerTimeMax else { continue }
        guard !batch.holdsTimers, let fired = self.fire(due) else { continue }
        timer = fired
        reader = PayloadReader(fired.command)
      case .coordination, .leaseExtension:
        self.unproposed.hasCoordination = true
        fallthrough
      case .report, .application, .keyEviction:
        batch.coordination.append(.init(envelope, .coordination))
        if !self.takesUpkeep, envelope.spaceUse != .deletion { batch.unfitCoordinationCount += 1 }
        continue
      }
      let context = ApplyContext(
        logID: LogID(leader: first.logID.leader, index: first.logID.index + batch.writes.count),
        timestamp: self.time, version: self.version, featureLevel: first.featureLevel,
        actions: buffer)
      buffer?.isEvaluating = true
      defer {
        // Discard the actions of a failed command, so that the next one does not inherit them.
        _ = buffer?.take()
        buffer?.isEvaluating = false
      }
      if let timer, let due = envelope.timer { buffer?.timer = (due.time, timer.outcome) }
      // A one-shot timer frees its space when it fires. Credit that space to its command, which may
      // set a slightly larger timer in its place.
      let ownRoom: Int = timer.map { $0.interval == nil ? 2 * (128 + $0.command.count) : 0 } ?? 0
      if ownRoom > 0 { buffer?.room.withLock { $0.forDeletion += ownRoom } }
      var cause: CommandFailure.Cause?
      if timer != nil { self.applier.application?.timerStopwatch.beginLap() }
      let (kind, response) =
        envelope.key != nil && keyDeadline.isOver
        ? Self.failure(.overdue) : try self.run(reader, in: envelope, context, failure: &cause)
      if let due = envelope.timer { self.applier.application?.timerStopwatch.endLap(of: due) }
      // `notLeader` makes the writers retry, and so reach the server that takes over from this one.
      if cause == .migration { batch.rejection = .notLeader(nil) }
      if let due = envelope.timer, cause == .migration || cause == .space && self.isFull {
        self.unproposed.firedTimers.remove(due)
        buffer?.room.withLock { $0.forDeletion -= ownRoom }
        // A timer that shared the space with earlier timers may fit in a batch of its own, so defer
        // it instead of failing it.
        if cause == .migration || batch.writes.last?.envelope.timer != nil {
          batch.holdsTimers = true
        } else {
          batch.hasUnfitTimer = true
          self.applier.application?.noteFailure(of: due, ApplicationState.TimerFailure.noRoom)
        }
        continue
      }
      if cause == .space || cause == .migration, timer == nil { batch.unfitCount += 1 }
      let actions = kind == .ran ? self.takeActions(reader, context, of: timer, envelope) : []
      batch.writes.append(.init(envelope, kind, responseLength: response.count))
      batch.writes[batch.writes.count - 1].actionsLength = actions.count
      batch.responses += response
      batch.responses += actions
      batch.byteCount += response.count + actions.count
      if !hasEnvelopes { batch.group.add(response: response) }
    }
  }

  /// Marks a timer as fired and returns it, if it may fire now.
  ///
  /// It may fire if it is due and pending, and no write in flight fires, replaces or cancels it, or
  /// sets an earlier timer. If it is still pending after those writes, the ``TimerTask`` submits it
  /// again.
  private func fire(_ due: Stamp) -> ApplicationState.Timer? {
    guard due.time <= self.time, let timer = self.applier.application?.chosenTimer(due)
    else { return nil }
    func touches(_ additions: Additions) -> Bool {
      additions.firedTimers.contains(due) || timer.id.map(additions.timerIDs.contains) == true
        || timer.id.flatMap { additions.recurrences[$0] }?.contains { $0.replaces(timer, at: due) }
          == true
        || additions.earliestTimer ?? due.time < due.time
    }
    guard !touches(self.unproposed), !self.proposed.contains(where: { touches($0.additions) })
    else {
      return nil
    }
    self.unproposed.firedTimers.insert(due)
    return timer
  }

  /// Returns the encoded actions of the command that has just run, and notes their effect on
  /// timers.
  private func takeActions(
    _ command: PayloadReader, _ context: ApplyContext, of timer: ApplicationState.Timer?,
    _ envelope: WriteEnvelope
  ) -> [UInt8] {
    guard let application = self.applier.application else { return [] }
    func name() -> String? { try? application.buffer.name(of: command) }
    var actions = application.takeActions(
      at: context, of: timer?.name ?? envelope.timer?.text, operation: name)
    guard !actions.isEmpty else { return [] }
    if let effect = timer?.completedEffect, actions.contains(where: \.getsID) {
      let source: Action = .completing(effectOf: effect.time)
      if application.buffer.obstacle.current(source) == nil { actions.insert(source, at: 0) }
    }
    application.noteEffects(in: actions, of: name)
    if envelope.timer == nil { application.noteTimers(in: actions, of: name) }
    for case let id? in actions.map(\.timerID) { self.unproposed.timerIDs.insert(id) }
    for case let next? in actions.map(\.recurrence) {
      self.unproposed.recurrences[next.id, default: []].insert(next)
    }
    let cause = Cause(
      index: context.logID.index, time: context.timestamp, timer: envelope.timer, actions: actions)
    self.unproposed.earliestTimer.lower(to: cause.earliestTimer)
    return actions.bytes
  }

  /// Checks a write's key, fence and limits, and runs its command if they allow that.
  ///
  /// - Parameter cause: Is set if the write fails in a way that the application did not intend,
  ///   such as for lack of space.
  /// - Returns: What became of the write, and its encoded response or error.
  private func run(
    _ command: PayloadReader, in envelope: WriteEnvelope, _ context: ApplyContext,
    failure cause: inout CommandFailure.Cause?
  ) throws(StorageError) -> (ChangeEntry.Write.Kind, response: [UInt8]) {
    let failure: (ClusterError) -> (ChangeEntry.Write.Kind, [UInt8]) = Self.failure
    if let key = envelope.key,
      let earlier = self.keys[Array(key.text.utf8)]
        ?? self.applier.liveRecord(of: key).map({ ($0.fingerprint, $0.response) })
    {
      guard earlier.fingerprint == key.fingerprint else { return failure(.keyReused) }
      return (.repeated, earlier.response)
    }
    if let error = self.applier.rejection(
      of: envelope, at: context.timestamp, pendingKeys: self.keys.count)
    {
      return failure(error)
    }
    if envelope.key != nil, !self.takesKeys {
      cause = .space
      return failure(
        ClusterError(.storageFull, "the disks have no room for more keys until older ones expire"))
    }
    // Only the leader runs commands, so only it learns which of them add effects or timers. It has
    // already checked its own writes, and checks those of other servers here.
    if let application = self.applier.application {
      func name() -> String { (try? application.buffer.name(of: command)) ?? "" }
      if envelope.origin != 0, envelope.origin != self.applier.outbox.origin,
        case .rejected(let error) = application.verdict(areOfClient: true, on: { [name()] })
      {
        return failure(error)
      }
      application.buffer.checksQueues =
        envelope.timer == nil
        ? envelope.origin != 0 && application.checksQueues(of: name)
        : application.checksQueuesOfTimer(named: name)
    }
    defer { context.actions?.checksQueues = false }
    let response: [UInt8]
    do { response = try self.runMarked(command, of: envelope.timer, context) } catch let error
      as StorageError
    {
      throw error
    } catch {
      return failure(ClusterError(.invalid, "\("\(error)".prefix(1000))"))
    }
    let unmeant = self.store.lastFailure
    if let unmeant {
      cause = unmeant.cause
      if cause == .quota { self.onQuota(unmeant.message) }
      if cause == .backlog { return failure(.fullBacklog) }
      let kind: ClusterError.Kind? =
        cause == .space ? .storageFull : cause == .migration ? .unavailable : nil
      // Marking the write as failed keeps its timer pending and its key unused. A direct write to
      // the node, whose origin is 0, has neither, and gets the state machine's response.
      if envelope.timer != nil || kind != nil && envelope.origin != 0 {
        return failure(ClusterError(kind ?? .invalid, "\(unmeant.message.prefix(300))"))
      }
    }
    if let key = envelope.key {
      self.keys[Array(key.text.utf8)] = (key.fingerprint, response)
      self.unproposed.keys.append(Array(key.text.utf8))
    }
    return (unmeant?.cause == .resources ? .repeated : .ran, response)
  }

  private static func failure(_ error: ClusterError) -> (ChangeEntry.Write.Kind, response: [UInt8])
  {
    (.failed, [UInt8](encoding: error))
  }

  /// Runs a command under the `ApplyMarker`, and rejects one that has repeatedly crashed this
  /// server.
  ///
  /// A command that crashes the leader never reaches the log, so there is no entry that an operator
  /// could skip. Its retries would crash each new leader in turn. Timers are not rejected here,
  /// because the ``TimerTask`` has checked them.
  private func runMarked(_ command: PayloadReader, of timer: Stamp?, _ context: ApplyContext) throws
    -> [UInt8]
  {
    guard let marker = self.applier.marker else { return try self.store.run(command, in: context) }
    let number = timer?.number ?? command.withUnsafeBytes(Fingerprint.of)
    let name = timer.flatMap { _ in try? context.actions?.name(of: command) } ?? ""
    guard timer != nil || !marker.holdsCommands || !marker.holds(command: number, named: name)
    else {
      throw FatalCommand(name: try? context.actions?.name(of: command))
    }
    return try marker.marking(command: number, named: name) {
      try self.store.run(command, in: context)
    }
  }

  /// Notes that the writes evaluated since the last call are proposed in the entry with this
  /// number.
  func noteProposed(as number: UInt64) {
    let additions = exchange(&self.unproposed, with: Additions())
    if !additions.isEmpty { self.proposed.append((number, additions)) }
  }

  /// Undoes the bookkeeping for a batch that was rejected as a whole, and will not be logged.
  func forget(_ batch: Batch) {
    self.version = batch.formerVersion
    self.unproposed.hasCoordination = false
  }

  /// Forgets the writes that have run but are not proposed, because their change was discarded.
  func forgetUnproposed() {
    self.version = 1
    for key in exchange(&self.unproposed, with: Additions()).keys { self.keys[key] = nil }
  }

  /// Forgets the writes of the entries through this number, which are applied or lost.
  ///
  /// `UInt64.max` forgets all writes, including those that are not proposed yet.
  func forget(through number: UInt64) {
    if number == .max { self.forgetUnproposed() }
    while let first = self.proposed.first, first.number <= number {
      for key in self.proposed.removeFirst().additions.keys { self.keys[key] = nil }
    }
  }
}

/// The error for a command that is not run, because it has repeatedly crashed this server.
private struct FatalCommand: Error, CustomStringConvertible {
  let name: String?

  var description: String {
    "this command\(self.name.map { " of the operation '\($0)'" } ?? "") has ended the leader twice, and "
      + "is rejected until a restart"
  }
}
