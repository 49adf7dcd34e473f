import Raft
import RaftCluster
import RaftConcurrency
import RaftFileStore

/// What the directory says about a group; without a record, it has no replica here.
struct ReplicaDirective: Sendable {
  let number: UInt64
  var record: (name: String, group: GroupRegistry.Group)?
  /// Whether it is no order of the directory, but only restarts a replica that has failed.
  var isRetry = false
  /// Whether the registry may never have known the replica, which is then set aside.
  var isUnknown = false
}

/// The replicas of one host.
struct ReplicaTable<Machine: StateMachine> {
  struct Replica: Sendable {
    let log: GroupLog
    /// `nil` if it could not be started.
    let server: RaftServer<Machine>?
    /// Kept when its log is closed.
    let ended = Promise<NodeFailure>()

    /// Why it has stopped.
    var failure: NodeFailure? { self.ended.current }

    var isCorrupt: Bool {
      if case .storage(let error)? = self.failure { error.kind == .corrupted } else { false }
    }

    func stop() async {
      await self.server?.shutdown()
      _ = await self.ended.wait()
    }
  }

  /// By the numbers of their groups.
  var all: [UInt64: Replica] = [:]
  /// By the names of their groups.
  var running: [String: RaftServer<Machine>] = [:]
  /// For each group whose order is being carried out, the newest one that waits behind it.
  var pendingDirectives: [UInt64: ReplicaDirective?] = [:]
  /// The replicas that the application has not prepared yet, with its last error if there is one.
  var unprepared: [ObjectIdentifier: String] = [:]
  /// The versions that the registry demands of groups which may not have them yet.
  var unraised: [UInt64: Int] = [:]
  /// The groups whose stored replicas may not lead alone yet.
  var unconfirmed: Set<UInt64> = []
  /// The groups whose replicas are corrupt.
  var corrupt: Set<UInt64> = []
  /// The replicas that have failed and are restarted, until they have worked for a while.
  var retries: [UInt64: ReplicaRetry] = [:]
  /// For replicas whose incarnation is destroyed: the assigned one when this process first saw it.
  var assumedIncarnations: [UInt64: Incarnation] = [:]
  /// The corrupt replicas that are known to wait for a majority.
  var waiting: Set<Incarnation> = []

  /// A replica's incarnation; an unknown one may be the assigned one, which must not be reused.
  mutating func incarnation(of replica: Replica, at assignment: GroupRegistry.ReplicaAssignment)
    -> Incarnation
  {
    if let known = replica.log.identity?.incarnation ?? self.assumedIncarnations[replica.log.group]
    {
      return known
    }
    self.assumedIncarnations[replica.log.group] = assignment.incarnation
    return assignment.incarnation
  }
}
