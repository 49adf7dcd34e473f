#if SQLite
import Raft

/// A statement or command has failed, and the database is intact.
///
/// A command that fails has no effect.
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

  /// The kind of a violated constraint.
  @nonexhaustive
  public enum Constraint: Sendable {
    /// Another row has the same primary key, or the same values in a unique index.
    case unique
    /// A row refers to one that does not exist.
    case foreignKey
    /// A column that is `NOT NULL` got no value.
    case notNull
    /// A `CHECK` is false.
    case check
    /// A trigger has called `RAISE`.
    case trigger
    /// A value does not have the type of its column in a `STRICT` table.
    case dataType
  }

  /// The kind of the error.
  public let kind: Kind
  /// What happened.
  public let message: String
  /// SQLite's extended result code, such as 2067 for `SQLITE_CONSTRAINT_UNIQUE`.
  ///
  /// It is `nil` if the error is not SQLite's own, or is a response that release 0.3.0 stored. It
  /// does not count for equality.
  public let extendedCode: Int32?
  /// The encoded error of a ``SQLiteOperation``.
  var result: [UInt8]?
  /// The type of an error that an operation or a query has thrown, although it is not its `Failure`.
  private var thrownType: String?
  /// Whether a query of this process has run out of time.
  var isTimeout = false
  /// Why a command of this process has failed.
  var cause = CommandFailure.Cause.command

  private enum CodingKeys: CodingKey { case kind, message, extendedCode, result, thrownType }

  /// Creates an error, which a command can throw.
  public init(_ kind: Kind, _ message: String) { self.init(kind, message, extendedCode: nil) }

  /// Creates an error with an extended result code of SQLite.
  public init(_ kind: Kind, _ message: String, extendedCode: Int32?) {
    (self.kind, self.message, self.extendedCode) = (kind, message, extendedCode)
  }

  init(limit message: String, cause: CommandFailure.Cause, extendedCode: Int32? = nil) {
    self.init(.limit, message, extendedCode: extendedCode)
    self.cause = cause
  }

  init(undeclared error: any Error) {
    self.init(.application, "\(error)")
    self.thrownType = "\(type(of: error))"
  }

  /// The constraint that is violated; `nil` if the extended code names none.
  public var constraint: Constraint? {
    switch self.extendedCode {
    // A primary key, a unique index, and the rowid.
    case 1555, 2067, 2579: .unique
    case 787: .foreignKey
    case 1299: .notNull
    case 275: .check
    // SQLite enforces the action RESTRICT with a trigger.
    case 1811: self.message.hasSuffix("FOREIGN KEY constraint failed") ? .foreignKey : .trigger
    case 3091: .dataType
    default: nil
    }
  }

  /// Compares the kinds and the messages.
  public static func == (left: Self, right: Self) -> Bool {
    left.kind == right.kind && left.message == right.message
  }

  /// Hashes the kind and the message.
  public func hash(into hasher: inout Hasher) {
    hasher.combine(self.kind)
    hasher.combine(self.message)
  }

  /// The message, and whether it stands for an error of another type.
  public var description: String {
    guard let thrownType else { return self.message }
    return
      "SQLiteError: an error of the type \(thrownType) was thrown, which is not the Failure of its "
      + "operation or query: \(self.message)"
  }
}
#endif
