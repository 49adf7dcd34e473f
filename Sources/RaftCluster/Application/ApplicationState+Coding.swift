import Raft
import RaftCollections

// The bytes of actions and of the state; FORMATS.md has the layouts.

private let unknownForm = ClusterError(
  .unsupported, "timers, events or effects have an unknown form")

private enum ActionTag: UInt8 {
  case schedule = 1
  case cancel, publish, perform
}

private enum EntryTag: UInt8 {
  case confirmation = 1
  case attempt, interruption, removal, retry, part, lastPart
}

/// The optional parts of a ``Cause``; one without actions has their hash.
private struct CauseParts: OptionSet {
  static let timer = Self(rawValue: 1)
  static let actions = Self(rawValue: 2)

  let rawValue: UInt8
}

/// The byte that says whether an effect is begun, and above that bit how often it was interrupted.
private enum AttemptsByte {
  static let isBegun: UInt8 = 1
  static let interruptionsShift: UInt8 = 1
  static let interruptionsMax: UInt8 = 4
}

extension PayloadWriter {
  mutating func write(_ stamp: Stamp) {
    self.write(stamp.time.nanoseconds)
    self.write(stamp.number)
  }

  mutating func write(optional text: String?) {
    self.write(UInt8(text == nil ? 0 : 1))
    if let text { self.write(text) }
  }

  fileprivate mutating func write(counted bytes: [UInt8]) {
    self.write(UInt32(bytes.count))
    self.write(bytes)
  }
}

extension PayloadReader {
  mutating func readStamp() throws -> Stamp {
    try Stamp(time: self.readTime(), number: self.read())
  }

  mutating func readOptionalText() throws -> String? {
    switch try self.read(UInt8.self) {
    case 0: nil
    case 1: try self.read(String.self)
    default: throw unknownForm
    }
  }

  fileprivate mutating func readTime() throws -> Timestamp {
    Timestamp(nanoseconds: try self.read())
  }

  fileprivate mutating func readCounted() throws -> [UInt8] {
    try self.read(count: Int(self.read(UInt32.self)))
  }
}

extension [Action] {
  /// Reads the actions of one command.
  package init(decoding bytes: [UInt8]) throws {
    self = []
    var reader = PayloadReader(bytes)
    while !reader.isAtEnd {
      switch ActionTag(rawValue: try reader.read()) {
      case .schedule:
        try self.append(
          .schedule(reader.readCounted(), at: reader.readTime(), id: reader.readOptionalText()))
      case .cancel: try self.append(.cancel(id: reader.read()))
      case .publish: try self.append(.publish(reader.readCounted()))
      case .perform: try self.append(.perform(reader.readCounted()))
      case nil: throw unknownForm
      }
    }
  }

  package var bytes: [UInt8] {
    var writer = PayloadWriter()
    for action in self {
      switch action {
      case .schedule(let command, let time, let id):
        writer.write(ActionTag.schedule.rawValue)
        writer.write(counted: command)
        writer.write(time.nanoseconds)
        writer.write(optional: id)
      case .cancel(let id):
        writer.write(ActionTag.cancel.rawValue)
        writer.write(id)
      case .publish(let bytes):
        writer.write(ActionTag.publish.rawValue)
        writer.write(counted: bytes)
      case .perform(let bytes):
        writer.write(ActionTag.perform.rawValue)
        writer.write(counted: bytes)
      }
    }
    return writer.bytes
  }
}

extension PayloadWriter {
  fileprivate mutating func write(_ cause: Cause) {
    self.write(cause.index.rawValue)
    self.write(cause.time.nanoseconds)
    let parts: CauseParts = [
      cause.timer == nil ? [] : .timer, cause.actions == nil ? [] : .actions,
    ]
    self.write(parts.rawValue)
    if let timer = cause.timer { self.write(timer) }
    if let actions = cause.actions {
      self.write(counted: actions.bytes)
    } else {
      self.write(cause.hash)
    }
  }

  mutating func write(_ confirmation: Confirmation) {
    self.write(confirmation.after.rawValue)
    self.write(confirmation.through.rawValue)
    self.write(confirmation.lastNumber)
    for cause in confirmation.causes { self.write(cause) }
  }

  mutating func write(_ entry: ApplicationEntry) {
    switch entry {
    case .confirmation(let confirmation):
      self.write(EntryTag.confirmation.rawValue)
      self.write(confirmation)
    case .part(let part):
      self.write((part.isLast ? EntryTag.lastPart : .part).rawValue)
      self.write(part.offset)
      self.write(counted: part.bytes)
    case .attempt(let stamp): self.write(.attempt, stamp)
    case .interruption(let stamp): self.write(.interruption, stamp)
    case .removal(let stamp): self.write(.removal, stamp)
    case .retry(let stamp): self.write(.retry, stamp)
    }
  }

  private mutating func write(_ tag: EntryTag, _ stamp: Stamp) {
    self.write(tag.rawValue)
    self.write(stamp)
  }
}

extension PayloadReader {
  fileprivate mutating func readIndex() throws -> LogIndex { LogIndex(try self.read(UInt64.self)) }

  fileprivate mutating func readCause() throws -> Cause {
    var cause = try Cause(index: self.readIndex(), time: self.readTime(), actions: nil)
    let parts = CauseParts(rawValue: try self.read())
    guard parts.isSubset(of: [.timer, .actions]) else { throw unknownForm }
    if parts.contains(.timer) { cause.timer = try self.readStamp() }
    if parts.contains(.actions) {
      cause.actions = try [Action](decoding: self.readCounted())
    } else {
      cause.hash = try self.read()
    }
    return cause
  }

  mutating func readConfirmation() throws -> Confirmation {
    let (after, through, last) = try (self.readIndex(), self.readIndex(), self.read(UInt64.self))
    var causes: [Cause] = []
    while !self.isAtEnd { try causes.append(self.readCause()) }
    return Confirmation(after: after, through: through, lastNumber: last, causes: causes)
  }

  mutating func readApplicationEntry() throws -> ApplicationEntry {
    guard let tag = EntryTag(rawValue: try self.read()) else { throw unknownForm }
    switch tag {
    case .confirmation: return .confirmation(try self.readConfirmation())
    case .attempt: return .attempt(try self.readStamp())
    case .interruption: return .interruption(try self.readStamp())
    case .removal: return .removal(try self.readStamp())
    case .retry: return .retry(try self.readStamp())
    case .part, .lastPart:
      return .part(
        try ConfirmationPart(
          offset: self.read(), isLast: tag == .lastPart, bytes: self.readCounted()))
    }
  }
}

extension ApplicationState {
  /// The lowest version of the ``ServiceState`` that can hold it.
  var version: ServiceState.Version {
    self.confirmed == nil ? .actions : self.parts == nil ? .confirmations : .confirmationParts
  }

  /// Reads what ``write(to:)`` wrote.
  init(from reader: PiecewiseReader, version: ServiceState.Version) async throws {
    self.init()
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
        self.add(effect, as: stamp)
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
    (self.parts, self.foreseen.parts) = (parts, parts)
  }

  func write(to sink: SnapshotSink) async throws {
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

extension SnapshotSink {
  /// Writes pieces of whole elements, and then the empty piece that ends a list.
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
