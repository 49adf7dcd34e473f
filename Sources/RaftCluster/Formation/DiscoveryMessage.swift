import Raft

/// The discovery message: the state that servers exchange to form a cluster, or to find one.
struct DiscoveryMessage: Hashable, Sendable, Codable {
  /// How long a discovery message may take.
  static let timeout = Duration.seconds(2)

  /// The server, with the incarnation of its data.
  var member: Member
  /// Its peers, sorted.
  var peers: [String]
  /// `nil` if the server is empty.
  var cluster: ClusterID?
  /// Whether it has a log; a server belongs to a cluster from the first message of a leader on.
  var hasLog = false
  /// Whether its log has more than the entry of a bootstrap.
  var hasHistory = false
  /// Whether it could bootstrap a cluster.
  var canBootstrap = false
  /// Whether it wants to be added: it is no member, and was not removed.
  var isJoining = false
  /// Whether it is empty only because its corrupt data was moved aside.
  var hadData = false
  /// The voters of its cluster.
  var voters: [NodeID] = []
  /// The server that may bootstrap on request; a server that names itself asks for that.
  var candidate: NodeID?
  /// The checksum of the backup that it would restore.
  var backup: UInt64?
  /// The directory in which it has found backups of its cluster, although it started empty.
  var formerBackups: String?
  /// The leader, if the server has contact with it.
  var leader: Member?
  /// The voters that lost their data, if the rest is no majority.
  var lostMajority: [NodeID]?
  /// The name that the server was given for its cluster, or else the stored one.
  var name: String?
  /// The addresses of its cluster's members.
  var addresses: [String]?
  /// The position of the last membership that it knows to be committed.
  var membership: LogID?
  /// The receiver, as the sender's membership describes it.
  var recipient: Member?
  /// Whether its data may be a copy, so that it does not speak for its cluster.
  var isHeld: Bool?
  /// Whether its cluster has removed the receiver as a dead voter, and would admit it again.
  var awaitsReturn: Bool?
  /// Whether it has seen its cluster work since its start, or has met a member that has.
  var hasSeenWork: Bool?
  /// The newest version of the state machine that it supports; `nil` counts as 1.
  var machineVersion: Int?

  /// Sends the greeting to these addresses at once; the responses are in the same order.
  func send(to addresses: [String], by caller: any ServiceCaller, within limit: Duration) async
    -> [FormationStep.Response]
  {
    let results = await caller.ask(
      Calls.hello, of: addresses.map { (nil, $0, self) }, within: limit)
    return zip(addresses, results).map { address, result in
      (address, result.flatMap { $0.map { .success($0) } ?? .failure(.remote("it is starting")) })
    }
  }
}
