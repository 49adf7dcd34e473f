#if SQLite
import Raft
import RaftPlatform

/// The database, as one command or one query sees it: within one transaction.
///
/// It is valid only during the call that it was passed to. Its methods throw ``SQLiteError``, and
/// `StorageError` if the disk fails. If a command catches the error of a statement, the changes of
/// its other statements remain, unless a limit is exceeded or the conflict resolution is `ROLLBACK`.
public struct SQLiteDatabase {
  /// An alias of `any Error`, whose name tells you to declare your function with plain `throws`.
  ///
  /// An operation or query that runs SQL cannot use `throws(Failure)`, since any statement can
  /// fail. The compiler shows this name in its error if a function with a typed error calls the
  /// database.
  public typealias NeedsPlainThrows = any Error

  let connection: Connection
  let rules: (any StatementRules)?

  /// Runs one or more statements, and returns the result of the last one.
  @discardableResult
  public func execute(_ sql: SQL) throws(NeedsPlainThrows) -> SQLResult {
    try sql.validate()
    var rows: [[SQLValue]] = []
    var result = try self.connection.run(sql, under: self.rules, keepsRows: true) { _ in
      rows = []
    } row: { _, row in
      rows.append(row)
    }
    result.rows = rows
    return result
  }

  /// Runs a statement, and decodes its rows as ``SQLResult/decode(as:)`` does.
  public func query<Row: Decodable>(_ sql: SQL, as type: Row.Type = Row.self)
    throws(NeedsPlainThrows) -> [Row]
  {
    try sql.validate()
    // One array for all rows saves an allocation for each.
    var values: [SQLValue] = []
    var width: Int = 0
    let result: SQLResult = try self.connection.run(sql, under: self.rules, keepsRows: true) { _ in
      values = []
    } row: { _, row in
      values += row
      width = row.count
    }
    return try RowTable(columns: result.columns, values: values).decodeRows(
      ofWidth: width, as: type)
  }

  /// Runs a statement to its end, and decodes its first row; `nil` if there is none.
  ///
  /// The result is also `nil` if the row is a single `NULL` that `Row` cannot represent, such as
  /// the `max` of no rows.
  public func queryFirst<Row: Decodable>(_ sql: SQL, as type: Row.Type = Row.self)
    throws(NeedsPlainThrows) -> Row?
  {
    try sql.validate()
    var first: RowDecoder?
    _ = try self.connection.run(sql, under: self.rules) { _ in
      first = nil
    } row: {
      first = first ?? RowDecoder(columns: $0, values: $1)
    }
    guard let first else { return nil }
    do { return try first.decodeRow(type) } catch is DecodingError where first.decodeNil() {
      return nil
    }
  }

  /// Passes each row to the body, without keeping them in memory.
  public func forEach<Row: Decodable>(
    _ sql: SQL, as type: Row.Type = Row.self, _ body: (Row) throws -> Void
  ) throws(NeedsPlainThrows) {
    try sql.validate()
    var table = RowTable(columns: [], values: [])
    _ = try self.connection.run(sql, under: self.rules) { names, values in
      self.rules?.willDeliverRow()
      // The table is reused, since it remembers which column matches each property. A new one is
      // needed if the columns have changed, or if a decoded value still refers to it.
      if !isKnownUniquelyReferenced(&table) || table.names != names {
        table = RowTable(columns: names, values: [])
      }
      table.values = values
      try body(RowDecoder(table, range: values.indices).decodeRow(type))
    }
  }

  /// Passes each row to the body, for programs of this package.
  package func scan(_ sql: SQL, _ body: ([SQLValue]) throws -> Void) throws {
    _ = try self.connection.run(sql, under: self.rules) { try body($1) }
  }

  /// In a command, runs those of the migrations that have not run before; returns how many.
  ///
  /// Pass all migrations in their order, and only ever append. A shorter list does nothing.
  ///
  /// Foreign keys and their actions work as in other SQL, but dropping a table deletes no rows that refer to it.
  /// Where every replica runs the command, they have no actions. In either case, the command fails if more rows
  /// of a table violate them afterwards.
  ///
  /// Unless the command's `workLimit` is below the default, that grows by eight times the size of the database.
  ///
  /// - Throws: ``SQLiteError`` also if a migration differs from the one that ran in its place. The amount of white
  ///   space makes no difference, even within quotes, nor do comments where only the leader runs the command.
  @discardableResult
  public func migrate(_ migrations: [String]) throws(NeedsPlainThrows) -> Int {
    guard let rules = self.rules as? any WritingRules else { throw SQLiteError.readOnly }
    let history = try MigrationHistory(of: self.connection)
    let differing: [Int] = history.indices(
      differingFrom: migrations, comparesComments: rules is CommandRules)
    if let index = differing.first { throw SQLiteError.differentMigration(at: index) }
    let done: [String] = history.steps
    guard migrations.count > done.count else { return 0 }
    for (number, migration) in zip(1..., migrations).dropFirst(done.count) {
      do {
        try rules.migrate(migration, in: self)
      } catch let error as SQLiteError {
        throw SQLiteError(
          error.kind, "migration \(number): \(error)", extendedCode: error.extendedCode)
      }
      _ = try self.connection.run(
        "INSERT INTO main._raft_migrations VALUES (\(number), \(migration))", under: nil
      ) { _, _ in }
    }
    return migrations.count - done.count
  }

  /// Whether ``migrate(_:)`` would find all of these applied.
  func hasRun(_ migrations: [String]) throws -> Bool {
    try MigrationHistory(of: self.connection).includes(migrations)
  }
}

extension String {
  func hasSameBytes(as other: String) -> Bool {
    self.utf8.count == other.utf8.count && memcmp(self, other, self.utf8.count) == 0
  }
}

extension SQLiteError {
  static let readOnly = SQLiteError(.rejected, "a query can only read: send changes as a command")

  static func differentMigration(at index: Int, remedy: String = "") -> SQLiteError {
    SQLiteError(.rejected, "migration \(index + 1) differs from the one that was applied" + remedy)
  }
}
#endif
