#if SQLite
public import Raft
public import RaftCluster
public import RaftService

extension RaftClient {
  /// Replicates a command as `write(_:key:within:)` does, and returns its output.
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

  /// Runs a query at a server, by default with every write that any server has acknowledged.
  ///
  /// - Throws: The query's own error; ``SQLiteError``; `ClusterError`.
  public func read<Query: SQLiteQuery>(
    _ query: Query, consistency: ReadConsistency = .linearizable,
    within limit: Duration = .seconds(10)
  ) async throws -> Query.Response where Machine == SQLiteMachine<AnyOperation<Query.State>> {
    try await self.response(to: query, consistency, limit)
  }

  /// Runs a query of an application whose commands are no operations.
  public func read<Query: SQLiteQuery>(
    _ query: Query, consistency: ReadConsistency = .linearizable,
    within limit: Duration = .seconds(10)
  ) async throws -> Query.Response where Machine == SQLiteMachine<Query.State> {
    try await self.response(to: query, consistency, limit)
  }

  private func response<Query: SQLiteQuery>(
    to query: Query, _ consistency: ReadConsistency, _ limit: Duration
  ) async throws -> Query.Response {
    try await self.response(to: query, consistency, within: limit) { bytes in
      if let result = DirectCoding.operationResult(from: bytes) { return try result.bytes() }
      guard let response: SQLiteResponse<[UInt8]> = try? bytes.decoded() else {
        throw ClusterError.undecodable
      }
      return try response.get()
    }
  }
}

extension RaftClient where Machine == SQLMachine {
  /// Replicates SQL as one transaction, and returns the result of its last statement.
  ///
  /// - Throws: ``SQLiteError`` if the SQL failed; `ClusterError`.
  @discardableResult
  public func execute(_ sql: SQL, key: String? = nil, within limit: Duration = .seconds(10))
    async throws -> SQLResult
  {
    guard let result = try await self.execute(SQLCommand([sql]), key: key, within: limit).first
    else { throw ClusterError(.responseDiscarded, "the SQL took effect, but has no result") }
    return result
  }

  /// Runs a statement that only reads at a server, and decodes its rows.
  ///
  /// - Throws: ``SQLiteError`` if the SQL failed; `DecodingError`; `ClusterError`.
  public func query<Row: Decodable>(
    _ sql: SQL, as type: Row.Type = Row.self, consistency: ReadConsistency = .linearizable,
    within limit: Duration = .seconds(10)
  ) async throws -> [Row] {
    try sql.validate()
    return try await self.response(to: StatementQuery(sql: sql), consistency, limit).decode(
      as: type)
  }
}
#endif
