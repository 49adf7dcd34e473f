#if SQLite
/// A keyed decoding container that maps the properties of a type to the columns of a row.
///
/// The most common types are taken straight from a column that stores them as they are. Any other value gets a
/// ``RowDecoder`` of its column, which converts it or describes the mismatch.
struct RowContainer<Key: CodingKey>: KeyedDecodingContainerProtocol {
  private let row: RowDecoder

  init(_ row: RowDecoder) { self.row = row }

  var codingPath: [any CodingKey] { [] }
  var allKeys: [Key] { self.row.table.names.compactMap { Key(stringValue: $0) } }

  func contains(_ key: Key) -> Bool { self.row.table.index(of: key.stringValue) != nil }
  func decodeNil(forKey key: Key) throws -> Bool {
    try self.value(at: self.index(of: key)).kind == .null
  }
  func superDecoder() -> any Decoder { self.row }
  func superDecoder(forKey key: Key) throws -> any Decoder { try self.column(key) }

  func decode(_: String.Type, forKey key: Key) throws -> String { try self.decodePlain(key) }
  func decode(_: Int.Type, forKey key: Key) throws -> Int { try self.decodePlain(key) }
  func decode(_: Int64.Type, forKey key: Key) throws -> Int64 { try self.decodePlain(key) }
  func decode(_: Double.Type, forKey key: Key) throws -> Double { try self.decodePlain(key) }
  func decode(_: Bool.Type, forKey key: Key) throws -> Bool { try self.decodePlain(key) }

  func decodeIfPresent(_: String.Type, forKey key: Key) throws -> String? {
    try self.decodePlainIfPresent(key)
  }

  func decodeIfPresent(_: Int.Type, forKey key: Key) throws -> Int? {
    try self.decodePlainIfPresent(key)
  }

  func decodeIfPresent(_: Int64.Type, forKey key: Key) throws -> Int64? {
    try self.decodePlainIfPresent(key)
  }

  func decodeIfPresent(_: Double.Type, forKey key: Key) throws -> Double? {
    try self.decodePlainIfPresent(key)
  }

  func decodeIfPresent(_: Bool.Type, forKey key: Key) throws -> Bool? {
    try self.decodePlainIfPresent(key)
  }

  // The standard library has a default for each of these types, which takes a missing column for `nil`.

  func decodeIfPresent(_ type: Float.Type, forKey key: Key) throws -> Float? {
    try self.decodeOptional(type, key)
  }

  func decodeIfPresent(_ type: Int8.Type, forKey key: Key) throws -> Int8? {
    try self.decodeOptional(type, key)
  }

  func decodeIfPresent(_ type: Int16.Type, forKey key: Key) throws -> Int16? {
    try self.decodeOptional(type, key)
  }

  func decodeIfPresent(_ type: Int32.Type, forKey key: Key) throws -> Int32? {
    try self.decodeOptional(type, key)
  }

  func decodeIfPresent(_ type: Int128.Type, forKey key: Key) throws -> Int128? {
    try self.decodeOptional(type, key)
  }

  func decodeIfPresent(_ type: UInt.Type, forKey key: Key) throws -> UInt? {
    try self.decodeOptional(type, key)
  }

  func decodeIfPresent(_ type: UInt8.Type, forKey key: Key) throws -> UInt8? {
    try self.decodeOptional(type, key)
  }

  func decodeIfPresent(_ type: UInt16.Type, forKey key: Key) throws -> UInt16? {
    try self.decodeOptional(type, key)
  }

  func decodeIfPresent(_ type: UInt32.Type, forKey key: Key) throws -> UInt32? {
    try self.decodeOptional(type, key)
  }

  func decodeIfPresent(_ type: UInt64.Type, forKey key: Key) throws -> UInt64? {
    try self.decodeOptional(type, key)
  }

  func decodeIfPresent(_ type: UInt128.Type, forKey key: Key) throws -> UInt128? {
    try self.decodeOptional(type, key)
  }

  func decodeIfPresent<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value? {
    try self.decodeOptional(type, key)
  }

  func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
    try self.column(key).decode(type)
  }

  func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type, forKey key: Key) throws
    -> KeyedDecodingContainer<Nested>
  {
    try self.column(key).container(keyedBy: type)
  }

  func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
    try self.column(key).unkeyedContainer()
  }

  @inline(__always)
  private func decodePlain<Value: PlainColumn>(_ key: Key) throws -> Value {
    try Value(plain: self.value(at: self.index(of: key))) ?? self.column(key).decode(Value.self)
  }

  @inline(__always)
  private func decodePlainIfPresent<Value: PlainColumn>(_ key: Key) throws -> Value? {
    guard let stored = try self.optionalValue(of: key) else { return nil }
    return try Value(plain: stored) ?? self.column(key).decode(Value.self)
  }

  private func decodeOptional<Value: Decodable>(_ type: Value.Type, _ key: Key) throws -> Value? {
    guard try self.optionalValue(of: key) != nil else { return nil }
    return try self.column(key).decode(type)
  }

  /// The value in the column of an optional property; `nil` for `NULL`.
  @inline(__always)
  private func optionalValue(of key: Key) throws -> SQLValue? {
    guard let index = self.row.table.index(of: key.stringValue) else {
      guard !SQLValue.isLenient else { return nil }
      guard self.row.table.isOnTrial else { throw self.missing(key) }
      // The trial goes on, to find out whether a later property reads the column.
      self.row.table.postponedError = self.missing(key)
      return nil
    }
    self.row.table.isRead = true
    let stored: SQLValue = self.value(at: index)
    return stored.kind == .null ? nil : stored
  }

  /// Finds the column of a property, and notes that it is read.
  @inline(__always)
  private func index(of key: Key) throws -> Int {
    guard let index = self.row.table.index(of: key.stringValue) else { throw self.missing(key) }
    self.row.table.isRead = true
    return index
  }

  private func missing(_ key: Key) -> DecodingError {
    let reason = "there is no column '\(key.stringValue)' among \(self.row.table.names)"
    return .keyNotFound(key, .init(codingPath: [], debugDescription: reason))
  }

  private func column(_ key: Key) throws -> RowDecoder {
    let index: Int = try self.index(of: key)
    return RowDecoder(
      columns: [self.row.table.names[index]], values: [self.value(at: index)], codingPath: [key])
  }

  @inline(__always)
  private func value(at index: Int) -> SQLValue {
    precondition(index < self.row.range.count, "a row has fewer values than columns")
    return self.row.table.values[self.row.range.lowerBound + index]
  }
}

/// A type that a column usually stores without a conversion.
private protocol PlainColumn: Decodable {
  /// Takes the value if it is stored as this type; `nil` if it needs a conversion.
  init?(plain stored: SQLValue)
}

extension String: PlainColumn {
  fileprivate init?(plain stored: SQLValue) {
    guard case .text(let text) = stored else { return nil }
    self = text
  }
}

extension Int: PlainColumn {
  fileprivate init?(plain stored: SQLValue) {
    guard case .integer(let number) = stored else { return nil }
    self.init(exactly: number)
  }
}

extension Int64: PlainColumn {
  fileprivate init?(plain stored: SQLValue) {
    guard case .integer(let number) = stored else { return nil }
    self = number
  }
}

extension Double: PlainColumn {
  fileprivate init?(plain stored: SQLValue) {
    guard case .real(let number) = stored else { return nil }
    self = number
  }
}

extension Bool: PlainColumn {
  fileprivate init?(plain stored: SQLValue) {
    guard case .integer(let number) = stored else { return nil }
    self = number != 0
  }
}
#endif
