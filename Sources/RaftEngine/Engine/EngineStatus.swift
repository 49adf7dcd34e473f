/// The engine's state as metrics report it, read in one call.
package struct EngineStatus: Sendable {
  package let state: ServerState
  package let leader: NodeID?
  package let transferTarget: NodeID?
  package let removedAt: LogID?
  package let durableLogID: LogID?
  package let clusterCommitIndex: LogIndex?
  package let hasQuorumContact: Bool
  /// The send time of the newest messages that a quorum has acknowledged; `nil` unless this node
  /// leads.
  package let contact: Instant?
  /// Until when this node counts as having contact with a leader, which may be itself.
  package let leaderContactEnd: Instant?
  /// Whether the current leader is known to have committed an entry of its own, so that its commit
  /// index covers all committed entries.
  package let hasCommitInCurrentTerm: Bool
  package let isRolledBack: Bool
}

// These functions change nothing, but are mutating: calling a nonmutating function from outside
// copies the engine, which is large.
extension Engine {
  /// The state that metrics report.
  package mutating func engineStatus() -> EngineStatus {
    let isLeader = self.isLeader
    let hasQuorumContact = isLeader && self.hasQuorumContact
    return EngineStatus(
      state: self.serverState, leader: self.leader,
      transferTarget: isLeader ? self.transferTarget : nil,
      removedAt: self.removedAt, durableLogID: self.durableLogID,
      clusterCommitIndex: self.clusterCommitIndex,
      hasQuorumContact: hasQuorumContact, contact: isLeader ? self.leaderships[0].contact : nil,
      leaderContactEnd: hasQuorumContact
        ? self.now.advanced(byNanoseconds: self.configuration.electionTimeoutMax)
        : isLeader ? nil : self.leaderExpectedUntil,
      hasCommitInCurrentTerm: self.leaderCommit?.leader == self.vote.leader,
      isRolledBack: self.isRolledBack)
  }

  /// The server state, and whether this node knows a leader.
  package mutating func stateAndLeader() -> (state: ServerState, hasLeader: Bool) {
    (self.serverState, self.leader != nil)
  }

  /// The leadership under which this node leads; `nil` if it does not.
  package mutating func leadershipNow() -> LeaderID? { self.leadership }

  /// Since when the disk has been stalled; `nil` if it works.
  package mutating func stalledSinceNow() -> Instant? { self.stalledSince }

  /// The header of a message from this node to that one.
  package mutating func contactNow(to id: NodeID) -> Contact { self.contact(to: id) }

  /// Why a message with this header must be rejected; `nil` if it is accepted.
  package mutating func rejectionNow(of contact: Contact) -> ContactRefusal? {
    self.rejection(of: contact)
  }

  /// The role of a peer, as this node knows it; `nil` if the peer is no member.
  package mutating func roleNow(of peer: NodeID) -> Member.Role? { self.role(of: peer) }
}
