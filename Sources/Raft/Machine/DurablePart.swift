import RaftConcurrency

/// What the worker does for a ``DurableStateMachine`` beside applying commands.
///
/// The database is never behind the newest mark. The state in memory, such as locks and keys, is
/// restored from a mark, then replayed from the log up to the database's position, and from there
/// on applied together with the database.
@usableFromInline
final class DurablePart: @unchecked Sendable {
  /// The machine's own state in memory.
  private struct Memory {
    var freeze: (any FrozenState) -> any FrozenState = { $0 }
    var restore: (any SnapshotReader) async throws -> any SnapshotReader = { $0 }
    var replay: (EntrySlice) throws -> Void
  }

  /// What ends a mark, in place of the machine's state.
  private struct MarkEnd: FrozenState {
    static let bytes: [UInt8] = [0xF5, 0x4D, 0x52, 0x4B, 1]

    var form: SnapshotMeta.Form { .handle }

    func write(to sink: SnapshotSink) async throws { try await sink.write(Self.bytes) }
  }

  let store: any DurableStore
  /// The position of the newest durable snapshot or mark.
  let snapshot = Guarded<LogIndex?>(nil)
  /// The same store if it shares the budget of a host; set before it is opened.
  var shared: (store: any SleepingStore, account: DatabaseAccount)?
  let journal = ResponseJournal()
  private let finishBatch: () throws -> Void
  private let envelopes: () -> (any EnvelopeHandler)?
  private let hasEnvelopes: () -> Bool
  private var memory: Memory
  private var isPartly = false
  /// The last entry that the state in memory has.
  private var reached: LogIndex?
  /// The ID of the database's cluster, and whether it was stored in the notes since the last sync.
  private var cluster: (id: [UInt8], isNoted: Bool)?

  /// Creates it for a machine with a store; `nil` for any other.
  static func of<Machine>(_ box: MachineBox<Machine>) -> DurablePart? {
    func durable<Same: DurableStateMachine>(_: Same.Type) -> DurablePart? {
      DurablePart(unsafeDowncast(box, to: MachineBox<Same>.self))
    }
    func partly<Same: PartlyDurableMachine>(_: Same.Type) -> DurablePart? {
      let box = unsafeDowncast(box, to: MachineBox<Same>.self)
      let durability = DurablePart(box)
      durability?.isPartly = true
      durability?.memory = Memory(
        freeze: { box.machine.freezeMemory(before: $0) },
        restore: { try await box.machine.restoreMemory(reading: $0) },
        replay: { try box.replay($0) { try box.machine.replay($0, in: $1) } })
      return durability
    }
    if let type = Machine.self as? any PartlyDurableMachine.Type { return partly(type) }
    guard let type = Machine.self as? any DurableStateMachine.Type else { return nil }
    return durable(type)
  }

  private init?(_ box: MachineBox<some DurableStateMachine>) {
    guard let store = box.machine.durableStore else { return nil }
    self.store = store
    self.finishBatch = { try box.machine.finishBatch() }
    (self.envelopes, self.hasEnvelopes) = ({ box.envelopes }, { box.hasEnvelopes })
    self.memory = Memory(replay: { try box.replay($0, by: nil) })
  }

  /// Whether the database has the machine's state, so that a mark can replace a snapshot.
  var holdsState: Bool { (self.store as? any DeferredStore)?.holdsState ?? true }

  /// Opens the machine, and reads the responses that replay needs.
  func recover(_ machine: any UntypedMachine) async throws -> LogID? {
    let position = try await ResponseJournal.current.withValue(self.isPartly ? self.journal : nil) {
      try await machine.recover()
    }
    self.cluster = try self.journal.load(self.store.notes()).map { ($0, false) }
    self.envelopes()?.keepResponses(in: self.journal)
    return position
  }

  /// Rejects a database of another cluster, whose position can fit this log by chance.
  func adopt(_ cluster: ClusterID) throws(StorageError) {
    var id = PayloadWriter()
    id.write(cluster.high)
    id.write(cluster.low)
    self.cluster = self.cluster ?? (id.bytes, false)
    guard self.cluster?.id != id.bytes else { return }
    throw StorageError(
      .foreign, "the state machine's database is not of the cluster \(cluster): empty the directory"
    )
  }

  /// Applies entries that the database already has to the state in memory.
  func replay(_ slice: EntrySlice, through last: LogIndex) throws {
    guard let news = slice.clamped(from: self.reached?.next ?? slice.first, through: last) else {
      return
    }
    try self.memory.replay(news)
    self.reached = news.last
  }

  /// Ends a batch.
  func commit(through position: LogID) throws {
    try self.finishBatch()
    // A batch that was only replayed already has stored notes, which new ones would overwrite.
    if let cluster, !cluster.isNoted, self.reached != position.index {
      self.journal.add(cluster.id, of: .cluster, at: 0)
      self.cluster?.isNoted = true
    }
    try self.store.commit(through: position, notes: self.journal.takeNotes())
    self.reached = position.index
  }

  /// Makes the database durable, before a snapshot or mark lets the log be purged.
  func sync() throws(StorageError) {
    try self.store.sync(discardingNotesThrough: self.snapshot.withLock { $0 })
    self.journal.noteMark()
    self.cluster?.isNoted = false
  }

  /// The content of a mark.
  func freezeMemory() -> any FrozenState {
    let state = self.memory.freeze(MarkEnd())
    return self.envelopes()?.freeze(before: state, hasEnvelopes: self.hasEnvelopes()) ?? state
  }

  /// Replaces the state in memory by that of a mark, or of a snapshot that the database already
  /// has.
  func restoreMemory(from meta: SnapshotMeta, reading content: any SnapshotReader) async throws {
    let own = try await self.envelopes()?.restore(from: meta, reading: content) ?? content
    let rest = PiecewiseReader(try await self.memory.restore(own))
    self.reached = meta.lastLogID.index
    guard meta.form == .handle else { return }
    guard try await rest.peek(MarkEnd.bytes.count + 1) == nil,
      try await rest.peek(MarkEnd.bytes.count) == MarkEnd.bytes
    else { throw StorageError(.foreign, "the snapshot at \(meta.lastLogID) is not a known mark") }
  }
}

extension MachineBox {
  /// Applies entries to the locks and keys, and passes their commands to the machine's memory.
  fileprivate func replay(
    _ slice: EntrySlice, by replay: ((Machine.Command, ApplyContext) throws -> Void)?
  ) throws {
    let (chunk, run) = (slice.chunk, slice.chunk.run)
    guard run.kind == .command else {
      self.envelopes?.reach(run.leader)
      return
    }
    for offset in slice.offsets {
      let payload = PayloadReader(chunk.bytes, chunk.payloadRange(at: offset))
      let context = ApplyContext(
        logID: LogID(leader: run.leader, index: run.first + offset), timestamp: run.timestamp,
        version: self.levels.version, featureLevel: self.levels.feature, actions: self.actions)
      guard self.hasEnvelopes, payload.isEnvelope else {
        try replay?(self.decode(payload, at: context.logID.index), context)
        try self.envelopes?.replayActions(in: context)
        continue
      }
      guard let (command, needsResponse) = try self.open(payload, in: context, isReplay: true)
      else { continue }
      try replay?(command, context)
      try self.envelopes?.replayActions(in: context)
      if needsResponse { self.envelopes?.finishReplay() }
    }
  }
}
