#if SQLite
import Raft
import RaftJSON

/// Decodes one row, either into properties by the names of its columns, or as a single value.
///
/// A property that is itself a structure or a collection is read from JSON in its column. Integers
/// are converted only if they fit exactly.
struct RowDecoder: Decoder, SingleValueDecodingContainer {
  // The struct has at most three words, so that it fits into an `any Decoder` without an
  // allocation.
  let table: RowTable
  /// Where the row is among the table's values.
  let range: Range<Int>

  var codingPath: [any CodingKey] { self.table.codingPath }
  var userInfo: [CodingUserInfoKey: Any] { [:] }

  init(_ table: RowTable, range: Range<Int>) {
    self.table = table
    self.range = range
  }

  init(columns: [String], values: [SQLValue], codingPath: [any CodingKey] = []) {
    self.init(
      RowTable(columns: columns, values: values, codingPath: codingPath), range: values.indices)
  }

  /// Decodes the whole row; all rows of a table must be decoded as one type.
  func decodeRow<Row: Decodable>(_ type: Row.Type) throws -> Row {
    guard self.range.count > 1 else { return try self.decode(type) }
    if self.table.hasProperties { return try Row(from: self) }
    // Only a type with properties can be decoded from several columns, so later rows skip the slow
    // checks of the type.
    let row: Row = try self.decode(type)
    self.table.hasProperties = true
    return row
  }

  func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
    guard !self.codingPath.isEmpty else { return KeyedDecodingContainer(RowContainer(self)) }
    return try self.json(for: [String: Any].self).container(keyedBy: type)
  }

  func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
    if case .blob(let bytes) = try self.value { return Bytes(row: self, bytes: bytes) }
    return try self.json(for: [Any].self).unkeyedContainer()
  }

  func singleValueContainer() -> any SingleValueDecodingContainer { self }

  func decodeNil() -> Bool { self.onlyValue?.kind == .null }

  func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
    let found: Any?
    if type == SQLValue.self {
      found = try self.value
    } else if type == String.self {
      if case .text(let text) = try self.value { found = text } else { found = nil }
    } else if type == [UInt8].self {
      if case .blob(let bytes) = try self.value { found = bytes } else { found = nil }
    } else if type == Double.self {
      found = try self.number(Double.self)
    } else if type == Float.self {
      found = try self.number(Float.self)
    } else if type == Bool.self {
      found = try self.value.nearestReal.map { $0 != 0 }
    } else if let integer = type as? any FixedWidthInteger.Type {
      switch try self.value {
      case .integer(let number): found = integer.init(exactly: number)
      case .real(let number) where abs(number) >= 0x1p53 && !SQLValue.isLenient:
        throw self.mismatch(type, "a real number of this size may be a rounded integer")
      case .real(let number): found = integer.init(exactly: number)
      case .null, .text, .blob: found = nil
      }
    } else if type == Timestamp.self, !SQLValue.isLenient, self.range.count == 1,
      let text = try self.value.text
    {
      found = DateText.timestamp(of: text)
    } else if let known = type as? any FoundationValue.Type {
      return try self.decode(type, known)
    } else {
      return try self.decodeParts(type)
    }
    guard let found, let value = found as? Value else { throw self.mismatch(type) }
    return value
  }

  /// Decodes a Foundation type, such as a date, from its usual representation in SQL.
  private func decode<Value: Decodable>(_ type: Value.Type, _ known: any FoundationValue.Type)
    throws -> Value
  {
    let stored = try self.value
    var value = known.init(stored: stored) as? Value
    if let number = stored.nearestReal {
      // A program's own `SQLBindable` conformance may store numbers differently, such as seconds
      // since 2001, or cents. The decoded value must therefore bind to the stored number again.
      func bound(_ value: Value?) -> Double? {
        value.flatMap { ($0 as? any SQLBindable)?.sqlValue.nearestReal }
      }
      if let exact = try self.number(Double.self), let own = known.init(ownNumber: exact) as? Value,
        bound(own) == number || SQLValue.isLenient
      {
        return own
      }
      if let other = bound(value), other != number { value = nil }
    }
    guard let value else { throw self.mismatch(type, known.expectation) }
    return value
  }

  /// Decodes a type through its own initializer, from the columns or from JSON.
  ///
  /// A single column with a JSON object is ambiguous. It is first tried as a property of the type,
  /// and is decoded as JSON if the type does not read it.
  private func decodeParts<Value: Decodable>(_ type: Value.Type) throws -> Value {
    guard self.codingPath.isEmpty, !self.table.isOnTrial,
      self.onlyValue?.text?.utf8.first(where: { $0 > UInt8(ascii: " ") }) == UInt8(ascii: "{")
    else { return try Value(from: self) }
    let trial = RowDecoder(columns: self.table.names, values: [try self.value])
    trial.table.isOnTrial = true
    let result = Result { try Value(from: trial) }
    if trial.table.isRead {
      if let error = trial.table.postponedError { throw error }
      return try result.get()
    }
    if SQLValue.isLenient, case .success(let value) = result { return value }
    return try self.json(for: type).decode(type)
  }

  /// The value of the row's only column; `nil` if it has several.
  private var onlyValue: SQLValue? {
    self.range.count == 1 ? self.table.values[self.range.lowerBound] : nil
  }

  private var value: SQLValue {
    get throws {
      guard let value = self.onlyValue else {
        throw self.error("one column is expected, not \(self.range.count)")
      }
      self.table.isRead = true
      return value
    }
  }

  /// Converts the value to a floating-point number; `nil` if that would lose too much.
  ///
  /// An integer must be represented exactly. A real number may be rounded, but not to infinity or
  /// 0.
  private func number<Number: BinaryFloatingPoint>(_: Number.Type) throws -> Number? {
    guard let real = try self.value.nearestReal, case let number = Number(real) else { return nil }
    var isClose = number.isFinite == real.isFinite && number.isZero == real.isZero
    if case .integer(let whole) = try self.value { isClose = Int64(exactly: number) == whole }
    return isClose || SQLValue.isLenient ? number : nil
  }

  private func json(for type: Any.Type) throws -> JSONValueDecoder {
    guard let text = try self.value.text else { throw self.mismatch(type) }
    do throws(JSONError) {
      return JSONValueDecoder(json: try JSON(parsing: text), codingPath: self.codingPath)
    } catch {
      throw self.mismatch(type, "it takes JSON; \(error)")
    }
  }

  private func mismatch(_ type: Any.Type, _ hint: String? = nil) -> DecodingError {
    let found = self.table.values[self.range].first.map { "\($0)".prefix(60) } ?? ""
    return .mismatch(
      type, "the column '\(self.table.names.first ?? "")' has \(found)", hint, at: self.codingPath
    )
  }

  private func error(_ reason: String) -> DecodingError {
    .dataCorrupted(.init(codingPath: self.codingPath, debugDescription: reason))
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

extension SQLValue {
  /// The nearest real number; `nil` if the value is not a number.
  fileprivate var nearestReal: Double? {
    switch self {
    case .integer(let number): Double(number)
    case .real(let number): number
    case .null, .text, .blob: nil
    }
  }
}
#endif
