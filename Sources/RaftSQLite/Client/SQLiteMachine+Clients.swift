#if SQLite
import Raft
package import RaftCluster
package import RaftService

extension SQLiteMachine: DatabaseMachine {
  package static var queryApplication: (any RaftApplication.Type)? {
    Command.self == SQLCommand.self
      ? StatementQuery.self : Command.self as? any RaftApplication.Type
  }

  /// Waits until SQL runs only on the leader, before a client's command is accepted.
  ///
  /// While every replica runs the SQL, only its number of instructions is limited, so one statement
  /// could crash all servers.
  package static func prepareForCommand(at server: AnyObject, within limit: Duration)
    async throws(ClusterError)
  {
    guard let server = server as? RaftServer<SQLMachine> else { return }
    let clock = server.node.clock
    let deadline = server.node.clock.deadline(in: limit)
    while server.forwarding.runsCommandsOnEveryReplica {
      guard !deadline.isOver, !Task.isCancelled else {
        throw ClusterError(
          .unavailable,
          "a client's SQL must run only on the leader, which begins once all members have responded "
            + "with release 0.4.0 or later: start or upgrade them")
      }
      // An empty write prompts the leader to switch over.
      _ = try? await server.write(SQLCommand([]), within: deadline.remaining)
      if server.forwarding.runsCommandsOnEveryReplica { await clock.sleep(for: .milliseconds(250)) }
    }
  }

  package static func respond(
    to query: ListedQuery, at server: AnyObject, _ consistency: ReadConsistency,
    within limit: Duration
  ) async throws(ClusterError) -> [UInt8] {
    guard let operation = query.operation as? any SQLiteQuery,
      let server = server as? RaftServer<Self>
    else { throw query.unknown(to: Self.self) }
    let limit = QueryLimit(limit, at: server)
    do {
      return try await operation.response(to: query, at: server, consistency, limit.time)
    } catch {
      return try limit.outcome(after: error).get()
    }
  }

  package static func run(_ batch: QueryBatch, at server: AnyObject, within limit: Duration) async {
    guard let server = server as? RaftServer<Self> else {
      preconditionFailure("the server has another machine")
    }
    let limit = QueryLimit(limit, at: server)
    let meter: CallMeter? = server.node.callMeter
    do {
      let last: QueryBatch.Outcome? = try await server.query(named: nil, .local, within: limit.time)
      {
        try Self.run(batch, on: $0, limit, meter)
      }
      if let last { batch.end(with: last) }
    } catch {
      batch.end(with: limit.outcome(after: error))
    }
  }

  /// Runs the queries of a batch in one transaction, each with its own limits on rows and memory.
  ///
  /// It stops early if a query has met a limit or a failure, or if the batch has already replied.
  /// It then returns or throws that query's outcome, which is valid only if the checks at the end
  /// of the transaction pass.
  private static func run(
    _ batch: QueryBatch, on database: SQLiteDatabase, _ limit: QueryLimit, _ meter: CallMeter?
  )
    throws -> QueryBatch.Outcome?
  {
    var next: ListedQuery? = batch.begin()
    while let query = next {
      database.beginQuery()
      let outcome: QueryBatch.Outcome
      do {
        guard let operation = query.operation as? any SQLiteQuery else {
          throw query.unknown(to: Self.self)
        }
        outcome = .success(try operation.response(to: query, on: database, meter))
      } catch  where !(error is StorageError) {
        outcome = limit.outcome(after: error)
      }
      guard database.admitsFurtherQueries, !batch.hasReplied else { return outcome }
      next = batch.advance(after: outcome)
    }
    return nil
  }

  package static func isIntact(at server: AnyObject) -> Bool {
    guard let store = (server as? RaftServer<Self>)?.node.durableStore as? SQLiteStore else {
      return false
    }
    // A store that has failed may be closed already, and then has no index to check. It records its
    // failure before it closes, so the check must come first.
    return (try? store.layer.index.check()) != nil && !store.hasFailed
  }
}

/// The time that a client's query may take.
private struct QueryLimit {
  let time: Duration
  /// Whether this is the server's maximum, so that a retry would get no more time.
  private let isLongest: Bool

  init(_ wanted: Duration, at server: RaftServer<some StateMachine>) {
    let longest = Duration.seconds(EvaluationRules.seconds(for: server.clientWorkLimit))
    self.time = min(wanted, longest)
    self.isLongest = wanted >= longest
  }

  /// Converts an error into the outcome for the client.
  ///
  /// A SQL error is a final response. Only a timeout that a longer limit could avoid is reported as
  /// `unavailable`, so that the client retries.
  func outcome(after error: any Error) -> QueryBatch.Outcome {
    guard var failure = error as? SQLiteError else {
      return .failure(error as? ClusterError ?? ClusterError(.unavailable, "\(error)"))
    }
    if failure.isTimeout {
      guard self.isLongest else {
        return .failure(ClusterError(.unavailable, failure.message, cause: .slowQuery))
      }
      failure = SQLiteError(.limit, "\(failure): raise ServerOptions.clientWorkLimit")
    }
    return .success([UInt8](encoding: SQLiteResponse<[UInt8]>.failure(failure)))
  }
}

// Both functions return the bytes of a `SQLiteResponse` with the query's result.
extension SQLiteQuery {
  fileprivate func response<Command>(
    to query: ListedQuery, at server: RaftServer<SQLiteMachine<Command>>,
    _ consistency: ReadConsistency, _ limit: Duration
  ) async throws -> [UInt8] {
    DirectCoding.success(
      with: try query.bytes(of: await self.result(at: server, consistency, limit)))
  }

  fileprivate func response(to query: ListedQuery, on database: SQLiteDatabase, _ meter: CallMeter?)
    throws -> [UInt8]
  {
    DirectCoding.success(
      with: try query.bytes(of: self.result(on: database, named: query.callName, meter)))
  }
}
#endif
