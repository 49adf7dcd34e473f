/// Moves replicas towards their target servers after each command, a few at a time.
extension Change {
  /// Moves every shard one step towards its target servers.
  mutating func rebalance() {
    guard self.configuration.servers.contains(where: { $0.state == .inService }) else { return }
    let desired = self.configuration.placement.servers
    for (index, servers) in desired.enumerated() { self.trim(index, servers) }
    // Shards that lack a replica come before those with a replica on the wrong server.
    for (index, servers) in desired.enumerated() {
      let shard = self.configuration.shards[index]
      if shard.inSync.count < servers.count { self.fill(index, servers) }
    }
    for (index, servers) in desired.enumerated() { self.fill(index, servers) }
    let gone = self.configuration.servers.filter {
      $0.state == .leaving && self.holdsNothing($0.id)
    }
    self.configuration.servers.removeAll { gone.contains($0) }
  }

  /// Makes a few preferred replicas primaries.
  mutating func balance() throws(FleetRejection) {
    guard !self.configuration.shards.isEmpty else { throw .notFounded }
    var rest = self.configuration.parameters.shardsInMotion
    for (index, servers) in self.configuration.placement.servers.enumerated() {
      let shard = self.configuration.shards[index]
      guard rest > 0, let first = servers.first, shard.primary != nil, shard.primary != first,
        shard.inSync.contains(first), shard.filling.isEmpty
      else { continue }
      self.configuration.shards[index].primary = first
      self.causes[shard.shard] = "balance"
      rest -= 1
    }
  }

  /// Ends fillings that are no longer needed, and removes surplus replicas.
  private mutating func trim(_ index: Int, _ desired: [ServerID]) {
    var shard = self.configuration.shards[index]
    let old = shard
    shard.filling.removeAll { !desired.contains($0.server) }
    let surplus = shard.inSync.filter { !desired.contains($0) }
    for server in surplus where shard.filling.isEmpty && shard.primary != nil {
      guard shard.inSync.count > desired.count else { break }
      if shard.primary == server {
        var rest = shard
        rest.inSync = shard.inSync.filter { desired.contains($0) }
        guard let next = self.candidates(for: rest, without: server).first else { continue }
        shard.primary = next
      }
      shard.inSync.removeAll { $0 == server }
    }
    guard shard != old else { return }
    self.configuration.shards[index] = shard
    self.causes[shard.shard] = self.causes[shard.shard] ?? "moved"
  }

  /// Begins to fill a missing replica, unless too many shards are in motion.
  private mutating func fill(_ index: Int, _ desired: [ServerID]) {
    let shard = self.configuration.shards[index]
    guard shard.primary != nil, shard.filling.isEmpty,
      self.configuration.shardsInMotion < self.configuration.parameters.shardsInMotion,
      let missing = desired.first(where: { !shard.inSync.contains($0) })
    else { return }
    // `finish` sets the epoch.
    self.configuration.shards[index].filling = [.init(server: missing, since: .zero)]
    self.causes[shard.shard] = self.causes[shard.shard] ?? "server \(missing) is to be filled"
  }
}
