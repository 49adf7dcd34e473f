#if SQLite
/// Decodes a row by the names of its columns, or its only column as a value.
struct RowDecoder: Decoder, SingleValueDecodingContainer {
  let columns: [String]
  let values: [SQLValue]
  var codingPath: [any CodingKey] = []
  var userInfo: [CodingUserInfoKey: Any] { [:] }

  func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
    guard self.codingPath.isEmpty else { throw self.mismatch([String: Any].self) }
    return KeyedDecodingContainer(Columns(row: self))
  }

  func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
    guard case .blob(let bytes) = try self.value else { throw self.mismatch([UInt8].self) }
    return Bytes(row: self, bytes: bytes)
  }

  func singleValueContainer() -> any SingleValueDecodingContainer { self }

  func decodeNil() -> Bool { self.values == [.null] }

  func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
    let found: Any?
    if type == SQLValue.self {
      found = try self.value
    } else if type == String.self {
      if case .text(let text) = try self.value { found = text } else { found = nil }
    } else if type == [UInt8].self {
      if case .blob(let bytes) = try self.value { found = bytes } else { found = nil }
    } else if type == Double.self || type == Float.self {
      found = try self.real.map { type == Float.self ? Float($0) as Any : $0 }
    } else if type == Bool.self {
      found = try self.real.map { $0 != 0 }
    } else if let integer = type as? any FixedWidthInteger.Type {
      switch try self.value {
      case .integer(let number): found = integer.init(exactly: number)
      case .real(let number): found = integer.init(exactly: number)
      case .null, .text, .blob: found = nil
      }
    } else {
      return try Value(from: self)
    }
    guard let found, let value = found as? Value else { throw self.mismatch(type) }
    return value
  }

  private var value: SQLValue {
    get throws {
      guard self.values.count == 1 else {
        throw self.error("one column is expected, not \(self.values.count)")
      }
      return self.values[0]
    }
  }

  private var real: Double? {
    get throws {
      switch try self.value {
      case .integer(let number): Double(number)
      case .real(let number): number
      case .null, .text, .blob: nil
      }
    }
  }

  private func mismatch(_ type: Any.Type) -> DecodingError {
    let found = self.values.first.map { "\($0)".prefix(60) } ?? ""
    let reason = "the column '\(self.columns.first ?? "")' has \(found), which is no \(type)"
    return .typeMismatch(type, .init(codingPath: self.codingPath, debugDescription: reason))
  }

  private func error(_ reason: String) -> DecodingError {
    .dataCorrupted(.init(codingPath: self.codingPath, debugDescription: reason))
  }

  private struct Columns<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let row: RowDecoder
    var codingPath: [any CodingKey] { [] }
    var allKeys: [Key] { self.row.columns.compactMap { Key(stringValue: $0) } }

    /// Finds a column; if none has exactly the name, `userID` also matches `user_id`.
    private func index(of key: Key) -> Int? {
      func plain(_ name: String) -> String { name.lowercased().filter { $0 != "_" } }
      return self.row.columns.firstIndex(of: key.stringValue)
        ?? self.row.columns.firstIndex { plain($0) == plain(key.stringValue) }
    }

    private func column(_ key: Key) throws -> RowDecoder {
      guard let index = self.index(of: key) else {
        let reason = "there is no column '\(key.stringValue)' among \(self.row.columns)"
        throw DecodingError.keyNotFound(key, .init(codingPath: [], debugDescription: reason))
      }
      return RowDecoder(
        columns: [self.row.columns[index]], values: [self.row.values[index]], codingPath: [key])
    }

    func contains(_ key: Key) -> Bool { self.index(of: key) != nil }
    func decodeNil(forKey key: Key) throws -> Bool { try self.column(key).decodeNil() }
    func superDecoder() -> any Decoder { self.row }
    func superDecoder(forKey key: Key) throws -> any Decoder { try self.column(key) }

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
  }

  /// The bytes of a blob, as Foundation's `Data` reads them.
  private struct Bytes: UnkeyedDecodingContainer {
    let row: RowDecoder
    let bytes: [UInt8]
    var currentIndex = 0
    var codingPath: [any CodingKey] { self.row.codingPath }
    var count: Int? { self.bytes.count }
    var isAtEnd: Bool { self.currentIndex == self.bytes.count }

    func decodeNil() -> Bool { false }
    func superDecoder() throws -> any Decoder { throw self.row.mismatch([Any].self) }

    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
      guard !self.isAtEnd, let byte = self.bytes[self.currentIndex] as? Value else {
        throw self.row.mismatch([Value].self)
      }
      self.currentIndex += 1
      return byte
    }

    func nestedContainer<Key: CodingKey>(keyedBy type: Key.Type) throws
      -> KeyedDecodingContainer<Key>
    {
      throw self.row.mismatch([Any].self)
    }

    func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
      throw self.row.mismatch([Any].self)
    }
  }
}
#endif
