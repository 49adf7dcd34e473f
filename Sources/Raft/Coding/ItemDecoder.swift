/// Reads a `Codable` value from the item at one position.
struct ItemDecoder: Decoder {
  let items: ItemSource
  let position: Int
  /// The number of containers around the value.
  let depth: Int

  var codingPath: [any CodingKey] { self.items.path(toValueAt: self.depth) }
  var userInfo: [CodingUserInfoKey: Any] { [:] }

  func container<Key: CodingKey>(
    keyedBy type: Key.Type
  ) throws -> KeyedDecodingContainer<Key> {
    guard self.items.first(at: self.position) == ItemLayout.map else {
      throw self.mismatch([String: Any].self)
    }
    try self.items.checkStack()
    return KeyedDecodingContainer(MapDecoder(self))
  }

  func unkeyedContainer() throws -> any UnkeyedDecodingContainer {
    try self.items.checkStack()
    // A wrapper can call `Data.init(from:)` itself.
    if let data = self.items.data(at: self.position) {
      var array: [UInt8] = []
      array.appendArray(of: data)
      return ArrayDecoder(Self(items: try ItemSource(array, array.indices), position: 0, depth: 0))
    }
    guard self.items.first(at: self.position) == ItemLayout.array else {
      throw self.mismatch([Any].self)
    }
    return ArrayDecoder(self)
  }

  func singleValueContainer() -> any SingleValueDecodingContainer { self }

  fileprivate var nilLevel: Int? { ItemLayout.nilLevel(self.items.first(at: self.position)) }
  fileprivate var isNull: Bool { self.nilLevel != nil }

  private func mismatch(_ type: Any.Type) -> DecodingError {
    let context = DecodingError.Context(
      codingPath: self.codingPath, debugDescription: "a value of another type was written")
    return self.isNull ? .valueNotFound(type, context) : .typeMismatch(type, context)
  }

  private func integer<Number: FixedWidthInteger>() throws -> Number {
    guard let head = self.items.head(at: self.position) else { throw self.mismatch(Number.self) }
    let number: Number? =
      switch head.major {
      case ItemLayout.natural: Number(exactly: head.number)
      case ItemLayout.negative: Int64(exactly: head.number).flatMap { Number(exactly: -1 - $0) }
      case _ where self.items.first(at: self.position) == ItemLayout.wideNatural:
        Number(exactly: self.items.wideBits(at: self.position))
      case _ where self.items.first(at: self.position) == ItemLayout.wideNegative:
        Int128(exactly: self.items.wideBits(at: self.position)).flatMap { Number(exactly: ~$0) }
      default: throw self.mismatch(Number.self)
      }
    guard let number else {
      throw DecodingError.unreadable(
        "the number that was written does not fit into \(Number.self)", path: self.codingPath)
    }
    return number
  }
}

extension Decoder {
  /// The key and the value of a map with one element, which cost less this way than through a
  /// container; `nil` for other values, and for decoders that are not the library's.
  package var onlyElement: (key: String, value: any SingleValueDecodingContainer)? {
    guard Self.self == ItemDecoder.self else { return nil }
    let map = unsafeBitCast(self, to: ItemDecoder.self)
    let (items, first) = (map.items, map.position + 1)
    guard items.first(at: map.position) == ItemLayout.map, let name = items.textRange(at: first),
      items.first(at: items.end(ofItemAt: name.upperBound)) == ItemLayout.end,
      let key = items.text(in: name)
    else { return nil }
    items.enter(keyAt: first, ofMapAt: map.depth)
    items.noteRead(at: name.upperBound)
    return (key, ItemDecoder(items: items, position: name.upperBound, depth: map.depth + 1))
  }
}

extension ItemDecoder: SingleValueDecodingContainer {
  func decodeNil() -> Bool { self.isNull }

  func decode(_ type: Bool.Type) throws -> Bool {
    switch self.items.first(at: self.position) {
    case ItemLayout.yes: return true
    case ItemLayout.no: return false
    default: throw self.mismatch(type)
    }
  }

  func decode(_ type: String.Type) throws -> String {
    guard let range = self.items.textRange(at: self.position) else { throw self.mismatch(type) }
    guard let text = self.items.text(in: range) else {
      throw DecodingError.unreadable("a text is not UTF-8", path: self.codingPath)
    }
    return text
  }

  func decode(_ type: Double.Type) throws -> Double {
    switch self.items.first(at: self.position) {
    case ItemLayout.double: return Double(bitPattern: self.items.bits(at: self.position))
    case ItemLayout.float: return Double(try self.decode(Float.self))
    default: throw self.mismatch(type)
    }
  }

  func decode(_ type: Float.Type) throws -> Float {
    guard self.items.first(at: self.position) == ItemLayout.float else { throw self.mismatch(type) }
    return Float(bitPattern: UInt32(self.items.bits(at: self.position)))
  }

  func decode(_ type: Int.Type) throws -> Int { try self.integer() }
  func decode(_ type: Int8.Type) throws -> Int8 { try self.integer() }
  func decode(_ type: Int16.Type) throws -> Int16 { try self.integer() }
  func decode(_ type: Int32.Type) throws -> Int32 { try self.integer() }
  func decode(_ type: Int64.Type) throws -> Int64 { try self.integer() }
  func decode(_ type: UInt.Type) throws -> UInt { try self.integer() }
  func decode(_ type: UInt8.Type) throws -> UInt8 { try self.integer() }
  func decode(_ type: UInt16.Type) throws -> UInt16 { try self.integer() }
  func decode(_ type: UInt32.Type) throws -> UInt32 { try self.integer() }
  func decode(_ type: UInt64.Type) throws -> UInt64 { try self.integer() }
  func decode(_ type: Int128.Type) throws -> Int128 { try self.integer() }
  func decode(_ type: UInt128.Type) throws -> UInt128 { try self.integer() }

  func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
    if type == String.self { return unsafeBitCast(try self.decode(String.self), to: type) }
    if type == Int.self { return unsafeBitCast(try self.decode(Int.self), to: type) }
    if type == UInt64.self { return unsafeBitCast(try self.decode(UInt64.self), to: type) }
    if type == Double.self { return unsafeBitCast(try self.decode(Double.self), to: type) }
    if type == [UInt8].self { return unsafeBitCast(try self.bytes(), to: type) }
    if type == SpecialTypes.data || self.nilLevel ?? 0 > 0 { return try self.special(type) }
    try self.items.checkStack()
    if self.mayBeStreamed, let collection = type as? any StreamedCollection.Type {
      return try collection.decode(type, from: self)
    }
    if let fields = self.items.newFields { return try fields.decode(type, from: self) }
    return try Value(from: self)
  }

  private func bytes() throws -> [UInt8] {
    guard
      let bytes = self.items.content(of: ItemLayout.byteString, at: self.position)
        ?? self.items.readByteArray(at: self.position)
    else { throw self.mismatch([UInt8].self) }
    return Array(bytes)
  }

  /// Decodes `Data`, or a `nil` inside `.some`.
  @inline(never)
  private func special<Value: Decodable>(_ type: Value.Type) throws -> Value {
    if type == SpecialTypes.data, let data = self.data(type) { return data }
    if let level = self.nilLevel, level > 0, let optional = type as? any NestableOptional.Type {
      return optional.makeNil(level: level, as: type)
    }
    try self.items.checkStack()
    return try Value(from: self)
  }

  private func data<Value>(_ type: Value.Type) -> Value? {
    guard let collection = type as? any RangeReplaceableCollection<UInt8>.Type,
      let bytes = self.items.data(at: self.position) ?? self.items.readByteArray(at: self.position)
    else { return nil }
    func make<Bytes: RangeReplaceableCollection<UInt8>>(_ type: Bytes.Type) -> Value? {
      bytes.withUnsafeBufferPointer { Bytes($0) } as? Value
    }
    return make(collection)
  }
}

/// The elements of a map.
private final class MapDecoder<Key: CodingKey>: KeyedDecodingContainerProtocol {
  private let items: ItemSource
  private let depth: Int
  /// The position of the first key.
  private let first: Int
  /// The key that was found last: properties are usually read in the order in which they were
  /// written.
  @exclusivity(unchecked) private var last: Int

  init(_ decoder: ItemDecoder) {
    self.items = decoder.items
    self.depth = decoder.depth
    self.first = decoder.position + 1
    self.last = self.first
  }

  var codingPath: [any CodingKey] { self.items.path(toValueAt: self.depth) }

  var allKeys: [Key] {
    var keys: [Key] = []
    var position = self.first
    while let name = self.items.textRange(at: position) {
      let text =
        self.items.text(in: name) ?? String(decoding: self.items.bytes[name], as: UTF8.self)
      if let key = Key(stringValue: text) { keys.append(key) }
      position = self.items.end(ofItemAt: name.upperBound)
    }
    return keys
  }

  /// Finds a value, looking from the key that was found last to the end, and then from the
  /// beginning.
  @inline(__always)
  private func find(_ key: some CodingKey) -> ItemDecoder? {
    var name = key.stringValue
    let found = name.withUTF8 {
      self.items.find($0, from: self.last, upTo: .max)
        ?? self.items.find($0, from: self.first, upTo: self.last)
    }
    guard let found else {
      self.items.newFields?.noteAbsent(key, in: self.codingPath)
      return nil
    }
    self.last = found.key
    self.items.enter(keyAt: found.key, ofMapAt: self.depth)
    return ItemDecoder(items: self.items, position: found.value, depth: self.depth + 1)
  }

  private func element(_ key: some CodingKey) throws -> ItemDecoder {
    guard let element = self.find(key) else {
      if let value = try self.items.newFields?.value(for: key, inMapAt: self.first - 1) {
        return value
      }
      throw DecodingError.keyNotFound(
        key,
        DecodingError.Context(
          codingPath: self.codingPath, debugDescription: "no \(key.stringValue) was written"))
    }
    self.items.noteRead(at: element.position)
    return element
  }

  func contains(_ key: Key) -> Bool { self.find(key) != nil }
  func decodeNil(forKey key: Key) throws -> Bool { try self.element(key).isNull }
  // The generic function would do for all of them, with more calls for each value.
  func decode(_ type: Bool.Type, forKey key: Key) throws -> Bool {
    try self.element(key).decode(type)
  }
  func decode(_ type: String.Type, forKey key: Key) throws -> String {
    try self.element(key).decode(type)
  }
  func decode(_ type: Double.Type, forKey key: Key) throws -> Double {
    try self.element(key).decode(type)
  }
  func decode(_ type: Float.Type, forKey key: Key) throws -> Float {
    try self.element(key).decode(type)
  }
  func decode(_ type: Int.Type, forKey key: Key) throws -> Int {
    try self.element(key).decode(type)
  }
  func decode(_ type: Int8.Type, forKey key: Key) throws -> Int8 {
    try self.element(key).decode(type)
  }
  func decode(_ type: Int16.Type, forKey key: Key) throws -> Int16 {
    try self.element(key).decode(type)
  }
  func decode(_ type: Int32.Type, forKey key: Key) throws -> Int32 {
    try self.element(key).decode(type)
  }
  func decode(_ type: Int64.Type, forKey key: Key) throws -> Int64 {
    try self.element(key).decode(type)
  }
  func decode(_ type: UInt.Type, forKey key: Key) throws -> UInt {
    try self.element(key).decode(type)
  }
  func decode(_ type: UInt8.Type, forKey key: Key) throws -> UInt8 {
    try self.element(key).decode(type)
  }
  func decode(_ type: UInt16.Type, forKey key: Key) throws -> UInt16 {
    try self.element(key).decode(type)
  }
  func decode(_ type: UInt32.Type, forKey key: Key) throws -> UInt32 {
    try self.element(key).decode(type)
  }
  func decode(_ type: UInt64.Type, forKey key: Key) throws -> UInt64 {
    try self.element(key).decode(type)
  }
  func decode(_ type: Int128.Type, forKey key: Key) throws -> Int128 {
    try self.element(key).decode(type)
  }
  func decode(_ type: UInt128.Type, forKey key: Key) throws -> UInt128 {
    try self.element(key).decode(type)
  }
  func decodeIfPresent<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value? {
    guard let element = self.find(key) else { return nil }
    self.items.noteRead(at: element.position)
    if let level = element.nilLevel { return Value?.makeNil(level: level) }
    return .some(try element.decode(type))
  }
  func decode<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
    try self.element(key).decode(type)
  }
  func nestedContainer<Nested: CodingKey>(
    keyedBy type: Nested.Type, forKey key: Key
  ) throws -> KeyedDecodingContainer<Nested> {
    try self.element(key).container(keyedBy: type)
  }
  func nestedUnkeyedContainer(forKey key: Key) throws -> any UnkeyedDecodingContainer {
    try self.element(key).unkeyedContainer()
  }
  func superDecoder() throws -> any Decoder { try self.element(ItemKey.name("super")) }
  func superDecoder(forKey key: Key) throws -> any Decoder { try self.element(key) }
}

/// The elements of an array.
private struct ArrayDecoder: UnkeyedDecodingContainer {
  private let items: ItemSource
  private let depth: Int
  private let start: Int
  private var position: Int
  private(set) var currentIndex = 0

  init(_ decoder: ItemDecoder) {
    self.items = decoder.items
    self.depth = decoder.depth
    self.start = decoder.position
    self.position = decoder.position + 1
  }

  var codingPath: [any CodingKey] { self.items.path(toValueAt: self.depth) }
  var count: Int? { self.items.count(ofArrayAt: self.start) }
  var isAtEnd: Bool { self.items.first(at: self.position) == ItemLayout.end }

  private var element: ItemDecoder {
    get throws {
      self.items.enter(index: self.currentIndex, ofArrayAt: self.depth)
      let decoder = ItemDecoder(
        items: self.items, position: self.position, depth: self.depth + 1)
      guard !self.isAtEnd else {
        throw DecodingError.valueNotFound(
          Any.self,
          DecodingError.Context(
            codingPath: decoder.codingPath, debugDescription: "the array has no more elements"))
      }
      return decoder
    }
  }

  private mutating func advance() {
    self.items.noteRead(at: self.position)
    self.position = self.items.end(ofItemAt: self.position)
    self.currentIndex += 1
  }

  mutating func decodeNil() throws -> Bool {
    let isNull = try self.element.isNull
    if isNull { self.advance() }
    return isNull
  }

  mutating func decode(_ type: Int128.Type) throws -> Int128 { try self.next(type) }
  mutating func decode(_ type: UInt128.Type) throws -> UInt128 { try self.next(type) }
  mutating func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
    try self.next(type)
  }

  private mutating func next<Value: Decodable>(_ type: Value.Type) throws -> Value {
    let value = try self.element.decode(type)
    self.advance()
    return value
  }

  mutating func nestedContainer<Nested: CodingKey>(
    keyedBy type: Nested.Type
  ) throws -> KeyedDecodingContainer<Nested> {
    let container = try self.element.container(keyedBy: type)
    self.advance()
    return container
  }

  mutating func nestedUnkeyedContainer() throws -> any UnkeyedDecodingContainer {
    let container = try self.element.unkeyedContainer()
    self.advance()
    return container
  }

  mutating func superDecoder() throws -> any Decoder {
    let decoder = try self.element
    self.advance()
    return decoder
  }
}
