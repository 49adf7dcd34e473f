/// Types that the coder treats specially but cannot name in source code.
enum SpecialTypes {
  /// Foundation's `Data`, if the program contains it.
  static let data: Any.Type =
    _typeByName("20FoundationEssentials4DataV") ?? _typeByName("10Foundation4DataV") ?? Never.self
  /// The key of the maps that dictionaries write.
  static let dictionaryKey: Any.Type = _typeByName("s20_DictionaryCodingKeyV") ?? Never.self
}

/// A collection whose order differs between equal values.
protocol UnorderedCollection {
  /// How many elements of an array each of its members takes.
  static var itemsPerMember: UInt8 { get }
}

extension Set: UnorderedCollection {
  static var itemsPerMember: UInt8 { 1 }
}

extension Dictionary: UnorderedCollection {
  static var itemsPerMember: UInt8 { 2 }
}

/// An optional of any type; `Codable` alone does not distinguish `.some(nil)` from `nil`.
protocol NestableOptional {
  /// How many `.some` enclose a `nil`; `nil` if they enclose a value.
  var nilLevel: Int? { get }
  /// A `nil` inside this many `.some`, or as many as the type has.
  static func makeNil(level: Int) -> Self
}

extension Optional: NestableOptional {
  var nilLevel: Int? {
    guard let wrapped = self else { return 0 }
    guard Wrapped.self is any NestableOptional.Type else { return nil }
    return (wrapped as? any NestableOptional)?.nilLevel.map { $0 + 1 }
  }

  static func makeNil(level: Int) -> Self {
    guard level > 0, let inner = Wrapped.self as? any NestableOptional.Type else { return nil }
    return .some(inner.makeNil(level: level - 1, as: Wrapped.self))
  }
}

extension NestableOptional {
  /// The same for a caller that knows this type as `Same`; a cast could change the level.
  static func makeNil<Same>(level: Int, as type: Same.Type) -> Same {
    precondition(type == Self.self)
    return unsafeBitCast(self.makeNil(level: level), to: type)
  }
}
