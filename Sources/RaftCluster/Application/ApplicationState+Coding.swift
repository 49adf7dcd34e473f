import Raft
import RaftCollections

// The bytes of actions and of the state; FORMATS.md has the layouts.

private let unknownForm = ClusterError(
  .unsupported, "timers, events or effects have an unknown form")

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
      switch try reader.read(UInt8.self) {
      case 1:
        try self.append(
          .schedule(reader.readCounted(), at: reader.readTime(), id: reader.readOptionalText()))
      case 2: try self.append(.cancel(id: reader.read()))
      case 3: try self.append(.publish(reader.readCounted()))
      case 4: try self.append(.perform(reader.readCounted()))
      default: throw unknownForm
      }
    }
  }

  package var bytes: [UInt8] {
    var writer = PayloadWriter()
    for action in self {
      switch action {
      case .schedule(let command, let time, let id):
        writer.write(UInt8(1))
        writer.write(counted: command)
        writer.write(time.nanoseconds)
        writer.write(optional: id)
      case .cancel(let id):
        writer.write(UInt8(2))
        writer.write(id)
      case .publish(let bytes):
        writer.write(UInt8(3))
        writer.write(counted: bytes)
      case .perform(let bytes):
        writer.write(UInt8(4))
        writer.write(counted: bytes)
      }
    }
    return writer.bytes
  }
}

extension ApplicationState {
  /// Reads what ``write(to:)`` wrote.
  init(from reader: PiecewiseReader) async throws {
    self.init()
    var head = PayloadReader(try await reader.read(24))
    self.lastNumber = try head.read()
    self.events = EventBuffer(after: EventPosition(try head.readStamp()))
    guard max(self.lastNumber, self.events.last.stamp.number) < 1 << 63 else { throw unknownForm }
    while var piece = try await reader.nextPiece() {
      while !piece.isAtEnd {
        let due = try piece.readStamp()
        try self.add(Timer(id: piece.readOptionalText(), command: piece.readCounted()), at: due)
      }
    }
    while var piece = try await reader.nextPiece() {
      while !piece.isAtEnd {
        let stamp = try piece.readStamp()
        let effect = try SideEffect(
          bytes: piece.readCounted(), failures: piece.read(), lastFailure: piece.read(),
          nextAttempt: piece.readTime())
        self.add(effect, as: stamp)
      }
    }
    while var piece = try await reader.nextPiece() {
      while !piece.isAtEnd { try self.events.append(piece.readCounted(), at: piece.readTime()) }
    }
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
    }
    try await sink.write(piecesOf: self.effects) { writer, effect in
      writer.write(effect.key)
      writer.write(counted: effect.value.bytes)
      writer.write(effect.value.failures)
      writer.write(effect.value.lastFailure)
      writer.write(effect.value.nextAttempt.nanoseconds)
    }
    try await sink.write(piecesOf: self.events.events) { writer, event in
      writer.write(counted: event.bytes)
      writer.write(event.time.nanoseconds)
    }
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
