/// Writes the bytes of ``PayloadWriter/encode(_:)`` for a state, a few tens of kilobytes at a time.
///
/// The state is encoded with placeholders for its long collections (``DeferredParts``), and each of
/// those in batches, which can have placeholders again. Each such item is read back after its
/// parts. No call of `Codable` code is open while the store is awaited, so no thread waits.
///
/// The stream rejects nothing by itself: after ``Unsuitable``, the caller encodes and checks the
/// state as a whole, and passes the result to ``finish(with:)``.
package struct SnapshotStream {
  /// The state cannot be coded in parts, and perhaps not at all.
  struct Unsuitable: Error {}

  private let sink: SnapshotSink
  private let machine: any StateMachine.Type
  private var pending: [UInt8] = []
  /// The hashes of the pieces that the sink has taken.
  private var written: [UInt64] = []
  /// Less than a piece, because the first batch of each long collection is encoded twice.
  private var batchBytes: Int { self.sink.pieceBytes / 4 + 1 }

  package init(to sink: SnapshotSink, of machine: any StateMachine.Type) {
    self.sink = sink
    self.machine = machine
  }

  /// Writes a state, followed by these bytes.
  package mutating func write<State: Codable>(_ state: State, followedBy trailer: [UInt8])
    async throws
  {
    let parts = DeferredParts(byteLimit: self.batchBytes)
    let (item, doubts) = try self.encode(state, parts)
    try await self.write(item, item.indices, parts)
    try self.readBack(State.self, item, parts) { copy in
      var comparison = FieldComparison(doubts, isOfSnapshot: true)
      try comparison.compare(state, with: copy)
    }
    try await self.add(trailer[...])
    if !self.pending.isEmpty { try await self.sink.write(self.pending) }
  }

  /// Writes the rest of the whole content; `false` if that does not begin with what was written.
  func finish(with content: [UInt8]) async throws -> Bool {
    guard content.count >= self.written.count * self.sink.pieceBytes else { return false }
    for (number, start) in stride(from: 0, to: content.count, by: self.sink.pieceBytes).enumerated()
    {
      let piece = content[start...].prefix(self.sink.pieceBytes)
      if number >= self.written.count {
        try await self.sink.write(Array(piece))
      } else if Self.hash(piece) != self.written[number] {
        return false
      }
    }
    return true
  }

  /// The layout's version and the item of a value, and the types in it that may have lost a field.
  private func encode(_ value: some Encodable, _ parts: DeferredParts) throws(Unsuitable)
    -> (item: [UInt8], doubts: FieldDoubts)
  {
    var bytes = [ItemLayout.version]
    if parts.isBatch { bytes.reserveCapacity(parts.byteLimit + parts.byteLimit / 8) }
    do {
      let doubts = try ItemWriter.append(value, to: &bytes, checksFields: true, parts: parts)
      return (bytes, doubts)
    } catch {
      throw Unsuitable()
    }
  }

  private func readBack<Value: Decodable>(
    _ type: Value.Type, _ bytes: [UInt8], _ parts: DeferredParts,
    check: (Value) throws -> Void
  ) throws(Unsuitable) {
    do {
      try CodingStack.run(CodingStack.writing) {
        var reader = PayloadReader(bytes, bytes.indices, isReadingBack: true)
          .rejectingUnknownFields(of: self.machine)
        let items = try reader.item()
        items.parts = parts
        try check(reader.decode(type, from: items))
      }
    } catch {
      throw Unsuitable()
    }
    guard parts.all.allSatisfy(\.isRead) else { throw Unsuitable() }
  }

  /// Writes a range of what `encode` has returned, with the collections for its placeholders.
  private mutating func write(_ bytes: [UInt8], _ range: Range<Int>, _ parts: DeferredParts)
    async throws
  {
    var placeholders: [(range: Range<Int>, part: DeferredParts.Part)] = []
    if !parts.all.isEmpty {
      let items = try ItemSource(bytes, 1..<bytes.count)
      items.walk { step in
        if case .value(let position, _) = step, let number = parts.number(at: position, in: items) {
          placeholders.append((position..<items.end(ofItemAt: position), parts.all[number]))
        }
        return true
      }
    }
    var start = range.lowerBound
    for (range, part) in placeholders {
      try await self.add(bytes[start..<range.lowerBound])
      try await self.write(part.collection, of: part)
      start = range.upperBound
    }
    try await self.add(bytes[start..<range.upperBound])
  }

  /// Adds bytes, and passes each whole piece to the sink.
  private mutating func add(_ bytes: ArraySlice<UInt8>) async throws {
    var rest = bytes
    while case let room = self.sink.pieceBytes - self.pending.count, rest.count >= room {
      self.pending += rest.prefix(room)
      rest = rest.dropFirst(room)
      self.written.append(Self.hash(self.pending[...]))
      try await self.sink.write(self.pending)
      self.pending.removeAll(keepingCapacity: true)
    }
    self.pending += rest
  }

  private mutating func write<Elements: StreamedCollection>(
    _ collection: Elements, of part: DeferredParts.Part
  ) async throws {
    let batch = Batch(collection)
    try await self.add([Elements.isMap ? ItemLayout.map : ItemLayout.array])
    repeat {
      let parts = DeferredParts(
        byteLimit: self.batchBytes, path: part.path, firstIndex: batch.endIndex, isBatch: true)
      batch.start = batch.rest
      let (item, doubts) = try self.encode(batch, parts)
      // The elements may depend on a context that the `encode(to:)` around them had set up.
      guard parts.firstIndex > 0 || batch.fingerprint == part.fingerprint else {
        throw Unsuitable()
      }
      try await self.write(item, 2..<(item.count - 1), parts)
      if Elements.isPlain { continue }
      // The `init(from:)` around the collection is lent the original, so its verdict counts only
      // if coding loses nothing.
      try self.readBack(Elements.self, item, parts) { copies in
        guard batch.start != batch.rest else { return }
        guard copies.hasKept(first: collection[batch.start]) else { throw Unsuitable() }
        guard doubts.count > 0 else { return }
        var comparison = FieldComparison(doubts, isOfSnapshot: true)
        try comparison.compare(
          elements: collection[batch.start..<batch.rest], with: copies,
          isOrdered: Elements.self == [Elements.Element].self)
      }
    } while batch.isFull
    try await self.add([ItemLayout.end])
  }

  private static func hash(_ bytes: ArraySlice<UInt8>) -> UInt64 {
    bytes.withUnsafeBytes { bytes in
      var hash = bytes.suffix(bytes.count % 8).reduce(0) { $0 << 8 | UInt64($1) }
      for offset in stride(from: 0, to: bytes.count - 7, by: 8) {
        let word = bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
        hash = ((hash ^ hash >> 32) &* 0xD6E8_FEB8_6659_FD93) &+ word
      }
      return hash
    }
  }
}

/// The next elements of a collection; they can be encoded again, on a larger stack.
private final class Batch<Elements: StreamedCollection>: Encodable {
  private let collection: Elements
  var start: Elements.Index
  private(set) var rest: Elements.Index
  private(set) var endIndex = 0
  private(set) var isFull = true
  /// The fingerprint of the first batch.
  private(set) var fingerprint: UInt64 = 0

  init(_ collection: Elements) {
    self.collection = collection
    self.start = collection.startIndex
    self.rest = self.start
  }

  func encode(to encoder: any Encoder) throws {
    guard let encoder = encoder as? ItemEncoder, let parts = encoder.items.parts else {
      preconditionFailure("a batch is encoded outside of its stream")
    }
    let mark = parts.mark(in: encoder.items)
    self.rest = self.start
    self.isFull = try self.collection.encodeBatch(from: &self.rest, to: encoder, parts)
    self.endIndex = encoder.items.count(at: encoder.reference)
    if parts.firstIndex == 0 {
      self.fingerprint = parts.fingerprint(of: encoder.items, since: mark)
    }
  }
}
