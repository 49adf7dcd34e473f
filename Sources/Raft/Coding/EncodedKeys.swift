import RaftConcurrency
import Synchronization

/// What one call of `encode(to:)` has written, without the values.
///
/// If it has a key for each stored property, nothing can be lost, whatever the values are. That
/// *coverage* is worked out once for each combination of a type and its keys. Only a value with less
/// coverage is compared with its decoded copy, by a ``FieldComparison``.
struct EncodedKeys {
  /// How far the keys show that a value survives.
  enum Coverage {
    case complete
    /// The stored properties with these labels have no key of their name.
    ///
    /// Keys that are named after no property may still hold their values.
    case omitting(Set<String>, hasOtherKeys: Bool)
    /// The value has a form of its own, which says nothing about its properties.
    case opaque
  }

  /// A case of an enum of keys.
  private struct Key {
    let type: Any.Type
    let tag: Int

    /// `nil` for a key that has more than a tag, such as a struct.
    @inline(__always)
    init?<Cases: CodingKey>(_ key: Cases) {
      guard MemoryLayout<Cases>.size <= 1 else { return nil }
      self.init(type: Cases.self, tag: withUnsafeBytes(of: key) { Int($0.first ?? 0) })
    }

    init(type: Any.Type, tag: Int) { (self.type, self.tag) = (type, tag) }

    /// The name of the case, which is that of its property even if the key is renamed.
    var name: String? { TypeLayout(self.type).cases.dropFirst(self.tag).first?.name }
  }

  /// The signatures that were last found complete, each at the index that its upper bits give.
  private final class RecentSignatures: @unchecked Sendable {
    private static let indexBits = 12
    private let words = UnsafeMutablePointer<Atomic<UInt64>>.allocate(capacity: 1 << indexBits)

    init() {
      for index in 0..<(1 << Self.indexBits) { (self.words + index).initialize(to: Atomic(0)) }
    }

    func contains(_ signature: UInt64) -> Bool {
      self.words[Int(signature >> (64 - Self.indexBits))].load(ordering: .relaxed) == signature
    }

    func insert(_ signature: UInt64) {
      self.words[Int(signature >> (64 - Self.indexBits))].store(signature, ordering: .relaxed)
    }
  }

  private static let complete = RecentSignatures()
  private static let coverages = Guarded<[UInt64: Coverage]>([:])
  /// Limits the memory for a type that writes each of many keys only sometimes.
  private static let coveragesMax = 1 << 16

  /// The slot of the value.
  let slot: Int
  /// The keys of values: a bit for each tag of the first type, and those that do not fit there.
  private var keyType: Any.Type?
  private var tags: UInt64 = 0
  private var others: [Key] = []
  /// The key of the first nested container, which for an enum names the case.
  private var caseKey: Key?
  /// The type of the value that was encoded in the place of this one.
  var substitute: Any.Type?

  init(slot: Int) { self.slot = slot }

  /// Notes the key of a value, also of a `nil` that is left out.
  @inline(__always)
  mutating func note(_ key: some CodingKey) {
    guard let key = Key(key) else { return }
    guard key.tag < 64, self.keyType == nil || self.keyType == key.type else {
      return self.others.append(key)
    }
    self.keyType = key.type
    self.tags |= 1 &<< UInt64(key.tag)
  }

  /// Notes the key of a nested container.
  mutating func note(container key: some CodingKey) { self.caseKey = self.caseKey ?? Key(key) }

  /// The coverage of the value that has written these keys, and this kind of item.
  @inline(__always)
  func coverage<Value>(of value: Value, _ content: ItemWriter.Slot.Content) -> Coverage {
    var signature: UInt64 = 0
    func add(_ number: UInt64) {
      signature = (signature ^ signature >> 32 ^ number) &* 0x9E37_79B9_7F4A_7C15
    }
    func add(_ type: Any.Type?) {
      add(UInt64(type.map { UInt(bitPattern: ObjectIdentifier($0)) } ?? 0))
    }
    add(Value.self)
    add(type(of: value))
    add(self.keyType)
    add(self.tags)
    add(self.caseKey?.type)
    add(UInt64(self.caseKey?.tag ?? 0) << 1 | (content == .scalar || content == .array ? 1 : 0))
    add(self.substitute)
    for key in self.others {
      add(key.type)
      add(UInt64(key.tag))
    }
    if Self.complete.contains(signature) { return .complete }
    return self.coverage(of: value, content, signature: signature)
  }

  @inline(never)
  private func coverage<Value>(
    of value: Value, _ content: ItemWriter.Slot.Content, signature: UInt64
  ) -> Coverage {
    let known = Self.coverages.withLock { $0[signature] }
    let coverage = known ?? self.examine(value, content)
    if known == nil {
      Self.coverages.withLock { if $0.count < Self.coveragesMax { $0[signature] = coverage } }
    }
    if case .complete = coverage { Self.complete.insert(signature) }
    return coverage
  }

  /// Works out a coverage, which must hold for all values with the same signature.
  private func examine<Value>(_ value: Value, _ content: ItemWriter.Slot.Content) -> Coverage {
    let layout = TypeLayout(type(of: value))
    // What their types contain is examined by itself.
    guard layout.origin == .application else { return .complete }
    let mirror = Mirror(reflecting: value)
    let (fields, names) = (StoredField.all(in: mirror), self.names)
    let omitted = fields.filter { !names.contains($0.label) && !names.contains($0.name) }
    let labels = Set(omitted.map(\.label))
    let omitting = Coverage.omitting(
      labels, hasOtherKeys: !names.isSubset(of: fields.flatMap { [$0.label, $0.name] }))
    if case let cases = layout.cases, !cases.isEmpty {
      if cases.allSatisfy({ $0.type == nil }) { return .complete }
      // Only a key that names the case tells it from the others.
      guard let name = self.caseKey?.name, let named = cases.first(where: { $0.name == name }),
        mirror.children.first?.label == (named.type == nil ? nil : name)
      else { return .opaque }
      return labels.isEmpty ? .complete : omitting
    }
    // A subclass may be decoded as its superclass.
    if type(of: value) != Value.self { return names.isEmpty ? .opaque : omitting }
    if labels.isEmpty { return .complete }
    guard names.isEmpty else { return omitting }
    guard fields.count == 1 else { return .opaque }
    // A wrapper is encoded as its only property.
    let wrapped = type(of: fields[0].value)
    let isPlain = TypeLayout(wrapped).origin == .system && (content == .scalar || content == .array)
    return wrapped == self.substitute || isPlain && self.substitute == nil ? .complete : .opaque
  }

  /// The names of the cases that are keys of values.
  private var names: Set<String> {
    let cases = self.keyType.map { TypeLayout($0).cases } ?? []
    let tags = cases.indices.filter { $0 < 64 && self.tags >> UInt64($0) & 1 == 1 }
    return Set(tags.map { cases[$0].name } + self.others.compactMap(\.name))
  }
}

/// The types of one item whose keys do not show that they survive.
struct FieldDoubts {
  /// The labels of the properties without a key, by their types.
  private(set) var omitted: [ObjectIdentifier: Set<String>] = [:]
  /// Those of these types that may encode such a property under another name.
  private(set) var renaming: Set<ObjectIdentifier> = []
  private(set) var opaque: Set<ObjectIdentifier> = []
  /// The types of the doubtful values, and of all values around them.
  private(set) var enclosing: Set<ObjectIdentifier> = []
  /// The number of doubtful values.
  private(set) var count = 0

  /// Notes a value that is doubtful, or contains one that is.
  @inline(never)
  mutating func note(_ type: Any.Type, _ coverage: EncodedKeys.Coverage) {
    self.enclosing.insert(ObjectIdentifier(type))
    switch coverage {
    case .complete: return
    case .omitting(let labels, let hasOtherKeys):
      self.omitted[ObjectIdentifier(type), default: []].formUnion(labels)
      if hasOtherKeys { self.renaming.insert(ObjectIdentifier(type)) }
    case .opaque: self.opaque.insert(ObjectIdentifier(type))
    }
    self.count += 1
  }
}
