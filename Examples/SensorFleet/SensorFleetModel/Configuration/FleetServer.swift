package import RaftJSON

/// A server in the configuration.
package struct FleetServer: Hashable, Sendable {
  /// Whether the server can hold replicas.
  package enum State: String, CaseIterable, Sendable {
    /// It is registered, but has not started to serve.
    case joining
    /// It can hold replicas.
    case inService = "in_service"
    /// It serves until other servers have all of its replicas.
    case leaving
    /// It does not respond.
    case failed
  }

  /// Its number.
  package let id: ServerID
  /// A rack, room or site, whose servers may fail together.
  package var zone: String
  /// The API address, for clients and other servers.
  package var address: String
  /// The name of its data directory's content; a server with other content needs another number.
  package let store: String
  /// Whether the server can hold replicas.
  package var state: State
  /// How often it has started.
  package var starts: UInt64 = 0

  /// Creates a server that is not in service yet.
  package init(id: ServerID, zone: String, address: String, store: String) {
    self.id = id
    self.zone = zone
    self.address = address
    self.store = store
    self.state = .joining
  }

  /// Whether it may be the primary of a shard.
  package var isServing: Bool { self.state == .inService || self.state == .leaving }
}

extension FleetServer: JSONWritable {
  package init(json: JSONNode) throws(JSONError) {
    self.id = try ServerID(json: json["id"])
    self.zone = try json["zone"].string()
    self.address = try json["address"].string()
    self.store = try json["store"].string()
    guard let state = State(rawValue: try json["state"].string()) else {
      throw try json["state"].mismatch(expected: "the state of a server")
    }
    self.state = state
    self.starts = try json["starts"].uint64()
  }

  package func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("id", self.id)
      writer.member("zone", self.zone)
      writer.member("address", self.address)
      writer.member("store", self.store)
      writer.member("state", self.state.rawValue)
      writer.member("starts", self.starts)
    }
  }
}
