import Raft
import RaftCluster
import RaftConcurrency
import RaftFileStore

/// One start of a group's replica.
struct GroupReplica<Machine: StateMachine>: Sendable {
  let log: GroupLog
  /// `nil` if it could not be started.
  let server: RaftServer<Machine>?
  /// Kept when its log is closed.
  let ended = Promise<NodeFailure>()

  var name: String { self.log.identity?.name ?? "" }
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

/// What the registry says about a group.
struct RegistryRecord: Sendable {
  let name: String
  let group: GroupRegistry.Group
  /// Whether another group may still serve under the name; see ``WithheldReplicas``.
  let isWithheld: Bool
}

/// What a host knows about its replica of one group; only the ``ReplicaSupervisor`` changes it.
struct ReplicaRecord<Machine: StateMachine>: Sendable {
  enum Phase: Equatable {
    /// The group has no replica here yet, or none any more.
    case absent
    /// It runs, but the application has not prepared it; with the last error of that.
    indirect case preparing(error: String?)
    case running
    /// It has stopped, and starts again when its ``retry`` is due.
    case failed
    /// It has stopped, and waits to be replaced.
    case corrupt
    /// It has stopped, and another start would not help.
    case stopped
    case removing
  }

  indirect enum Directive: Sendable {
    /// The registry has this record of the group, which may or may not assign a replica here.
    case follow(RegistryRecord)
    /// The registry has no such group.
    case delete
    /// The registry may never have known the replica, which is deleted only if this has copied it.
    case setAside(copy: @Sendable (GroupReplica<Machine>) async -> Bool)
    case retry
  }

  var phase = Phase.absent
  /// `nil` only in the phase `absent`.
  var replica: GroupReplica<Machine>?
  /// The plan after its last failure, until it has worked for a while.
  var retry: ReplicaRetry?
  /// Whether a directive is being carried out, and the newest one that waits behind it.
  var (isBusy, next): (Bool, Directive?) = (false, nil)
  /// The version that the registry demands, until the group has it.
  var requiredVersion: Int?
  /// How often its state had been replaced when it was last prepared.
  var preparedCount: Int?
  /// Whether the stored replica may not lead alone yet.
  var isUnconfirmed = false
  /// Whether its files have been missing for so long that it may be replaced.
  var hasLostFiles = false
  /// Whether the operator has been told that its replacement waits for a majority.
  var isKnownToWait = false
  /// Whether its leader has said that it had all that was applied; a quiescent replica cannot tell.
  var isKnownCurrent = false
  /// If its incarnation is destroyed: the assigned one when this process first saw it.
  var assumedIncarnation: Incarnation?

  var node: RaftNode<Machine>? { self.replica?.server?.node }
  var needsReplacement: Bool { self.phase == .corrupt || self.hasLostFiles }

  /// Why a running replica is not migrated, or not prepared by the application.
  var unprepared: (reason: String, hasFailed: Bool)? {
    guard !self.hasStopped, let replica = self.replica?.server?.replica else { return nil }
    if let schema = replica.migrator?.schema, let reason = schema.obstacle {
      return (reason, schema != .outdated)
    }
    guard case .preparing(let error) = self.phase else { return nil }
    return (error.map { "its preparation fails: \($0)" } ?? "it is not prepared yet", error != nil)
  }

  /// Whether a periodic task has something to do for it.
  var needsAttention: Bool {
    self.retry != nil || self.requiredVersion != nil || self.isUnconfirmed || self.needsReplacement
  }

  var isEmpty: Bool { self.phase == .absent && !self.isBusy && !self.needsAttention }

  func isPreparing(_ server: RaftServer<Machine>) -> Bool {
    if case .preparing = self.phase { self.replica?.server === server } else { false }
  }

  /// Enters the phase that follows from the way in which the replica has ended.
  mutating func noteStopped() {
    self.phase = self.retry != nil ? .failed : self.replica?.isCorrupt == true ? .corrupt : .stopped
  }

  /// Forgets all about the replica, but not what is asked of the group.
  mutating func noteDeleted() {
    var empty = Self()
    (empty.isBusy, empty.next, empty.requiredVersion) = (
      self.isBusy, self.next, self.requiredVersion
    )
    self = empty
  }

  /// Traps in debug builds if the phase contradicts the rest.
  func check() {
    assert((self.phase == .absent) == (self.replica == nil), "a replica is \(self.phase)")
    assert(self.isBusy || self.next == nil, "nobody will carry out a directive")
    assert(self.isBusy || self.phase != .removing, "nobody removes the replica")
    assert(
      (self.phase == .failed) == (self.retry != nil) || !self.hasStopped,
      "a replica is \(self.phase)")
    assert(
      self.phase == .removing || self.hasStopped == (self.replica?.failure != nil),
      "a replica is \(self.phase) after \(self.replica?.failure as Any)")
  }

  private var hasStopped: Bool { [.failed, .corrupt, .stopped].contains(self.phase) }
}
