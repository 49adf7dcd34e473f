#if !BEFORE_0_3
import Raft

/// What a release has read from its cluster at one moment, and so what later builds must read too.
struct Report: Codable, Sendable {
  /// A group that hosts create after the middle round; its only line has its name, and no report has it.
  static let newestGroup: String = "initech"
  /// The hosts of that group; the other groups are on all three.
  static let newestGroupServers: [NodeID] = [1, 2]

  /// The moment, in nanoseconds since 1970; keys, leases and timers count from about then.
  var time: UInt64
  /// The rounds that had been written.
  var rounds: [Round]
  /// The replicas, by the names of their groups.
  var replicas: [String: ReplicaReport]
}
#endif
