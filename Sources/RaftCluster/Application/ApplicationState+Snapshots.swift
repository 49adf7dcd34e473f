import Raft
import RaftCollections
import RaftCoordination

// Writes the state to snapshots and reads it back; FORMATS.md describes the layout.
//
// Newer versions append sections to a base layout. The state is written in the lowest version that
// can hold it, so that older releases can read snapshots for as long as possible.

/// The layout of the byte that describes an effect's attempts.
///
/// Bit 0 is set while an attempt is running, and the higher bits count the interruptions in a row.
private enum AttemptsByte {
  static let isBegun: UInt8 = 1
  static let interruptionsShift: UInt8 = 1
  static let interruptionsMax: UInt8 = 4
}

extension EffectOutcome.Status {
  /// All statuses; the index of each is its encoding.
  fileprivate static let all: [Self] = [
    .succeeded, .givenUp, .cancelledBeforeAttempt, .cancelledWithUnknownResult,
  ]
}

extension ApplicationState {
  /// The lowest version of the ``ServiceState`` format that can hold this state.
  var version: ServiceState.Version {
    guard self.holds.isEmpty else { return .holds }
    var version: ServiceState.Version = self.baseVersion
    for (_, timer) in self.timers where timer.role != nil {
      version = max(version, timer.outcome?.hasDetails == true ? .effectOutcomes : .effectOptions)
    }
    for (_, effect) in self.effects where effect.needsOptions {
      version = max(version, effect.needsOutcomes ? .effectOutcomes : .effectOptions)
    }
    return self.unconfirmed.causes.reduce(version) { max($0, $1.feature) }
  }

  /// The version of the base layout, which precedes the sections for options and outcomes.
  private var baseVersion: ServiceState.Version {
    self.confirmed == nil ? .actions : self.parts == nil ? .confirmations : .confirmationParts
  }

  /// Reads a state that ``write(to:)`` wrote in the given version.
  init(from reader: PiecewiseReader, version: ServiceState.Version) async throws {
    guard version >= .effectOptions else {
      self = try await Self(base: reader, version: version)
      return
    }
    guard let base = ServiceState.Version(rawValue: try await reader.read(1)[0]),
      ServiceState.Version.actions ... .confirmationParts ~= base
    else { throw unknownForm }
    self = try await Self(base: reader, version: base)
    while var piece = try await reader.nextPiece() {
      while !piece.isAtEnd {
        let due = try piece.readStamp()
        let role: Timer.Role =
          try piece.readFlag()
          ? .completing(
            piece.readStamp(),
            EffectOutcome(
              attemptCount: Int(piece.read(UInt32.self)), failure: piece.readOptionalText()))
          : .recurring(interval: piece.readInterval())
        guard self.setRole(role, of: due) else { throw unknownForm }
      }
    }
    while var piece = try await reader.nextPiece() {
      while !piece.isAtEnd {
        let stamp = try piece.readStamp()
        guard var effect = self.effects[stamp],
          let phase = SideEffect.Phase(rawValue: try piece.read())
        else { throw unknownForm }
        effect.phase = phase
        effect.options = try piece.readFlag() ? piece.readOptions() : nil
        guard phase != .cancelling || version >= .effectOutcomes else { throw unknownForm }
        self.pending[stamp] = effect
      }
    }
    if version >= .effectOutcomes { try await self.readOutcomes(from: reader) }
    if version >= .holds { try await self.readHolds(from: reader) }
  }

  /// Reads the section that ``writeHolds(to:)`` wrote.
  private mutating func readHolds(from reader: PiecewiseReader) async throws {
    var flags = PayloadReader(try await reader.read(2))
    self.holds.pausesAll = try flags.readFlag()
    self.holds.isAfterRestore = try flags.readFlag()
    while var piece = try await reader.nextPiece() {
      while !piece.isAtEnd { self.holds.pause(try piece.read(String.self)) }
    }
  }

  /// Reads the sections that ``writeOutcomes(to:)`` wrote.
  private mutating func readOutcomes(from reader: PiecewiseReader) async throws {
    while var piece = try await reader.nextPiece() {
      while !piece.isAtEnd {
        let due: Stamp = try piece.readStamp()
        let status = Int(try piece.read(UInt8.self))
        guard case .completing(let effect, var outcome) = self.timers[due]?.role,
          EffectOutcome.Status.all.indices.contains(status)
        else { throw unknownForm }
        outcome.status = EffectOutcome.Status.all[status]
        outcome.isKept = try piece.readFlag()
        outcome.encodedValue = try piece.readFlag() ? piece.readCounted() : nil
        _ = self.setRole(.completing(effect, outcome), of: due)
      }
    }
    while var piece = try await reader.nextPiece() {
      while !piece.isAtEnd {
        let stamp: Stamp = try piece.readStamp()
        guard var effect = self.effects[stamp], effect.options != nil else { throw unknownForm }
        effect.options?.keepsGivenUp = try piece.readFlag()
        effect.completionCount = try piece.read()
        self.pending[stamp] = effect
      }
    }
  }

  /// Reads the base layout, which ``writeBase(to:)`` wrote.
  private init(base reader: PiecewiseReader, version: ServiceState.Version) async throws {
    self.init()
    self.witnessedSince = nil
    let isConfirming = version >= .confirmations
    var head = PayloadReader(try await reader.read(24))
    self.lastNumber = try head.read()
    self.events = EventBuffer(after: EventPosition(try head.readStamp()))
    guard max(self.lastNumber, self.events.last.stamp.number) < 1 << 63 else { throw unknownForm }
    while var piece = try await reader.nextPiece() {
      while !piece.isAtEnd {
        let due = try piece.readStamp()
        let timer = try Timer(
          id: piece.readOptionalText(), command: piece.readCounted(),
          origin: isConfirming ? piece.read() : due.number)
        self.add(timer, at: due)
      }
    }
    while var piece = try await reader.nextPiece() {
      while !piece.isAtEnd {
        let stamp = try piece.readStamp()
        var effect = try SideEffect(
          bytes: piece.readCounted(), order: stamp.number, failures: piece.read(),
          lastFailure: piece.read(), nextAttempt: piece.readTime())
        if isConfirming {
          effect.order = try piece.read()
          let attempts = try piece.read(UInt8.self)
          effect.isBegun = attempts & AttemptsByte.isBegun != 0
          effect.interruptions = attempts >> AttemptsByte.interruptionsShift
          guard effect.interruptions <= AttemptsByte.interruptionsMax else { throw unknownForm }
        }
        self.pending[stamp] = effect
      }
    }
    while var piece = try await reader.nextPiece() {
      while !piece.isAtEnd { try self.events.append(piece.readCounted(), at: piece.readTime()) }
    }
    guard isConfirming else { return }
    var tail = PayloadReader(try await reader.read(8))
    self.confirmed = try tail.readIndex()
    while var piece = try await reader.nextPiece() {
      while !piece.isAtEnd { try self.unconfirmed.append(piece.readCause()) }
    }
    guard version >= .confirmationParts else { return }
    let parts = try await ConfirmationParts(bytes: reader.nextPiece()?.bytes ?? [])
    self.parts = parts
    self.foreseen.parts = parts
  }

  /// Writes the state to a snapshot, in the layout of ``version``.
  func write(to sink: SnapshotSink) async throws {
    let version: ServiceState.Version = self.version
    guard version >= .effectOptions else { return try await self.writeBase(to: sink) }
    try await sink.write { $0.write(self.baseVersion.rawValue) }
    try await self.writeBase(to: sink)
    try await sink.write(piecesOf: self.timers.lazy.filter { $0.value.role != nil }) {
      writer, timer in
      writer.write(timer.key)
      writer.write(flag: timer.value.interval == nil)
      if let interval = timer.value.interval { writer.write(interval) }
      guard case .completing(let effect, let outcome) = timer.value.role else { return }
      writer.write(effect)
      writer.write(UInt32(outcome.attemptCount))
      writer.write(optional: outcome.failure)
    }
    try await sink.write(piecesOf: self.effects.lazy.filter(\.value.needsOptions)) {
      writer, effect in
      writer.write(effect.key)
      writer.write(effect.value.phase.rawValue)
      writer.write(flag: effect.value.options != nil)
      if let options = effect.value.options { writer.write(options) }
    }
    if version >= .effectOutcomes { try await self.writeOutcomes(to: sink) }
    if version >= .holds { try await self.writeHolds(to: sink) }
  }

  /// Writes the holds, which release 0.7.0 cannot read.
  private func writeHolds(to sink: SnapshotSink) async throws {
    try await sink.write { writer in
      writer.write(flag: self.holds.pausesAll)
      writer.write(flag: self.holds.isAfterRestore)
    }
    try await sink.write(piecesOf: self.holds.queues.keys) { $0.write($1.string) }
  }

  /// Writes the details of outcomes and of kept effects, which release 0.6.0 cannot read.
  private func writeOutcomes(to sink: SnapshotSink) async throws {
    try await sink.write(piecesOf: self.timers) { writer, timer in
      guard let outcome = timer.value.outcome, outcome.hasDetails else { return }
      writer.write(timer.key)
      writer.write(UInt8(EffectOutcome.Status.all.prefix { $0 != outcome.status }.count))
      writer.write(flag: outcome.isKept)
      writer.write(flag: outcome.encodedValue != nil)
      if let value = outcome.encodedValue { writer.write(counted: value) }
    }
    try await sink.write(piecesOf: self.effects.lazy.filter(\.value.needsOutcomes)) {
      writer, effect in
      writer.write(effect.key)
      writer.write(flag: effect.value.options?.keepsGivenUp == true)
      writer.write(effect.value.completionCount)
    }
  }

  /// Writes the timers, side effects, events and unconfirmed actions, without roles and options.
  private func writeBase(to sink: SnapshotSink) async throws {
    try await sink.write {
      $0.write(self.lastNumber)
      $0.write(self.events.dropped.stamp)
    }
    try await sink.write(piecesOf: self.timers) { writer, timer in
      writer.write(timer.key)
      writer.write(optional: timer.value.id)
      writer.write(counted: timer.value.command)
      if self.confirmed != nil { writer.write(timer.value.origin) }
    }
    try await sink.write(piecesOf: self.effects) { writer, effect in
      writer.write(effect.key)
      writer.write(counted: effect.value.bytes)
      writer.write(effect.value.failures)
      writer.write(effect.value.lastFailure)
      writer.write(effect.value.nextAttempt.nanoseconds)
      guard self.confirmed != nil else { return }
      writer.write(effect.value.order)
      writer.write(
        effect.value.interruptions << AttemptsByte.interruptionsShift
          | (effect.value.isBegun ? AttemptsByte.isBegun : 0))
    }
    try await sink.write(piecesOf: self.events.events) { writer, event in
      writer.write(counted: event.bytes)
      writer.write(event.time.nanoseconds)
    }
    guard let confirmed else { return }
    try await sink.write { $0.write(confirmed.rawValue) }
    try await sink.write(piecesOf: self.unconfirmed.causes) { $0.write($1) }
    guard let parts else { return }
    try await sink.write { $0.write(counted: parts.bytes) }
  }
}

extension SideEffect {
  /// Whether the effect needs a record in the section for options.
  fileprivate var needsOptions: Bool { self.options != nil || self.phase != .tried }
  /// Whether the effect needs a record in the section for outcomes.
  fileprivate var needsOutcomes: Bool {
    self.options?.keepsGivenUp == true || self.phase == .cancelling || self.completionCount > 0
  }
}

extension SnapshotSink {
  /// Writes a list in pieces that each hold whole elements, followed by an empty piece as its end.
  fileprivate func write<Elements: Sequence>(
    piecesOf elements: Elements, _ body: (inout PayloadWriter, Elements.Element) -> Void
  ) async throws {
    var piece = PayloadWriter()
    for element in elements {
      body(&piece, element)
      guard piece.bytes.count >= self.pieceBytes else { continue }
      try await self.write(piece: exchange(&piece, with: PayloadWriter()))
    }
    if !piece.bytes.isEmpty { try await self.write(piece: piece) }
    try await self.write(piece: PayloadWriter())
  }
}
