/// Quorums that a lost disk cannot fake; all elections, commits, reads and leases use them.
///
/// A voter whose incarnation the membership does not name may have lost a disk without anybody
/// noticing, so it does not count. It counts only where named nodes take part in every decision:
/// among the new voters of a joint membership, and together with the founder of a new cluster.
extension MembershipState {
  /// Whether a leader's membership is committed, so that no node needs the founder.
  @inline(__always)
  var isPastFounding: Bool { self.committed.logID?.leader.term ?? 0 > 0 }

  /// The founder, while this node can decide nothing without it.
  ///
  /// Others get the second membership only after the founder. But its writer has it earlier, and so
  /// needs the founder until it is committed.
  @inline(__always)
  package func founder(neededBy id: NodeID) -> NodeID? {
    guard let writer = self.effective.logID?.leader else { return nil }
    if writer.term == 0 { return self.effective.founder }
    return writer.node == id ? self.committed.founder : nil
  }

  /// The greatest value that a quorum of the effective membership has reached, as `id` counts.
  ///
  /// - Parameter isAnonymous: Whether a node states no incarnation, as those of other
  ///   implementations. It can never be named, and counts as it is.
  @inline(__always)
  func decidedValue<Value: Comparable>(
    at id: NodeID, isAnonymous: (NodeID) -> Bool, _ value: (NodeID) -> Value?
  ) -> Value? {
    guard let membership = self.effective.membership, let decided = membership.quorumValue(value)
    else { return nil }
    var trusted: Value? = decided
    if membership.isPartlyNamed {
      trusted = majorityValue(of: membership.configurations[0]) { voter in
        membership.incarnation(of: voter) != nil || isAnonymous(voter) ? value(voter) : nil
      }
    }
    if !self.isPastFounding, let founder = self.founder(neededBy: id) {
      // It stands in for the named majority of the first membership, and adds to that of the second.
      let values = [trusted, value(founder)].compactMap { $0 }
      trusted =
        self.effective.founder != nil ? values.max() : values.count == 2 ? values.min() : nil
    }
    return trusted.map { min($0, decided) }
  }
}

extension LoggedMembership {
  /// The writer of a bootstrap membership that names too few voters for a quorum; otherwise `nil`.
  @inline(__always)
  var founder: NodeID? {
    guard let writer = self.logID?.leader, writer.term == 0, let membership = self.membership,
      membership.isPartlyNamed,
      !membership.isQuorum(where: { membership.incarnation(of: $0) != nil })
    else { return nil }
    return writer.node
  }
}
