import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftServing
import SensorFleetModel

/// The subcommand that shows the servers and the shards.
struct StatusSubcommand: Equatable, Sendable {
  let showsHistory: Bool
  let options: ClientOptions

  init(_ arguments: Arguments) throws(UsageError) {
    self.showsHistory = arguments.has("history")
    self.options = try ClientOptions(arguments)
  }

  func perform() async throws(Failure) -> Report {
    try await self.options.withClient { client in
      let root = try JSONDocument(try await client.ask(.get, "/fleet").body).root
      let fleet = try FleetConfiguration(json: root["configuration"])
      let voters = try Self.voters(in: root)
      var output = try Self.condition(in: root, of: fleet)
      if let days = fleet.retentionDays {
        output += "readings are kept \(KeepSubcommand.time(days))\n"
      }
      if let database = fleet.database {
        output += "InfluxDB's clients write to the database '\(database.printable)'\n"
      }
      for loss in fleet.abandoned {
        output += "shard \(loss.assignment.shard) was \(loss.cause), at log \(loss.index)\n"
      }
      output += "\n" + Self.servers(of: fleet, voters: voters) + "\n"
      output += fleet.shards.map { "\($0)\n" }.joined()
      if self.showsHistory { output += "\n" + Self.history(of: fleet) }
      let isWhole = fleet.shards.allSatisfy { $0.primary != nil }
      return Report(output: output, code: isWhole ? .done : .failed)
    }
  }

  /// The servers with a vote; `nil` if the response is that of an older version.
  private static func voters(in root: JSONNode) throws(JSONError) -> [ServerID]? {
    try root.optional("voters")?.elements().map(ServerID.init(json:))
  }

  /// What is at risk, and what is moving.
  private static func condition(
    in root: JSONNode, of fleet: FleetConfiguration
  ) throws(JSONError) -> String {
    let own = FleetCondition(of: fleet, voters: nil)
    let risks = try Self.texts(root.optional("risks")) ?? own.risks
    let moves = try Self.texts(root.optional("moves")) ?? own.moves
    return (risks.isEmpty ? "at risk: nothing\n" : risks.map { "AT RISK: \($0)\n" }.joined())
      + (moves.isEmpty ? "moving: nothing\n" : moves.map { "moving: \($0)\n" }.joined())
  }

  private static func texts(_ list: JSONNode?) throws(JSONError) -> [String]? {
    guard let list else { return nil }
    var texts: [String] = []
    for text in try list.elements() { texts.append(try text.string()) }
    return texts
  }

  /// A table of the servers.
  static func servers(of fleet: FleetConfiguration, voters: [ServerID]?) -> String {
    var rows = [["SERVER", "ZONE", "API", "STATE", "VOTE", "PRIMARY OF", "IN SYNC", "FILLING"]]
    for server in fleet.servers {
      rows.append([
        "\(server.id)", server.zone, server.address, server.state.rawValue,
        voters.map { $0.contains(server.id) ? "yes" : "no" } ?? "?",
        "\(fleet.shards.count { $0.primary == server.id })",
        "\(fleet.shards.count { $0.inSync.contains(server.id) })",
        "\(fleet.shards.count { $0.isFilling(server.id) })",
      ])
    }
    return TextTable.aligned(rows, left: 5)
  }

  /// A line for each change of an assignment.
  static func history(of fleet: FleetConfiguration) -> String {
    fleet.history.map { change in
      "log \(change.index): \(change.assignment) (\(change.cause))\n"
    }.joined()
  }
}
