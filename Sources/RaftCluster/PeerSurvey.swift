package import Raft

/// What other servers say about their cluster, for a server that currently takes no part in it.
package struct PeerSurvey: Sendable {
  /// Whether a cluster works without the server that asks.
  package enum Finding: Hashable, Sendable {
    /// Most voters respond, and follow one leader.
    case majority
    /// A leader claims a majority, which may still include the server that asks.
    case leader(Member)
    case noMajority(String)
  }

  private let responses: [FormationStep.Response]

  /// Sends the discovery message of an empty server, which has no effect on the receivers.
  package init(of addresses: [String], as member: Member, by caller: any ServiceCaller) async {
    self.responses = await DiscoveryMessage(member: member, peers: [])
      .send(to: Set(addresses).sorted(), by: caller, within: DiscoveryMessage.timeout)
  }

  private var discoveryMessages: [DiscoveryMessage] {
    self.responses.compactMap { try? $0.result.get() }
  }

  /// Whether any server belongs to a cluster.
  package var hasCluster: Bool { self.discoveryMessages.contains { $0.cluster != nil } }

  /// Whether a server does not know discovery messages.
  package var isUnsupported: Bool {
    self.responses.contains { if case .failure(.unsupported) = $0.result { true } else { false } }
  }

  /// The servers that say that they lead.
  package var leading: [(member: Member, cluster: ClusterID?)] {
    self.discoveryMessages.filter { $0.leader?.id == $0.member.id }.map { ($0.member, $0.cluster) }
  }

  /// The addresses of the leaders that the servers follow.
  package var leaders: [String] { self.discoveryMessages.compactMap(\.leader?.address) }

  /// Whether the others are a working majority of this cluster, or of one that was recovered from
  /// it.
  ///
  /// - Parameters:
  ///   - cluster: The cluster; `nil` if it is unknown.
  ///   - name: The name that the server was given for its cluster.
  ///   - id: The node that does not count, if it is known.
  ///   - peers: If there are any, one of them must follow the leader. A copy of a directory names
  ///     the servers of the original.
  package func finding(
    in cluster: ClusterID?, named name: String?, without id: NodeID?, peers: [String]
  ) -> Finding {
    // Only an operator can choose between a cluster that still runs and its successor.
    let isRunning = self.discoveryMessages.contains {
      cluster != nil && $0.cluster == cluster && $0.hasSeenWork == true
    }
    func isOwn(_ other: DiscoveryMessage) -> Bool {
      other.cluster.map { isRunning ? $0 == cluster : cluster?.admits($0) ?? true } == true
        && other.member.id != id && (name == nil || other.name ?? name == name)
    }
    for leader in self.discoveryMessages
    where isOwn(leader) && leader.leader?.id == leader.member.id {
      let followers = self.responses.compactMap { address, result -> (String, NodeID)? in
        guard let other = try? result.get(), other.cluster == leader.cluster, isOwn(other),
          other.leader?.id == leader.member.id, !other.isJoining
        else { return nil }
        return (address, other.member.id)
      }
      guard peers.isEmpty || followers.contains(where: { peers.contains($0.0) }) else { continue }
      let redundancy = Redundancy(of: leader.voters, where: followers.map(\.1).contains)
      return redundancy.works() ? .majority : .leader(leader.member)
    }
    let reasons = self.responses.map { address, result in
      switch result {
      case .failure(.unsupported): "\(address) runs a release that cannot tell"
      case .failure: "\(address) does not respond"
      case .success(let other) where other.cluster == nil: "\(address) is empty"
      case .success(let other) where !isOwn(other): "\(address) belongs to another cluster"
      case .success(let other):
        "\(address) \(other.leader == nil ? "has no leader" : "has a leader that is not confirmed")"
      }
    }
    return .noMajority(reasons.isEmpty ? "none is known" : reasons.joined(separator: ", "))
  }
}
