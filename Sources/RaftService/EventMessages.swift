#if SwiftLog
import Logging
import Raft

/// Writes a node's events as messages for operators.
struct EventMessages {
  private let node: NodeID
  private let logger: Logger
  private var leader: NodeID?
  /// The members of the last membership that was reported.
  private var members = ""
  /// The peers that this leader fails to reach.
  private var failing: Set<NodeID> = []

  init(of node: NodeID, to logger: Logger) {
    var logger = logger
    logger[metadataKey: "raft.node"] = "\(node)"
    self.node = node
    self.logger = logger
  }

  mutating func take(_ change: NodeEvent.Change) {
    var level = change.level
    var words = change.words
    switch change {
    case .began(let now), .missed(_, let now):
      self.leader = now.leader
      self.members = "\(now.committedMembership.members)"
    case .leader(let next):
      if next?.node == self.node { words = "this node leads" }
      if next == nil, self.leader == self.node { words = "this node leads no longer" }
      self.leader = next?.node
    case .trouble(let peer, .failing):
      // One warning for each server that is gone, although the way in which it fails may change.
      if !self.failing.insert(peer).inserted { level = .debug }
    case .trouble(let peer, nil): self.failing.remove(peer)
    case .state: self.failing = []
    case .membershipCommitted(let next):
      // Otherwise only details have changed, such as the incarnation of a member.
      if self.members == next.members { level = .debug }
      self.members = next.members
    default: break
    }
    self.logger.log(level: level, "\(words)", metadata: change.facts)
  }
}

extension NodeEvent.Change {
  /// How much the event matters to an operator.
  fileprivate var level: Logger.Level {
    switch self {
    case .stateDiverged, .trouble(_, .lostData), .applyingPaused: .error
    case .clockSkews(let skews): skews.isEmpty ? .notice : .warning
    case .stopped(let failure): failure == .shutdown ? .notice : .error
    case .quorumLost, .trouble(_, .some), .storage(.some), .snapshotFailed, .removed: .warning
    case .leader, .quorumRegained, .transferBegan, .cluster, .membershipCommitted, .trouble,
      .storage, .stateAgrees, .missed:
      .notice
    case .began, .transferEnded, .snapshotBuilt, .snapshotInstalled: .info
    default: .debug
    }
  }

  /// The event in words; who and where is in the metadata.
  fileprivate var words: String {
    switch self {
    case .began: "the node runs"
    case .missed: "events are missing here, because they were logged too slowly"
    case .vote: "another vote"
    case .state: "another server state"
    case .leader(.some): "another node leads"
    case .leader(nil): "no leader is known"
    case .quorumLost: "this leader has lost its quorum and refuses writes"
    case .quorumRegained: "this leader has its quorum again"
    case .transferBegan: "this leader hands over"
    case .transferEnded: "handing over has ended"
    case .cluster: "the node belongs to a cluster"
    case .membership: "another membership is in force"
    case .membershipCommitted: "another membership is committed"
    case .removed: "the node was removed from the cluster"
    case .trouble(_, let trouble?): "a peer does not get what it lacks: \(trouble)"
    case .trouble(_, nil): "a peer gets what it lacks again"
    case .stateDiverged(let divergence): "\(divergence)"
    case .stateAgrees: "the state of a replica agrees with the others again"
    case .applyingPaused, .clockSkews: self.description
    case .snapshotBegan: "a snapshot is being built"
    case .snapshotBuilt: "a snapshot was built"
    case .snapshotFailed: "a snapshot could not be built"
    case .snapshotSent: "a snapshot is being sent"
    case .snapshotOffered: "a snapshot is being received"
    case .snapshotReceived: "a snapshot has arrived"
    case .snapshotLost: "a snapshot broke off"
    case .snapshotInstalled: "a snapshot has replaced the state"
    case .logTruncated: "uncommitted entries were cut off"
    case .logPurged: "the log was purged"
    case .storage(let trouble?): "the node is unfit to lead: \(trouble)"
    case .storage(nil): "the node is fit to lead again"
    case .stopped(.shutdown): "the node has stopped, as it was asked to"
    case .stopped(let failure): "the node has stopped by itself: \(failure)"
    }
  }

  /// What the event is about.
  fileprivate var facts: Logger.Metadata {
    switch self {
    case .began(let now): now.facts
    case .missed(let count, let now): now.facts.merging(["raft.missed": "\(count)"]) { $1 }
    case .vote(let vote): ["raft.vote": "\(vote)"]
    case .state(let state): ["raft.state": "\(state)"]
    case .leader(let leader?): ["raft.leader": "\(leader.node)", "raft.term": "\(leader.term)"]
    case .cluster(let cluster): ["raft.cluster": "\(cluster)"]
    case .membership(let membership), .membershipCommitted(let membership): membership.facts
    case .transferBegan(let peer), .snapshotSent(let peer), .trouble(let peer, _):
      ["raft.peer": "\(peer)"]
    case .stateDiverged(let divergence): ["raft.peer": "\(divergence.node)"]
    case .stateAgrees(let peer, let index): ["raft.peer": "\(peer)", "raft.entry": "\(index)"]
    case .removed(let entry), .snapshotBuilt(let entry), .snapshotOffered(let entry),
      .snapshotReceived(let entry), .snapshotInstalled(let entry), .logPurged(let entry),
      .logTruncated(let entry?):
      ["raft.entry": "\(entry)"]
    default: [:]
    }
  }
}

extension Metrics {
  fileprivate var facts: Logger.Metadata {
    var facts = self.effectiveMembership.facts
    facts["raft.state"] = "\(self.state)"
    facts["raft.term"] = "\(self.term)"
    if let leader = self.leader { facts["raft.leader"] = "\(leader)" }
    return facts
  }
}

extension LoggedMembership {
  /// `[1,2,3]`, or nothing.
  fileprivate var members: String { self.membership.map { "\($0)" } ?? "" }

  fileprivate var facts: Logger.Metadata {
    guard let entry = self.logID else { return [:] }
    return ["raft.members": "\(self.members)", "raft.entry": "\(entry)"]
  }
}
#endif
