#if SQLite
/// One or more SQL statements with their parameters.
///
/// An interpolated value becomes a bound parameter, never a part of the text:
///
/// ```swift
/// let statement: SQL = "UPDATE seats SET owner = \(name) WHERE number = \(number)"
/// ```
public struct SQL: Hashable, Sendable, Codable, ExpressibleByStringInterpolation {
  /// Collects the text and the parameters of a literal.
  public struct StringInterpolation: StringInterpolationProtocol {
    fileprivate var sql = SQL(text: "")

    /// Begins a literal.
    public init(literalCapacity: Int, interpolationCount: Int) {
      self.sql.text.reserveCapacity(literalCapacity + interpolationCount)
      self.sql.parameters.reserveCapacity(interpolationCount)
    }

    /// Adds text.
    public mutating func appendLiteral(_ literal: String) { self.sql.text += literal }

    /// Adds a parameter.
    public mutating func appendInterpolation(_ value: some SQLBindable) {
      self.sql.text += "?"
      self.sql.parameters.append(value.sqlValue)
    }

    /// Adds a parameter, which is `NULL` for `nil`.
    public mutating func appendInterpolation(_ value: (some SQLBindable)?) {
      self.appendInterpolation(value?.sqlValue ?? .null)
    }

    /// Adds a parameter for each value, separated by commas, as in `IN (\(each: numbers))`.
    public mutating func appendInterpolation(each values: some Collection<some SQLBindable>) {
      self.sql.text += values.map { _ in "?" }.joined(separator: ",")
      self.sql.parameters += values.map(\.sqlValue)
    }

    /// Adds other SQL with its parameters.
    public mutating func appendInterpolation(_ part: SQL) {
      self.sql.text += part.text
      self.sql.parameters += part.parameters
    }
  }

  /// The statements, separated by semicolons.
  public var text: String
  /// The values of the placeholders, in their order through all statements.
  public var parameters: [SQLValue]

  /// Creates SQL from a text that is no literal; it must not be built from untrusted input.
  public init(text: String, parameters: [SQLValue] = []) {
    self.text = text
    self.parameters = parameters
  }

  /// Creates SQL without parameters.
  public init(stringLiteral text: String) { self.init(text: text) }

  /// Creates SQL whose interpolated values are its parameters.
  public init(stringInterpolation: StringInterpolation) { self = stringInterpolation.sql }
}

/// What SQL has returned and changed; of several statements, the last one.
public struct SQLResult: Hashable, Sendable, Codable {
  /// The names of the columns.
  public var columns: [String] = []
  /// The rows of a `SELECT`, or of `RETURNING`.
  public var rows: [[SQLValue]] = []
  /// How many rows were inserted, updated or deleted, without those of triggers.
  public var changes = 0
  /// The rowid of the command's last insert; 0 if there was none.
  public var lastInsertedRowID: Int64 = 0

  /// Decodes the rows: into properties with the names of the columns, or one column into a value.
  ///
  /// - Throws: `DecodingError`.
  public func decode<Row: Decodable>(as type: Row.Type = Row.self) throws -> [Row] {
    try self.rows.map { try RowDecoder(columns: self.columns, values: $0).decode(type) }
  }
}

/// A statement or command has failed, and the database is intact.
///
/// A command fails in the same way on every replica, and has no effect.
public struct SQLiteError: Error, Hashable, Sendable, Codable, CustomStringConvertible {
  /// The kind of an error.
  @nonexhaustive
  public enum Kind: String, Sendable, Codable {
    /// A constraint is violated.
    case constraint
    /// The SQL or its parameters are wrong, or do not fit the schema.
    case invalid
    /// The SQL is not allowed here, for example because replicas could differ.
    case rejected
    /// A limit of work, size or time is exceeded.
    case limit
    /// The command has thrown an error of its own.
    case application
  }

  /// The kind of the error.
  public let kind: Kind
  /// What happened.
  public let message: String

  /// Creates an error, which a command can throw.
  public init(_ kind: Kind, _ message: String) {
    self.kind = kind
    self.message = message
  }

  /// The message.
  public var description: String { self.message }
}
#endif
