import RaftCollections

/// Hashes what a value encodes, without keeping the bytes, in the same way in every process.
///
/// Equal states must never differ, so order counts only where it is known to be part of the state:
/// in bytes, and in arrays that are reached through stored properties. Any other sequence may have
/// been made from a set or dictionary. `nil` counts as absent, at any level of optionals.
final class StateHasher {
  /// Why hashing has ended early.
  enum Interruption: Error { case object, limit, cancellation, stack }

  /// Whether instances of classes may be read; a copy of the state shares them with the original.
  private let readsObjects: Bool
  private let workMax: Int
  /// The number of values so far; 64 bytes of a text or byte string count as one.
  @exclusivity(unchecked) private(set) var work = 0
  /// A hash of the keys so far, without their values.
  @exclusivity(unchecked) private(set) var shape: UInt64 = 0
  @exclusivity(unchecked) private var nextCheck = 1024
  /// Kept, because an `encode(to:)` may catch the error.
  @exclusivity(unchecked) private(set) var interruption: Interruption?

  /// The only keys whose values are hashed; `nil` for all.
  private let limit: Set<UInt32>?
  /// The keys whose values were hashed, as far as they fit into a ``StateCoverage``.
  @exclusivity(unchecked) private var keys: Set<UInt32> = []
  /// The types that have used those keys, by their routes.
  @exclusivity(unchecked) private(set) var keyedTypes: [UInt64: [KeyedType]] = [:]
  /// The routes to the arrays whose order was ignored.
  private var unorderedArrays: Set<UInt64> = []

  init(readsObjects: Bool, workMax: Int = .max, limitedTo limit: Set<UInt32>? = nil) {
    self.limit = limit
    self.readsObjects = readsObjects
    self.workMax = workMax
    self.nextCheck = min(self.nextCheck, workMax)
  }

  /// The hash of a whole state.
  func hash(state: some Encodable) throws -> UInt64 {
    let (work, shape) = (self.work, self.shape)
    return try CodingStack.run(CodingStack.writing) {
      (self.work, self.shape, self.interruption) = (work, shape, nil)
      let result = Result { try self.hash(state, in: nil, named: nil) }
      if self.interruption == .stack { throw CodingStack.Exhausted() }
      if let interruption = self.interruption { throw interruption }
      return try result.get()
    }
  }

  /// The hash of a part of a value; 0 for `nil`.
  ///
  /// Without a ``HashFrame/route``, the part has that of its parent, as the elements of a collection do.
  func hash<Value: Encodable>(
    _ value: Value, in parent: HashFrame?, named name: String?, route: UInt64? = nil
  ) throws
    -> UInt64
  {
    self.countValue()
    if self.work >= self.nextCheck {
      if self.work > self.workMax { throw self.interrupt(.limit) }
      // With a limit, the caller may be any task that does a turn of the core.
      if self.workMax == .max, Task.isCancelled { throw self.interrupt(.cancellation) }
      self.nextCheck = self.work + min(1024, self.workMax)
    }
    if let text = Self.cast(value, to: String.self) { return self.hash(text: text) }
    if let number = Self.cast(value, to: Int.self) { return Self.hash(integer: number) }
    return try self.hash(
      composite: value, in: parent, named: name, route: route ?? parent?.route ?? 0)
  }

  // Not inlined, so that texts and numbers do not pay for the metadata of these types.
  @inline(never)
  private func hash<Value: Encodable>(
    composite value: Value, in parent: HashFrame?, named name: String?, route: UInt64
  ) throws -> UInt64 {
    if let bytes = Self.cast(value, to: [UInt8].self) {
      return bytes.withUnsafeBytes(self.hash(bytes:))
    }
    if Value.self == SpecialTypes.data, let bytes = value as? any Collection<UInt8> {
      guard bytes.count / 64 <= self.workMax else { throw self.interrupt(.limit) }
      return Array(bytes).withUnsafeBytes(self.hash(bytes:))
    }
    if !self.readsObjects, Value.self is AnyObject.Type { throw self.interrupt(.object) }
    if CodingStack.isLow { throw self.interrupt(.stack) }
    let frame = ValueFrame(value, in: parent, named: name)
    frame.route = route
    if let type = Value.self as? any HashedContainer.Type {
      frame.holdsAllParts = true
      return try type.hash(value, in: frame, with: self)
    }
    try value.encode(to: HashingEncoder(hasher: self, frame: frame, path: 0, route: route))
    return frame.sum
  }

  private func interrupt(_ reason: Interruption) -> Interruption {
    self.interruption = self.interruption ?? reason
    return reason
  }

  func countValue() { self.work += 1 }

  /// The hash of a key in the container at this route, and the route to its value; `nil` if that is left out.
  func key(named name: String, at route: UInt64) -> (hash: UInt64, route: UInt64)? {
    let key = self.hash(text: name)
    let route = Self.mix(route, key)
    let short = UInt32(truncatingIfNeeded: route)
    guard self.limit?.contains(short) != false else { return nil }
    self.shape &+= key
    if self.keys.count <= StateCoverage.keyCountMax { self.keys.insert(short) }
    return (key, route)
  }

  /// The route to the keys of a dictionary, whose fields must not pass for those of its values.
  static func route(toKeysAt dictionary: UInt64) -> UInt64 { Self.mix(dictionary, 0) }

  func note(_ type: KeyedType, at route: UInt64) {
    guard self.keys.count <= StateCoverage.keyCountMax,
      self.keyedTypes[route]?.contains(where: { $0.keys == type.keys && $0.value == type.value })
        != true
    else { return }
    self.keyedTypes[route, default: []].append(type)
  }

  /// What has been hashed; `nil` if that has too many keys.
  var coverage: StateCoverage? {
    guard self.keys.count <= StateCoverage.keyCountMax else { return nil }
    return StateCoverage(
      keys: self.keys, unorderedArrays: self.unorderedArrays.reduce(0, &+)
    )
  }

  fileprivate func noteUnorderedArray(in frame: HashFrame) {
    if self.unorderedArrays.count < StateCoverage.keyCountMax {
      self.unorderedArrays.insert(frame.route)
    }
  }

  func hash(text: String) -> UInt64 {
    var text = text
    return text.withUTF8 { self.hash(bytes: UnsafeRawBufferPointer($0)) }
  }

  private func hash(bytes: UnsafeRawBufferPointer) -> UInt64 {
    self.work += bytes.count / 64
    guard self.work <= self.workMax else {
      _ = self.interrupt(.limit)
      return 0
    }
    var (hash, offset) = (UInt64(bytes.count), 0)
    while offset + 8 <= bytes.count {
      hash = Self.mix(
        hash, bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self).littleEndian)
      offset += 8
    }
    return Self.mix(hash, bytes[offset...].reduce(0) { $0 << 8 | UInt64($1) })
  }

  static func hash(integer: some FixedWidthInteger) -> UInt64 {
    Self.mix(UInt64(truncatingIfNeeded: integer >> 64), UInt64(truncatingIfNeeded: integer))
  }

  /// Combines two numbers, in order; the final steps are those of SplitMix64.
  static func mix(_ first: UInt64, _ second: UInt64) -> UInt64 {
    var hash = (first &+ 1) &* 0x9E37_79B9_7F4A_7C15
    hash = (hash ^ hash >> 32) &+ second
    hash = (hash ^ hash >> 30) &* 0xBF58_476D_1CE4_E5B9
    hash = (hash ^ hash >> 27) &* 0x94D0_49BB_1331_11EB
    return hash ^ hash >> 31
  }

  /// The value if it has exactly this type; cheaper than `as?`, which also unwraps optionals.
  static func cast<Value, Same>(_ value: Value, to type: Same.Type) -> Same? {
    Value.self == type ? .some(unsafeBitCast(value, to: type)) : nil
  }
}

extension Encodable {
  /// Whether it encodes more than so many values; the search ends soon after that number.
  package func hasMoreValues(than count: Int) -> Bool {
    let hasher = StateHasher(readsObjects: true, workMax: count)
    _ = try? hasher.hash(state: self)
    return hasher.work > count
  }
}

/// A value that is being hashed.
class HashFrame {
  /// The sum of the hashes of its parts.
  @exclusivity(unchecked) final var sum: UInt64 = 0
  /// A hash of the keys from the whole state to the value, without those of dictionaries.
  @exclusivity(unchecked) final var route: UInt64 = 0
  /// Whether each part that is hashed is known to be stored in the value.
  @exclusivity(unchecked) final var holdsAllParts = false
  private let parent: HashFrame?
  private let name: String?
  private var knownIsStored: Bool?

  fileprivate init(in parent: HashFrame?, named name: String?) {
    self.parent = parent
    self.name = name
    self.knownIsStored = parent == nil ? true : nil
  }

  /// Whether the value is stored in the state, and was not made by an `encode(to:)`.
  final var isStored: Bool {
    var unknown: [HashFrame] = []
    var frame = self
    while frame.knownIsStored == nil, let parent = frame.parent {
      unknown.append(frame)
      frame = parent
    }
    for part in unknown.reversed() {
      part.knownIsStored = frame.knownIsStored == true && frame.holds(part)
      frame = part
    }
    return self.knownIsStored == true
  }

  var valueType: Any.Type { Never.self }

  /// The properties of a structure, or the payload of an enumeration.
  fileprivate var mirror: Mirror? { nil }
  fileprivate func hasType(of value: Any) -> Bool { false }

  private func holds(_ part: HashFrame) -> Bool {
    guard !self.holdsAllParts else { return true }
    guard let mirror = self.mirror else { return false }
    guard mirror.displayStyle != .enum else {
      guard let payload = mirror.children.first?.value else { return false }
      guard !part.hasType(of: payload) else { return true }
      let tuple = Mirror(reflecting: payload)
      return tuple.displayStyle == .tuple && tuple.children.contains { part.hasType(of: $0.value) }
    }
    return mirror.children.contains { label, value in
      // The property of a wrapper begins with an underscore.
      (part.name.map { label == $0 || label == "_" + $0 } ?? true) && part.hasType(of: value)
    }
  }
}

private final class ValueFrame<Value>: HashFrame {
  private let value: Value

  init(_ value: Value, in parent: HashFrame?, named name: String?) {
    self.value = value
    super.init(in: parent, named: name)
  }

  override var valueType: Any.Type { Value.self }

  // Other threads may change the properties of an object that it does not encode.
  override var mirror: Mirror? {
    Value.self is AnyObject.Type ? nil : Mirror(reflecting: self.value)
  }

  override func hasType(of value: Any) -> Bool {
    let type = type(of: value)
    return type == Value.self || type == Value?.self
  }
}

/// A type whose parts are hashed directly instead of through its `encode(to:)`.
private protocol HashedContainer {
  func hash(in frame: HashFrame, with hasher: StateHasher) throws -> UInt64
}

extension HashedContainer {
  /// The same for a caller that knows this type as `Same`.
  static func hash<Same>(_ value: Same, in frame: HashFrame, with hasher: StateHasher) throws
    -> UInt64
  {
    try unsafeBitCast(value, to: Self.self).hash(in: frame, with: hasher)
  }
}

extension Optional: HashedContainer where Wrapped: Encodable {
  fileprivate func hash(in frame: HashFrame, with hasher: StateHasher) throws -> UInt64 {
    try self.map { try hasher.hash($0, in: frame, named: nil) } ?? 0
  }
}

extension Array: HashedContainer where Element: Encodable {
  fileprivate func hash(in frame: HashFrame, with hasher: StateHasher) throws -> UInt64 {
    guard self.count > 1, frame.isStored else {
      if self.count > 1 { hasher.noteUnorderedArray(in: frame) }
      return try hasher.hash(members: self, in: frame)
    }
    return try self.reduce(1) { StateHasher.mix($0, try hasher.hash($1, in: frame, named: nil)) }
  }
}

extension Set: HashedContainer where Element: Encodable {
  fileprivate func hash(in frame: HashFrame, with hasher: StateHasher) throws -> UInt64 {
    try hasher.hash(members: self, in: frame)
  }
}

extension Dictionary: HashedContainer where Key: Encodable, Value: Encodable {
  fileprivate func hash(in frame: HashFrame, with hasher: StateHasher) throws -> UInt64 {
    try hasher.hash(pairs: self, in: frame)
  }
}

// As a dictionary, so that an upgrade can replace one by the other.
extension SortedMap: HashedContainer where Key: Encodable, Value: Encodable {
  fileprivate func hash(in frame: HashFrame, with hasher: StateHasher) throws -> UInt64 {
    try hasher.hash(pairs: self, in: frame)
  }
}

extension StateHasher {
  fileprivate func hash(members: some Sequence<some Encodable>, in frame: HashFrame) throws
    -> UInt64
  {
    try members.reduce(1) { $0 &+ Self.mix(0, try self.hash($1, in: frame, named: nil)) }
  }

  fileprivate func hash<Key: Encodable, Value: Encodable>(
    pairs: some KeyedCollection<Key, Value>, in frame: HashFrame
  ) throws -> UInt64 {
    var sum: UInt64 = 1
    var index = pairs.startIndex
    let keyRoute: UInt64 = Self.route(toKeysAt: frame.route)
    _ = try pairs.visit(from: &index) { key, value in
      sum &+= Self.mix(
        try self.hash(key, in: frame, named: nil, route: keyRoute),
        try self.hash(value, in: frame, named: nil))
      return true
    }
    return sum
  }
}
