package import RaftJSON

/// Why a command had no effect; each case has a code in messages.
package enum FleetRejection: Error, Hashable, Sendable {
  /// The fleet already has its shards.
  case alreadyFounded
  /// The fleet has no shards yet.
  case notFounded
  /// A parameter is out of its range.
  case badParameters(String)
  /// No server has this number.
  case unknownServer(ServerID)
  /// No shard has this number.
  case unknownShard(ShardID)
  /// The server with this number has another data directory.
  case otherStore(ServerID, expected: String)
  /// The server has started again since.
  case startedSince(ServerID)
  /// The shard's assignment has changed.
  case staleEpoch(ShardID, current: Epoch)
  /// Only the primary may ask for this.
  case notPrimary(ShardID, primary: ServerID?)
  /// The server is not in sync.
  case notInSync(ShardID, ServerID)
  /// The server is not being filled.
  case notFilling(ShardID, ServerID)
  /// No other server has all records of the shard.
  case lastInSync(ShardID, ServerID)
  /// The server is not in service.
  case notInService(ServerID)
  /// The fleet would stop without the server; the text says why.
  case cannotLeave(String)
  /// The server has left the fleet, so it is not registered again.
  case hasLeft(ServerID)
  /// The fleet's database has this name, and not the one that was given.
  case otherDatabase(String)
  /// A member's release does not know the command.
  case olderMember
  /// A rejection by another server, with its code and text.
  case remote(code: String, String)
}

extension FleetRejection: CustomStringConvertible {
  /// The problem and, where there is one, the remedy.
  package var description: String {
    switch self {
    case .alreadyFounded: "the fleet has its shards already"
    case .notFounded: "the fleet has no shards yet: run 'sensor-fleet found' first"
    case .badParameters(let fault): fault
    case .unknownServer(let id): "there is no server \(id)"
    case .unknownShard(let id): "there is no shard \(id)"
    case .otherStore(let id, let expected):
      "server \(id) has the data directory '\(expected)'; a new one needs a new node ID"
    case .startedSince(let id): "server \(id) has started again meanwhile"
    case .staleEpoch(let shard, let current): "shard \(shard) is in epoch \(current) by now"
    case .notPrimary(let shard, let primary):
      "the primary of shard \(shard) is \(primary.map { "server \($0)" } ?? "missing")"
    case .notInSync(let shard, let id): "server \(id) is not in sync with shard \(shard)"
    case .notFilling(let shard, let id): "server \(id) is not being filled with shard \(shard)"
    case .lastInSync(let shard, let id):
      "server \(id) alone holds all of shard \(shard): bring it back, or give the readings up with "
        + "'sensor-fleet abandon \(id)'"
    case .notInService(let id): "server \(id) is not in service"
    case .cannotLeave(let reason): reason
    case .hasLeft(let id):
      "server \(id) has left the fleet: to rejoin, start it with an empty directory and --join"
    case .otherDatabase(let name):
      "a fleet has one database, and this one's is '\(name)': write to that, and add a tag that "
        + "tells the sources apart"
    case .olderMember: "a server is of an older release: upgrade it first"
    case .remote(_, let text): text
    }
  }

  /// The code in messages.
  package var code: String {
    switch self {
    case .alreadyFounded: "already_founded"
    case .notFounded: "not_founded"
    case .badParameters: "bad_parameters"
    case .unknownServer: "unknown_server"
    case .unknownShard: "unknown_shard"
    case .otherStore: "other_store"
    case .startedSince: "started_since"
    case .staleEpoch: "stale_epoch"
    case .notPrimary: "not_primary"
    case .notInSync: "not_in_sync"
    case .notFilling: "not_filling"
    case .lastInSync: "last_in_sync"
    case .notInService: "not_in_service"
    case .cannotLeave: "cannot_leave"
    case .hasLeft: "has_left"
    case .otherDatabase: "other_database"
    case .olderMember: "older_member"
    case .remote(let code, _): code
    }
  }
}

extension FleetRejection: JSONWritable {
  /// Reads a rejection by another server.
  package static func remote(_ json: JSONNode) throws(JSONError) -> FleetRejection {
    .remote(code: try json["code"].string(), try json["message"].string())
  }

  package func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("code", self.code)
      writer.member("message", self.description)
    }
  }
}
