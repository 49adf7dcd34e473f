/// Passes the parts of a `Codable` value to an ``ItemWriter``.
struct ItemEncoder: Encoder {
  let items: ItemWriter
  let reference: ItemWriter.SlotReference

  var codingPath: [any CodingKey] { self.items.path(to: self.reference) }
  var userInfo: [CodingUserInfoKey: Any] { [:] }

  func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
    self.items.open(.map, at: self.reference)
    // A wrapper can call a dictionary's `encode(to:)` itself.
    if self.items.isCanonical, type == SpecialTypes.dictionaryKey {
      self.items.sort(self.reference, inGroupsOf: 1)
    }
    return KeyedEncodingContainer(MapEncoder(items: self.items, reference: self.reference))
  }

  func unkeyedContainer() -> any UnkeyedEncodingContainer {
    self.items.open(.array, at: self.reference)
    return ArrayEncoder(items: self.items, reference: self.reference)
  }

  func singleValueContainer() -> any SingleValueEncodingContainer { self }

  private func write(_ body: (inout [UInt8]) -> Void) throws {
    try self.items.write(at: self.reference, body)
  }

  private func integer(_ number: some FixedWidthInteger) throws {
    try self.write { $0.appendItem(number) }
  }

  private func wide(_ number: some FixedWidthInteger) throws {
    try self.write {
      $0.append(number < 0 ? ItemLayout.wideNegative : ItemLayout.wideNatural)
      $0.append(ItemLayout.byteString | 16, bits: number < 0 ? ~number : number)
    }
  }

  private func byteString(_ bytes: some Collection<UInt8>, isData: Bool) throws {
    try self.write {
      if isData { $0.appendHead(ItemLayout.tag, ItemLayout.dataTag) }
      $0.appendHead(ItemLayout.byteString, UInt64(bytes.count))
      $0.append(contentsOf: bytes)
    }
  }

  /// Encodes a deeply nested object, unless it is a part of itself.
  @inline(never)
  private func object(_ value: some Encodable) throws {
    let object = ObjectIdentifier(value as AnyObject)
    if !self.items.objects.insert(object).inserted { self.items.fail("an object contains itself") }
    defer { self.items.objects.remove(object) }
    try self.items.check()
    try value.encode(to: self)
  }
}

extension Encoder {
  /// Writes a map with one element, which costs less this way than through a container; `false`, without
  /// any effect, for encoders that are not the library's.
  package func encode(onlyElement value: some Encodable, named name: String) throws -> Bool {
    guard Self.self == ItemEncoder.self else { return false }
    let map = unsafeBitCast(self, to: ItemEncoder.self)
    map.items.open(.map, at: map.reference)
    try map.items.encode(value, asElement: map.items.element(of: map.reference, named: name))
    return true
  }
}

extension ItemEncoder: SingleValueEncodingContainer {
  func encodeNil() throws { try self.write { $0.append(ItemLayout.null) } }
  func encode(_ value: Bool) throws {
    try self.write { $0.append(value ? ItemLayout.yes : ItemLayout.no) }
  }
  func encode(_ value: String) throws { try self.write { $0.appendItem(value) } }
  func encode(_ value: Double) throws {
    try self.write { $0.append(ItemLayout.double, bits: value.bitPattern) }
  }
  func encode(_ value: Float) throws {
    try self.write { $0.append(ItemLayout.float, bits: value.bitPattern) }
  }
  func encode(_ value: Int) throws { try self.integer(value) }
  func encode(_ value: Int8) throws { try self.integer(value) }
  func encode(_ value: Int16) throws { try self.integer(value) }
  func encode(_ value: Int32) throws { try self.integer(value) }
  func encode(_ value: Int64) throws { try self.integer(value) }
  func encode(_ value: UInt) throws { try self.integer(value) }
  func encode(_ value: UInt8) throws { try self.integer(value) }
  func encode(_ value: UInt16) throws { try self.integer(value) }
  func encode(_ value: UInt32) throws { try self.integer(value) }
  func encode(_ value: UInt64) throws { try self.integer(value) }
  func encode(_ value: Int128) throws { try self.wide(value) }
  func encode(_ value: UInt128) throws { try self.wide(value) }

  func encode<Value: Encodable>(_ value: Value) throws {
    if Value.self == [UInt8].self {
      return try self.byteString(unsafeBitCast(value, to: [UInt8].self), isData: false)
    }
    if Value.self == SpecialTypes.data, let bytes = value as? any Collection<UInt8> {
      return try self.byteString(bytes, isData: true)
    }
    try self.items.check()
    guard self.items.checksFields else { return try self.composite(value) }
    try self.items.checkingFields(of: value, at: self.reference) { try self.composite(value) }
  }

  /// Encodes a value by its own `encode(to:)`, or as a collection that may be deferred.
  @inline(__always)
  private func composite<Value: Encodable>(_ value: Value) throws {
    // A set and a dictionary are one reference, which is cheaper to test than a conformance.
    if self.items.isCanonical, MemoryLayout<Value>.size == MemoryLayout<Int>.size,
      let type = Value.self as? any UnorderedCollection.Type
    {
      self.items.sort(self.reference, inGroupsOf: type.itemsPerMember)
    }
    if self.items.depth(at: self.reference) > ItemLayout.depthMax, Value.self is AnyObject.Type {
      return try self.object(value)
    }
    if let parts = self.items.parts, !(parts.isBatch && self.reference.slot == 0),
      let collection = parts.collectionType(Value.self), self.items.canDefer(at: self.reference)
    {
      return try collection.encode(value, to: self, deferringTo: parts)
    }
    try value.encode(to: self)
    self.items.noteNilLevel(of: value, at: self.reference)
  }
}

/// The elements of a map.
private struct MapEncoder<Key: CodingKey>: KeyedEncodingContainerProtocol {
  let items: ItemWriter
  let reference: ItemWriter.SlotReference

  var codingPath: [any CodingKey] { self.items.path(to: self.reference) }

  @inline(__always)
  private func element(_ key: Key) -> ItemEncoder {
    self.note(key)
    return self.element(named: key)
  }

  @inline(__always)
  private func note(_ key: Key) { if self.items.checksFields { self.items.keys.note(key) } }

  private func nested(_ key: Key) -> ItemEncoder {
    if self.items.checksFields { self.items.keys.note(container: key) }
    return self.element(named: key, continues: true)
  }

  @inline(__always)
  private func element(named key: some CodingKey, continues: Bool = false) -> ItemEncoder {
    let reference = self.items.element(
      of: self.reference, named: key.stringValue, continues: continues)
    return ItemEncoder(items: self.items, reference: reference)
  }

  func encodeNil(forKey key: Key) throws { try self.element(key).encodeNil() }
  // The generic function would do for all of them, with more calls for each value.
  func encode(_ value: Bool, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: String, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: Double, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: Float, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: Int, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: Int8, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: Int16, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: Int32, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: Int64, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: UInt, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: UInt8, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: UInt16, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: UInt32, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: UInt64, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: Int128, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: UInt128, forKey key: Key) throws { try self.element(key).encode(value) }
  func encode(_ value: some Encodable, forKey key: Key) throws {
    try self.items.encode(value, asElement: self.element(key).reference)
  }
  // The defaults of these would hide the key of a `nil`.
  func encodeIfPresent(_ value: Bool?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: String?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: Double?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: Float?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: Int?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: Int8?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: Int16?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: Int32?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: Int64?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: Int128?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: UInt?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: UInt8?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: UInt16?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: UInt32?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: UInt64?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent(_ value: UInt128?, forKey key: Key) throws {
    if let value { try self.encode(value, forKey: key) } else { self.note(key) }
  }
  func encodeIfPresent<Value: Encodable>(_ value: Value?, forKey key: Key) throws {
    guard let present = value else { return self.note(key) }
    let reference = self.element(key).reference
    try self.items.encode(present, asElement: reference)
    self.items.noteNilLevel(of: value, at: reference)
  }
  func nestedContainer<Nested: CodingKey>(
    keyedBy type: Nested.Type, forKey key: Key
  ) -> KeyedEncodingContainer<Nested> {
    self.nested(key).container(keyedBy: type)
  }
  func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
    self.nested(key).unkeyedContainer()
  }
  func superEncoder() -> any Encoder { self.element(named: ItemKey.name("super")) }
  func superEncoder(forKey key: Key) -> any Encoder { self.element(named: key) }
}

/// The elements of an array.
private struct ArrayEncoder: UnkeyedEncodingContainer {
  let items: ItemWriter
  let reference: ItemWriter.SlotReference

  var codingPath: [any CodingKey] { self.items.path(to: self.reference) }
  var count: Int { self.items.count(at: self.reference) }

  private func element() -> ItemEncoder {
    ItemEncoder(items: self.items, reference: self.items.element(of: self.reference))
  }

  func encodeNil() throws { try self.element().encodeNil() }
  func encode(_ value: Int128) throws { try self.element().encode(value) }
  func encode(_ value: UInt128) throws { try self.element().encode(value) }
  func encode(_ value: some Encodable) throws {
    try self.items.encode(value, asElement: self.element().reference)
  }
  func nestedContainer<Nested: CodingKey>(
    keyedBy type: Nested.Type
  ) -> KeyedEncodingContainer<Nested> {
    self.element().container(keyedBy: type)
  }
  func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer {
    self.element().unkeyedContainer()
  }
  func superEncoder() -> any Encoder { self.element() }
}
