import RaftConcurrency

/// What a type is made of, read from Swift's metadata, whose layout is part of the stable ABI.
///
/// A `Mirror` needs a value, so it shows neither the elements of an empty collection, nor the other
/// cases of an enum, nor the name of a case without values.
package struct TypeLayout {
  /// A stored property of a struct, or a case of an enum.
  struct Field {
    let name: String
    /// `nil` for a case without values.
    let type: Any.Type?
  }

  /// Who declares a type.
  enum Origin { case system, library, application }

  /// The types that a value can contain, at any depth, including its own.
  struct Contents {
    var types: Set<ObjectIdentifier> = []
    var hasApplicationTypes = false
    /// Whether there may be further types, inside an object or an existential.
    var isOpen = false
  }

  private enum Kind: UInt {
    case structure = 0x200
    case enumeration = 0x201
    case optional = 0x202
    case tuple = 0x301
    case function = 0x302
    case metatype = 0x304
  }

  private static let systemModules: Set<Substring> = [
    "Swift", "_Concurrency", "Synchronization", "Observation", "Dispatch", "Foundation",
    "FoundationEssentials", "FoundationInternationalization", "__C", "_StringProcessing",
    "_RegexParser", "RegexBuilder",
  ]
  private static let libraryModules: Set<Substring> = [
    "Raft", "RaftCluster", "RaftCollections", "RaftConcurrency", "RaftCoordination", "RaftEngine",
    "RaftJSON", "RaftService", "RaftSessions", "RaftSQLite",
  ]
  private static let origins = Guarded<[ObjectIdentifier: Origin]>([:])
  private static let holders = Guarded<[ObjectIdentifier: Bool]>([:])
  private static let knownContents = Guarded<[ObjectIdentifier: Contents]>([:])

  private let type: Any.Type

  package init(_ type: Any.Type) { self.type = type }

  private var metadata: UnsafeRawPointer { unsafeBitCast(self.type, to: UnsafeRawPointer.self) }
  /// `nil` for a class, an existential, and whatever else may refer to an object.
  private var kind: Kind? { Kind(rawValue: self.word(0)) }

  private func word<Value>(_ index: Int) -> Value {
    self.metadata.load(fromByteOffset: index * MemoryLayout<Int>.size, as: Value.self)
  }

  var origin: Origin {
    if let origin = Self.origins.withLock({ $0[ObjectIdentifier(self.type)] }) { return origin }
    // A type in an extension of another module's type is named "(extension in Module):…".
    let name = String(reflecting: self.type).trimming(prefix: "(extension in ")
    let module = name.prefix { $0 != "." && $0 != ")" }
    let origin: Origin =
      if Self.systemModules.contains(module) {
        .system
      } else {
        Self.libraryModules.contains(module) ? .library : .application
      }
    Self.origins.withLock { $0[ObjectIdentifier(self.type)] = origin }
    return origin
  }

  var isOptional: Bool { self.kind == .optional }

  var isOptionalOrTuple: Bool { self.kind == .optional || self.kind == .tuple }

  var isEnum: Bool { self.kind == .enumeration }

  /// The cases of an enum, those with values first; empty for other types.
  var cases: [Field] { self.kind == .enumeration ? self.fields ?? [] : [] }

  /// Whether a value of this type can refer to an object that a copy of the value would share.
  ///
  /// The structs of Swift and Foundation, and the library's collections, copy their storage on write.
  /// Lazy properties and ``PartlyEncoded/transientFields`` do not count, since they are not encoded.
  package var mayHoldObjects: Bool {
    if let known = Self.holders.withLock({ $0[ObjectIdentifier(self.type)] }) { return known }
    var visited: Set<ObjectIdentifier> = []
    let result = self.mayHoldObjects(depth: 0, &visited)
    Self.holders.withLock { $0[ObjectIdentifier(self.type)] = result }
    return result
  }

  private func mayHoldObjects(depth: Int, _ visited: inout Set<ObjectIdentifier>) -> Bool {
    guard visited.insert(ObjectIdentifier(self.type)).inserted else { return false }
    // A generic type can contain ever larger instances of itself.
    guard depth < 64, let parts = self.parts else { return true }
    return parts.contains { TypeLayout($0).mayHoldObjects(depth: depth + 1, &visited) }
  }

  /// Whether a value can have parts whose `Codable` code is the application's, and so may fail.
  package var mayHaveApplicationTypes: Bool {
    self.contents.hasApplicationTypes || self.contents.isOpen
  }

  var contents: Contents {
    if let known = Self.knownContents.withLock({ $0[ObjectIdentifier(self.type)] }) { return known }
    var contents = Contents()
    self.add(to: &contents, depth: 0)
    Self.knownContents.withLock { $0[ObjectIdentifier(self.type)] = contents }
    return contents
  }

  private func add(to contents: inout Contents, depth: Int) {
    guard contents.types.insert(ObjectIdentifier(self.type)).inserted else { return }
    if !self.isOptionalOrTuple, self.origin == .application { contents.hasApplicationTypes = true }
    // A generic type can contain ever larger instances of itself, also several of them.
    guard depth < 64, contents.types.count < 4096, var parts = self.parts else {
      contents.isOpen = true
      return
    }
    // The collection of another package may keep its elements in raw memory.
    if let sequence = self.type as? any Sequence.Type { parts.append(Self.element(of: sequence)) }
    for part in parts { TypeLayout(part).add(to: &contents, depth: depth + 1) }
  }

  /// The name of an enum's case, which a `Mirror` has only for a case with values.
  static func caseName(of value: some Any) -> String? {
    enumCaseName(value).map { String(cString: $0) }
  }

  /// The types of what a value encodes; `nil` if it may be an object, or the metadata is missing.
  private var parts: [Any.Type]? {
    switch self.kind {
    case nil: return nil
    case .function, .metatype: return []
    case .optional: return [self.word(2)]
    case .tuple: return self.tupleElements
    case .structure, .enumeration:
      let origin = self.origin
      if origin != .application, let sequence = self.type as? any Sequence.Type {
        return [Self.element(of: sequence)]
      }
      // A membership keeps its parts in an object that never changes.
      guard origin != .system, self.type != Membership.self else { return [] }
      let transient = (self.type as? any PartlyEncoded.Type)?.transientFields ?? []
      return self.fields?.compactMap {
        StoredField.isStored($0.name, except: transient) ? $0.type : nil
      }
    }
  }

  private static func element<Elements: Sequence>(of type: Elements.Type) -> Any.Type {
    Elements.Element.self
  }

  /// The types of a tuple's elements; empty for other types.
  var tupleElements: [Any.Type] {
    guard self.kind == .tuple else { return [] }
    return (0..<(self.word(1) as Int)).map { self.word(3 + 2 * $0) }
  }

  /// The fields of a struct or an enum; `nil` for other types, or in a program without their description.
  var fields: [Field]? {
    guard [.structure, .enumeration, .optional].contains(self.kind) else { return nil }
    let descriptor: UnsafeRawPointer = self.word(1)
    guard let list = Self.follow(descriptor + 16) else { return nil }
    let recordSize = Int(list.load(fromByteOffset: 10, as: UInt16.self))
    let count = Int(list.load(fromByteOffset: 12, as: UInt32.self))
    return (0..<count).map { number in
      let record = list + 16 + number * recordSize
      let name = Self.follow(record + 8)?.assumingMemoryBound(to: CChar.self)
      return Field(
        name: name.map { String(cString: $0) } ?? "",
        type: Self.follow(record + 4).map { self.resolve($0, in: descriptor) ?? AnyObject.self })
    }
  }

  /// The type with this mangled name, whose generic parameters are those of this type.
  private func resolve(_ mangled: UnsafeRawPointer, in descriptor: UnsafeRawPointer) -> Any.Type? {
    let name = mangled.assumingMemoryBound(to: UInt8.self)
    var length = 0
    while name[length] != 0 {
      // These bytes introduce a relative or an absolute pointer, which may contain zeros.
      switch name[length] {
      case 0x01...0x17: length += 1 + MemoryLayout<Int32>.size
      case 0x18...0x1F: length += 1 + MemoryLayout<Int>.size
      default: length += 1
      }
    }
    return _getTypeByMangledNameInContext(
      name, UInt(length), genericContext: descriptor,
      genericArguments: self.metadata + 2 * MemoryLayout<Int>.size)
  }

  /// The target of the relative pointer at this address; `nil` if it is null.
  private static func follow(_ pointer: UnsafeRawPointer) -> UnsafeRawPointer? {
    let offset = Int(pointer.load(as: Int32.self))
    return offset == 0 ? nil : pointer + offset
  }
}

/// The function of Swift's runtime with which `print` names a case.
@_silgen_name("swift_EnumCaseName")
private func enumCaseName<Value>(_ value: Value) -> UnsafePointer<CChar>?

extension String {
  /// The text without this prefix, if it has it.
  func trimming(prefix: String) -> Substring {
    self.dropFirst(self.hasPrefix(prefix) ? prefix.count : 0)
  }
}
