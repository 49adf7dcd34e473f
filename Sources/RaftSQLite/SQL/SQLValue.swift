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

extension SQLValue: Codable {
  private enum Kind: UInt8, Codable {
    case null, integer, real, text, blob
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
    func write(_ kind: Kind, _ value: some Encodable) throws {
      try parts.encode(kind.rawValue)
      try parts.encode(value)
    }
    switch self {
    case .null: try parts.encode(Kind.null.rawValue)
    case .integer(let number): try write(.integer, number)
    case .real(let number): try write(.real, number)
    case .text(let text): try write(.text, text)
    case .blob(let bytes): try write(.blob, bytes)
    }
  }
}

/// A type that can be a parameter of a statement.
///
/// An enumeration with a raw value only has to declare the conformance.
public protocol SQLBindable {
  /// The value that is bound.
  var sqlValue: SQLValue { get }
}

extension SQLBindable where Self: RawRepresentable, RawValue: SQLBindable {
  /// The raw value.
  public var sqlValue: SQLValue { self.rawValue.sqlValue }
}

extension SQLBindable where Self: BinaryInteger {
  /// An integer; above `Int64.max` a real number, as for a literal in SQL.
  public var sqlValue: SQLValue { Int64(exactly: self).map { .integer($0) } ?? .real(Double(self)) }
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
