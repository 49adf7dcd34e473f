package import RaftJSON

/// A command that changes the servers or the assignment of shards.
package enum FleetCommand: Hashable, Sendable {
  /// Creates the shards, and places them on the servers in service.
  case found(shardCount: Int, PlacementParameters)
  /// Registers a server, or updates its zone and address.
  case register(ServerID, zone: String, address: String, store: String)
  /// Reports a new process of the server; it is no longer the primary of any shard.
  case started(ServerID, store: String)
  /// Reports that the server does not respond; ignored if it has started again since.
  case lost(ServerID, starts: UInt64)
  /// Moves the server's replicas to others, then removes it.
  case leave(ServerID)
  /// The primary cannot reach a replica, in sync or being filled, and continues without it.
  case shrink(ShardID, Epoch, by: ServerID, without: ServerID)
  /// The primary has filled a replica, and acknowledges nothing without it from now on.
  case filled(ShardID, Epoch, by: ServerID, ServerID)
  /// Changes the goals of the placement.
  case setParameters(PlacementParameters)
  /// Makes preferred replicas primaries, a few at a time.
  case balance
  /// Sets for how many days readings are kept; `nil` for ever.
  ///
  /// It needs version 2 of the state machine.
  case keep(days: Int?)
  /// Gives up the shards whose last copy is on this failed server: they begin again, empty.
  ///
  /// It needs version 3 of the state machine.
  case abandon(ServerID)
  /// Makes this the one name under which InfluxDB's clients write, unless the fleet has another.
  ///
  /// It needs version 4 of the state machine.
  case nameDatabase(String)

  /// The server that this command registers or reports as started; `nil` for other commands.
  package var startingServer: ServerID? {
    switch self {
    case .register(let id, _, _, _), .started(let id, _): id
    default: nil
    }
  }
}

extension FleetCommand: JSONWritable {
  package init(json: JSONNode) throws(JSONError) {
    func server(_ name: String = "server") throws(JSONError) -> ServerID {
      try ServerID(json: json[name])
    }
    func change() throws(JSONError) -> (ShardID, Epoch, ServerID, ServerID) {
      (
        try ShardID(json: json["shard"]), try Epoch(json: json["epoch"]), try server("by"),
        try server()
      )
    }
    switch try json["command"].string() {
    case "found":
      self = .found(
        shardCount: try json["shards"].int(), try PlacementParameters(json: json["parameters"]))
    case "register":
      self = .register(
        try server(), zone: try json["zone"].string(), address: try json["address"].string(),
        store: try json["store"].string())
    case "started": self = .started(try server(), store: try json["store"].string())
    case "lost": self = .lost(try server(), starts: try json["starts"].uint64())
    case "leave": self = .leave(try server())
    case "abandon": self = .abandon(try server())
    case "shrink":
      let (shard, epoch, by, server) = try change()
      self = .shrink(shard, epoch, by: by, without: server)
    case "filled":
      let (shard, epoch, by, server) = try change()
      self = .filled(shard, epoch, by: by, server)
    case "set_parameters":
      self = .setParameters(try PlacementParameters(json: json["parameters"]))
    case "balance": self = .balance
    case "keep": self = .keep(days: try Self.days(in: json))
    case "name_database": self = .nameDatabase(try json["database"].string())
    default: throw try json["command"].mismatch(expected: "a command of the fleet")
    }
  }

  /// The days in a command or a request; `null` means for ever, and must be written.
  package static func days(in json: JSONNode) throws(JSONError) -> Int? {
    let days = try json["days"]
    return days.isNull ? nil : try days.int()
  }

  package func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("command", self.name)
      switch self {
      case .found(let count, let parameters):
        writer.member("shards", count)
        writer.member("parameters", parameters)
      case .register(let server, let zone, let address, let store):
        writer.member("server", server)
        writer.member("zone", zone)
        writer.member("address", address)
        writer.member("store", store)
      case .started(let server, let store):
        writer.member("server", server)
        writer.member("store", store)
      case .lost(let server, let starts):
        writer.member("server", server)
        writer.member("starts", starts)
      case .leave(let server), .abandon(let server):
        writer.member("server", server)
      case .shrink(let shard, let epoch, let by, let server),
        .filled(let shard, let epoch, let by, let server):
        writer.member("shard", shard)
        writer.member("epoch", epoch)
        writer.member("by", by)
        writer.member("server", server)
      case .setParameters(let parameters):
        writer.member("parameters", parameters)
      case .balance:
        break
      case .keep(let days):
        writer.member("days", days)
      case .nameDatabase(let database):
        writer.member("database", database)
      }
    }
  }

  /// The name of the command.
  package var name: String {
    switch self {
    case .found: "found"
    case .register: "register"
    case .started: "started"
    case .lost: "lost"
    case .leave: "leave"
    case .shrink: "shrink"
    case .filled: "filled"
    case .setParameters: "set_parameters"
    case .balance: "balance"
    case .keep: "keep"
    case .abandon: "abandon"
    case .nameDatabase: "name_database"
    }
  }
}
