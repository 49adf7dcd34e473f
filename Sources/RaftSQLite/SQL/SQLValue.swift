#if SQLite
/// A value of one of SQLite's five types.
public enum SQLValue: Hashable, Sendable {
  /// No value.
  case null
  /// A signed integer.
  case integer(Int64)
  /// A floating-point number.
  case real(Double)
  /// A text.
  case text(String)
  /// Bytes.
  case blob([UInt8])
}

extension SQLValue {
  /// Whether values are bound and decoded by the looser rules of earlier releases.
  ///
  /// A command that every replica runs must have the same result on all releases since 0.3.0.
  @TaskLocal static var isLenient = false

  /// Stands for a value that SQLite cannot store; unlike a flag, it survives being passed on.
  static let unstorable = SQLValue.real(.nan)
  static let unstorableReason =
    "SQLite cannot store NaN, or an integer beyond Int64: bind nil, a text, or Int64(bitPattern:)"

  var isNaN: Bool { if case .real(let number) = self { number.isNaN } else { false } }

  /// Converts a value to the form in which an interpolation binds it.
  ///
  /// A conformance to ``SQLBindable`` comes first. `Date`, `UUID` and `URL` become texts, `Decimal` a number,
  /// and `Data` a blob. A type that encodes a single value becomes that, and any other JSON.
  ///
  /// Two values that an interpolation rejects have a form here: a `Timestamp` becomes its nanoseconds, and a
  /// `Decimal` that no number of SQLite holds becomes a text.
  ///
  /// - Throws: ``SQLiteError`` if the value would not come back the same.
  public init(encoding value: some Encodable) throws(SQLiteError) {
    try self.init(encoding: value, with: ValueEncoder())
  }

  /// Converts an interpolated value, unless its statement would misread it.
  init(interpolating value: some Encodable, allowsArray: Bool) throws(SQLiteError) {
    let encoder = ValueEncoder()
    try self.init(encoding: value, with: encoder)
    if let objection = encoder.objection, !Self.isLenient { throw SQLiteError(.invalid, objection) }
    guard allowsArray || encoder.elements == nil else {
      throw SQLiteError(.invalid, #"a collection is one value in JSON: write IN (\(each: values))"#)
    }
  }

  private init(encoding value: some Encodable, with encoder: ValueEncoder) throws(SQLiteError) {
    do {
      try encoder.encode(value)
      self = try encoder.scalar ?? .text(encoder.json())
    } catch {
      throw error as? SQLiteError ?? SQLiteError(.invalid, "\(error)")
    }
    guard !self.isNaN else { throw SQLiteError(.invalid, Self.unstorableReason) }
  }
}

extension SQLValue: Codable {
  enum Kind: UInt8 {
    case null, integer, real, text, blob
  }

  var kind: Kind {
    switch self {
    case .null: .null
    case .integer: .integer
    case .real: .real
    case .text: .text
    case .blob: .blob
    }
  }

  /// Decodes the number of the type, and the value.
  public init(from decoder: any Decoder) throws {
    var parts = try decoder.unkeyedContainer()
    self =
      switch Kind(rawValue: try parts.decode(UInt8.self)) {
      case .null: .null
      case .integer: .integer(try parts.decode(Int64.self))
      case .real: .real(try parts.decode(Double.self))
      case .text: .text(try parts.decode(String.self))
      case .blob: .blob(try parts.decode([UInt8].self))
      case nil:
        throw DecodingError.dataCorruptedError(in: parts, debugDescription: "unknown SQL type")
      }
  }

  /// Encodes the number of the type, and the value.
  public func encode(to encoder: any Encoder) throws {
    var parts = encoder.unkeyedContainer()
    try parts.encode(self.kind.rawValue)
    switch self {
    case .null: break
    case .integer(let number): try parts.encode(number)
    case .real(let number): try parts.encode(number)
    case .text(let text): try parts.encode(text)
    case .blob(let bytes): try parts.encode(bytes)
    }
  }
}

/// A type that can be a parameter of a statement.
///
/// An enumeration with a raw value only has to declare the conformance. An `Encodable` type needs
/// none, unless it is to be bound otherwise than by ``SQLValue/init(encoding:)``.
public protocol SQLBindable {
  /// The value that is bound.
  var sqlValue: SQLValue { get }
}

extension SQLBindable where Self: RawRepresentable, RawValue: SQLBindable {
  /// The raw value.
  public var sqlValue: SQLValue { self.rawValue.sqlValue }
}

extension SQLBindable where Self: BinaryInteger {
  /// An integer; beyond `Int64` it is NaN, which no statement accepts.
  public var sqlValue: SQLValue {
    if let number = Int64(exactly: self) { return .integer(number) }
    return SQLValue.isLenient ? .real(Double(self)) : .unstorable
  }
}

extension Int: SQLBindable {}
extension Int8: SQLBindable {}
extension Int16: SQLBindable {}
extension Int32: SQLBindable {}
extension Int64: SQLBindable {}
extension UInt: SQLBindable {}
extension UInt8: SQLBindable {}
extension UInt16: SQLBindable {}
extension UInt32: SQLBindable {}
extension UInt64: SQLBindable {}

extension SQLValue: SQLBindable {
  /// The value itself.
  public var sqlValue: SQLValue { self }
}

extension Bool: SQLBindable {
  /// The integer 1 or 0.
  public var sqlValue: SQLValue { .integer(self ? 1 : 0) }
}

extension Double: SQLBindable {
  /// A real number.
  public var sqlValue: SQLValue { .real(self) }
}

extension String: SQLBindable {
  /// A text.
  public var sqlValue: SQLValue { .text(self) }
}

extension [UInt8]: SQLBindable {
  /// A blob.
  public var sqlValue: SQLValue { .blob(self) }
}

extension Optional: SQLBindable where Wrapped: SQLBindable {
  /// The wrapped value, or `NULL`.
  public var sqlValue: SQLValue { self?.sqlValue ?? .null }
}
#endif
