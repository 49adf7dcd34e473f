public import Raft
public import RaftCluster

// Calls that new users expect, so that the compiler says what to call instead.
extension RaftServer {
  /// A query with a type of its own is read.
  @available(*, unavailable, renamed: "read(_:consistency:within:)")
  public func query<Query: RaftOperation>(
    _ query: Query, consistency: ReadConsistency = .linearizable, within limit: Duration = .zero
  ) async throws -> Query.Response { fatalError() }
}

extension RaftClient {
  /// A query with a type of its own is read.
  @available(*, unavailable, renamed: "read(_:consistency:within:)")
  public func query<Query: RaftOperation>(
    _ query: Query, consistency: ReadConsistency = .linearizable, within limit: Duration = .zero
  ) async throws -> Query.Response { fatalError() }
}

extension RaftHost where Machine: RaftApplication {
  /// Each replica performs the effects of its group.
  @available(
    *, unavailable,
    message:
      "before the host runs, call 'host.runOnEachReplica { group, replica in try await replica.performEffects { … } }'"
  )
  public func performEffects<Value>(
    returning type: Any.Type = Void.self, concurrency: Int = 0, timeout: Duration = .zero,
    _ handler: (Machine.Effect, _ id: String) async throws -> Value?
  ) async throws {}

  /// The same for a handler that expects the number of the attempt.
  @available(
    *, unavailable,
    message:
      "before the host runs, call 'host.runOnEachReplica { group, replica in try await replica.performEffects { … } }'"
  )
  public func performEffects<Value>(
    returning type: Any.Type = Void.self, concurrency: Int = 0, timeout: Duration = .zero,
    _ handler: (Machine.Effect, _ id: String, _ attempt: Int) async throws -> Value?
  ) async throws {}

  /// The same for a handler that expects the name of the group first.
  @_disfavoredOverload
  @available(
    *, unavailable,
    message:
      "before the host runs, call 'host.runOnEachReplica { group, replica in try await replica.performEffects { … } }'"
  )
  public func performEffects<Value>(
    returning type: Any.Type = Void.self, concurrency: Int = 0, timeout: Duration = .zero,
    _ handler: (_ group: String, Machine.Effect, _ id: String) async throws -> Value?
  ) async throws {}
}
