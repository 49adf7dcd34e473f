/// The servers and the assignment of shards: the state on which the servers agree.
///
/// It is a value: the same commands in the same order give the same configuration everywhere. It
/// contains no readings.
package struct FleetConfiguration: Equatable, Sendable {
  /// How many changes of assignments the history keeps.
  package static let historyMax = 4096
  /// The largest number of shards.
  package static let shardsMax = 4096
  /// For how many days readings may be kept, if not for ever.
  package static let retentionRange = 1...36_500

  /// The name of the fleet, taken from the store of its first server; empty before that.
  package internal(set) var name = ""
  /// The goals of the placement.
  package internal(set) var parameters = PlacementParameters()
  /// For how many days readings are kept; `nil` for ever.
  package internal(set) var retentionDays: Int?
  /// The database that InfluxDB's clients write to; `nil` until one of them has named it.
  package internal(set) var database: String?
  /// The servers, sorted by number.
  package internal(set) var servers: [FleetServer] = []
  /// The shards, in order; empty until they are created.
  package internal(set) var shards: [ShardAssignment] = []
  /// The latest changes of assignments, oldest first.
  package internal(set) var history: [EpochChange] = []
  /// For each shard that was given up, the latest time: its last assignment before that.
  package internal(set) var abandoned: [EpochChange] = []
  /// The number of all changes.
  package internal(set) var changeCount: UInt64 = 0
  /// A fingerprint of all changes so far; equal histories have equal ones.
  package internal(set) var fingerprint: UInt64 = 0

  /// Creates a configuration without servers and shards.
  package init() {}

  /// The server with this number.
  package func server(_ id: ServerID) -> FleetServer? {
    self.servers.first { $0.id == id }
  }

  /// The shard with this number.
  package func shard(_ id: ShardID) -> ShardAssignment? {
    id.rawValue < self.shards.count ? self.shards[id.rawValue] : nil
  }

  /// The shard of a device; `nil` before the shards are created.
  package func shard(of device: String) -> ShardAssignment? {
    guard !self.shards.isEmpty else { return nil }
    return self.shards[ShardID(of: device, among: self.shards.count).rawValue]
  }

  /// The goal of the placement for the present servers.
  package var placement: Placement {
    Placement(
      shardCount: self.shards.count, on: self.servers.filter { $0.state == .inService },
      self.parameters)
  }

  /// The time before which readings are forgotten, in milliseconds since 1970, as `now` is.
  ///
  /// It is a midnight in UTC, so a block that is partly too old is written anew once a day.
  package func expiry(at now: Int64) -> Int64 {
    let day: Int64 = 86_400_000
    return self.retentionDays.map { (now / day - Int64($0)) * day } ?? .min
  }

  /// The shards that are unavailable because this server has failed with their last copy.
  package func shards(lostWith id: ServerID) -> [ShardID] {
    self.shards.filter { $0.primary == nil && $0.inSync == [id] }.map(\.shard)
  }

  /// Whether a copy that ends with this record is from before its shard was given up.
  package func isAbandoned(_ shard: ShardID, endingAt last: LogPoint) -> Bool {
    self.abandoned.contains { $0.assignment.shard == shard && last.epoch <= $0.assignment.epoch }
  }

  /// How many shards have a replica that is being filled.
  package var shardsInMotion: Int { self.shards.count { !$0.filling.isEmpty } }

  /// Applies a command.
  ///
  /// - Parameters:
  ///   - command: The command.
  ///   - index: The command's index in the log.
  /// - Throws: ``FleetRejection``; the configuration is unchanged then.
  package mutating func apply(
    _ command: FleetCommand, at index: UInt64
  ) throws(FleetRejection) {
    var change = Change(self, index: index)
    switch command {
    case .found(let count, let parameters): try change.found(count, parameters)
    case .register(let id, let zone, let address, let store):
      try change.register(id, zone: zone, address: address, store: store)
    case .started(let id, let store): try change.started(id, store: store)
    case .lost(let id, let starts): try change.lost(id, starts: starts)
    case .leave(let id): try change.leave(id)
    case .shrink(let shard, let epoch, let by, let server):
      try change.shrink(shard, epoch, by: by, without: server)
    case .filled(let shard, let epoch, let by, let server):
      try change.filled(shard, epoch, by: by, server)
    case .setParameters(let parameters): try change.setParameters(parameters)
    case .balance: try change.balance()
    case .keep(let days): try change.keep(days: days)
    case .abandon(let id): try change.abandon(id)
    case .nameDatabase(let database): try change.nameDatabase(database)
    }
    change.rebalance()
    self = change.finish()
  }

  /// A digest of the state; equal states have equal ones.
  package var digest: UInt64 {
    var digest = StableHash.of(self.fingerprint, self.changeCount)
    digest = StableHash.of(digest, StableHash.of(self.name))
    for server in self.servers {
      let text = "\(server.id) \(server.state.rawValue) \(server.starts) \(server.zone)"
      digest = StableHash.of(digest, StableHash.of("\(text) \(server.address) \(server.store)"))
    }
    digest = StableHash.of(digest, UInt64(self.parameters.replicas))
    digest = StableHash.of(digest, UInt64(self.parameters.shardsInMotion))
    digest = StableHash.of(digest, UInt64(self.parameters.loadPercent))
    // These count only if they are set, so that servers of older releases have the same digest.
    if let days = self.retentionDays { digest = StableHash.of(digest, UInt64(days)) }
    if let database = self.database { digest = StableHash.of(digest, StableHash.of(database)) }
    return digest
  }
}
