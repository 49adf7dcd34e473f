import Raft
import RaftCoordination
import Synchronization

/// Applies the library's part of each log entry, and returns results to this server's writers.
///
/// Idempotency keys, locks and timers must be replicated, but the application's state machine knows
/// nothing of them. Entries therefore carry a ``WriteEnvelope`` before the command, and this type
/// keeps the corresponding ``ServiceState`` beside the state machine.
///
/// The node calls `open` for each envelope. That either handles the entry completely, as for a lock
/// command or a repeated key, or lets the state machine apply the command. In the second case,
/// `finishActions` collects the timers, events and side effects that the command requested, and
/// `finish` stores its response under its key. If the write began at this server, its result goes
/// to the ``Outbox``, where the writer waits.
///
/// Invariant: whether a command is applied depends only on the log, so every replica decides alike.
/// The applier has no lock. Like the state machine, its mutable state belongs to whoever holds the
/// `MachineHolder`, and entries arrive one at a time in log order.
final class EnvelopeApplier: EnvelopeHandler, @unchecked Sendable {
  /// Checks that the caller has exclusive access to the state machine, and thus to this applier.
  let holder: MachineHolder
  /// The replicated locks and idempotency keys.
  @exclusivity(unchecked) var state = ServiceState()
  /// The size of the key table, which any thread may read.
  let gauge = KeyService.Gauge()
  /// Wakes the tasks that wait for a change of the locks or the shared configuration.
  let signals = CoordinationSignals()
  /// Called whenever the key table stops being empty; set before the node runs.
  var onKeys: @Sendable () -> Void = {}
  /// Asks the leader to send its commit position at once; set before the node runs.
  ///
  /// It is called for entries that event subscribers or lock waiters at followers are waiting for.
  var announceCommit: @Sendable (LogID) -> Void = { _ in }
  /// Has a leader append the notice of an undo, and returns whether this node leads; set before the node runs.
  var logUndoNotice: @Sendable () -> Bool = { false }
  /// Whether this leadership has appended such a notice that is not applied yet, and so follows the present command.
  var awaitsUndoNotice = false
  /// Holds the writes that began at this server until their results arrive.
  let outbox: Outbox
  /// The timers, events and side effects; `nil` unless the state machine is a ``RaftApplication``.
  let application: ApplicationService?
  /// The timer whose command the state machine is applying; `nil` for any other command.
  @exclusivity(unchecked) var firedTimer: FiredTimer?
  /// Whether a command has been applied since the last ``ApplicationEntry``.
  ///
  /// Only the first such command needs to wake the ``TimerTask``.
  @exclusivity(unchecked) var hasUnrecordedCommand = false
  /// Records which command is running, so that a restart can tell whether it crashed the process.
  var marker: ApplyMarker?
  /// The store and the sequencer of a state machine whose commands run only on the leader.
  ///
  /// It is set before the node runs, and is `nil` for other state machines.
  var changes: (store: any ChangeStore, sequencer: ChangeSequencer)?
  /// Encodes a response for the key table.
  ///
  /// An error without an encoding is returned as `value` instead, and is kept only in memory.
  private let encode: (any Sendable) -> (bytes: [UInt8], value: (any Sendable)?)
  /// The envelope of the command that is being applied, if `finish` must handle its response.
  private var current: (envelope: WriteEnvelope, context: ApplyContext)?
  /// The serial number of the command that is being applied, if it is a plain write of this server.
  ///
  /// A plain write has neither key nor fence. This fast path takes the place of `current`.
  @exclusivity(unchecked) private var plain: UInt64?
  /// Persists responses and actions for a durable state machine; `nil` for one in memory.
  ///
  /// A durable state machine does not run its commands again after a restart, so their responses
  /// and actions cannot be computed again.
  private(set) var journal: ResponseJournal?
  /// The timestamp of the last envelope that was opened.
  @exclusivity(unchecked) private(set) var time = Timestamp.epoch

  /// The fingerprint that is stored under the key of a command that an operator has skipped.
  private static let skipped: UInt64 = 0

  init(
    _ outbox: Outbox, application: ApplicationService?, holder: MachineHolder,
    encode: @escaping (any Sendable) -> ([UInt8], (any Sendable)?)
  ) {
    self.outbox = outbox
    self.application = application
    self.encode = encode
    self.holder = holder
    self.state.keys.holder = holder
  }

  /// The locks and the shared configuration, for readers.
  var coordination: Coordination {
    self.holder.check()
    return self.state.coordination
  }

  /// Publishes the size of the key table in ``gauge``, and calls ``onKeys`` if it was empty before.
  func measureKeys() {
    self.holder.check()
    let keys = self.state.keys
    self.gauge.keysMax.store(keys.keysMax ?? 0, ordering: .relaxed)
    self.gauge.byteCount.store(keys.snapshotByteCount, ordering: .relaxed)
    self.gauge.largeBytes.store(keys.largeBytes, ordering: .relaxed)
    let wasEmpty = self.gauge.count.load(ordering: .relaxed) == 0
    self.gauge.count.store(keys.count, ordering: .relaxed)
    if wasEmpty, keys.count > 0 { self.onKeys() }
  }

  /// Allows keys and locks if the state machine is in memory, and so is restored together with
  /// them.
  func machineRecovered(isInMemory: Bool) {
    if isInMemory { self.outbox.allowState() }
  }

  /// Allows keys and locks for a durable state machine, whose responses go into the journal.
  func keepResponses(in journal: ResponseJournal) {
    self.journal = journal
    self.outbox.allowState()
  }

  /// Reads an envelope, and decides whether the state machine applies the command in it.
  ///
  /// It first removes expired keys. Unless the result is `skip`, `payload` holds the command on
  /// return. For a timer's entry, that is the command that was stored with the timer.
  func open(_ payload: inout PayloadReader, in context: ApplyContext) throws -> EnvelopeAction {
    self.holder.check()
    self.time = context.timestamp
    if case let count = self.state.keys.count, count > 0 {
      self.state.keys.expire(at: context.timestamp)
      if self.state.keys.count != count { self.measureKeys() }
    }
    if let (origin, serial) = WriteEnvelope.readPlain(from: &payload) {
      guard origin == self.outbox.origin else { return .apply }
      self.plain = serial
      return .applyAndFinish
    }
    return try self.openParts(&payload, in: context)
  }

  /// Opens any envelope but a plain one; it is not inlined, to keep the plain path short.
  @inline(never)
  private func openParts(_ payload: inout PayloadReader, in context: ApplyContext) throws
    -> EnvelopeAction
  {
    defer { if self.application?.takeNeedForNotice() == true { self.requestUndoNotice() } }
    if ChangeEntry.isNext(in: payload) {
      if let entry = try ChangeEntry(from: &payload) { try self.apply(entry, in: context) }
      return .skip
    }
    let envelope = try WriteEnvelope(from: &payload)
    if case .comparison(let entry) = envelope.body { return .compare(entry) }
    if let timer = envelope.timer {
      guard let command = try self.fire(timer, at: context.timestamp) else { return .skip }
      payload = command
      return .apply
    }
    let isOwn = envelope.origin == self.outbox.origin
    if let outcome = try self.outcomeWithoutMachine(of: envelope, in: context) {
      if isOwn { self.outbox.complete(envelope.serial, with: outcome) }
      return .skip
    }
    guard isOwn || envelope.key != nil else { return .apply }
    self.current = (envelope, context)
    return .applyAndFinish
  }

  /// Returns the outcome of a write that must not reach the state machine, or `nil` if it must.
  ///
  /// Such writes are the library's own commands, repetitions of an idempotency key, and writes that
  /// are rejected because of the key limit or a lost lock.
  private func outcomeWithoutMachine(of envelope: WriteEnvelope, in context: ApplyContext)
    throws -> Outbox.Outcome?
  {
    if let outcome = try self.applyLibraryCommand(envelope, in: context) { return outcome }
    if let key = envelope.key {
      if let keysMax = key.keysMax { self.state.keys.keysMax = keysMax }
      if let earlier = self.state.keys.record(of: key.text, at: context.timestamp) {
        guard earlier.fingerprint != key.fingerprint else {
          return earlier.value.map { .applied($0) } ?? .encoded(earlier.response)
        }
        return .failed(earlier.fingerprint == Self.skipped ? .skipped : .keyReused)
      }
    }
    return self.rejection(of: envelope, at: context.timestamp).map { .failed($0) }
  }

  /// Applies one of the library's own commands, such as a lock request, and returns its outcome.
  ///
  /// - Returns: `nil` if the envelope holds a command for the state machine, or fires a timer.
  func applyLibraryCommand(_ envelope: WriteEnvelope, in context: ApplyContext) throws
    -> Outbox.Outcome?
  {
    switch envelope.body {
    case .command, .timer: return nil
    case .comparison: return .applied(())
    case .undoNotice:
      self.awaitsUndoNotice = false
      return .applied(())
    case .keyEviction(let eviction):
      self.state.keys.evict(eviction, at: context.timestamp)
      self.measureKeys()
      return .applied(())
    case .report(let report):
      let application = try self.requireApplication()
      // Only the leader's own reports, which have no origin, are checked. A writer, such as an
      // operator, may name an effect that does not exist.
      if envelope.origin == 0 { try application.checkNumber(of: report.effect) }
      return .applied(application.apply(report, at: context.timestamp))
    case .application(let entry):
      if entry.confirmsActions { self.announceCommit(context.logID) }
      return .applied(try self.apply(entry, at: context.timestamp))
    case .leaseExtension(let command):
      return .applied(self.state.coordination.extend(command, at: context.timestamp))
    case .coordination(let command):
      let response = self.state.coordination.apply(command, in: context)
      if self.signals.noteApplied(response, to: self.state.coordination) {
        self.announceCommit(context.logID)
      }
      return .applied(response)
    }
  }

  /// Returns the stored record of a key, unless it had expired when the last envelope was opened.
  func liveRecord(of key: WriteEnvelope.Key) -> KeyTable.Record? {
    self.state.keys.record(of: key.text, at: self.time)
  }

  /// Returns the error for a write that would exceed the key limit or has lost its lock, or `nil`.
  ///
  /// Call it only for a write that has a new key, or none.
  ///
  /// - Parameter pendingKeys: The number of keys of earlier writes that the leader has run, but
  ///   that are not in the key table yet.
  func rejection(of envelope: WriteEnvelope, at time: Timestamp, pendingKeys: Int = 0)
    -> ClusterError?
  {
    if let key = envelope.key, case let keysMax = key.keysMax ?? self.state.keys.keysMax,
      self.state.keys.isFull(at: (keysMax ?? KeyTable.releasedKeysMax) - pendingKeys)
    {
      return .tooManyKeys(keysMax)
    }
    guard let fence = envelope.fence, !self.holds(fence, at: time) else { return nil }
    return ClusterError(.lockLost, "the lock '\(fence.name)' is no longer held")
  }

  /// Returns whether the grant with the fence's token still holds its lock at the given time.
  func holds(_ fence: WriteEnvelope.Fence, at time: Timestamp) -> Bool {
    self.coordination.holders(of: fence.name, at: time).contains { $0.token == fence.token }
  }

  /// Stores the response of the applied command under its key, and passes it to a local writer.
  func finish(with response: any Sendable) {
    self.holder.check()
    if let serial = self.plain.take() {
      return self.outbox.complete(serial, with: .applied(response))
    }
    guard let (envelope, context) = self.current.take() else { return }
    if let key = envelope.key {
      let (bytes, value) = self.encode(response)
      self.journal?.add(bytes, of: .key, at: context.logID.index)
      self.keep(bytes, value, for: key, in: context)
    }
    guard envelope.origin == self.outbox.origin else { return }
    self.outbox.complete(envelope.serial, with: .applied(response))
  }

  /// Restores the key of a command that a durable state machine had applied before the restart.
  ///
  /// The response comes from the journal, because the command does not run again.
  func finishReplay() {
    self.plain = nil
    guard let (envelope, context) = self.current.take(), let key = envelope.key else { return }
    let bytes = self.journal?.take(of: .key, at: context.logID.index)
    self.keep(bytes ?? [], nil, for: key, in: context)
  }

  /// Fails the write whose command an operator has skipped, and marks its key as skipped.
  func finishSkipped() {
    if self.finishTimer() != nil { self.actions?.timer = nil }
    if let serial = self.plain.take() { self.outbox.complete(serial, with: .failed(.skipped)) }
    guard let (envelope, context) = self.current.take() else { return }
    // The command has crashed the servers, so a retry with this key must fail without running it.
    if let key = envelope.key {
      self.keep(
        [], nil, for: .init(text: key.text, fingerprint: Self.skipped, lifetime: key.lifetime),
        in: context)
    }
    guard envelope.origin == self.outbox.origin else { return }
    self.outbox.complete(envelope.serial, with: .failed(.skipped))
  }

  /// Returns the command that an envelope carries or whose timer it names, without applying
  /// anything.
  func command(in envelope: PayloadReader) -> PayloadReader? {
    var reader = envelope
    switch try? WriteEnvelope(from: &reader).body {
    case .command: return reader
    case .timer(let due):
      return self.application?.read { $0.timers[due]?.command }.map { PayloadReader($0) }
    case .coordination, .leaseExtension, .report, .application, .comparison, .undoNotice,
      .keyEviction, nil:
      return nil
    }
  }

  /// Returns whether the envelope fires a timer; any thread may call it.
  func isTimer(_ envelope: PayloadReader) -> Bool { WriteEnvelope.Form.timer.isNext(in: envelope) }

  /// Returns the entry of a comparison that an envelope is, if any; any thread may call it.
  func comparison(in envelope: PayloadReader) -> ComparisonEntry? {
    var reader: PayloadReader = envelope
    guard WriteEnvelope.Form.timer.isNext(in: reader),
      case .comparison(let entry)? = try? WriteEnvelope(from: &reader).body
    else { return nil }
    return entry
  }

  /// The approximate size of the keys, timers, events and side effects in a snapshot, in bytes.
  var stateSize: Int {
    self.gauge.byteCount.load(ordering: .relaxed)
      + (self.application?.byteCount.load(ordering: .relaxed) ?? 0)
  }

  /// Stores a response under an idempotency key until the key's lifetime ends.
  ///
  /// - Parameters:
  ///   - response: The encoded response.
  ///   - value: The response itself, if it has no encoding and is kept only in memory.
  func keep(
    _ response: [UInt8], _ value: (any Sendable)?, for key: WriteEnvelope.Key,
    in context: ApplyContext
  ) {
    let now = context.timestamp.nanoseconds
    let expiry = KeyTable.Expiry(
      time: now + min(key.lifetime, .max - now), index: context.logID.index.rawValue)
    self.state.keys.add(
      .init(expiry: expiry, fingerprint: key.fingerprint, response: response, value: value),
      for: key.text)
    self.measureKeys()
  }

  /// Notes that all entries of earlier leaderships have been applied.
  func reach(_ leadership: LeaderID) {
    self.holder.check()
    self.awaitsUndoNotice = false
    self.outbox.advanceLeadership(leadership)
    self.application?.reach(leadership)
    self.changes?.sequencer.reach(leadership)
  }

  /// Returns the content of a snapshot: the library's state, followed by that of the state machine.
  ///
  /// The library's state is left out if the log does not allow envelopes yet, and there is no
  /// ``ApplicationState`` to store.
  func freeze(before machine: any FrozenState, hasEnvelopes: Bool) -> any FrozenState {
    self.holder.check()
    var state = self.state
    if let application {
      state.application = application.read {
        $0.isUnused && $0.confirmed == nil && $0.holds.isEmpty ? nil : $0
      }
    }
    guard hasEnvelopes || state.application != nil else { return machine }
    return ServiceState.Frozen(state: state, machine: machine)
  }

  /// Replaces the library's state with that in a snapshot, and returns the state machine's part.
  ///
  /// - Throws: `ApplyPause` if the snapshot has timers, events or side effects, but the state
  ///   machine is not a ``RaftApplication``; any error of reading the snapshot.
  func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader) async throws
    -> any SnapshotReader
  {
    self.holder.check()
    self.outbox.skipEntries(through: snapshot.lastLogID.leader)
    self.changes?.sequencer.reach(nil)
    self.state = ServiceState()
    self.hasUnrecordedCommand = false
    let (state, rest) = try await ServiceState.read(from: snapshot, content)
    guard state.application?.isUnused != false || self.application != nil else {
      throw ApplyPause(at: snapshot.lastLogID.index, reason: ClusterError.noApplication.message)
    }
    state.keys.holder = self.holder
    self.state = state
    if let time = snapshot.restoreTime {
      self.state.application?.holds.isAfterRestore = false
      if snapshot.membership.membership?.terms.holdsRestoredWork == true {
        self.state.application?.holdPendingWork(restoredAt: time)
      }
    }
    self.application?.restore(self.state.application.take() ?? ApplicationState())
    self.signals.noteRestored()
    self.measureKeys()
    return rest
  }
}

extension ClusterError {
  static let keyReused = ClusterError(.keyReused, "the idempotency key belongs to another command")

  fileprivate static let skipped = ClusterError(
    .invalid, "the command has ended the servers, and an operator has skipped it")

  /// The error for a new key when the key table is full; `nil` stands for the default limit.
  fileprivate static func tooManyKeys(_ keysMax: Int?) -> ClusterError {
    ClusterError(
      .overloaded,
      keysMax.map { "\($0) idempotency keys have not expired yet: raise ServerOptions.keyCountMax" }
        ?? "a million idempotency keys have not expired yet, and more need this release of the "
        + "library on all members: upgrade, start or remove the others")
  }
}
