/// A response that knows its size.
///
/// ``SessionMachine`` limits the bytes of the responses that it keeps. It measures other responses
/// through `encode(to:)`, which is slower.
public protocol SizedResponse {
  /// About how many bytes the response holds; storage that is shared counts each time.
  var byteCount: Int { get }
}

/// Estimates the memory of a value without producing bytes, and stops at a limit.
final class ByteCounter {
  private struct LimitReached: Error {}

  private let limit: Int
  private var count = 0
  private var depth = 0
  /// Deeper values count as too large, which protects the stack.
  private static var depthMax: Int { 512 }

  private init(limit: Int) {
    self.limit = limit
  }

  /// A function that returns the size of a value, or the limit if that is less.
  static func measure<Value: Encodable & Sendable>(
    _: Value.Type, upTo limit: Int
  ) -> @Sendable (Value) -> Int {
    if Value.self is any SizedResponse.Type {
      return { min(($0 as? any SizedResponse)?.byteCount ?? 0, limit) }
    }
    if _isPOD(Value.self) { return { _ in MemoryLayout<Value>.stride } }
    return { value in
      let counter = ByteCounter(limit: limit)
      try? counter.add(value)
      return min(counter.count, limit)
    }
  }

  fileprivate func add(bytes: Int) throws {
    self.count += bytes
    guard self.count < self.limit else { throw LimitReached() }
  }

  fileprivate func add<Value: Encodable>(_ value: Value) throws {
    try self.add(bytes: self.depth < Self.depthMax ? MemoryLayout<Value>.stride : self.limit)
    if Value.self == String.self, let text = value as? String {
      try self.add(bytes: text.utf8.count)
    } else if Value.self == [UInt8].self, let bytes = value as? [UInt8] {
      try self.add(bytes: bytes.count)
    } else if !_isPOD(Value.self) {
      self.depth += 1
      defer { self.depth -= 1 }
      try value.encode(to: CountingEncoder(counter: self))
    }
  }
}

private struct CountingEncoder: Encoder, UnkeyedEncodingContainer, SingleValueEncodingContainer {
  let counter: ByteCounter
  var codingPath: [any CodingKey] { [] }
  var userInfo: [CodingUserInfoKey: Any] { [:] }
  var count = 0

  func container<Key>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
    KeyedEncodingContainer(CountingMap(counter: self.counter))
  }
  func unkeyedContainer() -> any UnkeyedEncodingContainer { Self(counter: self.counter) }
  func singleValueContainer() -> any SingleValueEncodingContainer { self }

  mutating func encodeNil() throws { try self.encode(false) }
  mutating func encode(_ value: Int128) throws { try self.next().counter.add(value) }
  mutating func encode(_ value: UInt128) throws { try self.next().counter.add(value) }
  mutating func encode(_ value: some Encodable) throws { try self.next().counter.add(value) }

  /// Foundation's `Data` arrives here.
  mutating func encode(contentsOf bytes: some Sequence<UInt8>) throws {
    let count = bytes.withContiguousStorageIfAvailable(\.count) ?? bytes.count { _ in true }
    self.count += count
    try self.counter.add(bytes: count)
  }

  mutating func nestedContainer<Key>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
    self.next().container(keyedBy: type)
  }
  mutating func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { self.next() }
  mutating func superEncoder() -> any Encoder { self.next() }

  private mutating func next() -> Self {
    self.count += 1
    return Self(counter: self.counter)
  }
}

private struct CountingMap<Key: CodingKey>: KeyedEncodingContainerProtocol {
  let counter: ByteCounter
  var codingPath: [any CodingKey] { [] }

  func encodeNil(forKey key: Key) throws { try self.encode(false, forKey: key) }
  func encode(_ value: Int128, forKey key: Key) throws { try self.next(key).counter.add(value) }
  func encode(_ value: UInt128, forKey key: Key) throws { try self.next(key).counter.add(value) }
  func encode(_ value: some Encodable, forKey key: Key) throws {
    try self.next(key).counter.add(value)
  }

  func nestedContainer<Nested>(
    keyedBy type: Nested.Type, forKey key: Key
  ) -> KeyedEncodingContainer<Nested> {
    self.next(key).container(keyedBy: type)
  }
  func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer { self.next(key) }
  func superEncoder() -> any Encoder { CountingEncoder(counter: self.counter) }
  func superEncoder(forKey key: Key) -> any Encoder { self.next(key) }

  private func next(_ key: Key) -> CountingEncoder {
    // The next value reports that the limit is reached.
    try? self.counter.add(bytes: key.stringValue.utf8.count)
    return CountingEncoder(counter: self.counter)
  }
}
