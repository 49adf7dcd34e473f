#if SQLite
public import Raft
public import RaftCluster
public import RaftService

/// A read of a SQLite database, with a name, so that a `RaftClient` can send it.
///
/// List it in the application's `operations`. It never enters the log.
public protocol SQLiteQuery<State>: RaftOperation {
  /// The application: a ``SQLiteApplication``, or a ``SQLiteCommand`` that is a `RaftApplication`.
  associatedtype State
  /// What the caller gets: a `Codable` type.
  associatedtype Response

  /// Reads the database, beside writes.
  ///
  /// - Throws: Any error. The caller gets an error of the type `Failure` as it is, and any other as a
  ///   ``SQLiteError``.
  func run(on database: SQLiteDatabase) throws -> Response
}

extension SQLiteQuery {
  /// Throws only a ``SQLiteError`` or a `ClusterError`.
  func result<Command>(
    at server: RaftServer<SQLiteMachine<Command>>, _ consistency: ReadConsistency, _ limit: Duration
  ) async throws -> Result<Response, Failure> {
    let meter: CallMeter? = server.node.callMeter
    let name: CallName? = meter?.name(ofQuery: Self.self)
    return try await server.query(named: nil, consistency, within: limit) {
      try self.result(on: $0, named: name, meter)
    }
  }

  /// Runs the query, and measures it if there are a name and a meter.
  func result(on database: SQLiteDatabase, named name: CallName? = nil, _ meter: CallMeter? = nil)
    throws -> Result<Response, Failure>
  {
    do {
      return .success(try meter.measure(name) { try self.run(on: database) })
    } catch let failure as Failure {
      return .failure(failure)
    } catch  where !(error is SQLiteError || error is StorageError) {
      throw SQLiteError(undeclared: error)
    }
  }
}

extension RaftServer {
  /// Runs a query on this server's database, by default with every write that any server has
  /// acknowledged.
  ///
  /// - Throws: The query's own error; ``SQLiteError``; `ClusterError`.
  public func read<Query: SQLiteQuery>(
    _ query: Query, consistency: ReadConsistency = .linearizable,
    within limit: Duration = .seconds(10)
  ) async throws -> Query.Response where Machine == SQLiteMachine<AnyOperation<Query.State>> {
    try await query.result(at: self, consistency, limit).get()
  }

  /// Runs a query of an application whose commands are no operations.
  public func read<Query: SQLiteQuery>(
    _ query: Query, consistency: ReadConsistency = .linearizable,
    within limit: Duration = .seconds(10)
  ) async throws -> Query.Response where Machine == SQLiteMachine<Query.State> {
    try await query.result(at: self, consistency, limit).get()
  }
}

/// The only query of a ``SQLMachine``, whose clients can run any SQL as a command anyway.
struct StatementQuery: SQLiteQuery, RaftApplication, LibraryCall {
  typealias State = Self

  static let operations: Operations<Self> = ["sql": Self.self]
  static var callName: CallName { .sqlQuery }

  let sql: SQL

  func run(on database: SQLiteDatabase) throws -> SQLResult { try database.execute(self.sql) }
}
#endif
