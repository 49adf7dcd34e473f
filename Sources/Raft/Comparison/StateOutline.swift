import RaftConcurrency

/// What the declaration of a state says about its fields, also about those inside collections that are empty.
///
/// A replica needs it for the digest of another build: a field that is missing in its state shows a difference only if
/// this build would have encoded that field.
struct StateOutline: Sendable {
  /// A stored property or a case.
  private struct Declaration {
    let name: String
    /// The route to the value that has it.
    let owner: UInt64
    /// Whether each such value has it, unlike a case or an optional.
    let isRequired: Bool
  }

  /// A hash of the names of all properties and cases, in which each declaration counts.
  private(set) var fingerprint: UInt64 = 0
  /// The declarations, by their keys in a ``StateCoverage``.
  private var declarations: [UInt32: Declaration] = [:]

  /// Ends the search in a type that contains itself.
  private static let visitCountMax: Int = 4096
  /// The groups of a host share the outline of their machine.
  private static let known = Guarded<[ObjectIdentifier: StateOutline]>([:])

  /// Returns the outline of a type.
  static func of(_ type: Any.Type) -> StateOutline {
    if let outline = Self.known.withLock({ $0[ObjectIdentifier(type)] }) { return outline }
    let outline = StateOutline(type)
    Self.known.withLock { $0[ObjectIdentifier(type)] = outline }
    return outline
  }

  private init(_ type: Any.Type) {
    let hasher = StateHasher(readsObjects: false)
    var declared: Set<ObjectIdentifier> = []
    // The route is `nil` inside the values of a case, whose keys do not follow from their types.
    var parts: [(type: Any.Type, route: UInt64?)] = [(type, 0)]
    var next: Int = 0
    while next < min(parts.count, Self.visitCountMax) {
      let (type, route) = parts[next]
      next += 1
      let layout = TypeLayout(type)
      let isNew: Bool = declared.insert(ObjectIdentifier(type)).inserted
      if let map = type as? any KeyedCollection.Type {
        parts.append((map.partTypes.key, route.map(StateHasher.route(toKeysAt:))))
        parts.append((map.partTypes.value, route))
      } else if layout.origin != .application, let sequence = type as? any Sequence.Type {
        parts.append((sequence.elementType, route))
      } else if layout.isOptionalOrTuple {
        let wrapped: [Any.Type] = layout.tupleElements + (layout.fields ?? []).compactMap(\.type)
        parts += wrapped.map { ($0, route) }
      } else if layout.origin != .system {
        for field in layout.fields ?? [] {
          let name: UInt64 = hasher.hash(text: field.name)
          let own: UInt64? = route.map { StateHasher.mix($0, name) }
          if isNew { self.fingerprint &+= name }
          if let route, let own {
            self.declarations[UInt32(truncatingIfNeeded: own)] = Declaration(
              name: field.name, owner: route,
              isRequired: !layout.isEnum && field.type.map { TypeLayout($0).isOptional } == false)
          }
          let inner: UInt64? = layout.isEnum ? nil : own
          if let type = field.type, isNew || inner != nil { parts.append((type, inner)) }
        }
      }
    }
  }

  /// Whether a hashed state lacks this key because of its data: a `nil`, another case, or an empty collection.
  ///
  /// The other reason is that this build has no such field, or does not encode it.
  func explainsAbsence(of key: UInt32, in state: HashedState) -> Bool {
    guard let declaration = self.declarations[key] else { return false }
    guard let containers = state.keyedTypes[declaration.owner] else {
      return state.digest.coverage?.keys.contains(UInt32(truncatingIfNeeded: declaration.owner))
        == true
    }
    return !declaration.isRequired
      && containers.contains { $0.keys.init(stringValue: declaration.name) != nil }
  }
}

/// The type of a value that has encoded itself by keys, and the type of those keys.
struct KeyedType: Sendable {
  let value: Any.Type
  let keys: any CodingKey.Type

  /// A hash of the keys, if they lack a stored property of the structure; otherwise `nil`.
  func hashOfIncompleteKeys(by hasher: StateHasher) -> UInt64? {
    let layout = TypeLayout(self.value)
    let cases: [String] = TypeLayout(self.keys).cases.map(\.name)
    guard !layout.isEnum, let fields = layout.fields,
      fields.contains(where: {
        !cases.contains($0.name) && !cases.contains(String($0.name.trimming(prefix: "_")))
      })
    else { return nil }
    return cases.reduce(0) { $0 &+ hasher.hash(text: $1) }
  }
}

/// The digest of a state, with what only its own build can interpret.
struct HashedState: Sendable {
  let digest: LoggedDigest
  /// By their routes.
  var keyedTypes: [UInt64: [KeyedType]] = [:]
}

extension KeyedCollection {
  fileprivate static var partTypes: (key: Any.Type, value: Any.Type) { (Key.self, Value.self) }
}

extension Sequence {
  fileprivate static var elementType: Any.Type { Element.self }
}
