import Raft

/// Why a server is no member of a working cluster.
struct Obstacle: Hashable, Sendable {
  let level: NodeLogger.Level
  let message: String
  let reason: String

  init(_ level: NodeLogger.Level, _ message: String, _ reason: String) {
    (self.level, self.message, self.reason) = (level, message, reason)
  }

  static let removed = Obstacle(
    .warning, "not a member", "this server was removed: stop it, or empty its directory to rejoin")

  static func abandoned(_ bound: [NodeID]) -> Obstacle {
    Obstacle(
      .error, "bootstrap lost",
      "no peer has an entry of the cluster, since disks were lost: empty the directory of "
        + "\(bound.map { "node \($0)" }.joined(separator: " and ")) to start a new one")
  }

  static func majority(_ lost: [NodeID]) -> Obstacle {
    Obstacle(
      .error, "majority lost",
      "the data of \(lost.map { "node \($0)" }.joined(separator: " and ")) is gone, so the cluster "
        + "has stopped: bring their disks back, restore a backup, or perform an unsafe recovery")
  }
}
