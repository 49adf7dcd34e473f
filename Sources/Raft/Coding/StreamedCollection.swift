import RaftCollections

/// A collection whose `Codable` form is known, so that it can be coded a few elements at a time.
///
/// Only snapshots use this. What these functions reject is left to the collection's own coding.
protocol StreamedCollection: Collection, Codable {
  /// Whether the collection is a map, not an array.
  static var isMap: Bool { get }
  /// Whether each element is known to be read back as it was written.
  static var isPlain: Bool { get }

  /// Creates a collection for about this many items of an array or map, keys included.
  init(itemCount: Int)
  /// Adds elements from this index on to an open container; `true` if that has become full.
  func encode(from index: inout Index, to encoder: ItemEncoder, until isFull: () -> Bool) throws
    -> Bool
  mutating func decodeElement(from cursor: inout ElementCursor) throws
  /// Whether this decoded batch has its first element as it was before encoding.
  func hasKept(first element: Element) -> Bool
}

/// Compares by `==`, or else by the first stored properties and elements.
private func isSame(_ old: Any, _ new: Any?, depth: Int = 8) -> Bool {
  guard let new else { return false }
  func isEqual<Value: Equatable>(_ old: Value) -> Bool { old == new as? Value }
  if let old = old as? any Equatable { return isEqual(old) }
  let (before, after) = (Mirror(reflecting: old), Mirror(reflecting: new))
  let isArray = before.displayStyle == .collection
  // Equal maps can differ in their order and layout.
  if depth == 0 || !isArray && old is any Collection { return true }
  guard before.children.count == after.children.count else { return false }
  return zip(before.children, after.children).prefix(isArray ? 1 : .max)
    .allSatisfy { isSame($0.value, $1.value, depth: depth - 1) }
}

extension StreamedCollection {
  /// Encodes a collection, which the caller knows as `Same`, or defers it if it is long.
  static func encode<Same>(_ value: Same, to encoder: ItemEncoder, deferringTo parts: DeferredParts)
    throws
  {
    let collection = unsafeBitCast(value, to: Self.self)
    let mark = parts.mark(in: encoder.items)
    var index = collection.startIndex
    guard try collection.encodeBatch(from: &index, to: encoder, parts) else { return }
    try parts.add(collection, of: encoder, since: mark)
  }

  /// Encodes the next elements as a container; `true` if it is full, so that more may follow.
  func encodeBatch(from index: inout Index, to encoder: ItemEncoder, _ parts: DeferredParts) throws
    -> Bool
  {
    let mark = parts.mark(in: encoder.items)
    encoder.items.open(Self.isMap ? .map : .array, at: encoder.reference)
    return try self.encode(from: &index, to: encoder) { parts.isFull(encoder.items, since: mark) }
  }

  /// Decodes a collection, which the caller knows as `Same`.
  ///
  /// A placeholder yields the collection that was encoded. So the `init(from:)` around it sees all
  /// elements, and they take no memory.
  static func decode<Same>(_ type: Same.Type, from decoder: ItemDecoder) throws -> Same {
    let items = decoder.items
    if let parts = items.parts, let number = parts.number(at: decoder.position, in: items) {
      let collection = parts.all[number].collection
      // A cast alone would convert the elements.
      guard Swift.type(of: collection) == Self.self, let same = collection as? Self else {
        throw items.exhaust()
      }
      parts.all[number].isRead = true
      return unsafeBitCast(same, to: type)
    }
    var cursor = ElementCursor(decoder, isMap: Self.isMap)
    guard items.first(at: decoder.position) == (cursor.isMap ? ItemLayout.map : ItemLayout.array)
    else { return unsafeBitCast(try Self(from: decoder), to: type) }
    var collection = Self(itemCount: items.count(ofArrayAt: decoder.position))
    var discarded = decoder.position
    while items.first(at: cursor.position) != ItemLayout.end {
      try collection.decodeElement(from: &cursor)
      guard let step = items.discardStep, cursor.position - discarded > step else { continue }
      items.discard(decoder.position..<cursor.position, after: discarded)
      discarded = cursor.position
    }
    return unsafeBitCast(collection, to: type)
  }

  fileprivate static func isPlain(_ type: Any.Type) -> Bool {
    type == String.self || type == Int.self || type == UInt64.self || type == Double.self
      || type == [UInt8].self
  }
}

extension ItemDecoder {
  /// Whether this is a placeholder or a long container of a streamed snapshot.
  var mayBeStreamed: Bool {
    guard self.items.parts != nil || self.items.discardStep != nil else { return false }
    let first = self.items.first(at: self.position)
    return ItemLayout.isContainer(first)
      ? self.items.isLong(at: self.position)
      : self.items.parts?.number(at: self.position, in: self.items) != nil
  }
}

/// Reads the elements of a container in their order.
struct ElementCursor {
  let isMap: Bool
  private(set) var position: Int
  private let items: ItemSource
  private let depth: Int
  private var index = 0

  fileprivate init(_ container: ItemDecoder, isMap: Bool) {
    (self.items, self.depth) = (container.items, container.depth)
    (self.position, self.isMap) = (container.position + 1, isMap)
  }

  /// Decodes the next element of an array, or the value behind a key.
  fileprivate mutating func value<Value: Decodable>() throws -> Value {
    guard self.items.first(at: self.position) != ItemLayout.end else { throw self.reject() }
    if !self.isMap { self.items.enter(index: self.index, ofArrayAt: self.depth) }
    self.items.noteRead(at: self.position)
    let decoder = ItemDecoder(items: self.items, position: self.position, depth: self.depth + 1)
    self.position = self.items.end(ofItemAt: self.position)
    self.index += 1
    return try decoder.decode(Value.self)
  }

  fileprivate mutating func key<Key: Decodable>() throws -> Key {
    guard self.isMap else { return try self.value() }
    guard let range = self.items.textRange(at: self.position), let name = self.items.text(in: range)
    else { throw self.reject() }
    self.items.enter(keyAt: self.position, ofMapAt: self.depth)
    self.position = range.upperBound
    if Key.self == String.self { return unsafeBitCast(name, to: Key.self) }
    if Key.self == Int.self, let number = Int(name) { return unsafeBitCast(number, to: Key.self) }
    return try self.key(named: name)
  }

  @inline(never)
  private func key<Key>(named name: String) throws -> Key {
    guard let key: Key = MapName(stringValue: name).key() else { throw self.reject() }
    return key
  }

  /// Ends the decoding at what a collection's own `init(from:)` has to judge.
  fileprivate func reject() -> any Error { self.items.exhaust() }
}

/// The name of a dictionary's key in a map.
private struct MapName: CodingKey {
  let stringValue: String
  var intValue: Int? { Int(self.stringValue) }

  init(stringValue: String) { self.stringValue = stringValue }
  init(intValue: Int) { self.stringValue = String(intValue) }

  func key<Key>() -> Key? {
    (Key.self as? any CodingKeyRepresentable.Type)?.init(codingKey: self) as? Key
  }
}

extension ItemEncoder {
  fileprivate func append(_ value: some Encodable, named name: String? = nil) throws {
    try self.items.encode(value, asElement: self.items.element(of: self.reference, named: name))
  }

  fileprivate func append<Key: Encodable & Equatable>(
    _ key: Key, _ value: some Encodable, isMap: Bool
  )
    throws
  {
    guard isMap else {
      try self.append(key)
      return try self.append(value)
    }
    let name =
      if Key.self == String.self {
        unsafeBitCast(key, to: String.self)
      } else if Key.self == Int.self {
        String(unsafeBitCast(key, to: Int.self))
      } else {
        self.name(of: key)
      }
    try self.append(value, named: name)
  }

  /// Names a key; different keys need different names, or two batches could have the same one.
  @inline(never)
  private func name<Key: Equatable>(of key: Key) -> String {
    let name = (key as? any CodingKeyRepresentable)?.codingKey.stringValue ?? ""
    if MapName(stringValue: name).key() != key { self.items.fail("a key is read back as another") }
    return name
  }
}

extension StreamedCollection where Element: Codable {
  static var isMap: Bool { false }
  static var isPlain: Bool { Self.isPlain(Element.self) }

  func encode(from index: inout Index, to encoder: ItemEncoder, until isFull: () -> Bool) throws
    -> Bool
  {
    let end = self.endIndex
    while index != end {
      try encoder.append(self[index])
      self.formIndex(after: &index)
      if isFull() { return true }
    }
    return false
  }
}

extension Array: StreamedCollection where Element: Codable {
  init(itemCount: Int) {
    self.init()
    self.reserveCapacity(itemCount)
  }

  mutating func decodeElement(from cursor: inout ElementCursor) throws {
    self.append(try cursor.value())
  }

  func hasKept(first element: Element) -> Bool { isSame(element, self.first.map { $0 as Any }) }
}

extension Set: StreamedCollection where Element: Codable {
  init(itemCount: Int) { self.init(minimumCapacity: itemCount) }

  mutating func decodeElement(from cursor: inout ElementCursor) throws {
    self.insert(try cursor.value() as Element)
  }

  func hasKept(first element: Element) -> Bool { self.contains(element) }
}

extension StreamedCollection where Self: KeyedCollection, Key: Codable, Value: Codable {
  static var isMap: Bool { Key.self is any CodingKeyRepresentable.Type }
  static var isPlain: Bool { Self.isPlain(Key.self) && Self.isPlain(Value.self) }

  func encode(from index: inout Index, to encoder: ItemEncoder, until isFull: () -> Bool) throws
    -> Bool
  {
    let isMap = Self.isMap
    return try self.visit(from: &index) { key, value in
      try encoder.append(key, value, isMap: isMap)
      return !isFull()
    }
  }

  mutating func decodeElement(from cursor: inout ElementCursor) throws {
    let key: Key = try cursor.key()
    guard self.updateValue(try cursor.value(), forKey: key) == nil else { throw cursor.reject() }
  }
}

extension KeyedCollection {
  func hasKept(first element: (key: Key, value: Value)) -> Bool {
    isSame(element.value, self[element.key].map { $0 as Any })
  }
}

extension Dictionary: StreamedCollection where Key: Codable, Value: Codable {
  init(itemCount: Int) { self.init(minimumCapacity: itemCount / 2) }
}

extension SortedMap: StreamedCollection where Key: Codable, Value: Codable {
  init(itemCount: Int) { self.init() }
}
