public import Raft
public import RaftCluster

// Unavailable declarations of calls that new users often try, so that the compiler names the right
// one.
extension RaftServer {
  /// Unavailable; run a query with `read(_:consistency:within:)`.
  @available(*, unavailable, renamed: "read(_:consistency:within:)")
  public func query<Query: RaftOperation>(
    _ query: Query, consistency: ReadConsistency = .linearizable, within limit: Duration = .zero
  ) async throws -> Query.Response { fatalError() }
}

extension RaftClient {
  /// Unavailable; run a query with `read(_:consistency:within:)`.
  @available(*, unavailable, renamed: "read(_:consistency:within:)")
  public func query<Query: RaftOperation>(
    _ query: Query, consistency: ReadConsistency = .linearizable, within limit: Duration = .zero
  ) async throws -> Query.Response { fatalError() }
}

extension RaftHost where Machine: RaftApplication {
  /// Unavailable; call `performEffects` on each replica, from `runOnEachReplica`.
  @available(
    *, unavailable,
    message:
      "before the host runs, call 'host.runOnEachReplica { group, replica in try await replica.performEffects { … } }'"
  )
  public func performEffects<Value>(
    returning type: Any.Type = Void.self, concurrency: Int = 0, timeout: Duration = .zero,
    _ handler: (Machine.Effect, _ id: String) async throws -> Value?
  ) async throws {}

  /// Unavailable; to get the number of the attempt, call `performEffects` from `runOnEachReplica`.
  @available(
    *, unavailable,
    message:
      "before the host runs, call 'host.runOnEachReplica { group, replica in try await replica.performEffects { … } }'"
  )
  public func performEffects<Value>(
    returning type: Any.Type = Void.self, concurrency: Int = 0, timeout: Duration = .zero,
    _ handler: (Machine.Effect, _ id: String, _ attempt: Int) async throws -> Value?
  ) async throws {}

  /// Unavailable; `runOnEachReplica` provides the group's name, and a replica for `performEffects`.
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
