/// Adds the parts of a `Codable` value to its hash, in any order.
struct HashingEncoder: Encoder {
  let hasher: StateHasher
  let frame: HashFrame
  /// A hash of the keys from the value to this position in it; `nil` if this part is left out.
  let path: UInt64?
  /// The same from the whole state on; see ``HashFrame/route``.
  let route: UInt64

  var codingPath: [any CodingKey] { [] }
  var userInfo: [CodingUserInfoKey: Any] { [:] }

  func container<Key: CodingKey>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
    // The case of an enumeration may be nothing but an empty container.
    self.add(1)
    if self.path != nil {
      self.hasher.note(KeyedType(value: self.frame.valueType, keys: type), at: self.route)
    }
    return KeyedEncodingContainer(HashingMap(base: self))
  }

  func unkeyedContainer() -> any UnkeyedEncodingContainer {
    self.add(2)
    return HashingList(
      base: Self(
        hasher: self.hasher, frame: self.frame, path: self.path.map { $0 &+ 1 }, route: self.route))
  }

  func singleValueContainer() -> any SingleValueEncodingContainer { self }

  fileprivate func add(_ hash: UInt64) {
    guard hash != 0, let path else { return }
    // A wrapper of a single value is stored as that value, so a build can introduce one.
    self.frame.sum &+= path == 0 ? hash : StateHasher.mix(path, hash)
  }

  /// The hash of a part at this position; 0 if it is `nil` or left out.
  fileprivate func hash(_ value: some Encodable, named name: String? = nil) throws -> UInt64 {
    self.path == nil
      ? 0 : try self.hasher.hash(value, in: self.frame, named: name, route: self.route)
  }

  fileprivate func element(_ name: String) -> Self {
    guard let path, let key = self.hasher.key(named: name, at: self.route) else {
      return Self(hasher: self.hasher, frame: self.frame, path: nil, route: self.route)
    }
    return Self(
      hasher: self.hasher, frame: self.frame, path: StateHasher.mix(path, key.hash),
      route: key.route)
  }
}

extension HashingEncoder: SingleValueEncodingContainer {
  func encodeNil() {}
  func encode(_ value: Bool) { self.add(value ? 3 : 4) }
  func encode(_ value: String) { self.add(self.hasher.hash(text: value)) }
  // Processors differ in the bits of the NaN that they compute.
  func encode(_ value: Double) { self.encode((value.isNaN ? .nan : value).bitPattern) }
  func encode(_ value: Float) { self.encode(Double(value)) }
  func encode(_ value: Int) { self.add(StateHasher.hash(integer: value)) }
  func encode(_ value: Int8) { self.add(StateHasher.hash(integer: value)) }
  func encode(_ value: Int16) { self.add(StateHasher.hash(integer: value)) }
  func encode(_ value: Int32) { self.add(StateHasher.hash(integer: value)) }
  func encode(_ value: Int64) { self.add(StateHasher.hash(integer: value)) }
  func encode(_ value: Int128) { self.add(StateHasher.hash(integer: value)) }
  func encode(_ value: UInt) { self.add(StateHasher.hash(integer: value)) }
  func encode(_ value: UInt8) { self.add(StateHasher.hash(integer: value)) }
  func encode(_ value: UInt16) { self.add(StateHasher.hash(integer: value)) }
  func encode(_ value: UInt32) { self.add(StateHasher.hash(integer: value)) }
  func encode(_ value: UInt64) { self.add(StateHasher.hash(integer: value)) }
  func encode(_ value: UInt128) { self.add(StateHasher.hash(integer: value)) }
  func encode(_ value: some Encodable) throws {
    self.add(try self.hash(value))
  }
}

private struct HashingMap<Key: CodingKey>: KeyedEncodingContainerProtocol {
  let base: HashingEncoder

  var codingPath: [any CodingKey] { [] }

  private func scalar(_ key: Key) -> HashingEncoder {
    self.base.hasher.countValue()
    return self.base.element(key.stringValue)
  }

  func encodeNil(forKey key: Key) {}
  func encode(_ value: Bool, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: String, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: Double, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: Float, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: Int, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: Int8, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: Int16, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: Int32, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: Int64, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: Int128, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: UInt, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: UInt8, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: UInt16, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: UInt32, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: UInt64, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: UInt128, forKey key: Key) { self.scalar(key).encode(value) }
  func encode(_ value: some Encodable, forKey key: Key) throws {
    let name = key.stringValue
    let element: HashingEncoder = self.base.element(name)
    element.add(try element.hash(value, named: name))
  }
  func nestedContainer<Nested: CodingKey>(
    keyedBy type: Nested.Type, forKey key: Key
  ) -> KeyedEncodingContainer<Nested> {
    self.base.element(key.stringValue).container(keyedBy: type)
  }
  func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
    self.base.element(key.stringValue).unkeyedContainer()
  }
  func superEncoder() -> any Encoder { self.base.element("super") }
  func superEncoder(forKey key: Key) -> any Encoder { self.base.element(key.stringValue) }
}

/// A sequence that a value writes itself; all elements have the same path.
private struct HashingList: UnkeyedEncodingContainer {
  let base: HashingEncoder
  private(set) var count = 0

  var codingPath: [any CodingKey] { [] }

  private mutating func next() -> HashingEncoder {
    self.count += 1
    return self.base
  }

  mutating func encodeNil() { self.next().add(5) }
  mutating func encode(_ value: Int128) { self.next().encode(value) }
  mutating func encode(_ value: UInt128) { self.next().encode(value) }
  mutating func encode(_ value: some Encodable) throws {
    let hash = try self.base.hash(value)
    self.next().add(hash == 0 ? 5 : hash)
  }
  mutating func nestedContainer<Nested: CodingKey>(
    keyedBy type: Nested.Type
  ) -> KeyedEncodingContainer<Nested> {
    self.next().container(keyedBy: type)
  }
  mutating func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer {
    self.next().unkeyedContainer()
  }
  mutating func superEncoder() -> any Encoder { self.next() }
}
