import RaftConcurrency
import RaftPlatform

/// Collects the bytes of encoded commands or of a snapshot, one after the other.
public struct PayloadWriter: Sendable {
  /// All bytes so far.
  @usableFromInline var buffer: [UInt8] = []
  /// Why the last command cannot be encoded.
  @usableFromInline package var rejection: String?
  /// Whether ``encode(_:)`` gives the bytes of the releases 0.1.0 and 0.2.0, to compare them with a
  /// stored fingerprint.
  ///
  /// That form loses information, so it is never stored.
  @usableFromInline package var reproducesReleasedForm = false
  /// Whether ``encode(_:)`` sorts sets and dictionaries, so that equal values have equal bytes.
  @usableFromInline package var isCanonical = false
  /// Whether the caller decodes the whole command afterwards, so that its parts need no check.
  @usableFromInline package var defersReadBack = false
  /// Whether a value is rejected if it would lose a stored property; by default, only that of a
  /// command or a snapshot is.
  @usableFromInline package var checksFields: Bool?
  /// Whether a response is rejected too if it would lose a stored property, as one for a client is.
  package var checksResponses = false

  /// All bytes so far.
  public var bytes: [UInt8] { self.buffer }

  /// Creates a writer without bytes; the library creates its own, this one is for tests of a
  /// machine.
  public init() {}

  /// Creates a writer with room for this many bytes.
  package init(capacity: Int) { self.buffer.reserveCapacity(capacity) }

  /// Adds bytes.
  @inlinable
  public mutating func write(_ bytes: some Sequence<UInt8>) {
    self.buffer.append(contentsOf: bytes)
  }

  /// Adds the bytes of memory that is valid during the call.
  @inlinable
  public mutating func write(_ bytes: UnsafeRawBufferPointer) {
    self.buffer.append(contentsOf: bytes)
  }

  /// Adds a number in little-endian order.
  @inlinable
  public mutating func write(_ number: some FixedWidthInteger) {
    withUnsafeBytes(of: number.littleEndian) { self.buffer.append(contentsOf: $0) }
  }

  /// Adds a text: the number of its UTF-8 bytes in four bytes, then these.
  ///
  /// - Precondition: The text is shorter than 4 GiB.
  public mutating func write(_ text: String) {
    var text = text
    text.withUTF8 {
      self.write(UInt32($0.count))
      self.write(UnsafeRawBufferPointer($0))
    }
  }

  /// Adds a value in the library's layout for `Codable` types; see `docs/guide/state.md`.
  ///
  /// A value that is also `Decodable` is read back. If that fails or loses a stored property, or
  /// its `encode(to:)` throws, the command is rejected with ``WriteError/notEncodable(_:)``, or the
  /// snapshot is abandoned.
  public mutating func encode(_ value: some Encodable) {
    self.appendAndReadBack(value)
  }

  /// Adds a response, which may lose a stored property unless ``checksResponses`` is set: its command
  /// has taken effect already, and it must not prevent a snapshot.
  package mutating func encode(response: some Encodable) {
    let checksFields = exchange(&self.checksFields, with: self.checksResponses)
    self.appendAndReadBack(response)
    self.checksFields = checksFields
  }

  private mutating func appendAndReadBack<Value: Encodable>(_ value: Value) {
    let start = self.buffer.count
    // Most responses and events are plain values, which need neither an encoder nor a check.
    if start == 0 { self.buffer.reserveCapacity(24) }
    self.buffer.append(ItemLayout.version)
    if self.buffer.appendPlain(value) { return }
    self.buffer.removeLast()
    guard self.append(value), !self.defersReadBack, let type = Value.self as? any Decodable.Type
    else { return }
    self.readBack(Value.self, from: start) { try $0.check(type) }
  }

  /// Adds a command for the log, which must pass the machine's `decode`.
  ///
  /// - Parameter source: Bytes that have passed it, and have resulted in this command.
  @inlinable @inline(__always)
  package mutating func encode<Machine: StateMachine>(
    _ command: Machine.Command, of machine: Machine.Type, decodedFrom source: [UInt8]? = nil
  ) {
    let start = self.buffer.count
    let checksFields = self.checksFields
    (self.defersReadBack, self.checksFields) = (true, checksFields ?? true)
    Machine.encode(command, into: &self)
    (self.defersReadBack, self.checksFields) = (false, checksFields)
    guard self.rejection == nil, source.map({ self.hasBytes($0, from: start) }) != true else {
      return
    }
    do {
      _ = try Machine.decode(
        PayloadReader(self.buffer, start..<self.buffer.count, isReadingBack: true)
          .rejectingUnknownFields(of: machine))
    } catch {
      self.reject("\(Machine.Command.self) cannot be read back: \(error)", from: start)
    }
  }

  @usableFromInline
  func hasBytes(_ bytes: [UInt8], from start: Int) -> Bool {
    self.buffer.count - start == bytes.count
      && self.buffer.withUnsafeBytes { all in
        all.baseAddress.map { memcmp($0 + start, bytes, bytes.count) == 0 } ?? true
      }
  }

  /// Adds a value, and decodes it only if it may have lost a field; `false` if it is rejected.
  mutating func append<Value: Encodable>(_ value: Value, depthMax: Int = .max) -> Bool {
    let start = self.buffer.count
    // Most commands then need one allocation, instead of one for each doubling.
    if start == 0 { self.buffer.reserveCapacity(480) }
    self.buffer.append(ItemLayout.version)
    do {
      let doubts = try ItemWriter.append(
        value, to: &self.buffer, depthMax: depthMax, isCanonical: self.isCanonical,
        checksFields: self.checksFields ?? (SnapshotEncoding.current.get() != nil))
      if doubts.count > 0, let type = Value.self as? any Decodable.Type {
        try self.compare(value, decodedAs: type, from: start, doubts)
      }
      if self.reproducesReleasedForm { try self.convertToReleasedForm(from: start) }
      return true
    } catch EncodingError.invalidValue(_, let context) {
      // The error's own description has the whole value, however large and deep.
      let path = context.codingPath.suffix(16).map { ".\($0.stringValue)" }.joined()
      self.reject("\(Value.self)\(path): \(context.debugDescription)", from: start)
    } catch {
      self.reject("\(Value.self): \(error)", from: start)
    }
    return false
  }

  /// Throws if the last value, which begins at `start`, loses a field when it is decoded.
  @inline(never)
  private func compare(
    _ value: Any, decodedAs type: (some Decodable).Type, from start: Int, _ doubts: FieldDoubts
  ) throws {
    let isOfSnapshot = SnapshotEncoding.current.get() != nil
    do {
      try PayloadReader(self.buffer, start..<self.buffer.count).check(type) { copy in
        var comparison = FieldComparison(doubts, isOfSnapshot: isOfSnapshot)
        try comparison.compare(value, with: copy)
      }
    } catch let loss as FieldComparison.Loss {
      throw loss
    } catch {
      // Reading back reports why the value cannot be decoded.
    }
  }

  /// Converts the last value, which begins at `start`.
  private mutating func convertToReleasedForm(from start: Int) throws {
    let range = (start + 1)..<self.buffer.count
    let item = try ItemSource(self.buffer, range).releasedForm()
    self.buffer.replaceSubrange(range, with: item)
  }

  /// Rejects the bytes from `start` on unless the body can read them.
  mutating func readBack(
    _ type: Any.Type, from start: Int, _ body: (PayloadReader) throws -> Void
  ) {
    guard self.rejection == nil, !self.defersReadBack else { return }
    do {
      try body(PayloadReader(self.buffer, start..<self.buffer.count, isReadingBack: true))
    } catch {
      self.reject("\(type) cannot be read back: \(error)", from: start)
    }
  }

  /// Records a failure, and leaves one byte of the value, which no reader takes for a value.
  @usableFromInline
  mutating func reject(_ reason: String, from start: Int) {
    let reason = String(reason.unicodeScalars.prefix(2000))
    self.buffer.removeLast(max(0, self.buffer.count - start - 1))
    self.rejection = self.rejection ?? reason
    SnapshotEncoding.current.get()?.failure.withLock { $0 = $0 ?? reason }
  }

  /// The bytes, unless a value could not be encoded.
  package func checked() throws -> [UInt8] {
    if let rejection = self.rejection { throw EncodingError.unwritable(rejection) }
    return self.buffer
  }
}
