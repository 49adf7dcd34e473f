public import Raft
public import RaftCluster
import RaftConcurrency

extension RaftServer {
  /// Replicates an operation from any server, applies it exactly once, and returns its response.
  ///
  /// The operation is retried across changes of the leader, until `limit` has passed. An
  /// idempotency `key` of 1 to 256 bytes makes your own retries safe too: for
  /// ``ServerOptions/keyRetention``, the same operation with that key gets the first response, and
  /// is not applied again.
  ///
  /// - Throws: The operation's own error; `ClusterError`, which says whether the operation may have
  ///   taken effect.
  @discardableResult
  public func write<Operation: WriteOperation>(
    _ operation: Operation, key: String? = nil, within limit: Duration = .seconds(10)
  ) async throws -> Operation.Response where Machine.Command == AnyOperation<Operation.State> {
    let response = try await self.write(AnyOperation(operation), key: key, within: limit)
    return try OperationResult.get(Operation.self, from: response)
  }

  /// Replicates several operations in one call, and returns the response or the error of each.
  ///
  /// Each is applied exactly once and in order, but they are not a transaction. An operation that
  /// throws does not stop the later ones.
  public func write<Operation: WriteOperation>(
    contentsOf operations: [Operation], within limit: Duration = .seconds(10)
  ) async throws(ClusterError) -> [Result<Operation.Response, any Error>]
  where Machine.Command == AnyOperation<Operation.State> {
    try await self.write(contentsOf: operations.map { AnyOperation($0) }, within: limit)
      .map { response in Result { try OperationResult.get(Operation.self, from: response) } }
  }
}

extension HeldLock {
  /// Writes an operation as the server does, but only while the lock is held.
  ///
  /// - Throws: The operation's own error; `ClusterError`, of the kind `lockLost` if the lease had ended.
  @discardableResult
  public func write<Operation: WriteOperation>(
    _ operation: Operation, key: String? = nil, within limit: Duration = .seconds(10)
  ) async throws -> Operation.Response where Machine.Command == AnyOperation<Operation.State> {
    let response = try await self.write(AnyOperation(operation), key: key, within: limit)
    return try OperationResult.get(Operation.self, from: response)
  }
}

extension RaftNode.Leadership {
  /// Replicates an operation under this leadership, and returns its response.
  ///
  /// - Throws: The operation's own error; `WriteError`, which is `notLeader` if the leadership is over.
  @discardableResult
  public func write<Operation: WriteOperation>(_ operation: Operation) async throws
    -> Operation.Response where Machine.Command == AnyOperation<Operation.State>
  {
    try OperationResult.get(Operation.self, from: await self.write(AnyOperation(operation)))
  }
}

extension RaftServer where Machine: RaftApplication {
  /// The events after a position, as this server applies them.
  ///
  /// The sequence waits while the server has no contact with a majority, and throws a `ClusterError`
  /// when it stops. Resume at any server with the position of the last event that you have handled.
  public func events(after position: EventPosition) -> EventSequence<Machine.Event> {
    EventSequence(after: position) {
      [application = self.replica.application] position throws(ClusterError) in
      try await application.events(after: position)
    }
  }

  /// The events that are published from now on.
  public func events(within limit: Duration = .seconds(10)) async throws(ClusterError)
    -> EventSequence<Machine.Event>
  {
    self.events(after: try await self.eventPosition(within: limit))
  }

  /// Returns the position of the last event, as of all writes that any server has acknowledged.
  public func eventPosition(within limit: Duration = .seconds(10)) async throws(ClusterError)
    -> EventPosition
  {
    try await self.replica.application.eventPosition(within: limit)
  }

  /// Performs the side effects of committed commands, until the server stops or the task is cancelled.
  ///
  /// Call it once on every server; the handler runs on the one that leads. An effect is repeated
  /// with the same ID until its handler has returned and that is recorded in the Raft log. The
  /// receiver should therefore drop IDs that it has already seen.
  ///
  /// After a failure, an effect is retried with exponential backoff, from one second up to five
  /// minutes. Other effects continue meanwhile, so effects have no order. An effect's
  /// `EffectRetries` and `EffectQueue` change these defaults, and the handler can throw an
  /// `EffectFailure` to choose what follows.
  ///
  /// - Parameters:
  ///   - concurrency: How many effects are performed at once.
  ///   - timeout: After how long the handler is cancelled, which counts as a failure. Time in which
  ///     it waits for a thread does not count. It is also cancelled when the leadership ends. If that
  ///     is planned, as at a shutdown, it can first go on for most of ``ServerOptions/drainTimeout``.
  ///   - handler: Performs an effect, or throws.
  /// - Throws: `ClusterError` if another call runs on this server.
  public func performEffects(
    concurrency: Int = 16, timeout: Duration = .seconds(60),
    _ handler: @escaping @Sendable (Machine.Effect, _ id: String) async throws -> Void
  ) async throws(ClusterError) {
    try await self.performEffects(concurrency: concurrency, timeout: timeout) { effect, id, _ in
      try await handler(effect, id)
    }
  }

  /// Performs side effects with a handler that also receives the number of the attempt, from 1.
  ///
  /// The count survives a failover. An attempt that a change of the leader has cut short may be
  /// repeated with the same number, or beyond the effect's limit of attempts. In all else, this
  /// works like the variant without that number.
  public func performEffects(
    concurrency: Int = 16, timeout: Duration = .seconds(60),
    _ handler:
      @escaping @Sendable (Machine.Effect, _ id: String, _ attempt: Int) async throws -> Void
  ) async throws(ClusterError) {
    try await self.replica.application.performEffects(
      concurrency: concurrency, timeout: timeout, returnsValues: false,
      isStopping: self.isStopping
    ) { (effect: Machine.Effect, id, attempt) in
      try await handler(effect, id, attempt)
      return nil
    }
  }

  /// Performs side effects with a handler that returns a value to the effect's completion.
  ///
  /// The completion reads it with `EffectOutcome.value(as:)`. For effects with different results,
  /// return an enumeration. A value of over 64 KiB is dropped with an error in the log output, and
  /// its effect still succeeds. In all else, this works like the variant without a value.
  public func performEffects<Value: Codable & Sendable>(
    returning type: Value.Type, concurrency: Int = 16, timeout: Duration = .seconds(60),
    _ handler: @escaping @Sendable (Machine.Effect, _ id: String) async throws -> Value?
  ) async throws(ClusterError) {
    try await self.performEffects(returning: type, concurrency: concurrency, timeout: timeout) {
      effect, id, _ in try await handler(effect, id)
    }
  }

  /// Performs side effects with a handler that gets the number of the attempt, and returns a value.
  public func performEffects<Value: Codable & Sendable>(
    returning type: Value.Type, concurrency: Int = 16, timeout: Duration = .seconds(60),
    _ handler:
      @escaping @Sendable (Machine.Effect, _ id: String, _ attempt: Int) async throws -> Value?
  ) async throws(ClusterError) {
    try await self.replica.application.performEffects(
      concurrency: concurrency, timeout: timeout, returnsValues: true,
      isStopping: self.isStopping
    ) { (effect: Machine.Effect, id, attempt) in
      guard let value: Value = try await handler(effect, id, attempt) else { return nil }
      return value
    }
  }

  /// Whether the shutdown of this replica, or of its server or host, has begun.
  private var isStopping: Bool {
    self.replica.stopping.current != nil || self.shared.stopping.current != nil
  }

  /// The oldest side effects that are not performed yet, with their failures; call it on any server.
  public func pendingEffects(limit count: Int = 100, within limit: Duration = .seconds(10))
    async throws(ClusterError) -> [PendingEffect<Machine.Effect>]
  {
    try await self.replica.application.pendingEffects(limit: count, within: limit)
  }

  /// The next timers, the earliest first; call it on any server.
  public func pendingTimers(limit count: Int = 100, within limit: Duration = .seconds(10))
    async throws(ClusterError) -> [PendingTimer]
  {
    try await self.replica.application.pendingTimers(limit: count, within: limit)
  }

  /// Retries a failed side effect now, without waiting for its retry delay; call it on any server.
  ///
  /// An attempt that has begun is not repeated, and the count of failures stays. An effect that was
  /// given up gets another attempt, at whose end its completion is applied again.
  ///
  /// - Returns: Whether the effect was pending.
  @discardableResult
  public func retryEffect(_ id: String, within limit: Duration = .seconds(10))
    async throws(ClusterError) -> Bool
  {
    try await self.replica.application.retryEffect(id, within: limit)
  }

  /// Gives a side effect up, and returns whether it was pending; call it on any server.
  ///
  /// Its completion is applied as after a failure, unless it was given up before. An attempt that has begun may go on.
  @discardableResult
  public func removeEffect(_ id: String, within limit: Duration = .seconds(10))
    async throws(ClusterError) -> Bool
  {
    try await self.replica.application.removeEffect(id, within: limit)
  }
}
