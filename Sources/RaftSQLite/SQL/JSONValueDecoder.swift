#if SQLite
import RaftJSON

/// Decodes a `Codable` value from the JSON in a column.
struct JSONValueDecoder: Decoder, SingleValueDecodingContainer {
  let json: JSON
  var codingPath: [any CodingKey] = []
  var userInfo: [CodingUserInfoKey: Any] { [:] }

  func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
    guard case .object(let object) = self.json else { throw self.mismatch([String: Any].self) }
    let values = Dictionary(object.members.map { ($0.name, $0.value) }) { first, _ in first }
    return KeyedDecodingContainer(Members(values: values, codingPath: self.codingPath))
  }

  func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
    guard case .array(let values) = self.json else { throw self.mismatch([Any].self) }
    return Elements(values: values, codingPath: self.codingPath)
  }

  func singleValueContainer() -> any SingleValueDecodingContainer { self }

  func decodeNil() -> Bool { self.json == .null }

  func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
    var (found, hint): (Any?, String?)
    if type == String.self {
      if case .string(let text) = self.json { found = text }
    } else if type == Bool.self {
      // SQLite's functions write a truth value as 1 or 0.
      if [true, 1].contains(self.json) { found = true }
      if [false, 0].contains(self.json) { found = false }
    } else if type == Double.self {
      found = self.number(Double.self)
    } else if type == Float.self {
      found = self.number(Float.self)
    } else if let integer = type as? any FixedWidthInteger.Type {
      if case .number(let number) = self.json { found = Self.whole(number, as: integer) }
    } else if let known = type as? any FoundationValue.Type {
      if let value = known.init(json: self.json) { found = value }
      hint = known.expectation
    } else {
      return try Value(from: self)
    }
    guard let found, let value = found as? Value else { throw self.mismatch(type, hint) }
    return value
  }

  /// The nearest number, unless that is infinite or wrongly 0.
  private func number<Number: BinaryFloatingPoint & LosslessStringConvertible>(_: Number.Type)
    -> Number?
  {
    guard case .number(let number) = self.json, let value = Number(number.text), value.isFinite,
      value != 0 || DecimalText(number.text)?.digits == ""
    else { return nil }
    return value
  }

  /// The integer, which may also be written as `2.0` or `1e3`.
  private static func whole<Number: FixedWidthInteger>(_ number: JSONNumber, as _: Number.Type)
    -> Any?
  {
    if let plain = Number(number.text) { return plain }
    guard let parts = DecimalText(number.text), parts.exponent >= 0 else { return nil }
    let zeros = String(repeating: "0", count: parts.exponent)
    return Number((parts.isNegative ? "-0" : "0") + parts.digits + zeros).map { $0 }
  }

  private func mismatch(_ type: Any.Type, _ hint: String? = nil) -> DecodingError {
    .mismatch(type, "the JSON has \(self.json.text().prefix(60))", hint, at: self.codingPath)
  }

  private struct Members<Key: CodingKey>: KeyedDecodingContainerProtocol {
    let values: [String: JSON]
    let codingPath: [any CodingKey]
    var allKeys: [Key] { self.values.keys.sorted().compactMap { Key(stringValue: $0) } }

    private func member(_ key: some CodingKey) throws -> JSONValueDecoder {
      guard let json = self.values[key.stringValue] else {
        let reason = "the JSON has no member '\(key.stringValue)'"
        throw DecodingError.keyNotFound(
          key, .init(codingPath: self.codingPath, debugDescription: reason))
      }
      return JSONValueDecoder(json: json, codingPath: self.codingPath + [key])
    }

    func contains(_ key: Key) -> Bool { self.values[key.stringValue] != nil }
    func decodeNil(forKey key: Key) throws -> Bool { try self.member(key).decodeNil() }
    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
      try self.member(key).decode(type)
    }
    func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type, forKey key: Key) throws
      -> KeyedDecodingContainer<Nested>
    {
      try self.member(key).container(keyedBy: type)
    }
    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
      try self.member(key).unkeyedContainer()
    }
    func superDecoder() throws -> any Decoder { try self.member(JSONKey(stringValue: "super")) }
    func superDecoder(forKey key: Key) throws -> any Decoder { try self.member(key) }
  }

  private struct Elements: UnkeyedDecodingContainer {
    let values: [JSON]
    let codingPath: [any CodingKey]
    var currentIndex = 0
    var count: Int? { self.values.count }
    var isAtEnd: Bool { self.currentIndex == self.values.count }

    /// Advances only if the body succeeds, so that a caller can try another type.
    private mutating func next<Value>(_ body: (JSONValueDecoder) throws -> Value) throws -> Value {
      let path = self.codingPath + [JSONKey(intValue: self.currentIndex)]
      guard !self.isAtEnd else {
        throw DecodingError.valueNotFound(
          Value.self, .init(codingPath: path, debugDescription: "the JSON has no more elements"))
      }
      let value = try body(JSONValueDecoder(json: self.values[self.currentIndex], codingPath: path))
      self.currentIndex += 1
      return value
    }

    mutating func decodeNil() throws -> Bool {
      guard self.isAtEnd || self.values[self.currentIndex] == .null else { return false }
      return try self.next { _ in true }
    }
    mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
      try self.next { try $0.decode(type) }
    }
    mutating func nestedContainer<Key: CodingKey>(keyedBy type: Key.Type) throws
      -> KeyedDecodingContainer<Key>
    {
      try self.next { try $0.container(keyedBy: type) }
    }
    mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
      try self.next { try $0.unkeyedContainer() }
    }
    mutating func superDecoder() throws -> any Decoder { try self.next { $0 } }
  }
}

/// A name or position within JSON.
struct JSONKey: CodingKey {
  let stringValue: String
  var intValue: Int? { Int(self.stringValue) }

  init(stringValue: String) { self.stringValue = stringValue }
  init(intValue: Int) { self.stringValue = "\(intValue)" }
}

extension DecodingError {
  /// What was found is not of the type; the hint says what would be.
  static func mismatch(
    _ type: Any.Type, _ found: String, _ hint: String?, at path: [any CodingKey]
  ) -> Self {
    let reason = "\(found), which is not of type \(type)" + (hint.map { ": \($0)" } ?? "")
    return .typeMismatch(type, .init(codingPath: path, debugDescription: reason))
  }
}
#endif
