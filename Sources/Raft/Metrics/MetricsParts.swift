/// Parts of a node's metrics, which a reader watches or a turn has changed.
struct MetricsParts: OptionSet, Sendable {
  let rawValue: UInt16

  static let vote = MetricsParts(rawValue: 1 << 0)
  static let leader = MetricsParts(rawValue: 1 << 1)
  static let membership = MetricsParts(rawValue: 1 << 2)
  static let log = MetricsParts(rawValue: 1 << 3)
  static let flushed = MetricsParts(rawValue: 1 << 4)
  static let committed = MetricsParts(rawValue: 1 << 5)
  static let applied = MetricsParts(rawValue: 1 << 6)
  static let snapshot = MetricsParts(rawValue: 1 << 7)
  /// What a leader knows about its peers and its quorum.
  static let peers = MetricsParts(rawValue: 1 << 8)

  /// The number of parts.
  static let count = 9
  static let all = MetricsParts(rawValue: (1 << MetricsParts.count) - 1)
  static let server: MetricsParts = [.vote, .leader, .membership]
  static let data: MetricsParts = [.log, .flushed, .committed, .applied, .snapshot, .peers]

  /// The parts that differ in `new`; all, if the node has stopped.
  static func changed(from old: Metrics, to new: Metrics) -> MetricsParts {
    guard old.failure == new.failure else { return .all }
    var parts: MetricsParts = []
    if old.vote != new.vote { parts.insert(.vote) }
    if old.state != new.state || old.leader != new.leader
      || old.transferTarget != new.transferTarget
    {
      parts.insert(.leader)
    }
    if old.effectiveMembership != new.effectiveMembership
      || old.committedMembership != new.committedMembership || old.cluster != new.cluster
      || old.removedAt != new.removedAt || old.isHeld != new.isHeld
      || old.reportedProblems != new.reportedProblems || old.isRemoved != new.isRemoved
      || old.pause != new.pause || old.isUnconfirmed != new.isUnconfirmed
    {
      parts.insert(.membership)
    }
    if old.lastLogID != new.lastLogID || old.purged != new.purged
      || old.isRolledBack != new.isRolledBack
    {
      parts.insert(.log)
    }
    if old.flushed != new.flushed || old.storageTrouble != new.storageTrouble {
      parts.insert(.flushed)
    }
    if old.committed != new.committed || old.clusterCommitted != new.clusterCommitted
      || old.leaderCommit != new.leaderCommit || old.dueIndex != new.dueIndex
    {
      parts.insert(.committed)
    }
    if old.applyProgress != new.applyProgress || old.hasCaughtUp != new.hasCaughtUp {
      parts.insert(.applied)
    }
    if old.snapshot != new.snapshot { parts.insert(.snapshot) }
    if old.hasQuorumContact != new.hasQuorumContact
      || old.quorumAcknowledgedAt != new.quorumAcknowledgedAt
      || old.replication != new.replication || old.divergences != new.divergences
      || old.clockSkews != new.clockSkews || old.refusals != new.refusals
      || old.rejectionReasons != new.rejectionReasons
    {
      parts.insert(.peers)
    }
    // A change of a field that belongs to no part is reported as a change of all.
    if parts.isEmpty, old != new { parts = .all }
    return parts
  }

  init(rawValue: UInt16) {
    self.rawValue = rawValue
  }

  /// The parts from which this value is computed.
  init(of path: PartialKeyPath<Metrics>) {
    switch path {
    case \Metrics.self: self = .all
    case \Metrics.applied, \Metrics.applyProgress: self = .applied
    case \Metrics.subscriberProgress: self = [.applied, .membership]
    case \Metrics.server: self = .server
    case \Metrics.data: self = .data
    case \Metrics.vote, \Metrics.term: self = .vote
    case \Metrics.state, \Metrics.leader, \Metrics.transferTarget: self = .leader
    case \Metrics.leadership, \Metrics.knownLeadership: self = [.leader, .vote]
    case \Metrics.effectiveMembership, \Metrics.committedMembership, \Metrics.isHeld,
      \Metrics.isUnconfirmed, \Metrics.reportedProblems, \Metrics.pause, \Metrics.failure:
      self = .membership
    case \Metrics.lastLogID, \Metrics.purged: self = .log
    case \Metrics.flushed, \Metrics.flushed.vote, \Metrics.flushed.logID,
      \Metrics.storageTrouble:
      self = .flushed
    case \Metrics.committed, \Metrics.clusterCommitted: self = .committed
    case \Metrics.snapshot: self = .snapshot
    case \Metrics.replication, \Metrics.hasQuorumContact, \Metrics.quorumAcknowledgedAt,
      \Metrics.divergences, \Metrics.clockSkews:
      self = .peers
    default: self = .all
    }
  }
}
