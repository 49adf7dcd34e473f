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
  fileprivate func result<Command>(
    at server: RaftServer<SQLiteMachine<Command>>, _ consistency: ReadConsistency, _ limit: Duration
  ) async throws -> Result<Response, Failure> {
    try await server.query(consistency, within: limit) { try self.result(on: $0) }
  }

  func result(on database: SQLiteDatabase) throws -> Result<Response, Failure> {
    do { return .success(try self.run(on: database)) } catch let failure as Failure {
      return .failure(failure)
    } catch  where !(error is SQLiteError || error is StorageError) {
      throw SQLiteError(undeclared: error)
    }
  }

  fileprivate func response<Command>(
    at server: RaftServer<SQLiteMachine<Command>>, _ consistency: ReadConsistency,
    _ limit: Duration,
    atMost limitMax: Duration
  ) async throws -> SQLiteResponse<[UInt8]> {
    let limit = min(limit, limitMax)
    do {
      return .success(try Self.bytes(of: await self.result(at: server, consistency, limit)))
    } catch let error as SQLiteError {
      // Another server, or an attempt with more time, may succeed.
      guard error.isTimeout else { return .failure(error) }
      guard limit < limitMax else {
        return .failure(SQLiteError(.limit, "\(error): raise ServerOptions.clientWorkLimit"))
      }
      throw ClusterError(.unavailable, error.message, cause: .slowQuery)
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

extension SQLiteMachine: DatabaseMachine {
  package static var queryApplication: (any RaftApplication.Type)? {
    Command.self == SQLCommand.self
      ? StatementQuery.self : Command.self as? any RaftApplication.Type
  }

  /// Where every replica runs the SQL, only its instructions are limited, so one statement could end all.
  package static func prepareForCommand(at server: AnyObject, within limit: Duration)
    async throws(ClusterError)
  {
    guard let server = server as? RaftServer<SQLMachine> else { return }
    let (clock, deadline) = (server.node.clock, server.node.clock.deadline(in: limit))
    while server.forwarding.runsCommandsOnEveryReplica {
      guard !deadline.isOver, !Task.isCancelled else {
        throw ClusterError(
          .unavailable,
          "a client's SQL must run only on the leader, which begins once all members have responded "
            + "with release 0.4.0 or later: start or upgrade them")
      }
      // The leader changes over with a write.
      _ = try? await server.write(SQLCommand([]), within: deadline.remaining)
      if server.forwarding.runsCommandsOnEveryReplica { await clock.sleep(for: .milliseconds(250)) }
    }
  }

  package static func respond(
    to query: any RaftOperation, at server: AnyObject, _ consistency: ReadConsistency,
    within limit: Duration, workLimit: Int
  ) async throws(ClusterError) -> [UInt8]? {
    guard let query = query as? any SQLiteQuery, let server = server as? RaftServer<Self> else {
      return nil
    }
    let limitMax = Duration.seconds(EvaluationRules.seconds(for: workLimit))
    do {
      return [UInt8](
        encoding: try await query.response(at: server, consistency, limit, atMost: limitMax))
    } catch {
      throw error as? ClusterError ?? ClusterError(.unavailable, "\(error)")
    }
  }
}

/// The only query of a ``SQLMachine``, whose clients can run any SQL as a command anyway.
struct StatementQuery: SQLiteQuery, RaftApplication {
  typealias State = Self

  static let operations: Operations<Self> = ["sql": Self.self]

  let sql: SQL

  func run(on database: SQLiteDatabase) throws -> SQLResult { try database.execute(self.sql) }
}
#endif
