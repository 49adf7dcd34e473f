import Raft
import RaftCoordination
import Synchronization

/// Applies envelopes to the ``ServiceState``, and returns the results to this server's writers.
final class EnvelopeApplier: EnvelopeHandler, @unchecked Sendable {
  let holder: MachineHolder
  @exclusivity(unchecked) var state = ServiceState()
  let gauge = KeyService.Gauge()
  let signals = CoordinationSignals()
  /// Called when the first key is stored, also after a time without any; set before the node runs.
  var onKeys: @Sendable () -> Void = {}
  /// Called for an entry that subscribers or waiters at followers need; set before the node runs.
  var announceCommit: @Sendable (LogID) -> Void = { _ in }
  let outbox: Outbox
  /// `nil` unless the machine is a ``RaftApplication``.
  let application: ApplicationService?
  /// The timer whose command the machine is applying.
  @exclusivity(unchecked) var firedTimer: FiredTimer?
  /// Whether the leader's task has been told of a command since the last ``ApplicationEntry``.
  @exclusivity(unchecked) var hasUnrecordedCommand = false
  var marker: ApplyMarker?
  /// Set before the node runs, if the machine has changes.
  var changes: (store: any ChangeStore, sequencer: ChangeSequencer)?
  /// Returns the bytes of a response, or else the response itself if it stays in memory.
  private let encode: (any Sendable) -> (bytes: [UInt8], value: (any Sendable)?)
  /// The envelope whose command the machine is applying.
  private var current: (envelope: WriteEnvelope, context: ApplyContext)?
  /// Its serial instead, if it is this server's and has no other parts.
  @exclusivity(unchecked) private var plain: UInt64?
  private(set) var journal: ResponseJournal?
  /// The time of the last applied envelope.
  @exclusivity(unchecked) private(set) var time = Timestamp.epoch

  /// Takes the place of the hash of a command that an operator has skipped.
  private static let skipped: UInt64 = 0

  init(
    _ outbox: Outbox, application: ApplicationService?, holder: MachineHolder,
    encode: @escaping (any Sendable) -> ([UInt8], (any Sendable)?)
  ) {
    (self.outbox, self.application, self.encode) = (outbox, application, encode)
    self.holder = holder
    self.state.keys.holder = holder
  }

  /// The locks and the shared configuration, for readers.
  var coordination: Coordination {
    self.holder.check()
    return self.state.coordination
  }

  /// Publishes the size of the table of keys.
  func measureKeys() {
    self.holder.check()
    let keys = self.state.keys
    self.gauge.keysMax.store(keys.keysMax ?? 0, ordering: .relaxed)
    self.gauge.byteCount.store(keys.snapshotByteCount, ordering: .relaxed)
    let wasEmpty = self.gauge.count.load(ordering: .relaxed) == 0
    self.gauge.count.store(keys.count, ordering: .relaxed)
    if wasEmpty, keys.count > 0 { self.onKeys() }
  }

  func machineRecovered(isInMemory: Bool) {
    if isInMemory { self.outbox.allowState() }
  }

  func keepResponses(in journal: ResponseJournal) {
    self.journal = journal
    self.outbox.allowState()
  }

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

  @inline(never)
  private func openParts(_ payload: inout PayloadReader, in context: ApplyContext) throws
    -> EnvelopeAction
  {
    if ChangeEntry.isNext(in: payload) {
      if let entry = try ChangeEntry(from: &payload) { try self.apply(entry, in: context) }
      return .skip
    }
    let envelope = try WriteEnvelope(from: &payload)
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

  /// Applies a command of the library; `nil` for an envelope whose command is the machine's.
  func applyLibraryCommand(_ envelope: WriteEnvelope, in context: ApplyContext) throws
    -> Outbox.Outcome?
  {
    switch envelope.body {
    case .command, .timer: return nil
    case .report(let report):
      let application = try self.requireApplication()
      // A writer can name any effect.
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

  /// The record of a key that has not expired by the time of the last applied envelope.
  func liveRecord(of key: WriteEnvelope.Key) -> KeyTable.Record? {
    self.state.keys.record(of: key.text, at: self.time)
  }

  /// Why a write whose key is new, or that has none, must not take effect after the pending keys.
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

  func holds(_ fence: WriteEnvelope.Fence, at time: Timestamp) -> Bool {
    self.coordination.holders(of: fence.name, at: time).contains { $0.token == fence.token }
  }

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

  func finishReplay() {
    self.plain = nil
    guard let (envelope, context) = self.current.take(), let key = envelope.key else { return }
    let bytes = self.journal?.take(of: .key, at: context.logID.index)
    self.keep(bytes ?? [], nil, for: key, in: context)
  }

  func finishSkipped() {
    if self.firedTimer.take() != nil { self.actions?.timer = nil }
    if let serial = self.plain.take() { self.outbox.complete(serial, with: .failed(.skipped)) }
    guard let (envelope, context) = self.current.take() else { return }
    // A retry must not end the servers again.
    if let key = envelope.key {
      self.keep(
        [], nil, for: .init(text: key.text, fingerprint: Self.skipped, lifetime: key.lifetime),
        in: context)
    }
    guard envelope.origin == self.outbox.origin else { return }
    self.outbox.complete(envelope.serial, with: .failed(.skipped))
  }

  func command(in envelope: PayloadReader) -> PayloadReader? {
    var reader = envelope
    switch try? WriteEnvelope(from: &reader).body {
    case .command: return reader
    case .timer(let due):
      return self.application?.read { $0.timers[due]?.command }.map { PayloadReader($0) }
    case .coordination, .leaseExtension, .report, .application, nil: return nil
    }
  }

  func isTimer(_ envelope: PayloadReader) -> Bool { WriteEnvelope.Form.timer.isNext(in: envelope) }

  var stateSize: Int {
    self.gauge.byteCount.load(ordering: .relaxed)
      + (self.application?.byteCount.load(ordering: .relaxed) ?? 0)
  }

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

  func reach(_ leadership: LeaderID) {
    self.holder.check()
    self.outbox.advanceLeadership(leadership)
    self.changes?.sequencer.reach(leadership)
  }

  func freeze(before machine: any FrozenState, hasEnvelopes: Bool) -> any FrozenState {
    self.holder.check()
    var state = self.state
    if let application {
      state.application = application.read { $0.isUnused && $0.confirmed == nil ? nil : $0 }
    }
    guard hasEnvelopes || state.application != nil else { return machine }
    return ServiceState.Frozen(state: state, machine: machine)
  }

  func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader) async throws
    -> any SnapshotReader
  {
    self.holder.check()
    self.outbox.skipEntries(through: snapshot.lastLogID.leader)
    self.changes?.sequencer.reach(nil)
    (self.state, self.hasUnrecordedCommand) = (ServiceState(), false)
    let (state, rest) = try await ServiceState.read(from: snapshot, content)
    guard state.application?.isUnused != false || self.application != nil else {
      throw ApplyPause(at: snapshot.lastLogID.index, reason: ClusterError.noApplication.message)
    }
    state.keys.holder = self.holder
    self.state = state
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

  fileprivate static func tooManyKeys(_ keysMax: Int?) -> ClusterError {
    ClusterError(
      .overloaded,
      keysMax.map { "\($0) idempotency keys have not expired yet: raise ServerOptions.keyCountMax" }
        ?? "a million idempotency keys have not expired yet, and more need this release of the "
        + "library on all members: upgrade, start or remove the others")
  }
}
