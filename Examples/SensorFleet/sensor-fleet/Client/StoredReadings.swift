import SensorFleetModel

/// The outcome of readings that a client sent.
struct StoredReadings: Sendable {
  /// The server that acknowledged readings of a shard, and the epoch.
  struct Acceptance: Hashable, Sendable {
    let shard: ShardID
    let epoch: Epoch
    let server: ServerID
  }

  /// The readings that no server has confirmed.
  var missing: [Reading]
  /// How many readings are older than the fleet keeps any.
  var expired = 0
  /// The acknowledgements of the other readings.
  var acceptances: Set<Acceptance> = []
}
