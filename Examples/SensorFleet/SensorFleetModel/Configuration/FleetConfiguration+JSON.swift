package import RaftJSON

extension FleetConfiguration: JSONWritable {
  /// Reads what ``write(to:)`` wrote.
  package init(json: JSONNode) throws(JSONError) {
    self.init()
    self.name = try json["name"].string()
    self.parameters = try PlacementParameters(json: json["parameters"])
    self.servers = try json["servers"].elements().map(FleetServer.init(json:))
    for shard in try json["shards"].elements() {
      self.shards.append(try ShardAssignment(json: shard))
      guard self.shards.last?.shard.rawValue == self.shards.count - 1 else {
        throw shard.mismatch(expected: "the shards in order, none left out")
      }
    }
    self.history = try json["history"].elements().map(EpochChange.init(json:))
    self.changeCount = try json["change_count"].uint64()
    self.fingerprint = try json["fingerprint"].uint64()
    self.retentionDays = try json.optional("keep_days")?.int()
    self.database = try json.optional("database")?.string()
    self.abandoned = try json.optional("abandoned")?.elements().map(EpochChange.init(json:)) ?? []
  }

  /// Writes the configuration in a fixed order: equal configurations have equal texts.
  package func write(to writer: inout JSONWriter) {
    writer.object { writer in
      writer.member("name", self.name)
      writer.member("parameters", self.parameters)
      writer.member("servers", self.servers)
      writer.member("shards", self.shards)
      writer.member("history", self.history)
      writer.member("change_count", self.changeCount)
      writer.member("fingerprint", self.fingerprint)
      if let days = self.retentionDays { writer.member("keep_days", days) }
      if let database = self.database { writer.member("database", database) }
      if !self.abandoned.isEmpty { writer.member("abandoned", self.abandoned) }
    }
  }

  /// The JSON as bytes, for a snapshot.
  package var bytes: [UInt8] {
    var writer = JSONWriter()
    self.write(to: &writer)
    return writer.finish()
  }
}
