public import Raft
public import RaftCluster

/// A named read of an in-memory state, which a ``RaftClient`` can send to a server.
///
/// List it in the application's `operations`. It never enters the Raft log.
public protocol ReplicatedQuery<State>: RaftOperation where State: StateMachine {
  /// The state that the query reads.
  associatedtype State
  /// What the caller gets: a `Codable` type.
  associatedtype Response
  /// The type in `throws(…)`, which must be `Codable`.
  associatedtype Failure = Never

  /// Reads the state.
  ///
  /// Keep it quick, since no command is applied while it runs.
  func run(on state: State) throws(Failure) -> Response
}

extension RaftServer {
  /// Runs a query on this server's state machine.
  ///
  /// By default the query sees every write that any server has acknowledged.
  ///
  /// - Throws: The query's own error; `ClusterError`.
  public func read<Query: ReplicatedQuery<Machine>>(
    _ query: Query, consistency: ReadConsistency = .linearizable,
    within limit: Duration = .seconds(10)
  ) async throws -> Query.Response {
    let meter: CallMeter? = self.node.callMeter
    let name: CallName? = meter?.name(ofQuery: Query.self)
    return try await self.node.clock.attending { () throws(ClusterError) in
      // An idle machine is read on the caller's thread.
      try await self.node.clock.inBackground { () throws(ClusterError) in
        try await self.read(
          named: nil, consistency, within: limit, through: self.gate(for: consistency)
        ) {
          query.result(on: $0, named: name, meter)
        }
      }
    }.get()
  }

  /// Returns a sequence with the query's current response, followed by each changed response.
  public func observe<Query: ReplicatedQuery<Machine>>(
    _ query: Query, within limit: Duration = .seconds(10)
  ) -> ObservedValues<Query.Response> where Query.Response: Equatable {
    let name: CallName = self.node.callMeter?.name(ofQuery: Query.self) ?? .unlistedQuery
    return self.observe(named: name, within: limit) { try query.run(on: $0) }
  }
}

// Runs the queries of clients on an in-memory state. Results are encoded after the state machine is
// released, so encoding does not delay commands.
extension RaftServer {
  /// Runs a client's query, and returns its encoded result.
  func respond(to query: ListedQuery, _ consistency: ReadConsistency, within limit: Duration)
    async throws(ClusterError) -> [UInt8]
  {
    guard let operation = query.operation as? any ReplicatedQuery else {
      throw query.unknown(to: Machine.self)
    }
    return try await operation.respond(to: query, at: self, consistency, within: limit)
  }

  /// Runs the queries of a batch on the local state, without a read barrier.
  func run(_ batch: QueryBatch, within limit: Duration) async {
    var next: ListedQuery? = batch.begin()
    while let query = next {
      do {
        let bytes: [UInt8] = try await self.respond(to: query, .local, within: limit)
        next = batch.advance(after: .success(bytes))
      } catch {
        next = batch.advance(after: .failure(error))
      }
    }
  }
}

extension ReplicatedQuery {
  /// Runs the query, and measures it under `name`.
  fileprivate func result(on state: State, named name: CallName?, _ meter: CallMeter?)
    -> Result<Response, Failure>
  {
    Result { () throws(Failure) in
      try meter.measure(name) { () throws(Failure) in try self.run(on: state) }
    }
  }

  fileprivate func respond<Machine>(
    to query: ListedQuery, at server: RaftServer<Machine>, _ consistency: ReadConsistency,
    within limit: Duration
  ) async throws(ClusterError) -> [UInt8] {
    guard Machine.self == State.self else { throw query.unknown(to: Machine.self) }
    let server: RaftServer<State> = unwrap(server, as: RaftServer<State>.self)
    let meter: CallMeter? = server.node.callMeter
    let name: CallName = query.callName
    let result: Result<Response, Failure>
    do {
      result = try await server.node.read(
        consistency, retryingFor: limit, through: server.gate(for: consistency)
      ) {
        self.result(on: $0, named: name, meter)
      }
    } catch {
      throw server.replica.explained(error)
    }
    return try query.bytes(of: result)
  }
}
