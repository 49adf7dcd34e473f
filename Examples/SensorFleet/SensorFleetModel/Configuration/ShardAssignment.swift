package import RaftJSON

/// The replicas of a shard; every change gets a new epoch.
package struct ShardAssignment: Hashable, Sendable {
  /// A replica that is being filled; acknowledgements do not wait for it.
  package struct Filling: Hashable, Sendable {
    /// The server.
    package let server: ServerID
    /// The epoch in which the filling began; earlier confirmations do not count.
    package let since: Epoch

    package init(server: ServerID, since: Epoch) {
      self.server = server
      self.since = since
    }
  }

  /// The shard.
  package let shard: ShardID
  /// Increases with every change of the fields below.
  package var epoch = Epoch.zero
  /// The epoch in which the primary's present tenure began.
  package var tenure = Epoch.zero
  /// The server that accepts readings; `nil` while the last replica in sync is not available.
  package var primary: ServerID?
  /// The servers with all acknowledged readings, sorted; the primary is one of them.
  package var inSync: [ServerID] = []
  /// The servers that are being filled, sorted.
  package var filling: [Filling] = []

  /// Creates a shard without replicas.
  package init(_ shard: ShardID) {
    self.shard = shard
  }

  /// All servers that have a replica or get one.
  package var members: [ServerID] { self.inSync + self.filling.map(\.server) }

  /// Whether a server may delete its records of the shard.
  ///
  /// The shard must have all its replicas, without this server, and the server must not know a
  /// later epoch: otherwise a primary may already be filling it again, and rely on what it
  /// confirms.
  package func mayForget(_ server: ServerID, known: Epoch, replicas: Int) -> Bool {
    !self.members.contains(server) && self.primary != nil && self.filling.isEmpty
      && self.inSync.count >= replicas && self.epoch >= known
  }

  /// Whether this server is being filled.
  package func isFilling(_ server: ServerID) -> Bool {
    self.filling.contains { $0.server == server }
  }
}

extension ShardAssignment: CustomStringConvertible {
  /// `shard 3 epoch 7: 2* 5 (+4)`: a star marks the primary, a plus a server that is being filled.
  package var description: String {
    let members = self.inSync.map { "\($0)\($0 == self.primary ? "*" : "")" }
    let filling = self.filling.map { "(+\($0.server))" }
    let holders = (members + filling).joined(separator: " ")
    return "shard \(self.shard) epoch \(self.epoch): \(holders.isEmpty ? "nobody" : holders)"
  }
}

extension ShardAssignment.Filling: JSONWritable {
  package init(json: JSONNode) throws(JSONError) {
    self.server = try ServerID(json: json["server"])
    self.since = try Epoch(json: json["since"])
  }

  package func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("server", self.server)
      writer.member("since", self.since)
    }
  }
}

extension ShardAssignment: JSONWritable {
  package init(json: JSONNode) throws(JSONError) {
    self.shard = try ShardID(json: json["shard"])
    self.epoch = try Epoch(json: json["epoch"])
    self.tenure = try Epoch(json: json["tenure"])
    if let primary = try json.optional("primary") { self.primary = try ServerID(json: primary) }
    self.inSync = try json["in_sync"].elements().map(ServerID.init(json:))
    self.filling = try json["filling"].elements().map(Filling.init(json:))
  }

  package func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("shard", self.shard)
      writer.member("epoch", self.epoch)
      writer.member("tenure", self.tenure)
      writer.member("primary", self.primary)
      writer.member("in_sync", self.inSync)
      writer.member("filling", self.filling)
    }
  }
}
