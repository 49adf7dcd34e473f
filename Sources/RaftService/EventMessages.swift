import Raft

/// Writes a node's events as messages for operators.
struct EventMessages {
  private typealias Message = (level: NodeLogger.Level, text: String, fields: [String: Any])

  private let node: NodeID
  private let logger: NodeLogger
  private var leader: NodeID?
  /// The last committed membership that was reported.
  private var membership = LoggedMembership.none
  /// The peers that this leader fails to reach.
  private var failing: Set<NodeID> = []
  /// The peer whose rejection was the last event; the fault that follows it needs no warning of its own.
  private var justRejectedBy: NodeID?
  /// The warnings about each peer in its present minute; one with a full disk fails after each heartbeat.
  private var warnings: [NodeID: (since: Timestamp, count: Int)] = [:]

  init(of node: NodeID, to logger: NodeLogger) {
    self.node = node
    self.logger = logger.of(node)
  }

  mutating func take(_ change: NodeEvent.Change, at time: Timestamp) {
    let explained: NodeID? = self.justRejectedBy.take()
    guard var message = Self.message(for: change) else { return }
    switch change {
    case .began(let now), .missed(_, let now):
      self.leader = now.leader
      self.membership = now.committedMembership
    case .leader(let next):
      if next?.node == self.node { message.text = "became leader" }
      if self.leader == self.node, next?.node != self.node {
        if next == nil {
          message.text = "stepped down"
        } else {
          self.logger.log(.notice, "stepped down")
        }
      }
      self.leader = next?.node
    case .replicationRejected(let peer, _):
      self.justRejectedBy = peer
      self.limitWarnings(about: peer, at: time, &message)
    case .messageRejected(let peer, _):
      self.limitWarnings(about: peer, at: time, &message)
    case .trouble(let peer, .failing):
      // One warning for each server that is gone, although the way in which it fails may change.
      if self.failing.insert(peer).inserted, peer != explained {
        self.limitWarnings(about: peer, at: time, &message)
      } else {
        message.level = .debug
      }
    case .trouble(let peer, nil):
      self.failing.remove(peer)
      // The last visible message is a warning, since the next failure would be hidden.
      if self.warnings[peer]?.count ?? 0 >= 5 { message.level = .debug }
    case .state: self.failing = []
    case .membershipCommitted(let next):
      // Otherwise only details have changed, such as the incarnation of a member.
      if self.membership.members == next.members { message.level = .debug }
      if self.membership.version != next.version {
        self.logger.log(.notice, "machine version changed", ["version": next.version])
      }
      self.membership = next
    default: break
    }
    self.logger.log(message.level, message.text, message.fields)
  }

  /// Lets five warnings about one peer pass in a minute, and turns further ones into debug messages.
  private mutating func limitWarnings(
    about peer: NodeID, at time: Timestamp, _ message: inout Message
  ) {
    self.warnings = self.warnings.filter { time < $1.since + .seconds(60) }
    self.warnings[peer, default: (time, 0)].count += 1
    let count: Int = self.warnings[peer]?.count ?? 0
    if count > 5 { message.level = .debug }
    if count == 5 { message.fields["muted"] = "for up to a minute" }
  }

  /// The message; `nil` for what the node has logged by itself.
  private static func message(for change: NodeEvent.Change) -> Message? {
    switch change {
    case .began(let now): now.failure == nil ? (.info, "node started", now.fields) : nil
    case .missed(let count, let now):
      (.notice, "events were not logged", now.fields.merging(["missed": count]) { $1 })
    case .vote(let vote): (.debug, "vote changed", ["vote": vote])
    case .state(let state): (.debug, "state changed", ["state": state])
    case .leader(let id?): (.notice, "leader changed", ["leader": id.node, "term": id.term])
    case .leader(nil): (.notice, "no leader", [:])
    case .quorumLost: (.warning, "quorum lost", [:])
    case .quorumRegained: (.notice, "quorum regained", [:])
    case .transferBegan(let peer): (.notice, "leadership transfer started", ["peer": peer])
    case .transferEnded: (.info, "leadership transfer ended", [:])
    case .cluster(let cluster): (.notice, "joined cluster", ["cluster": cluster])
    case .membership(let next): (.debug, "membership changed", next.fields)
    case .membershipCommitted(let next): (.notice, "membership committed", next.fields)
    case .removed(let entry): (.warning, "removed from cluster", ["entry": entry])
    case .trouble(let peer, let reason?):
      (reason.level, "replication to peer failed", ["peer": peer, "reason": reason])
    case .trouble(let peer, nil): (.notice, "replication to peer resumed", ["peer": peer])
    case .replicationRejected(let peer, let reason):
      (.warning, "replication to peer failed", ["peer": peer, "reason": reason])
    case .messageRejected(let peer, let reason):
      (.warning, "message from peer rejected", ["peer": peer, "reason": reason])
    case .stateDiverged(let how): (.error, "replica diverged", ["peer": how.node, "reason": how])
    case .stateAgrees(let peer, let entry):
      (.notice, "replica agrees again", ["peer": peer, "entry": entry])
    case .clockSkews([]): (.notice, "clocks agree again", [:])
    case .applyingPaused, .clockSkews, .snapshotFailed: nil
    case .snapshotBegan: (.debug, "building snapshot", [:])
    case .snapshotBuilt(let entry): (.info, "snapshot built", ["entry": entry])
    case .snapshotSent(let peer): (.debug, "sending snapshot", ["peer": peer])
    case .snapshotOffered(let entry): (.debug, "receiving snapshot", ["entry": entry])
    case .snapshotReceived(let entry): (.debug, "snapshot received", ["entry": entry])
    case .snapshotLost: (.debug, "snapshot transfer failed", [:])
    case .snapshotInstalled(let entry): (.info, "snapshot installed", ["entry": entry])
    case .logTruncated(let entry): (.debug, "log truncated", entry.map { ["entry": $0] } ?? [:])
    case .logPurged(let entry): (.debug, "log purged", ["entry": entry])
    case .storage(let reason?): (.warning, "storage is unhealthy", ["reason": reason])
    case .storage(nil): (.notice, "storage is healthy again", [:])
    case .stopped(.shutdown): (.notice, "node stopped", [:])
    case .stopped(let reason): (.error, "node failed", ["reason": reason])
    }
  }
}

extension PeerTrouble {
  fileprivate var level: NodeLogger.Level { if case .lostData = self { .error } else { .warning } }
}

extension Metrics {
  fileprivate var fields: [String: Any] {
    var fields = self.effectiveMembership.fields
    fields["state"] = self.state
    fields["term"] = self.term
    if let leader = self.leader { fields["leader"] = leader }
    return fields
  }
}

extension LoggedMembership {
  /// `[1,2,3]`, or nothing.
  fileprivate var members: String { self.membership.map { "\($0)" } ?? "" }

  fileprivate var version: Int { self.membership?.terms.machineVersion ?? 1 }

  fileprivate var fields: [String: Any] {
    self.logID.map { ["members": self.members, "entry": $0] } ?? [:]
  }
}
