/// A change of the configuration in progress; each command is one method.
///
/// At the end, every changed shard gets its next epoch and an entry in the history.
struct Change {
  var configuration: FleetConfiguration
  private let before: [ShardAssignment]
  private let index: UInt64
  /// The causes of changes, for the history.
  var causes: [ShardID: String] = [:]

  init(_ configuration: FleetConfiguration, index: UInt64) {
    self.configuration = configuration
    self.before = configuration.shards
    self.index = index
  }

  /// Returns the configuration with the new epochs.
  consuming func finish() -> FleetConfiguration {
    for index in self.configuration.shards.indices {
      let old = index < self.before.count ? self.before[index] : nil
      guard old != self.configuration.shards[index] else { continue }
      let cause = self.causes[ShardID(index)] ?? "founded"
      self.note(index, after: old, cause)
    }
    return self.configuration
  }

  private mutating func note(_ index: Int, after old: ShardAssignment?, _ cause: String) {
    var shard = self.configuration.shards[index]
    shard.epoch = (old?.epoch ?? .zero).next
    if shard.tenure == .zero || shard.primary != old?.primary { shard.tenure = shard.epoch }
    shard.filling = shard.filling.map {
      old?.filling.contains($0) == true ? $0 : .init(server: $0.server, since: shard.epoch)
    }
    self.configuration.shards[index] = shard
    let entry = EpochChange(index: self.index, cause: cause, assignment: shard)
    self.configuration.history.append(entry)
    self.configuration.changeCount += 1
    self.configuration.fingerprint = StableHash.of(
      self.configuration.fingerprint,
      StableHash.of(StableHash.of("\(shard) \(cause) \(shard.tenure)"), self.index))
    let surplus = self.configuration.history.count - FleetConfiguration.historyMax
    if surplus > 0 { self.configuration.history.removeFirst(surplus) }
  }

  // MARK: Commands

  mutating func found(_ count: Int, _ parameters: PlacementParameters) throws(FleetRejection) {
    guard self.configuration.shards.isEmpty else { throw .alreadyFounded }
    guard (1...FleetConfiguration.shardsMax).contains(count) else {
      throw .badParameters("shards must be 1 to \(FleetConfiguration.shardsMax), not \(count)")
    }
    if let fault = parameters.fault { throw .badParameters(fault) }
    guard self.configuration.servers.contains(where: { $0.state == .inService }) else {
      throw .badParameters("no server is in service: start some first")
    }
    self.configuration.parameters = parameters
    self.configuration.shards = (0..<count).map { ShardAssignment(ShardID($0)) }
    // The shards are empty, so empty replicas are complete.
    for (index, servers) in self.configuration.placement.servers.enumerated() {
      self.configuration.shards[index].inSync = servers.sorted()
      self.configuration.shards[index].primary = servers.first
    }
  }

  mutating func register(
    _ id: ServerID, zone: String, address: String, store: String
  ) throws(FleetRejection) {
    guard let index = self.index(of: id) else {
      if self.configuration.name.isEmpty { self.configuration.name = store }
      self.configuration.servers.append(
        FleetServer(id: id, zone: zone, address: address, store: store))
      self.configuration.servers.sort { $0.id < $1.id }
      return
    }
    let known = self.configuration.servers[index].store
    guard known == store else { throw .otherStore(id, expected: known) }
    self.configuration.servers[index].zone = zone
    self.configuration.servers[index].address = address
  }

  mutating func started(_ id: ServerID, store: String) throws(FleetRejection) {
    guard let index = self.index(of: id) else { throw .unknownServer(id) }
    let known = self.configuration.servers[index].store
    guard known == store else { throw .otherStore(id, expected: known) }
    self.configuration.servers[index].starts += 1
    if self.configuration.servers[index].state != .leaving {
      self.configuration.servers[index].state = .inService
    }
    for index in self.configuration.shards.indices {
      let shard = self.configuration.shards[index]
      guard shard.primary == id || (shard.primary == nil && shard.inSync.contains(id)) else {
        continue
      }
      self.causes[shard.shard] = "server \(id) started"
      // The last process may have lost records that only it had, so prefer another replica in sync.
      let others = self.candidates(for: shard, without: id)
      self.configuration.shards[index].primary = others.first ?? id
      // The primary may be the same server, but it is another process, which must not use the same
      // epochs.
      self.configuration.shards[index].tenure = .zero
    }
  }

  mutating func lost(_ id: ServerID, starts: UInt64) throws(FleetRejection) {
    guard let index = self.index(of: id) else { throw .unknownServer(id) }
    let server = self.configuration.servers[index]
    guard server.starts == starts else { throw .startedSince(id) }
    guard server.state != .failed else { return }
    self.configuration.servers[index].state = .failed
    self.withdraw(id, "server \(id) lost")
    if server.state == .leaving, self.holdsNothing(id) {
      self.configuration.servers.remove(at: index)
    }
  }

  mutating func leave(_ id: ServerID) throws(FleetRejection) {
    guard let index = self.index(of: id) else { throw .unknownServer(id) }
    switch self.configuration.servers[index].state {
    case .leaving: return
    case .inService: self.configuration.servers[index].state = .leaving
    case .joining, .failed:
      if let shard = self.configuration.shards.first(where: { $0.inSync.contains(id) }) {
        throw .lastInSync(shard.shard, id)
      }
      self.withdraw(id, "server \(id) left")
      self.configuration.servers.remove(at: index)
    }
  }

  mutating func shrink(
    _ id: ShardID, _ epoch: Epoch, by primary: ServerID, without server: ServerID
  ) throws(FleetRejection) {
    let shard = try self.current(id, epoch, primary)
    guard shard.members.contains(server) else { throw .notInSync(id, server) }
    guard server != primary else { throw .lastInSync(id, server) }
    self.configuration.shards[id.rawValue].inSync.removeAll { $0 == server }
    // The filling starts again in a later epoch, so late confirmations from this one do not count.
    self.configuration.shards[id.rawValue].filling.removeAll { $0.server == server }
    self.causes[id] = "server \(server) does not keep up"
  }

  mutating func filled(
    _ id: ShardID, _ epoch: Epoch, by primary: ServerID, _ server: ServerID
  ) throws(FleetRejection) {
    let shard = try self.current(id, epoch, primary)
    guard shard.isFilling(server) else { throw .notFilling(id, server) }
    guard self.configuration.server(server)?.isServing == true else {
      throw .notInService(server)
    }
    self.configuration.shards[id.rawValue].filling.removeAll { $0.server == server }
    self.configuration.shards[id.rawValue].inSync = (shard.inSync + [server]).sorted()
    self.causes[id] = "server \(server) is filled"
  }

  mutating func setParameters(_ parameters: PlacementParameters) throws(FleetRejection) {
    if let fault = parameters.fault { throw .badParameters(fault) }
    self.configuration.parameters = parameters
  }

  mutating func keep(days: Int?) throws(FleetRejection) {
    let range = FleetConfiguration.retentionRange
    if let days, !range.contains(days) {
      throw .badParameters(
        "days must be \(range.lowerBound) to \(range.upperBound), or null for ever, not \(days)")
    }
    self.configuration.retentionDays = days
  }

  mutating func nameDatabase(_ database: String) throws(FleetRejection) {
    if let own = self.configuration.database, own != database { throw .otherDatabase(own) }
    self.configuration.database = database
  }

  mutating func abandon(_ id: ServerID) throws(FleetRejection) {
    let lost = self.configuration.shards(lostWith: id)
    guard !lost.isEmpty else { throw .badParameters("no shard is lost with server \(id)") }
    guard self.configuration.servers.contains(where: { $0.state == .inService }) else {
      throw .badParameters("no server is in service: start some first")
    }
    let (desired, cause) = (self.configuration.placement.servers, "given up with server \(id)")
    for shard in lost {
      let index = shard.rawValue
      self.configuration.abandoned.removeAll { $0.assignment.shard == shard }
      self.configuration.abandoned.append(
        EpochChange(index: self.index, cause: cause, assignment: self.before[index]))
      // The shard is empty, so empty replicas are complete.
      self.configuration.shards[index].inSync = desired[index].sorted()
      self.configuration.shards[index].primary = desired[index].first
      self.causes[shard] = cause
    }
  }

  // MARK: Helpers

  func index(of id: ServerID) -> Int? {
    self.configuration.servers.firstIndex { $0.id == id }
  }

  /// The index of the shard, if this is its epoch and its primary.
  private func current(
    _ id: ShardID, _ epoch: Epoch, _ primary: ServerID
  ) throws(FleetRejection) -> ShardAssignment {
    guard !self.configuration.shards.isEmpty else { throw .notFounded }
    guard let shard = self.configuration.shard(id) else { throw .unknownShard(id) }
    guard shard.epoch == epoch else { throw .staleEpoch(id, current: shard.epoch) }
    guard shard.primary == primary else { throw .notPrimary(id, primary: shard.primary) }
    return shard
  }

  /// Removes a server that does not respond from all shards; the last replica in sync stays.
  private mutating func withdraw(_ id: ServerID, _ cause: String) {
    for index in self.configuration.shards.indices {
      let shard = self.configuration.shards[index]
      guard shard.members.contains(id) else { continue }
      self.causes[shard.shard] = cause
      self.configuration.shards[index].filling.removeAll { $0.server == id }
      guard shard.inSync.contains(id) else { continue }
      if shard.inSync.count > 1 {
        self.configuration.shards[index].inSync.removeAll { $0 == id }
        if shard.primary == id {
          self.configuration.shards[index].primary =
            self.candidates(for: shard, without: id).first
        }
      } else {
        self.configuration.shards[index].primary = nil
        self.configuration.shards[index].filling = []
      }
    }
  }

  /// The servers that may become the primary: those in sync that serve, in the shard's order of
  /// preference, with leaving ones last.
  func candidates(for shard: ShardAssignment, without id: ServerID) -> [ServerID] {
    let servers = self.configuration.servers.filter {
      $0.isServing && $0.id != id && shard.inSync.contains($0.id)
    }
    let ranked = Placement.ranking(of: shard.shard, among: servers)
    return (ranked.filter { $0.state == .inService } + ranked.filter { $0.state == .leaving })
      .map(\.id)
  }

  func holdsNothing(_ id: ServerID) -> Bool {
    !self.configuration.shards.contains { $0.members.contains(id) }
  }
}
