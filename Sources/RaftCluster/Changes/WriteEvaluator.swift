import Raft
import RaftCollections
import RaftConcurrency
import RaftSessions
import Synchronization

/// Runs writes on the leader: it decides keys and fences, also against writes in flight, and lets the store
/// run the commands that remain.
final class WriteEvaluator {
  /// The writes that share a change.
  final class Batch: @unchecked Sendable {
    let group = JobGroup(isPreparatory: false)
    /// The version of its jobs; `nil` without any.
    var version: Int?
    var failure: StorageError?
    var writes: [ChangeEntry.Write] = []
    var responses: [UInt8] = []
    /// These take effect after the writes, whose fences were decided without them.
    var coordination: [ChangeEntry.Write] = []
    var byteCount = 0
    /// How many of the writes have found no room, or a failed migration, and the error for a batch of such.
    var (unfitCount, rejection) = (0, WriteError.storageFull)
    /// Whether a timer is left for a later batch, so that the timers after it are left too.
    var holdsTimers = false
    /// Whether a timer has failed since the disks are full, which the log does not record.
    var hasUnfitTimer: Bool = false
    /// How many of the library's commands have used up their part of the reserve.
    var unfitCoordinationCount: Int = 0
    /// The evaluator's version before it.
    var formerVersion = 1

    /// Whether nothing has happened but such rejections.
    var isRejected: Bool {
      let hasRejection: Bool =
        self.unfitCount + self.unfitCoordinationCount > 0 || self.holdsTimers || self.hasUnfitTimer
      return hasRejection && self.unfitCount == self.writes.count
        && self.unfitCoordinationCount == self.coordination.count && self.failure == nil
    }
  }

  /// What writes will do to the keys, locks and timers when their entry is applied.
  private struct Additions {
    var keys: [[UInt8]] = []
    var hasCoordination = false
    /// The timers that they fire, and the IDs of those that they set or cancel.
    var firedTimers: Set<Stamp> = []
    var timerIDs: Set<String> = []
    var recurrences: [String: Set<Recurrence>] = [:]
    var earliestTimer: Timestamp?

    var isEmpty: Bool {
      self.keys.isEmpty && !self.hasCoordination && self.firedTimers.isEmpty
        && self.timerIDs.isEmpty && self.recurrences.isEmpty && self.earliestTimer == nil
    }
  }

  /// After this time a batch begins no further timer, since all writes wait for it.
  ///
  /// Each batch of timers waits for its commit, so a much shorter time would lower their rate.
  private static let timerTimeMax: Duration = .milliseconds(50)

  /// Is told of each command that fails at a quota; set before the node runs.
  var onQuota: @Sendable (String) -> Void = { _ in }
  /// That of the log's disk; set before the node runs.
  var reserveSize = 0
  private let store: any ChangeStore
  private unowned let applier: EnvelopeApplier
  /// The keys of all writes that have run and are not applied yet.
  private var keys: [[UInt8]: (fingerprint: UInt64, response: [UInt8])] = [:]
  private var proposed = Deque<(number: UInt64, additions: Additions)>()
  private var unproposed = Additions()
  /// The time of the last command, which the next one must not precede.
  private(set) var time = Timestamp.epoch
  /// The version of the last pending command, which is in force before the next one takes effect.
  private var version = 1
  /// Whether the cluster takes no more data at all.
  private var isFull = false
  /// Whether the cluster still takes what only keeps work going; see `SpaceUse.upkeep`.
  private var takesUpkeep: Bool = true
  private var takesKeys = true

  init(_ store: any ChangeStore, _ applier: EnvelopeApplier) {
    (self.store, self.applier) = (store, applier)
  }

  /// Sets what the next change may cost.
  func limitChange(to room: DiskRoom) {
    self.isFull = room.forGrowth == 0
    self.takesUpkeep = room.byteCount(for: .upkeep, reserveSize: self.reserveSize) > 0
    self.store.limitChange(to: room, reserveSize: self.reserveSize)
    // Only a snapshot with all keys, timers and effects frees the log, and a long one gets no reserve.
    let snapshot = self.applier.stateSize
    let spare = room.forDeletion - snapshot - min(snapshot, self.reserveSize)
    // A few of each are always allowed, so that neither kind can prevent all deletions.
    let few = self.reserveSize / 8
    self.takesKeys =
      !self.isFull || spare > 0 || self.applier.gauge.byteCount.load(ordering: .relaxed) <= few
    guard let application = self.applier.application else { return }
    let rest = spare < few ? few - application.read(\.pendingByteCount) : 0
    application.buffer.room.withLock {
      $0 = DiskRoom(forGrowth: room.forGrowth, forDeletion: max(spare, rest, 0))
    }
  }

  /// Whether the applied keys and locks suffice to decide the job's writes.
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
      // Who holds a lock after a command in flight depends on that entry's index and time.
      let isLockInDoubt =
        self.unproposed.hasCoordination || self.proposed.contains { $0.additions.hasCoordination }
      guard envelope.fence == nil || !isLockInDoubt else { return false }
      // The log may have an extension of the lease that is not applied yet.
      if let fence = envelope.fence, !self.applier.holds(fence, at: max(now, self.time)),
        self.applier.holds(fence, at: self.applier.time)
      {
        return false
      }
      // A key can be used again only when the log's time says that it has expired.
      guard let key = envelope.key, let record = self.applier.liveRecord(of: key) else {
        return true
      }
      return record.expiry.time > now.nanoseconds
    }
  }

  /// Runs the first jobs of the queue, unless they have to wait.
  ///
  /// - Parameters:
  ///   - first: The context of the batch's first write.
  ///   - elapsed: How long the batch has run; `nil` during its first turn, in which it takes further jobs.
  func runJobs(
    of queue: ChangeQueue, into batch: Batch, bytesMax: Int, from first: ApplyContext,
    elapsed: () -> Duration?
  ) {
    // Only a whole batch can be sent on to the successor of a leader whose migration fails.
    let isAlone = self.store.status.schema.obstacle != nil
    // A long job, or a version that a member lacks, may be rejected, which must not fail other jobs.
    while batch.failure == nil, batch.version == nil || !isAlone && elapsed() == nil,
      let job = queue.take(if: {
        $0.leadership == first.logID.leader && self.canRun($0, at: first.timestamp)
          && (batch.version == nil
            || $0.version == batch.version && batch.byteCount + $0.byteCount <= bytesMax)
      })
    {
      do { try self.run(job, into: batch, from: first, elapsed: elapsed) } catch {
        batch.failure = error
      }
    }
  }

  /// Runs a job, and adds it to the batch even if that throws.
  private func run(
    _ job: ChangeJob, into batch: Batch, from first: ApplyContext, elapsed: () -> Duration?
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
      case .timer(let due):
        // The leader asks again for the timers that are left out, behind the writes that wait.
        guard batch.writes.isEmpty || elapsed() ?? .zero < Self.timerTimeMax else { continue }
        guard !batch.holdsTimers, let fired = self.fire(due) else { continue }
        (timer, reader) = (fired, PayloadReader(fired.command))
      case .coordination, .leaseExtension:
        self.unproposed.hasCoordination = true
        fallthrough
      case .report, .application:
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
        // What a failed command has left must not count for the next one.
        _ = buffer?.take()
        buffer?.isEvaluating = false
      }
      if let timer, let due = envelope.timer { buffer?.timer = (due.time, timer.outcome) }
      // It leaves its room to a successor, which may be a little longer.
      let ownRoom: Int = timer.map { $0.interval == nil ? 2 * (128 + $0.command.count) : 0 } ?? 0
      if ownRoom > 0 { buffer?.room.withLock { $0.forDeletion += ownRoom } }
      var cause: CommandFailure.Cause?
      if timer != nil { self.applier.application?.timerStopwatch.beginLap() }
      let (kind, response) = try self.run(reader, in: envelope, context, failure: &cause)
      if let due = envelope.timer { self.applier.application?.timerStopwatch.endLap(of: due) }
      // The writers try again, and find the successor that this leader is looking for.
      if cause == .migration { batch.rejection = .notLeader(nil) }
      if let due = envelope.timer, cause == .migration || cause == .space && self.isFull {
        self.unproposed.firedTimers.remove(due)
        buffer?.room.withLock { $0.forDeletion -= ownRoom }
        // It may fit in a batch in which no earlier timer shares its room.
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

  /// Returns a timer if it is due, and no write in flight fires, replaces, cancels or precedes it.
  ///
  /// Otherwise the leader asks again if the timer outlasts those writes.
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

  /// Returns the encoded actions of the command that has just run.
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

  private func run(
    _ command: PayloadReader, in envelope: WriteEnvelope, _ context: ApplyContext,
    failure cause: inout CommandFailure.Cause?
  ) throws(StorageError) -> (ChangeEntry.Write.Kind, response: [UInt8]) {
    func failure(_ error: ClusterError) -> (ChangeEntry.Write.Kind, [UInt8]) {
      var writer = PayloadWriter()
      writer.encode(error)
      return (.failed, writer.bytes)
    }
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
    // Only this server knows which commands add effects or timers, and it has checked its own writes.
    if envelope.origin != 0, envelope.origin != self.applier.outbox.origin,
      let application = self.applier.application,
      let error = application.rejection(
        areOfClient: true, of: { [(try? application.buffer.name(of: command)) ?? ""] })
    {
      return failure(error)
    }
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
      let kind: ClusterError.Kind? =
        cause == .space ? .storageFull : cause == .migration ? .unavailable : nil
      // A timer stays pending, and a key stays free. A writer at the node itself has neither.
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

  /// A command that ends the leader is in no entry, and would end each further one.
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

  /// Notes the number of the entry that has the writes since the last call.
  func noteProposed(as number: UInt64) {
    let additions = exchange(&self.unproposed, with: Additions())
    if !additions.isEmpty { self.proposed.append((number, additions)) }
  }

  /// Forgets a batch that has only been rejected.
  func forget(_ batch: Batch) {
    self.version = batch.formerVersion
    self.unproposed.hasCoordination = false
  }

  /// Forgets the writes that will not be proposed.
  func forgetUnproposed() {
    self.version = 1
    for key in exchange(&self.unproposed, with: Additions()).keys { self.keys[key] = nil }
  }

  /// Forgets the writes of the entries up to this number; all writes, if it is the highest.
  func forget(through number: UInt64) {
    if number == .max { self.forgetUnproposed() }
    while let first = self.proposed.first, first.number <= number {
      for key in self.proposed.removeFirst().additions.keys { self.keys[key] = nil }
    }
  }
}

private struct FatalCommand: Error, CustomStringConvertible {
  let name: String?

  var description: String {
    "this command\(self.name.map { " of the operation '\($0)'" } ?? "") has ended the leader twice, and "
      + "is rejected until a restart"
  }
}
