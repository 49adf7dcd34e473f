/// The responses of one round of peers, of which none has supplied what is corrupt.
struct GapSurvey: Sendable {
  var responses: [RepairResponse] = []
  /// The peers that gave no response, with the reasons.
  var failures: [(peer: String, error: TransportError)] = []

  /// Whether the gap conflicts with a committed entry, so that it can never be committed.
  var isSuperseded: Bool { self.responses.contains { $0.content == .superseded } }

  var hasLeader: Bool { self.responses.contains(where: \.isLeader) }

  /// Whether waiting is useless: there is nobody to ask, or a peer does not know the request.
  var isHopeless: Bool {
    self.responses.isEmpty && self.failures.isEmpty
      || self.failures.contains { if case .unsupported = $0.error { true } else { false } }
  }

  /// Whether no quorum has the first entry of the gap, and no leader can count an earlier
  /// acknowledgement of it by the asking node.
  ///
  /// It must hold in two consecutive rounds: a leader may commit the entry and crash during the
  /// first one, between the responses of a follower and its own.
  ///
  /// - Parameters:
  ///   - membership: The last one before the gap.
  ///   - authors: The other nodes that wrote an entry of the asking node's log from the gap on. Only
  ///     they can count its acknowledgements, since a leader commits at its own entries.
  func showsUncommitted(in membership: Membership, authors: Set<NodeID>) -> Bool {
    guard authors.isSubset(of: self.responses.map(\.node)),
      self.responses.allSatisfy({ $0.content == .absent || !$0.isLeader })
    else { return false }
    let lacking = self.responses.filter {
      $0.content == .absent && $0.incarnation == membership.member($0.node)?.incarnation
    }
    return membership.configurations.allSatisfy { voters in
      2 * lacking.count { voters.contains($0.node) } >= voters.count
    }
  }
}

extension GapSurvey: CustomStringConvertible {
  /// What each peer said, and what to do.
  var description: String {
    let states =
      self.responses.map { response in
        switch response.content {
        case .absent, .superseded: "node \(response.node) does not have it"
        case .purged: "node \(response.node) has it only in a snapshot"
        default: "node \(response.node) has no intact copy"
        }
      } + self.failures.map { "\($0.peer) does not respond (\($0.error))" }
    let remedy =
      self.failures.isEmpty
      ? "If that lasts, restore a backup, or stop all servers and begin a recovery with 'raftctl recover --id ID --data DIR'"
      : "Start the other servers with their data"
    return "\(states.sorted().joined(separator: ", ")). \(remedy)"
  }
}
