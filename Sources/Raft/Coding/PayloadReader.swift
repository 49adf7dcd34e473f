/// The bytes of one encoded command or of a snapshot, read from front to back.
///
/// Every function reads what the function of ``PayloadWriter`` with the same name and type wrote,
/// and throws `DecodingError` if the bytes end before that.
public struct PayloadReader {
  // The whole batch and a range in it: an `ArraySlice` would count references for each command.
  @usableFromInline let batch: [UInt8]
  /// What is not read yet.
  @usableFromInline var range: Range<Int>
  /// Whether ``decode(_:)`` fails if the bytes have a field that the decoded value would lose.
  @usableFromInline package var rejectsUnknownFields = false
  /// Whether this build has just written the bytes, so that unread fields must keep their values
  /// too.
  @usableFromInline var isReadingBack = false
  /// The state machine whose retired fields may be lost.
  @usableFromInline package var machine: (any StateMachine.Type)?

  /// Reads the bytes of this slice.
  @inlinable
  public init(_ slice: ArraySlice<UInt8>) {
    self.batch = Array(slice)
    self.range = 0..<slice.count
  }

  /// Reads these bytes.
  @inlinable
  public init(_ bytes: [UInt8]) {
    self.batch = bytes
    self.range = 0..<bytes.count
  }

  /// Reads the bytes in this range of a batch.
  @inlinable
  package init(_ batch: [UInt8], _ range: Range<Int>, isReadingBack: Bool = false) {
    self.isReadingBack = isReadingBack
    precondition(range.upperBound <= batch.count, "a command beyond its batch")
    self.batch = batch
    self.range = range
  }

  /// All bytes that are not read yet.
  @inlinable public var bytes: [UInt8] { self.withUnsafeBytes { Array($0) } }

  /// The number of bytes that are not read yet.
  @inlinable public var count: Int { self.range.count }

  /// Whether everything is read.
  @inlinable public var isAtEnd: Bool { self.range.isEmpty }

  /// Calls the body with the bytes that are not read yet, which are valid during the call.
  @inlinable
  public func withUnsafeBytes<Result>(
    _ body: (UnsafeRawBufferPointer) throws -> Result
  ) rethrows -> Result {
    try self.batch.withUnsafeBytes { try body(UnsafeRawBufferPointer(rebasing: $0[self.range])) }
  }

  /// Reads a number in little-endian order.
  @inlinable
  public mutating func read<Number: FixedWidthInteger>(
    _ type: Number.Type = Number.self
  ) throws(DecodingError) -> Number {
    let location = try self.take(MemoryLayout<Number>.size)
    return self.batch.withUnsafeBytes {
      Number(littleEndian: $0.loadUnaligned(fromByteOffset: location.lowerBound, as: Number.self))
    }
  }

  /// Reads this many bytes.
  public mutating func read(count: Int) throws(DecodingError) -> [UInt8] {
    Array(self.batch[try self.take(count)])
  }

  /// Reads a text.
  public mutating func read(_ type: String.Type = String.self) throws(DecodingError) -> String {
    let index = try self.take(Int(try self.read(UInt32.self)))
    guard let text = self.batch.text(in: index) else {
      throw .unreadable("the \(index.count) bytes from \(index.lowerBound) on are not UTF-8 text")
    }
    return text
  }

  /// Reads a value that ``PayloadWriter/encode(_:)`` wrote.
  ///
  /// - Throws: `DecodingError`, or what the value's `init(from:)` throws.
  public mutating func decode<Value: Decodable>(_ type: Value.Type = Value.self) throws -> Value {
    if type == [UInt8].self || type == Bool.self || type == Int.self || type == Int64.self,
      let value = self.readPlain(type)
    {
      return value
    }
    return try self.decode(type, droppingFieldsOf: nil)
  }

  /// Reads the usual form of the most common responses without a decoder; `nil`, reading nothing, for others.
  @inline(never)
  private mutating func readPlain<Value>(_ type: Value.Type) -> Value? {
    let (start, limit) = (self.range.lowerBound, self.range.upperBound)
    guard let head = ItemHead(at: start + 1, in: self.batch, upTo: limit),
      self.batch[start] == ItemLayout.version
    else { return nil }
    let (first, value, end): (UInt8, Value, Int)
    first = self.batch[start + 1]
    if type == [UInt8].self, head.major == ItemLayout.byteString, head.number <= limit - head.end {
      end = head.end + Int(head.number)
      value = unsafeBitCast(Array(self.batch[head.end..<end]), to: type)
    } else if type == Bool.self, first == ItemLayout.yes || first == ItemLayout.no {
      (value, end) = (unsafeBitCast(first == ItemLayout.yes, to: type), head.end)
    } else if type == Int64.self, head.major == ItemLayout.natural, head.number <= Int64.max {
      (value, end) = (unsafeBitCast(Int64(head.number), to: type), head.end)
    } else if type == Int.self, head.major == ItemLayout.natural, head.number <= Int.max {
      (value, end) = (unsafeBitCast(Int(head.number), to: type), head.end)
    } else {
      return nil
    }
    self.range = end..<limit
    return value
  }

  /// Reads a value, which may lose the fields that are equal in another item.
  mutating func decode<Value: Decodable>(
    _ type: Value.Type, droppingFieldsOf other: ItemSource?, adding fields: NewFields? = nil
  ) throws -> Value {
    try CodingStack.run(CodingStack.reading) { try self.decodeOnThisStack(type, other, fields) }
  }

  /// A copy that rejects the fields that this machine would lose, except for its retired ones.
  @inlinable
  package func rejectingUnknownFields(of machine: any StateMachine.Type) -> Self {
    var reader = self
    reader.rejectsUnknownFields = true
    reader.machine = machine
    return reader
  }

  /// Decodes a value and discards it on the same stack, since releasing it recurses as well.
  func check<Value: Decodable>(_ type: Value.Type, by body: (Value) throws -> Void = { _ in })
    throws
  {
    var reader = self
    try CodingStack.run(CodingStack.writing) { try body(reader.decodeOnThisStack(type)) }
  }

  /// Reads a value; the reader stays before it if the stack is too small.
  private mutating func decodeOnThisStack<Value: Decodable>(
    _ type: Value.Type, _ droppable: ItemSource? = nil, _ fields: NewFields? = nil
  ) throws -> Value {
    let before = self.range
    let items = try self.item()
    items.newFields = fields
    defer { if items.isExhausted { self.range = before } }
    return try self.decode(type, from: items, droppingFieldsOf: droppable)
  }

  /// Decodes an item that ``item()`` has returned.
  @inline(__always)
  func decode<Value: Decodable>(
    _ type: Value.Type, from items: ItemSource, droppingFieldsOf droppable: ItemSource? = nil
  ) throws -> Value {
    let value: Value
    do {
      value = try ItemDecoder(items: items, position: items.start, depth: 0).decode(type)
    } catch {
      throw items.isExhausted ? CodingStack.Exhausted() : error
    }
    guard !items.isExhausted else { throw CodingStack.Exhausted() }
    if items.unreadCount > 0 { try self.requireAllFields(of: items, in: value, droppable) }
    return value
  }

  @inline(never)
  private func requireAllFields<Value>(
    of items: ItemSource, in value: Value, _ droppable: ItemSource?
  ) throws {
    // A type that is only `Decodable` is a view of some fields.
    guard let value = value as? any Encodable else { return }
    guard items.discardedEnd == 0 else { throw CodingFault("unread fields need the whole item") }
    try items.requireAllFields(
      in: value, except: self.machine?.retiredFields ?? [], orEqualIn: droppable,
      comparingValues: self.isReadingBack)
  }

  /// Reads a value that ``PayloadWriter/encode(_:)`` wrote as one line of text, which shows at most
  /// `byteLimit` of its bytes.
  package mutating func describeValue(byteLimit: Int) throws(DecodingError) -> String {
    try self.item().text(byteLimit: byteLimit)
  }

  /// Takes the next value's item away.
  mutating func item() throws(DecodingError) -> ItemSource {
    let version = try self.read(UInt8.self)
    guard version == ItemLayout.version else {
      throw DecodingError.unreadable(
        "layout \(version) of values is unknown, this version of the library reads "
          + "\(ItemLayout.version)")
    }
    let items = try ItemSource(self.batch, self.range, tracksReads: self.rejectsUnknownFields)
    self.range = items.end..<self.range.upperBound
    return items
  }

  /// Takes the next bytes away, and returns their range in the batch.
  @usableFromInline
  package mutating func take(_ count: Int) throws(DecodingError) -> Range<Int> {
    guard 0 <= count, count <= self.range.count else {
      throw .unreadable("\(count) bytes are expected, \(self.range.count) are left")
    }
    let index = self.range.prefix(count)
    self.range = self.range.dropFirst(count)
    return index
  }
}

extension DecodingError {
  /// The bytes are not what was written, or only a part of it.
  static func unreadable(_ text: String, path: [any CodingKey] = []) -> Self {
    .dataCorrupted(Context(codingPath: path, debugDescription: text))
  }
}
