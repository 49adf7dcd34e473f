import Raft

/// Why a server is no member of a working cluster.
struct WaitReason: Hashable, Sendable {
  let level: NodeLogger.Level
  let message: String
  let reason: String
  /// The problem that the replica has for this reason, even if its node works.
  private(set) var problem: ReplicaProblem.Kind?
  /// Whether it only concerns another server, and explains nothing about this one.
  private(set) var isAboutOthers = false

  init(_ level: NodeLogger.Level, _ message: String, _ reason: String) {
    (self.level, self.message, self.reason) = (level, message, reason)
  }

  var text: String { "\(self.message): \(self.reason)" }

  private func with<Value>(_ path: WritableKeyPath<WaitReason, Value>, _ value: Value) -> WaitReason
  {
    var waitReason = self
    waitReason[keyPath: path] = value
    return waitReason
  }

  static let removed = WaitReason(
    .warning, "not a member", "this server was removed: stop it, or empty its directory to rejoin"
  ).with(\.problem, .removed)

  static func copy(_ doubt: String) -> WaitReason {
    WaitReason(
      .error, "data may be a copy",
      "\(doubt), and no member has reached this server: correct its address, peers or directory; "
        + "if it has moved, join it at a leader, or relocate all servers if they elect none; "
        + "start a separate cluster from a backup")
  }

  static func unconfirmed(by peers: [String]) -> WaitReason {
    WaitReason(
      .warning, "membership is not confirmed",
      "this server is the only voter in its stored membership, and the peers \(peers) may know a later "
        + "one: start them, or remove them from the peers if you are sure that this server's data is "
        + "current")
  }

  static func leftBehind(by member: Member) -> WaitReason {
    WaitReason(
      .error, "left behind",
      "\(member) continues this cluster after an unsafe recovery: to rejoin it, stop this server "
        + "and move its directory aside; of a host that was not removed, copy all data, and move "
        + "only the subdirectory 'directory'"
    ).with(\.problem, .leftBehind)
  }

  static func foreignCluster(_ member: Member) -> WaitReason {
    WaitReason(
      .warning, "another cluster claims this server",
      "\(member) has the data of another cluster at these addresses: stop it, or empty its directory"
    ).with(\.isAboutOthers, true)
  }

  static func misplaced(_ leader: Member) -> WaitReason {
    WaitReason(
      .error, "not joined yet",
      "the cluster knows its leader as \(leader), where another server or none responds: join "
        + "node \(leader.id) with its present address")
  }

  static func sharedName(_ peer: String) -> WaitReason {
    WaitReason(
      .error, "peers disagree",
      "the peer \(peer) may stand for several servers: list each server by its own address")
  }

  static func abandoned(_ bound: [NodeID]) -> WaitReason {
    WaitReason(
      .error, "bootstrap lost",
      "no peer has an entry of the cluster, since disks were lost: empty the directory of "
        + "\(bound.map { "node \($0)" }.joined(separator: " and ")) to start a new one")
  }

  static func majority(_ lost: [NodeID]) -> WaitReason {
    WaitReason(
      .error, "majority lost",
      "the data of \(lost.map { "node \($0)" }.joined(separator: " and ")) is gone, so the cluster "
        + "has stopped: bring their disks back, restore a backup, or perform an unsafe recovery")
  }
}
