package import Raft

extension RaftNode {
  /// Reads the machine, and retries while there is no leader, or this node is behind or being filled.
  ///
  /// - Parameters:
  ///   - consistency: How current the state must be.
  ///   - limit: How long to retry.
  ///   - name: The name under which the body is measured; `nil` if it is not, or measures itself.
  ///   - gate: Counts the whole wait; `nil` for a read that no overload may reject.
  ///   - body: Reads the machine.
  package func read<Value: Sendable>(
    _ consistency: ReadConsistency, retryingFor limit: Duration, named name: CallName? = nil,
    through gate: CallGate? = nil,
    _ body: @escaping @Sendable (Machine) -> Value
  ) async throws(ClusterError) -> Value {
    guard let clock = self.clock.executing else {
      return try await self.retry(consistency, limit, name, gate, body)
    }
    return try await clock.attend { await self.result(consistency, limit, name, gate, body) }.get()
  }

  private func result<Value: Sendable>(
    _ consistency: ReadConsistency, _ limit: Duration, _ name: CallName?, _ gate: CallGate?,
    _ body: @escaping @Sendable (Machine) -> Value
  ) async -> Result<Value, ClusterError> {
    do { return .success(try await self.retry(consistency, limit, name, gate, body)) } catch {
      return .failure(error)
    }
  }

  private func retry<Value: Sendable>(
    _ consistency: ReadConsistency, _ limit: Duration, _ name: CallName?, _ gate: CallGate?,
    _ body: @escaping @Sendable (Machine) -> Value
  ) async throws(ClusterError) -> Value {
    let deadline = self.clock.deadline(in: limit)
    // Reads that wait for a write count too: that write may itself wait behind the earlier reads.
    try gate?.enter(within: limit)
    var value: Value?
    defer { gate?.leave(isServed: value != nil) }
    value = try await self.retry(consistency, until: deadline) { () throws(ReadError) -> Value? in
      // A short limit is meant for the leader, and not for the batch that is being applied.
      try await self.read(waitingAtMost: max(deadline.remaining, .seconds(1)), named: name, body)
    }
    if let value { return value }
    guard !Task.isCancelled else { throw ClusterError(.unavailable, "the task was cancelled") }
    throw ClusterError(.unavailable, "timeout: a slow query or command keeps the machine busy")
  }

  /// Waits as a read does, but does not use the machine.
  package func reach(_ consistency: ReadConsistency, retryingFor limit: Duration)
    async throws(ClusterError)
  {
    @Sendable func result() async -> Result<Void, ClusterError> {
      do throws(ClusterError) {
        try await self.retry(consistency, until: self.clock.deadline(in: limit)) {}
        return .success(())
      } catch {
        return .failure(error)
      }
    }
    guard let clock = self.clock.executing else { return try await result().get() }
    try await clock.attend(result).get()
  }

  /// Calls the body when the machine is as current as wanted.
  private func retry<Value>(
    _ consistency: ReadConsistency, until deadline: Deadline,
    _ body: () async throws(ReadError) -> Value
  ) async throws(ClusterError) -> Value {
    while true {
      if let problem = self.problem(withholding: consistency == .local ? .state : .requests) {
        throw ClusterError(.unavailable, problem.description)
      }
      let isWaiting = consistency == .local && !self.hasClusterState && self.canReceiveState
      do throws(ReadError) {
        guard !isWaiting, await !self.mustRepairFirst else { throw .notLeader(nil) }
        try await self.reach(consistency, until: deadline.end)
        return try await body()
      } catch {
        switch error {
        case .witness: throw ClusterError(.unsupported, "a witness has no state")
        case .stopped(let failure): throw ClusterError(.unavailable, "\(failure)")
        case .notLeader, .noQuorum: await self.clock.sleep(for: Outbox.tick)
        }
      }
      guard !Task.isCancelled else { throw ClusterError(.unavailable, "the task was cancelled") }
      // Waiting for a transfer that cannot end in time would keep the caller from trying another server.
      if !self.isLeader, let snapshot = self.incomingSnapshot,
        deadline.isOver || snapshot.outlasts(deadline.remaining)
      {
        throw ClusterError(
          .unavailable,
          "this server is receiving a snapshot, and has \(snapshot.byteCount) of its "
            + "\(snapshot.totalByteCount) bytes: read at another server")
      }
      guard !deadline.isOver else {
        let reason =
          isWaiting
          ? "this server does not have the state of its cluster yet"
          : self.isLeader && self.metrics.hasQuorumContact
            ? "the leader has not applied the earlier writes yet"
            : "no leader confirmed that this server is current"
        throw ClusterError(.unavailable, "timeout: \(reason)", cause: isWaiting ? nil : .noLeader)
      }
    }
  }

  /// Waits until the node has started; throws if it has stopped, or needs a repair first.
  package func waitForStart() async throws(ClusterError) {
    if await self.mustRepairFirst, let obstacle = self.repairObstacle {
      throw ClusterError(.unavailable, obstacle)
    }
    do { _ = try await self.isInitialized } catch { throw ClusterError(.unavailable, "\(error)") }
  }

  /// The metrics after all earlier requests, if the node runs.
  package var settledMetrics: Metrics {
    get async {
      await self.mustRepairFirst ? self.metrics : (try? self.withState { $0 }) ?? self.metrics
    }
  }

  /// Witnesses and stopped nodes have errors of their own.
  package var canReceiveState: Bool {
    self.configuration.role == .replica && self.metrics.failure == nil
  }
}
