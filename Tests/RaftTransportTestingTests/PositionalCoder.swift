/// A coder that stores no keys, but only the values in their order, as compact binary formats do.
final class PositionalCoder {
  /// A value was read as another type than it was written, or was never read.
  struct Mismatch: Error {
    let rest: String
  }

  /// What precedes each optional value.
  private enum Presence { case present, absent }

  private var values: ArraySlice<Any> = []

  var codingPath: [any CodingKey] { [] }
  var userInfo: [CodingUserInfoKey: Any] { [:] }

  /// The value after it was written and read.
  static func copy<Value: Codable>(of value: Value) throws -> Value {
    let coder = PositionalCoder()
    try coder.encode(value)
    let copy: Value = try coder.decode(Value.self)
    guard coder.values.isEmpty else { throw Mismatch(rest: "\(coder.values)") }
    return copy
  }

  private static func isStoredWhole(_ type: Any.Type) -> Bool {
    type is any BinaryInteger.Type || type == Bool.self || type == String.self
      || type == [String: String].self
  }

  private func take<Value>(_ type: Value.Type) throws -> Value {
    guard let value = self.values.first as? Value else { throw Mismatch(rest: "\(self.values)") }
    self.values.removeFirst()
    return value
  }
}

extension PositionalCoder: Encoder, SingleValueEncodingContainer {
  func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
    KeyedEncodingContainer(Fields<Key>(coder: self))
  }

  func unkeyedContainer() -> any UnkeyedEncodingContainer { fatalError("lists are coded whole") }
  func singleValueContainer() -> any SingleValueEncodingContainer { self }
  func encodeNil() { self.values.append(Presence.absent) }

  func encode<Value: Encodable>(_ value: Value) throws {
    if Self.isStoredWhole(Value.self) {
      self.values.append(value)
    } else if let list = value as? [any Encodable] {
      self.values.append(list.count)
      for element in list { try self.encode(element) }
    } else {
      try value.encode(to: self)
    }
  }
}

extension PositionalCoder: Decoder, SingleValueDecodingContainer {
  func container<Key: CodingKey>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> {
    KeyedDecodingContainer(Fields<Key>(coder: self))
  }

  func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
    fatalError("lists are coded whole")
  }

  func singleValueContainer() throws -> any SingleValueDecodingContainer { self }
  func decodeNil() -> Bool { self.values.first as? Presence == .absent }

  func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
    if Self.isStoredWhole(type) { return try self.take(type) }
    guard let list = type as? any DecodableList.Type else { return try Value(from: self) }
    let elements: any DecodableList = try list.init(count: self.take(Int.self), from: self)
    guard let value = elements as? Value else { throw Mismatch(rest: "\(self.values)") }
    return value
  }
}

private protocol DecodableList {
  init(count: Int, from coder: PositionalCoder) throws
}

extension Array: DecodableList where Element: Decodable {
  fileprivate init(count: Int, from coder: PositionalCoder) throws {
    self = try (0..<count).map { _ in try coder.decode(Element.self) }
  }
}

extension PositionalCoder {
  /// The fields of a structure, whose keys are ignored.
  private struct Fields<Key: CodingKey>: KeyedEncodingContainerProtocol,
    KeyedDecodingContainerProtocol
  {
    let coder: PositionalCoder

    var codingPath: [any CodingKey] { [] }
    var allKeys: [Key] { [] }

    func contains(_ key: Key) -> Bool { true }

    func encodeNil(forKey key: Key) { self.coder.encodeNil() }
    func encode(_ value: some Encodable, forKey key: Key) throws { try self.coder.encode(value) }

    func encodeIfPresent<Value: Encodable>(_ value: Value?, forKey key: Key) throws {
      guard let value else { return self.coder.encodeNil() }
      self.coder.values.append(Presence.present)
      try self.coder.encode(value)
    }

    func decodeNil(forKey key: Key) throws -> Bool { try self.coder.take(Presence.self) == .absent }

    func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
      try self.coder.decode(type)
    }

    func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type, forKey key: Key)
      -> KeyedEncodingContainer<Nested>
    {
      KeyedEncodingContainer(Fields<Nested>(coder: self.coder))
    }

    func nestedContainer<Nested: CodingKey>(keyedBy type: Nested.Type, forKey key: Key) throws
      -> KeyedDecodingContainer<Nested>
    {
      KeyedDecodingContainer(Fields<Nested>(coder: self.coder))
    }

    func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
      self.coder.unkeyedContainer()
    }

    func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
      try self.coder.unkeyedContainer()
    }

    func superEncoder() -> any Encoder { self.coder }
    func superEncoder(forKey key: Key) -> any Encoder { self.coder }
    func superDecoder() -> any Decoder { self.coder }
    func superDecoder(forKey key: Key) -> any Decoder { self.coder }
  }
}
