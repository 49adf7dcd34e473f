public import Raft
public import RaftCluster
public import RaftCoordination

/// A lock that this server holds; see ``RaftServer/withLock(_:lease:within:_:)``.
public struct HeldLock<Machine: StateMachine>: Sendable {
  /// The lock's name.
  public let name: String
  /// The fencing token, which is greater than that of every earlier holder.
  ///
  /// Pass it to systems outside the cluster, so that they can reject a former holder.
  public let token: UInt64
  let forwarding: Forwarding<Machine>

  /// Writes as ``RaftServer/write(_:key:within:)->Machine.Response`` does, but only while the lock is held.
  ///
  /// - Throws: `ClusterError`, of the kind `lockLost` if the lease had ended at the command's index
  ///   in the log.
  @discardableResult
  public func write(
    _ command: Machine.Command, key: String? = nil, within limit: Duration = .seconds(10)
  ) async throws(ClusterError) -> Machine.Response {
    try await self.forwarding.write(
      command, key: key, fence: WriteEnvelope.Fence(name: self.name, token: self.token),
      within: limit)
  }
}

extension RaftServer {
  /// Semaphores, the holders of locks, and shared configuration, all replicated beside the machine.
  public var coordination: CoordinationClient { self.forwarding.coordination }

  /// Runs the body while it holds a lock of the cluster, and returns the body's result.
  ///
  /// The lease is renewed while the body runs. The body is cancelled if that fails, or if the server
  /// shuts down.
  ///
  /// - Parameters:
  ///   - name: The lock.
  ///   - lease: After how long the lock is free again if this server fails.
  ///   - limit: How long to wait for the lock; with `.zero` it is taken only if it is free now.
  ///   - body: The work.
  /// - Throws: The body's error; `CoordinationError` if the lock was not acquired in time or was lost;
  ///   `ClusterError` if the machine cannot have locks; `CancellationError`.
  public func withLock<Value: Sendable>(
    _ name: String, lease: Duration = .seconds(15), within limit: Duration = .seconds(60),
    _ body: @escaping @Sendable (HeldLock<Machine>) async throws -> Value
  ) async throws -> Value {
    try await self.replica.holdingLock { owner in
      try await self.coordination.withLock(name, by: owner, lease: lease, within: limit) {
        try await body(HeldLock(name: name, token: $0, forwarding: self.forwarding))
      }
    }
  }

  /// Runs a job on one of the servers that call this, until the task is cancelled or the server
  /// stops.
  ///
  /// If that server shuts down, another one starts the job at once. If it fails, another one starts
  /// the job at most a third of a lease after the lease has ended. Each waiting server that has
  /// crashed within the last lease can add up to a lease and a third to that time.
  ///
  /// The job cannot return: it runs until it is cancelled or throws. After a transient
  /// `ClusterError` such as `unavailable`, it starts again on the next server. For work that shall
  /// happen once, use a write with an idempotency key, or a timer.
  ///
  /// - Throws: Any other error of the job; `ClusterError` if the machine cannot have locks.
  public func runOnOneServer(
    _ name: String, lease: Duration = .seconds(15),
    _ job: @escaping @Sendable (HeldLock<Machine>) async throws -> Never
  ) async throws {
    try await self.replica.holdingLock { owner in
      try await self.coordination.takeTurns(at: name, by: owner, lease: lease) { token in
        do {
          try await job(HeldLock(name: name, token: token, forwarding: self.forwarding))
        } catch let error as ClusterError where error.isTransient {
          self.logger.log(.info, "job interrupted", ["job": name, "reason": error])
        }
      }
    }
  }
}
