#if SQLite
public import Raft
import RaftCluster
public import RaftService

/// The ready command for SQL that clients send: statements in one transaction, or migrations.
public struct SQLCommand: SQLiteCommand, Hashable {
  /// Version 2 differs only in its corrections; no command requires it.
  public static var version: Int { 2 }
  /// The corrections apply after `raiseMachineVersion(to: 2)`.
  public static var sqlCorrectionsVersion: Int? { 2 }

  /// All migrations of the schema; see ``SQLiteDatabase/migrate(_:)``.
  public var migrations: [String]?
  /// The statements, which run after the migrations.
  public var statements: [SQL]
  /// How much work the command may do.
  public var workLimit: Int

  /// Creates a command.
  public init(_ statements: [SQL], migrations: [String]? = nil, workLimit: Int = 100_000_000) {
    (self.statements, self.migrations, self.workLimit) = (statements, migrations, workLimit)
  }

  /// Decodes a command; that of a client must keep the server's limits, whatever type contains it.
  public init(from decoder: any Decoder) throws {
    let fields = try decoder.container(keyedBy: CodingKeys.self)
    self.migrations = try fields.decodeIfPresent([String].self, forKey: .migrations)
    self.statements = try fields.decode([SQL].self, forKey: .statements)
    self.workLimit = try fields.decode(Int.self, forKey: .workLimit)
    self = try self.admitted()
  }

  /// Rejects a parameter that SQLite would change; see ``SQL/validate()``.
  public func validate() throws {
    for statement in self.statements { try statement.validate() }
  }

  /// Runs the migrations and statements, and returns a result for each statement.
  public func apply(to database: SQLiteDatabase, in context: ApplyContext) throws -> [SQLResult] {
    if let migrations { try database.migrate(migrations) }
    return try self.statements.map { statement in
      guard statement.parameters.contains(where: \.isNaN) else {
        let result = try database.execute(statement)
        database.rules?.limits?.collect(result.columns.reduce(0) { $0 + 16 + $1.utf8.count })
        return result
      }
      // Only release 0.3.0 has let NaN into a log, where it means NULL.
      return try SQLValue.$isLenient.withValue(true) { try database.execute(statement) }
    }
  }
}

extension SQLCommand: LibraryCall {
  package static var callName: CallName { .sqlCommand }
}

/// A state machine whose commands are plain SQL statements.
///
/// Use it if the callers compose the SQL themselves, as in a general database service. Most
/// applications declare a ``SQLiteApplication`` instead, whose typed operations can also set
/// timers, emit events and request effects. See `docs/advanced/sqlite.md`.
public typealias SQLMachine = SQLiteMachine<SQLCommand>

extension RaftServer {
  /// Replicates a command from any server as `write(_:key:within:)` does, and returns its output.
  ///
  /// - Throws: ``SQLiteError`` if the command failed; `ClusterError`.
  @discardableResult
  public func execute<Command>(
    _ command: Command, key: String? = nil, within limit: Duration = .seconds(10)
  ) async throws -> Command.Output where Machine == SQLiteMachine<Command> {
    // A write would report it as a `ClusterError`.
    try (command as? SQLCommand)?.validate()
    return try await self.write(command, key: key, within: limit).get()
  }

  /// Runs the body on this server's database, beside writes; see ``SQLiteStore/query(within:_:)``.
  ///
  /// By default it sees every write that any server has acknowledged. The limit applies once to the
  /// wait for that state, and once to the body.
  public func query<Command, Value: Sendable>(
    _ consistency: ReadConsistency = .linearizable, within limit: Duration = .seconds(10),
    _ body: @escaping @Sendable (SQLiteDatabase) throws -> Value
  ) async throws -> Value where Machine == SQLiteMachine<Command> {
    try await self.query(named: .closure, consistency, within: limit, body)
  }

  /// Runs a query, and measures its body under a name; without one, the body may measure itself.
  ///
  /// With `shedsLoad`, it is rejected while the queries overload the replica.
  func query<Command, Value: Sendable>(
    named name: CallName?, _ consistency: ReadConsistency, within limit: Duration,
    shedsLoad: Bool = true,
    _ body: @escaping @Sendable (SQLiteDatabase) throws -> Value
  ) async throws -> Value where Machine == SQLiteMachine<Command> {
    let deadline = self.node.clock.deadline(in: limit)
    var hasEntered: Bool = false
    var isServed: Bool = false
    func enterGate() throws(ClusterError) {
      guard shedsLoad, !hasEntered else { return }
      try self.queryGate.enter(within: limit, runningMax: Readers.countMax)
      hasEntered = true
    }
    defer { if hasEntered { self.queryGate.leave(isServed: isServed) } }
    // The wait for a leader is no overload, but during one, the excess should not cost that work.
    if self.queryGate.isShedding { try enterGate() }
    let store = try await self.durableStore(consistency, within: limit) as SQLiteStore
    while true {
      guard await store.readers.awaitCommit(within: max(deadline.remaining, .seconds(1))) else {
        try Task.checkCancellation()
        throw ClusterError(.unavailable, "timeout: the last writes are not in the database yet")
      }
      try enterGate()
      isServed = true
      do {
        return try await store.query(named: name, within: limit, body)
      } catch let error
        where error is CancellationError || (error as? SQLiteError)?.isTimeout == true
      {
        isServed = false
        throw error
      } catch let error as StorageError where error == .storeClosed || store.hasFailed {
        // Another server can respond.
        let reason = error == .storeClosed ? self.node.stopReason : error.message
        throw ClusterError(.unavailable, reason)
      } catch let error as ClusterError where error == .notMigrated && !deadline.isOver {
        guard let migrator else { throw error }
        try await self.node.clock.attending { () throws(ClusterError) in
          try await migrator.awaitSchema(until: deadline)
        }
      }
    }
  }

  /// Runs a statement as ``query(_:within:_:)`` does, and decodes its rows.
  public func query<Command, Row: Decodable & Sendable>(
    _ sql: SQL, as type: Row.Type = Row.self, consistency: ReadConsistency = .linearizable,
    within limit: Duration = .seconds(10)
  ) async throws -> [Row] where Machine == SQLiteMachine<Command> {
    try await self.query(named: .sqlQuery, consistency, within: limit) {
      try $0.query(sql, as: type)
    }
  }

  /// Runs a statement in that way, and decodes its first row as ``SQLiteDatabase/queryFirst(_:as:)`` does.
  public func queryFirst<Command, Row: Decodable & Sendable>(
    _ sql: SQL, as type: Row.Type = Row.self, consistency: ReadConsistency = .linearizable,
    within limit: Duration = .seconds(10)
  ) async throws -> Row? where Machine == SQLiteMachine<Command> {
    try await self.query(named: .sqlQuery, consistency, within: limit) {
      try $0.queryFirst(sql, as: type)
    }
  }
}

extension RaftServer where Machine == SQLMachine {
  /// Replicates SQL as one transaction, and returns the result of its last statement.
  ///
  /// - Throws: ``SQLiteError`` if the SQL failed; `ClusterError`.
  @discardableResult
  public func execute(_ sql: SQL, key: String? = nil, within limit: Duration = .seconds(10))
    async throws -> SQLResult
  {
    try await self.execute(SQLCommand([sql]), key: key, within: limit)[0]
  }

  /// Runs the migrations that the cluster has not run yet; every server can call it at each start.
  ///
  /// The replica of a group writes nothing if its own database has them all.
  /// The default `workLimit` grows with the database, and suffices to index or rebuild its tables.
  public func migrate(
    _ migrations: [String], workLimit: Int = 100_000_000, within limit: Duration = .seconds(600)
  ) async throws {
    // Otherwise each start of a host would wake all its groups, and need their majorities.
    if self.node.hosting != nil,
      (try? await self.query(named: nil, .local, within: .seconds(1)) { try $0.hasRun(migrations) })
        == true
    {
      return
    }
    try await self.execute(
      SQLCommand([], migrations: migrations, workLimit: workLimit), within: limit)
  }
}
#endif
