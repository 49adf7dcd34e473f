import Raft
import RaftCluster
import RaftConcurrency
import RaftSockets
import RaftTCPTransport

// Runs the queries of clients: alone, or in a `QueryBatch`.
extension ClientFrontend {
  /// Runs a query that has a call of its own, and returns the bytes of its result.
  func query(
    _ name: String, _ call: Call, at replica: RaftServer<Machine>, _ consistency: ReadConsistency,
    _ limit: Duration
  ) async throws(ClusterError) -> [UInt8] {
    let query: ListedQuery = try self.decoding(for: replica) { () throws(ClusterError) in
      try self.decode(query: name, from: call.payload, readsResultBack: true)
    }
    try self.checkFilters(.query(query.operation), of: call)
    return try self.checked(await self.machine.run(query, at: replica, consistency, limit))
  }

  /// Runs the queries of a batch that pass all checks, and returns the reply.
  ///
  /// A rejected query does not fail the others. The reply has the outcomes of a prefix of the
  /// batch, in order, and a token if the result of the next query is held for a later fetch.
  func queries(
    _ call: Call, at replica: RaftServer<Machine>, _ consistency: ReadConsistency, _ limit: Duration
  ) async throws(ClusterError) -> ClientBatch.Reply {
    let batch: ClientBatch = try self.decode(call.payload, by: ClientBatch.init)
    let queries: [Result<ListedQuery, ClusterError>] = self.admit(batch, of: call, at: replica)
    let results: QueryBatch.Results = try await self.machine.run(
      queries.compactMap { try? $0.get() }, at: replica, consistency, limit)
    var reply = ClientBatch.Reply()
    var outcomes: ArraySlice<QueryBatch.Outcome> = results.first[...]
    for query in queries {
      if case .failure(let rejection) = query {
        reply.results.append(.failure(rejection))
      } else if let outcome = outcomes.popFirst() {
        reply.results.append(outcome)
      } else {
        break
      }
    }
    if let held = results.held {
      reply.rest = self.heldQueryResults.hold(held, of: results.task, on: self.clock)
    }
    return reply
  }

  /// Waits for a query result that was left out of a batch's reply, and returns its bytes.
  ///
  /// Returns an empty array if no result is held under `token`. That is not an error, because a
  /// load balancer may have sent this call to a different server than the batch.
  func heldResult(under token: UInt64) async throws(ClusterError) -> [UInt8] {
    guard let outcome = await self.heldQueryResults.takeResult(token) else { return [] }
    return try self.checked(outcome.get())
  }

  /// Decodes each query of a batch and applies the filters, with a separate result for each.
  private func admit(_ batch: ClientBatch, of call: Call, at replica: RaftServer<Machine>)
    -> [Result<ListedQuery, ClusterError>]
  {
    var queries: [Result<ListedQuery, ClusterError>] = self.decoding(for: replica) {
      batch.parts.map { part in
        Result { () throws(ClusterError) in
          try replica.checkLength(of: part.payload.count)
          return try self.decode(
            query: part.key ?? "", from: PayloadReader(part.payload), readsResultBack: false)
        }
      }
    }
    for position in queries.indices {
      guard case .success(let query) = queries[position] else { continue }
      do { try self.checkFilters(.query(query.operation), of: call) } catch {
        queries[position] = .failure(error)
      }
    }
    return queries
  }

  private func decode(query name: String, from payload: PayloadReader, readsResultBack: Bool)
    throws(ClusterError) -> ListedQuery
  {
    let entry: ListedOperation = try self.machine.entry(ofQuery: name)
    try entry.checkSender()
    let operation: any RaftOperation = try self.decode(payload) { try entry.type.decoded(from: $0) }
    return ListedQuery(operation: operation, entry: entry, readsResultBack: readsResultBack)
  }

  /// Returns `result`, unless it does not fit into a message, or beside the results that clients have not read.
  private func checked(_ result: [UInt8]) throws(ClusterError) -> [UInt8] {
    let bytesMax: Int = self.options.transport.messageBytesMax
    guard result.count <= bytesMax - 1024 else {
      throw ClusterError(
        .tooLarge,
        "the result is too large: it has \(result.count) bytes, and a message at most \(bytesMax)")
    }
    try CallCounts.checkRoom(forResultOf: result.count, besideUnsent: Connection.totalUnsentBytes)
    return result
  }
}

extension RaftOperation {
  fileprivate static func decoded(from reader: PayloadReader) throws -> any RaftOperation {
    var reader = reader
    return try reader.decode(Self.self)
  }
}
