import RaftEngine

/// Any quorum of a membership meets any quorum of the one before it, and a membership is proposed
/// only when the one before it is committed, under a leadership that has committed an entry of its
/// own (§4.1, §4.3; Ongaro's correction of 2015).
struct ConfigurationOverlap {
  /// A leader adds a membership entry to a log in which this one was in force.
  func proposed(
    _ next: LoggedMembership, after current: LoggedMembership, _ history: CommittedHistory
  ) throws(Finding) {
    guard let wanted = next.membership, let known = current.membership, let logID = next.logID
    else { return }
    guard wanted.configurations.contains(where: { known.configurations.contains($0) }) else {
      throw Finding(
        .configurationOverlap, "\(wanted) follows \(known): their quorums need not meet")
    }
    guard let before = current.logID, history.entry(at: before.index)?.logID == before else {
      throw Finding(
        .configurationOverlap, "\(next) is proposed before \(current) is committed")
    }
    guard let last = history.last, last.logID.leader >= logID.leader else {
      throw Finding(
        .configurationOverlap,
        "\(next) is proposed before its leader has committed an entry of its own")
    }
    guard known.isJoint else { return }
    let addsNames = known.configurations[1].contains {
      known.incarnation(of: $0) != wanted.incarnation(of: $0)
    }
    guard !wanted.isJoint || addsNames && wanted.configurations == known.configurations else {
      throw Finding(.configurationOverlap, "a joint membership \(wanted) follows \(known)")
    }
    guard wanted.isJoint || !addsNames else {
      throw Finding(.configurationOverlap, "\(next) names voters that the old ones do not know")
    }
  }

  /// A leader sends entries; those that end a founding go to others only when the founder has them.
  func sends(
    through last: LogIndex, to peer: NodeID, by node: SimulatedNode, among nodes: [SimulatedNode]
  ) throws(Finding) {
    guard let founder = node.engine.neededFounder, founder != peer,
      let second = node.engine.membership.effective.logID, second.index > 0, second.index <= last,
      !nodes[Int(founder.rawValue) - 1].hasBeenEmptied,
      !nodes[Int(founder.rawValue) - 1].disk.holdsDurably(second)
    else { return }
    throw Finding(.configurationOverlap, "node \(peer) gets \(second) before the founder has it")
  }
}
