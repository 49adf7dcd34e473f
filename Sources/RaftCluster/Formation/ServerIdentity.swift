package import Raft

/// A server's configured address, peers and cluster name, to compare with its stored membership.
package struct ServerIdentity: Sendable {
  /// The name of the cluster that the server is meant for.
  let name: String?
  /// Sorted, and in lower case.
  let peers: [String]
  /// `nil` if the system chooses the port, so that the address says nothing about the server.
  let address: String?
  private let relocation: Relocation?

  package init(
    address: String?, peers: [String], name: String? = nil, relocation: Relocation? = nil
  ) {
    (self.address, self.peers) = (address?.lowercased(), peers.sorted())
    (self.name, self.relocation) = (name, relocation)
  }

  /// The member at the address at which it is reached now.
  func located(_ member: Member) -> Member { self.relocation?.relocated(member) ?? member }

  /// Throws if this data is a member of a cluster with another name.
  func checkName(of membership: Membership, _ id: NodeID, _ incarnation: Incarnation)
    throws(StorageError)
  {
    guard let name, let stored = membership.name, stored != name,
      membership.incarnation(of: id) == incarnation
    else { return }
    throw StorageError(
      .foreign,
      "the data belongs to the cluster '\(stored)', not to '\(name)': correct the cluster name, or "
        + "start the server with an empty directory")
  }

  /// Why the data may be a copy of a member that runs elsewhere; `nil` if nothing suggests that.
  ///
  /// A copy would send requests to the addresses in its membership, and so reach the first cluster.
  func suspectedCopyReason(about membership: Membership, _ id: NodeID) -> String? {
    // A removed or joining server is not in its membership, but forwards writes to its members.
    guard let address, membership.members.contains(where: { $0.id != id }) else { return nil }
    let addresses = membership.members.map { self.located($0).address.lowercased() }
    if let own = membership.member(id), self.located(own).address.lowercased() != address {
      return "its cluster knows node \(id) at \(self.located(own).address), not at \(address)"
    }
    let others = self.peers.filter { $0 != address }
    guard !others.isEmpty, !others.contains(where: addresses.contains) else { return nil }
    return "its cluster has the members \(addresses), and none of its peers \(others)"
  }
}

extension Membership {
  /// The name of the cluster.
  package var name: String? {
    self.members.lazy.compactMap { $0.metadata[Member.clusterNameKey] }.first
  }
}

extension DiscoveryMessage {
  /// Why the other server's cluster is not the one that this server is meant for; `nil` if it is.
  ///
  /// - Parameter confirmed: The peers that have responded as members of that cluster.
  func objection(to other: DiscoveryMessage, confirmed: [String] = []) -> String? {
    // The first member that is given a name may also have lost its disk.
    let isNaming =
      other.name == nil && other.peers == self.peers && self.peers.count > 1
      && self.peers.contains(self.member.address.lowercased())
    guard self.name == other.name || isNaming else {
      return "the cluster of \(other.member) has \(other.nameText), and this server "
        + "\(self.nameText): correct the cluster name or the peers"
    }
    // An equal name proves nothing, since settings get copied.
    let members = (other.addresses ?? [other.member.address]).map { $0.lowercased() }
    let known = Set(members + other.peers + confirmed)
    let peers = self.peers.filter { $0 != self.member.address.lowercased() }
    // Lists only grow, but a server may be given just a part of its cluster's. What remains of a
    // cluster that has shrunk can be in the list of a stranger.
    let hasGrown = [other.peers, members].contains {
      $0.count >= max(other.peers.count, 1) && $0.allSatisfy(self.peers.contains)
    }
    let isPart =
      peers.isEmpty
      ? other.recipient?.id ?? self.member.id == self.member.id
      : peers.count(where: known.contains) * 2 > peers.count
    guard !hasGrown, !isPart else { return nil }
    return "\(other.member) belongs to a cluster of \(members), and this server has the peers "
      + "\(self.peers): correct the peers, give the two clusters different names, or remove this "
      + "address from that cluster"
  }

  /// Whether this server's cluster continues that of the other after an unsafe recovery.
  func hasLeftBehind(_ other: DiscoveryMessage) -> Bool {
    guard let ours = self.cluster, let theirs = other.cluster else { return false }
    return (ours.high, ours.low) == (theirs.high, theirs.low) && ours.generation > theirs.generation
  }

  /// Whether both servers name their clusters, and the names differ.
  func isStranger(_ other: DiscoveryMessage) -> Bool {
    self.name != nil && other.name != nil && self.name != other.name
  }

  var nameText: String { self.name.map { "the name '\($0)'" } ?? "no name" }
}
