#if SQLite
/// One or more SQL statements with their parameters.
///
/// An interpolated value becomes a bound parameter, never a part of the text:
///
/// ```swift
/// let statement: SQL = "UPDATE seats SET owner = \(name) WHERE number = \(number)"
/// ```
///
/// A value that SQLite would change, such as NaN, makes the statement fail; see ``validate()``.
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
      self.sql.checkParameters(from: self.sql.parameters.count - 1)
    }

    /// Adds a parameter, which is `NULL` for `nil`.
    public mutating func appendInterpolation(_ value: (some SQLBindable)?) {
      self.appendInterpolation(value?.sqlValue ?? .null)
    }

    /// Adds a parameter for each value, separated by commas, as in `IN (\(each: numbers))`.
    public mutating func appendInterpolation(each values: some Collection<some SQLBindable>) {
      self.appendList(values) { $0.appendInterpolation($1) }
    }

    /// Adds a parameter as ``SQLValue/init(encoding:)`` makes it, such as a `Date` or JSON.
    @_disfavoredOverload
    public mutating func appendInterpolation(_ value: some Encodable) {
      do throws(SQLiteError) {
        self.appendInterpolation(try SQLValue(interpolating: value, allowsArray: !self.isAtList))
      } catch {
        self.sql.reject(parameter: self.sql.parameters.count, error.message)
        self.appendInterpolation(SQLValue.unstorable)
      }
    }

    /// Adds such a parameter, which is `NULL` for `nil`.
    @_disfavoredOverload
    public mutating func appendInterpolation(_ value: (some Encodable)?) {
      guard let value else { return self.appendInterpolation(SQLValue.null) }
      self.appendInterpolation(value)
    }

    /// Adds a text.
    @_disfavoredOverload
    public mutating func appendInterpolation(_ value: Substring) {
      self.appendInterpolation(String(value))
    }

    /// Adds a parameter for each value as ``SQLValue/init(encoding:)`` makes it, separated by commas.
    @_disfavoredOverload
    public mutating func appendInterpolation(each values: some Collection<some Encodable>) {
      self.appendList(values) { $0.appendInterpolation($1) }
    }

    /// Adds other SQL with its parameters.
    public mutating func appendInterpolation(_ part: SQL) {
      self.sql.text += part.text
      if let rejection = part.rejection {
        self.sql.reject(parameter: self.sql.parameters.count + rejection.index, rejection.reason)
      }
      self.sql.parameters += part.parameters
    }

    private mutating func appendList<Value>(
      _ values: some Collection<Value>, _ append: (inout Self, Value) -> Void
    ) {
      for (index, value) in values.enumerated() {
        if index > 0 { self.sql.text += "," }
        append(&self, value)
      }
    }

    /// Whether the text ends with `IN (`, where an array as JSON would silently match nothing.
    private var isAtList: Bool {
      let rest = self.sql.text.utf8.reversed().drop { $0 <= UInt8(ascii: " ") }
      guard rest.first == UInt8(ascii: "(") else { return false }
      let word = rest.dropFirst().drop { $0 <= UInt8(ascii: " ") }
        .prefix { $0 >= UInt8(ascii: "A") }
      return word.map { $0 | 0x20 }.elementsEqual("ni".utf8)
    }
  }

  /// A parameter that has no exact form in SQLite.
  private struct Rejection: Hashable {
    let index: Int
    let reason: String
  }

  private enum CodingKeys: CodingKey {
    case text, parameters
  }

  /// The statements, separated by semicolons.
  public var text: String
  /// The values of the placeholders, in their order through all statements.
  public var parameters: [SQLValue]
  /// The first such parameter since the SQL was created; decoded SQL has none.
  private var rejection: Rejection?

  /// Creates SQL from a text that is no literal; it must not be built from untrusted input.
  public init(text: String, parameters: [SQLValue] = []) {
    self.text = text
    self.parameters = parameters
    self.checkParameters(from: 0)
  }

  /// Creates SQL without parameters.
  public init(stringLiteral text: String) { self.init(text: text) }

  /// Creates SQL whose interpolated values are its parameters.
  public init(stringInterpolation: StringInterpolation) { self = stringInterpolation.sql }

  /// Throws if a parameter has no exact form in SQLite.
  ///
  /// Running the SQL checks this too, as does encoding it, so that it never enters a log.
  public func validate() throws(SQLiteError) {
    var checked = self
    if let index = self.rejection?.index, self.parameters.dropFirst(index).first?.isNaN != true {
      // The parameters have been replaced.
      checked.rejection = nil
    }
    checked.checkParameters(from: 0)
    guard let rejection = checked.rejection else { return }
    throw SQLiteError(.invalid, "parameter \(rejection.index + 1): \(rejection.reason)")
  }

  /// Encodes the text and the parameters.
  public func encode(to encoder: any Encoder) throws {
    if self.rejection != nil { try self.validate() }
    var parts = encoder.container(keyedBy: CodingKeys.self)
    try parts.encode(self.text, forKey: .text)
    try parts.encode(self.parameters, forKey: .parameters)
  }

  private mutating func checkParameters(from start: Int) {
    guard let index = self.parameters[start...].firstIndex(where: \.isNaN), !SQLValue.isLenient
    else { return }
    self.reject(parameter: index, SQLValue.unstorableReason)
  }

  private mutating func reject(parameter index: Int, _ reason: String) {
    if self.rejection == nil { self.rejection = Rejection(index: index, reason: reason) }
  }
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
  /// A column holds its value as ``SQLValue/init(encoding:)`` writes it. One that could be misread,
  /// such as a number for a `Date`, is an error. So is a property without a column, even an optional one.
  ///
  /// - Throws: `DecodingError`.
  public func decode<Row: Decodable>(as type: Row.Type = Row.self) throws -> [Row] {
    let table = RowTable(columns: self.columns, values: Array(self.rows.joined()))
    var end: Int = 0
    return try self.rows.map { row in
      end += row.count
      return try RowDecoder(table, range: end - row.count..<end).decodeRow(type)
    }
  }
}
#endif
