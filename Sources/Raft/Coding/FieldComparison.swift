/// Compares a value with its decoded copy, where its keys have left a doubt.
///
/// A doubtful property is compared *strictly*, with all that it contains. Elsewhere the comparison
/// only descends towards doubtful values. It accepts what it cannot see, such as the content of a
/// `Mutex`.
struct FieldComparison {
  /// A difference between a value and its copy.
  struct Loss: Error, CustomStringConvertible {
    /// What differs, once that is known.
    fileprivate var subject: String?
    /// Whether its type has written something that may stand for it.
    fileprivate var mayBeEncoded = false

    var description: String {
      let problem =
        self.mayBeEncoded
        ? "comes back with another value, so the original would be lost: encode it exactly"
        : "would be lost: encode it"
      return "\(self.subject ?? "a value") \(problem), compute exactly the same value in "
        + "init(from:), or list it in PartlyEncoded.transientFields"
    }
  }

  /// How closely a value is compared.
  enum Rigor: Comparable {
    /// Only the doubtful values inside it count.
    case searching
    /// All that it contains counts, unless its `==` finds the copy equal.
    case strict
    /// As it has no key, an application's `==` is not trusted, which may compare only identifiers.
    case distrustful
  }

  /// About how many elements of each collection a sample has.
  ///
  /// None is taken if a property is known to have no key: then a single element may be the one with
  /// a value to lose.
  private static let sampleCount = 16

  private let doubts: FieldDoubts
  private let takesSamples: Bool
  /// The results of ``leadsToDoubt(_:)``.
  private var leads: [ObjectIdentifier: Bool] = [:]
  /// The objects that were entered; they may refer to each other.
  private var objects: [ObjectIdentifier: AnyObject] = [:]
  private var depth = 0

  /// - Parameter isOfSnapshot: Whether samples are enough. They depend on the order of hashes, so
  ///   they must not decide about anything on which replicas have to agree.
  init(_ doubts: FieldDoubts, isOfSnapshot: Bool) {
    self.doubts = doubts
    self.takesSamples = isOfSnapshot && doubts.omitted.isEmpty
  }

  /// Throws if the copy has lost a field of the value.
  mutating func compare(_ value: Any, with copy: Any, rigor: Rigor = .searching) throws(Loss) {
    let type = type(of: value)
    let (id, isEnclosing) = (ObjectIdentifier(type), self.isEnclosing(type))
    guard self.depth < ItemLayout.depthMax, !CodingStack.isLow else { return }
    self.depth += 1
    defer { self.depth -= 1 }
    // Optionals and tuples may be encoded without a call of their own.
    let isTransparent = TypeLayout(type).isOptionalOrTuple
    guard rigor != .searching || isTransparent || self.leadsToDoubt(type) else { return }
    var rigor = self.doubts.opaque.contains(id) ? max(rigor, .strict) : rigor
    var isWhole: Bool { rigor != .searching }
    guard type == Swift.type(of: copy) else {
      guard isWhole || self.doubts.omitted[id] != nil else { return }
      throw Self.loss(of: value, decodedAs: copy)
    }
    if Self.hasSameBits(value, copy) { return }
    if isWhole, !isTransparent, rigor == .strict || Self.hasExactEquality(type),
      Self.isEqual(value, copy)
    {
      // An `==` may ignore a property, as one that compares identifiers does.
      guard !self.doubts.omitted.isEmpty, self.leadsToDoubt(type) else { return }
      rigor = .searching
    }
    let mirror = Mirror(reflecting: value)
    let isKnown = !isTransparent && TypeLayout(type).origin != .application
    let isContainer =
      [.collection, .set, .dictionary].contains(mirror.displayStyle) || value is any KeyedCollection
    if isKnown, !isContainer, !isEnclosing {
      if isWhole, mirror.displayStyle != .class, Self.differs(value, copy) { throw Loss() }
    } else if !isTransparent, isContainer || isWhole && self.doubts.omitted[id] == nil,
      let elements = value as? any Collection, let copies = copy as? any Collection
    {
      try self.compare(
        elements: elements, with: copies, isOrdered: mirror.displayStyle == .collection,
        rigor: rigor)
    } else {
      if mirror.displayStyle == .class, type is AnyObject.Type {
        let object = value as AnyObject
        guard self.objects.updateValue(object, forKey: ObjectIdentifier(object)) == nil else {
          return
        }
      }
      if isWhole, mirror.displayStyle == .enum, mirror.children.isEmpty,
        TypeLayout.caseName(of: value) != TypeLayout.caseName(of: copy)
      {
        throw self.loss(ofCaseOf: type)
      }
      try self.compare(fieldsOf: mirror, with: Mirror(reflecting: copy), rigor: rigor)
    }
  }

  private func isEnclosing(_ type: Any.Type) -> Bool {
    self.doubts.enclosing.contains(ObjectIdentifier(type))
  }

  private func isDoubtful(_ type: Any.Type) -> Bool {
    let id = ObjectIdentifier(type)
    return self.doubts.omitted[id] != nil || self.doubts.opaque.contains(id)
  }

  /// Whether a value of this type can contain a doubtful one.
  ///
  /// The encoder does not see a wrapper or a collection whose `encode(to:)` is called directly, or
  /// whose elements are written in another form.
  private mutating func leadsToDoubt(_ type: Any.Type) -> Bool {
    if self.isEnclosing(type) { return true }
    if let known = self.leads[ObjectIdentifier(type)] { return known }
    let contents = TypeLayout(type).contents
    let leads =
      !contents.types.isDisjoint(with: self.doubts.enclosing)
      || contents.isOpen && (type is any Encodable.Type || type is any Collection.Type)
    self.leads[ObjectIdentifier(type)] = leads
    return leads
  }

  private mutating func compare(fieldsOf value: Mirror, with copy: Mirror, rigor: Rigor)
    throws(Loss)
  {
    let (type, id) = (value.subjectType, ObjectIdentifier(value.subjectType))
    let (fields, copies) = (StoredField.all(in: value), StoredField.all(in: copy))
    guard fields.count == copies.count, value.children.first?.label == copy.children.first?.label
    else {
      if rigor != .searching { throw self.loss(ofCaseOf: type) }
      return
    }
    for (field, copy) in zip(fields, copies) {
      let hasNoKey = self.doubts.omitted[id]?.contains(field.label) == true
      do {
        try self.compare(field.value, with: copy.value, rigor: hasNoKey ? .distrustful : rigor)
      } catch {
        guard error.subject == nil, self.isDoubtful(type) else { throw error }
        throw Loss(
          subject: "the field \"\(field.name)\" of \(type)",
          mayBeEncoded: !hasNoKey || self.doubts.renaming.contains(id))
      }
    }
  }

  /// Throws if the copies have lost a field of the elements.
  mutating func compare(
    elements: some Collection, with copies: some Collection, isOrdered: Bool,
    rigor: Rigor = .searching
  ) throws(Loss) {
    let (count, isStrict) = (elements.count, rigor != .searching)
    if isStrict, count != copies.count { throw Loss() }
    let step = self.takesSamples ? max(1, count / Self.sampleCount) : 1
    let map = copies as? any KeyedCollection
    let hasExactKeys = map.map { !self.isEnclosing($0.keyType) } ?? false
    // What has no key was not decoded, so its members have kept their hashes.
    let set = rigor == .distrustful ? copies as? any MemberFinding : nil
    var following = copies.makeIterator()
    var byEncoding: [[UInt8]?: Any]?
    for (index, element) in elements.enumerated() {
      let next = isOrdered ? following.next() : nil
      guard index.isMultiple(of: step) || index == count - 1 else { continue }
      var copy = next.map { $0 as Any } ?? (hasExactKeys ? map?.element(withKeyOf: element) : nil)
      if copy == nil { copy = set?.member(equalTo: element) }
      // An element that has lost a field may no longer be found by its hash.
      if copy == nil, !isOrdered, let bytes = Self.identity(of: element, isPair: map != nil) {
        if byEncoding == nil {
          let pairs = copies.lazy.map { (Self.identity(of: $0, isPair: map != nil), $0 as Any) }
          byEncoding = Dictionary(pairs) { first, _ in first }
        }
        copy = byEncoding?[bytes]
        if copy == nil, isStrict { throw Loss() }
      }
      if let copy { try self.compare(element, with: copy, rigor: rigor) }
    }
  }

  private func loss(ofCaseOf type: Any.Type) -> Loss {
    self.isDoubtful(type) ? Loss(subject: "the case of \(type)", mayBeEncoded: true) : Loss()
  }

  /// The loss of a value that was decoded as another type, such as its superclass.
  private static func loss(of value: Any, decodedAs copy: Any) -> Loss {
    let kept = Set(StoredField.all(in: Mirror(reflecting: copy)).map(\.label))
    let lost = StoredField.all(in: Mirror(reflecting: value)).first { !kept.contains($0.label) }
    let field = lost.map { "the field \"\($0.name)\" of " } ?? "the type "
    return Loss(subject: "\(field)\(type(of: value)), which is decoded as \(type(of: copy)),")
  }

  private static func hasSameBits<Value>(_ value: Value, _ copy: Any) -> Bool {
    guard let copy = copy as? Value else { return false }
    return withUnsafeBytes(of: value) { bits in withUnsafeBytes(of: copy, bits.elementsEqual) }
  }

  /// Whether the `==` of this type calls none that an application has written.
  private static func hasExactEquality(_ type: Any.Type) -> Bool {
    let layout = TypeLayout(type)
    guard type is any Collection.Type else { return layout.origin != .application }
    return !layout.contents.hasApplicationTypes
  }

  private static func isEqual(_ value: Any, _ copy: Any) -> Bool {
    func isEqual<Value: Equatable>(_ value: Value) -> Bool { value == copy as? Value }
    return (value as? any Equatable).map { isEqual($0) } ?? false
  }

  /// Whether two values of the system or the library differ, although `==` alone may say so of a NaN.
  ///
  /// A handle is no data that could be lost, and neither is what can be neither encoded nor
  /// compared, such as a lock.
  private static func differs(_ value: Any, _ copy: Any) -> Bool {
    if value is any Encodable {
      return Self.canonicalBytes(of: value) != Self.canonicalBytes(of: copy)
    }
    return TypeLayout(type(of: value)).origin == .system && !(value is any Handle)
      && Self.isEqual(value, value) && !Self.isEqual(value, copy)
  }

  /// The bytes by which an element of an unordered collection is recognized.
  private static func identity(of element: Any, isPair: Bool) -> [UInt8]? {
    guard isPair else { return Self.canonicalBytes(of: element) }
    return Mirror(reflecting: element).children.first.flatMap { Self.canonicalBytes(of: $0.value) }
  }

  private static func canonicalBytes(of value: Any) -> [UInt8]? {
    guard let value = value as? any Encodable else { return nil }
    var bytes: [UInt8] = []
    return (try? ItemWriter.append(value, to: &bytes, isCanonical: true)) == nil ? nil : bytes
  }
}

/// A value of the system that only refers to memory or to a running activity.
private protocol Handle {}

extension AsyncStream.Continuation: Handle {}
extension AsyncThrowingStream.Continuation: Handle {}
extension ObjectIdentifier: Handle {}
extension OpaquePointer: Handle {}
extension Task: Handle {}
extension UnsafeMutablePointer: Handle where Pointee: ~Copyable {}
extension UnsafeMutableRawPointer: Handle {}
extension UnsafePointer: Handle where Pointee: ~Copyable {}
extension UnsafeRawPointer: Handle {}

/// A set of any type.
private protocol MemberFinding {
  func member(equalTo other: Any) -> Any?
}

extension Set: MemberFinding {
  fileprivate func member(equalTo other: Any) -> Any? {
    guard let other = other as? Element, let index = self.firstIndex(of: other) else { return nil }
    return self[index]
  }
}

extension KeyedCollection {
  fileprivate var keyType: Any.Type { Key.self }

  /// The element with the key of this one, which is from a collection of the same type.
  fileprivate func element(withKeyOf other: Any) -> Any? {
    guard let key = (other as? (key: Key, value: Value))?.key else { return nil }
    return self[key].map { (key: key, value: $0) }
  }
}
