extension RaftNode {
  /// Calls the body with the machine as soon as that shows every write that was acknowledged before
  /// the call, and returns the body's result; any replica can do it.
  ///
  /// ```swift
  /// let count = try await node.read { $0.count }
  /// ```
  /// This is ``read(_:_:)`` with ``ReadConsistency/linearizable``, so it needs a leader with a quorum.
  ///
  /// - Throws: ``ReadError``, as ``read(_:_:)`` does.
  public func read<Value: Sendable>(
    _ body: @escaping @Sendable (Machine) -> Value
  ) async throws(ReadError) -> Value {
    try await self.read(.linearizable, body)
  }

  /// Calls the body with the machine as soon as that is as current as wanted, and returns the
  /// body's result; any replica can do it.
  ///
  /// ```swift
  /// let count = try await node.read(.local) { $0.count }
  /// ```
  /// With ``ReadConsistency/linearizable`` a leader confirms that it still leads. Any other node
  /// requests a read index from the leader, and waits until its own machine has applied it. If
  /// another node takes over meanwhile, the read is retried there until
  /// ``Configuration/readTimeout`` has passed. Concurrent reads share their requests.
  ///
  /// - Parameters:
  ///   - consistency: How current the state must be.
  ///   - body: Reads the machine; it should be quick, since no command is applied meanwhile. If it
  ///     throws, so does the call, whose error type is then `any Error`.
  /// - Throws: ``ReadError``. With ``ReadError/notLeader(_:)``, ask the hinted leader: this node
  ///   could not reach it, lags behind it, or the leader runs a version without such reads. The
  ///   error is ``ReadError/stopped(_:)`` if the node does not run, and ``ReadError/witness`` if it
  ///   has no state.
  public func read<Value: Sendable>(
    _ consistency: ReadConsistency, _ body: @escaping @Sendable (Machine) -> Value
  ) async throws(ReadError) -> Value {
    try await self.reach(consistency)
    return try await self.inspect(body)
  }

  /// Returns when the machine is as current as wanted; a leader waits for it until `end`.
  package func reach(_ consistency: ReadConsistency, until end: Instant = .distantFuture)
    async throws(ReadError)
  {
    guard self.configuration.role == .replica else { throw .witness }
    if let policy = consistency.policy {
      try self.require(.requests)
      try await self.becomeCurrent(policy, until: end)
    }
    try self.require(.state)
  }

  private func becomeCurrent(_ policy: ReadPolicy, until end: Instant = .distantFuture)
    async throws(ReadError)
  {
    let options = policy.options(within: self.configuration.readTimeout)
    let deadline = self.core.clock.now().advanced(byNanoseconds: options.timeout)
    let permit = try await self.permit(options, until: deadline, end)
    // The lease may have ended while the machine applied entries or this process was suspended.
    guard !permit.holds(at: self.core.clock.now()) else { return }
    var strict = options
    strict.ageMax = nil
    _ = try await self.permit(strict, until: deadline, end)
  }

  /// Gets a read permit, and waits until the machine has applied its barrier.
  private func permit(
    _ options: ReadOptions, until deadline: Instant, _ end: Instant
  ) async throws(ReadError) -> ReadPermit {
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<ReadPermit, ReadError>, Never>) in
      self.core.send(
        LinearizableRead(options: options, deadline: deadline, end: end, reply: continuation))
    }
    return try result.get()
  }

  /// Returns as soon as this node's machine shows everything that any leader acknowledged before
  /// the call; a local read that follows is linearizable (thesis §6.4).
  ///
  /// - Parameter policy: How the leader makes sure that it still leads.
  /// - Throws: ``ReadError``; the call succeeds only on a leader with quorum contact.
  public func linearizableRead(_ policy: ReadPolicy = .readIndex) async throws(ReadError) {
    try await self.linearizableRead(policy, boundTo: nil)
  }

  func linearizableRead(
    _ policy: ReadPolicy, boundTo leadership: LeaderID?
  ) async throws(ReadError) {
    let permit = try await self.permit(policy, boundTo: leadership)
    try await self.waitUntilApplied(through: permit.barrier)
    // The permit may have ended while the machine applied entries or this process was suspended.
    if permit.holds(at: self.core.clock.now()) { return }
    try await self.waitUntilApplied(
      through: self.permit(.readIndex, boundTo: leadership).barrier)
  }

  /// The position through which any node must have applied its log for a linearizable read.
  ///
  /// A follower that gets it from the leader and then calls ``waitUntilApplied(through:)`` can
  /// serve linearizable reads itself.
  ///
  /// - Parameter policy: How the leader makes sure that it still leads.
  /// - Throws: ``ReadError``; the call succeeds only on a leader with quorum contact.
  public func readBarrier(_ policy: ReadPolicy = .readIndex) async throws(ReadError) -> LogID {
    let permit = try await self.permit(policy)
    if permit.holds(at: self.core.clock.now()) { return permit.barrier }
    return try await self.permit(.readIndex).barrier
  }

  private func permit(
    _ policy: ReadPolicy, boundTo leadership: LeaderID? = nil
  ) async throws(ReadError) -> ReadPermit {
    let options = policy.options(within: self.configuration.readTimeout)
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<ReadPermit, ReadError>, Never>) in
      self.core.send(ReadRequest(options: options, reply: continuation), boundTo: leadership)
    }
    try self.require(.requests)
    return try result.get()
  }

  /// Waits until this node's machine has applied the log through this position.
  ///
  /// - Throws: ``ReadError/stopped(_:)`` if the node stops or pauses applying, or the task is
  ///   cancelled, before that.
  public func waitUntilApplied(through barrier: LogID) async throws(ReadError) {
    if self.core.board.hasApplied(barrier) { return }
    for await progress in self.watch(\.applyProgress) {
      switch progress {
      case .success(let applied): if applied.nextIndex > barrier.index { return }
      case .failure(let pause): throw .stopped(pause.failure)
      }
    }
    throw .stopped(self.metrics.failure ?? .shutdown)
  }
}

// The variants for a body that throws. They are disfavored, so that other bodies keep the typed
// errors, and hidden from the documentation, so that links to `read` stay unambiguous.
extension RaftNode {
  /// Reads the machine linearizably, with a body whose error reaches the caller.
  @_disfavoredOverload @_documentation(visibility: internal)
  public func read<Value: Sendable>(_ body: @escaping @Sendable (Machine) throws -> Value)
    async throws -> Value
  {
    try await self.read { machine in Result { try body(machine) } }.get()
  }

  /// Reads the machine as soon as it is current, with a body whose error reaches the caller.
  @_disfavoredOverload @_documentation(visibility: internal)
  public func read<Value: Sendable>(
    _ consistency: ReadConsistency, _ body: @escaping @Sendable (Machine) throws -> Value
  ) async throws -> Value {
    try await self.read(consistency) { machine in Result { try body(machine) } }.get()
  }
}

extension RaftNode.Leadership {
  /// Reads the machine under this leadership, with a body whose error reaches the caller.
  @_disfavoredOverload @_documentation(visibility: internal)
  public func read<Value: Sendable>(
    _ policy: ReadPolicy = .readIndex, _ body: @escaping @Sendable (Machine) throws -> Value
  ) async throws -> Value {
    try await self.read(policy) { machine in Result { try body(machine) } }.get()
  }
}
