import Raft

extension RaftHost {
  /// Work for one replica; it gets the name of the group, and the replica.
  public typealias ReplicaHook = @Sendable (String, RaftServer<Machine>) async throws -> Void

  /// Runs a step for each replica, before ``group(_:within:)`` returns it.
  ///
  /// It runs whenever a replica starts here: when its group is created, restored or moved here, and at
  /// each start of the server. It also runs after an import or a snapshot has replaced a database, and an
  /// import of its own then does nothing. So it must be safe to repeat. After an error it is logged and retried,
  /// at intervals from 0.1 to 30 seconds, or ten times as long as it has taken, and ``canStop(_:within:)`` does
  /// not count the replica. It must use the replica that it is given, and not ask the host for it.
  ///
  /// - Precondition: The host does not run yet.
  public func prepareEachReplica(_ step: @escaping ReplicaHook) {
    self.replicas.addHook { $0.preparations.append(step) }
  }

  /// Runs a job for each replica, for as long as that replica is here.
  ///
  /// The job begins after the steps of ``prepareEachReplica(_:)``, and is cancelled when the replica
  /// stops or moves away. After an error it is retried as they are; when it returns, it is done until the
  /// replica starts again. For one job a group, call ``RaftServer/runOnOneServer(_:lease:_:)`` in it.
  ///
  /// - Precondition: The host does not run yet.
  public func runOnEachReplica(_ job: @escaping ReplicaHook) {
    self.replicas.addHook { $0.jobs.append(job) }
  }
}
