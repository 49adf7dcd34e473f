import Raft

extension RaftHost {
  /// A closure that receives the name of a group and this server's replica of it.
  public typealias ReplicaHook = @Sendable (String, RaftServer<Machine>) async throws -> Void

  /// Runs a step for each replica, before ``group(_:within:)`` returns it.
  ///
  /// The step runs whenever a replica starts here: when its group is created, restored or moved
  /// here, and at each start of the server. It also runs after an import or a snapshot has replaced
  /// a database; an import within the step then does nothing. The step must therefore be
  /// idempotent. It must use the replica that it is given, and not ask the host for it.
  ///
  /// An error is logged, and the step is retried with delays from 0.1 to 30 seconds, or of ten
  /// times the duration of the failed attempt. Meanwhile ``canStop(_:within:)`` does not count the
  /// replica.
  ///
  /// - Precondition: The host does not run yet.
  public func prepareEachReplica(_ step: @escaping ReplicaHook) {
    self.replicas.addHook { $0.preparations.append(step) }
  }

  /// Runs a job for each replica, for as long as that replica is here.
  ///
  /// The job begins after the steps of ``prepareEachReplica(_:)``, and is cancelled when the
  /// replica stops or moves away. After an error it is retried with delays from 0.1 to 30 seconds.
  /// Once it returns, it is done until the replica starts again. To run it on only one replica of each group,
  /// call ``RaftServer/runOnOneServer(_:lease:_:)`` in it.
  ///
  /// - Precondition: The host does not run yet.
  public func runOnEachReplica(_ job: @escaping ReplicaHook) {
    self.replicas.addHook { $0.jobs.append(job) }
  }
}
