/// The parts of an engine's state whose changes are reported as events.
struct EventBaseline {
  private var state = ServerState.learner
  private var vote = Vote.initial
  private var leader: LeaderID?
  private var hasContact = false
  private var transferTarget: NodeID?
  private var cluster: ClusterID?
  private var effective = LoggedMembership.none
  private var committed = LoggedMembership.none
  private var removedAt: LogID?
  private var purged: LogID?
  private var faults: [NodeID: PeerTrouble] = [:]

  init() {}

  init(_ engine: borrowing Engine) {
    self.state = engine.serverState
    self.vote = engine.vote
    self.leader = engine.leader == nil ? nil : engine.vote.leader
    self.hasContact = engine.hasQuorumContact
    self.transferTarget = engine.transferTarget
    self.cluster = engine.cluster
    self.effective = engine.membership.effective
    self.committed = engine.membership.committed
    self.removedAt = engine.removedAt
    self.purged = engine.log.purged
    var faults: [NodeID: PeerTrouble] = [:]
    if let lead = engine.lead {
      for progress in lead.progress { faults[progress.id] = progress.fault }
    }
    self.faults = faults
  }

  /// Whether the engine is still in this state, as after most steps; it copies nothing.
  mutating func describes(_ engine: inout Engine) -> Bool {
    let status = engine.engineStatus()
    guard self.state == status.state, self.vote == engine.vote,
      (self.leader == nil) == (status.leader == nil), self.hasContact == status.hasQuorumContact,
      self.transferTarget == status.transferTarget, self.cluster == engine.cluster,
      self.effective.logID == engine.membership.effective.logID,
      self.committed.logID == engine.membership.committed.logID,
      self.removedAt == status.removedAt, self.purged == engine.log.purged
    else { return false }
    guard !engine.leaderships.isEmpty else { return self.faults.isEmpty }
    var count = 0
    for index in engine.leaderships[0].progress.indices {
      guard let fault = engine.leaderships[0].progress[index].fault else { continue }
      guard self.faults[engine.leaderships[0].progress[index].id] == fault else { return false }
      count += 1
    }
    return count == self.faults.count
  }

  /// The changes since this state, causes before effects.
  func changes(to now: EventBaseline) -> [NodeEvent.Change] {
    var changes: [NodeEvent.Change] = []
    if self.vote != now.vote { changes.append(.vote(now.vote)) }
    if self.state != now.state { changes.append(.state(now.state)) }
    if self.leader != now.leader { changes.append(.leader(now.leader)) }
    if self.transferTarget != now.transferTarget {
      changes.append(now.transferTarget.map { .transferBegan(to: $0) } ?? .transferEnded)
    }
    // A new leadership begins with contact, and the end of a leadership ends its loss of contact.
    if self.hasContact != now.hasContact, self.state == .leader, now.state == .leader {
      changes.append(now.hasContact ? .quorumRegained : .quorumLost)
    }
    if let cluster = now.cluster, self.cluster != cluster { changes.append(.cluster(cluster)) }
    if self.effective != now.effective { changes.append(.membership(now.effective)) }
    if self.committed != now.committed { changes.append(.membershipCommitted(now.committed)) }
    if let entry = now.removedAt, self.removedAt != entry { changes.append(.removed(at: entry)) }
    if let logID = now.purged, self.purged != logID { changes.append(.logPurged(through: logID)) }
    if self.state == now.state {
      for id in Set(self.faults.keys).union(now.faults.keys).sorted()
      where self.faults[id] != now.faults[id] {
        changes.append(.trouble(of: id, now.faults[id]))
      }
    }
    return changes
  }
}
