public import Raft
public import RaftCluster

/// A read of a state in memory, with a name, so that a ``RaftClient`` can send it.
///
/// List it in the application's `operations`. It never enters the log.
public protocol ReplicatedQuery<State>: RaftOperation where State: StateMachine {
  /// The state that the query reads.
  associatedtype State
  /// What the caller gets: a `Codable` type.
  associatedtype Response
  /// The type in `throws(…)`, which must be `Codable`.
  associatedtype Failure = Never

  /// Reads the state; it should be quick, since no command is applied meanwhile.
  func run(on state: State) throws(Failure) -> Response
}

extension RaftServer {
  /// Runs a query on this server's machine, by default with every write that any server has acknowledged.
  ///
  /// - Throws: The query's own error; `ClusterError`.
  public func read<Query: ReplicatedQuery<Machine>>(
    _ query: Query, consistency: ReadConsistency = .linearizable,
    within limit: Duration = .seconds(10)
  ) async throws -> Query.Response {
    try await self.node.clock.attending { () throws(ClusterError) in
      // An idle machine is read on the caller's thread.
      try await self.node.clock.inBackground { () throws(ClusterError) in
        try await self.read(consistency, within: limit) { query.result(on: $0) }
      }
    }.get()
  }

  /// The response of a query: now, and whenever it differs.
  public func observe<Query: ReplicatedQuery<Machine>>(
    _ query: Query, within limit: Duration = .seconds(10)
  ) -> ObservedValues<Query.Response> where Query.Response: Equatable {
    self.observe(within: limit) { (state: Machine) in try query.run(on: state) }
  }
}

extension ReplicatedQuery {
  fileprivate func result(on state: State) -> Result<Response, Failure> {
    Result { () throws(Failure) in try self.run(on: state) }
  }

  /// The bytes of the result; `nil` if the server has another machine.
  func respond(at server: AnyObject, _ consistency: ReadConsistency, within limit: Duration)
    async throws(ClusterError) -> [UInt8]?
  {
    guard let server = server as? RaftServer<State> else { return nil }
    return try await server.node.clock.inBackground { () throws(ClusterError) in
      try Self.bytes(of: await server.read(consistency, within: limit) { self.result(on: $0) })
    }
  }
}

/// A machine whose queries run beside its commands, and not on the machine itself.
package protocol DatabaseMachine: SendableMetatype {
  /// The application that lists its queries.
  static var queryApplication: (any RaftApplication.Type)? { get }

  /// Waits until the server can bound what a client's command costs.
  static func prepareForCommand(at server: AnyObject, within limit: Duration)
    async throws(ClusterError)

  /// The bytes of the result at a server of this machine; `nil` if the operation is none of its queries.
  static func respond(
    to query: any RaftOperation, at server: AnyObject, _ consistency: ReadConsistency,
    within limit: Duration, workLimit: Int
  ) async throws(ClusterError) -> [UInt8]?
}

extension RaftOperation {
  /// The result of a query as a client gets it.
  package static func bytes(of result: Result<Response, Failure>) throws(ClusterError) -> [UInt8] {
    guard let bytes = self.resultCoder.bytes(of: result) else {
      throw ClusterError(.invalid, "the response of \(Self.self) cannot be encoded")
    }
    return bytes
  }

  /// Returns the response in the result of a query, or throws its error.
  package static func response(in bytes: [UInt8]) throws -> Response {
    guard let result = self.resultCoder.value(in: bytes) else { throw ClusterError.undecodable }
    return try result.get()
  }
}
