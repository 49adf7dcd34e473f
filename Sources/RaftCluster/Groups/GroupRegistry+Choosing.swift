package import Raft
import RaftCollections

// Chooses the servers for replicas. The registry's commands call this code while they are applied,
// so any change to those choices needs a new version of the registry.
extension GroupRegistry {
  /// All servers that have registered.
  package var registered: [NodeID] { self.servers.map { NodeID($0.key) } }

  /// The servers that take new replicas.
  package var candidates: [NodeID] {
    self.registered.filter { !self.isDraining($0) && !self.profile(of: $0).isExcluded }
  }

  /// Returns the number of replicas that are assigned to a server.
  private func load(of server: NodeID) -> Int { self.servers[server.rawValue]?.replicaCount ?? 0 }

  /// Returns how many of `others` are in the zone of `server`; 0 if it has no zone.
  private func neighbors(of server: NodeID, among others: [NodeID]) -> Int {
    guard let zone = self.profile(of: server).zone else { return 0 }
    return others.count { self.profile(of: $0).zone == zone }
  }

  /// Returns the best server for one more replica of a group that will have `count` replicas.
  ///
  /// These criteria apply, in this order:
  ///
  /// - The server does not give its zone a majority of the group.
  /// - It is not among the avoided servers.
  /// - Its zone has the fewest of the group's replicas.
  /// - It has the fewest replicas of all groups.
  func bestServer(
    beside taken: [NodeID], of count: Int, avoiding avoided: [NodeID], except former: NodeID? = nil
  ) -> NodeID? {
    func rank(_ id: NodeID) -> (Int, Int, Int, Int) {
      let neighbors = self.neighbors(of: id, among: taken)
      let isMajority = neighbors > 0 && (neighbors + 1) * 2 > count
      return (isMajority ? 1 : 0, avoided.contains(id) ? 1 : 0, neighbors, self.load(of: id))
    }
    return self.candidates.filter { $0 != former && !taken.contains($0) }.min {
      rank($0) < rank($1)
    }
  }

  /// Returns the best server to take over the replica on `server`, for a group on `servers`.
  func successor(of server: NodeID, in servers: [NodeID], avoiding avoided: [NodeID] = [])
    -> NodeID?
  {
    self.bestServer(
      beside: servers.filter { $0 != server }, of: servers.count, avoiding: avoided, except: server)
  }

  /// Throws unless each replica on this server can be moved to another server.
  package func checkSuccessors(of server: NodeID) throws(ClusterError) {
    for (name, group) in self.groups
    where group.servers.contains(server) && self.successor(of: server, in: group.servers) == nil {
      throw ClusterError(
        .invalid, "no other server can take the replica of '\(name)': add one first")
    }
  }

  /// Returns whether at least one replica on this server can be moved to another server.
  package func hasSuccessor(of server: NodeID) -> Bool {
    self.load(of: server) > 0
      && self.groups.contains {
        $1.servers.contains(server) && self.successor(of: server, in: $1.servers) != nil
      }
  }

  /// Returns a safer placement for a group that has fewer than `count` replicas, or a majority in
  /// one zone.
  ///
  /// It adds or moves one replica. The result is `nil` if no such step helps.
  package func saferServers(than servers: [NodeID], count: Int, avoiding avoided: [NodeID] = [])
    -> [NodeID]?
  {
    if servers.count < count,
      let next = self.bestServer(beside: servers, of: count, avoiding: avoided)
    {
      return servers + [next]
    }
    func isMajority(_ id: NodeID, in servers: [NodeID]) -> Bool {
      self.neighbors(of: id, among: servers) > max(1, servers.count / 2)
    }
    let crowded = servers.filter { isMajority($0, in: servers) }
    guard let leaving = crowded.max(by: { self.load(of: $0) < self.load(of: $1) }),
      let next = self.successor(of: leaving, in: servers, avoiding: avoided)
    else { return nil }
    let moved = servers.map { $0 == leaving ? next : $0 }
    return isMajority(next, in: moved) ? nil : moved
  }

  /// Returns a group's placement after the one move that best balances the servers' replica counts.
  ///
  /// The result is `nil` if no move helps. Each move makes the counts more even and concentrates
  /// the group in no zone, so moves never undo each other.
  package func evenerServers(than servers: [NodeID], avoiding avoided: [NodeID]) -> [NodeID]? {
    let free = self.candidates.filter { !servers.contains($0) && !avoided.contains($0) }
    let moves = servers.flatMap { from -> [(from: NodeID, to: NodeID, gain: Int)] in
      let rest = servers.filter { $0 != from }
      return free.filter {
        self.neighbors(of: $0, among: rest) <= self.neighbors(of: from, among: rest)
      }
      .map { (from, $0, self.load(of: from) - self.load(of: $0)) }
    }
    guard let best = moves.max(by: { $0.gain < $1.gain }), best.gain > 1 else { return nil }
    return servers.map { $0 == best.from ? best.to : $0 }
  }
}
