import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftServing
import SensorFleetModel

/// The subcommand that creates the shards.
struct FoundSubcommand: Equatable, Sendable {
  let shards: Int
  let replicas: Int
  let inMotion: Int
  let options: ClientOptions

  init(_ arguments: Arguments) throws(UsageError) {
    self.shards = try arguments.number("shards", in: 1...4096) ?? 32
    self.replicas = try arguments.number("replicas", in: 1...9) ?? 2
    self.inMotion = try arguments.number("in-motion", in: 1...1000) ?? 4
    self.options = try ClientOptions(arguments)
  }

  /// The body of the request.
  static func request(shards: Int, replicas: Int, inMotion: Int) -> [UInt8] {
    let json: JSON = [
      "shards": .number(JSONNumber(shards)), "replicas": .number(JSONNumber(replicas)),
      "shards_in_motion": .number(JSONNumber(inMotion)),
    ]
    return json.bytes()
  }

  func perform() async throws(Failure) -> Report {
    try await self.options.withClient { client in
      let response = try await client.ask(
        .post, "/found",
        Self.request(shards: self.shards, replicas: self.replicas, inMotion: self.inMotion))
      try response.checkForRejection()
      return Report(output: "\(counted(self.shards, "shard")) made\n")
    }
  }
}

/// The subcommands that remove a server, and give up the shards that are lost with it.
struct LeaveSubcommand: Equatable, Sendable {
  let server: UInt64
  let options: ClientOptions

  init(_ arguments: Arguments) throws(UsageError) {
    guard let server = UInt64(arguments.operands[0]) else {
      throw arguments.error("ID must be a number, not '\(arguments.operands[0])'")
    }
    self.server = server
    self.options = try ClientOptions(arguments)
  }

  func perform() async throws(Failure) -> Report {
    try await self.options.withClient { client in
      try await client.ask(.post, "/leave?server=\(self.server)").checkForRejection()
      return Report(output: "server \(self.server) leaves; others take over its shards\n")
    }
  }

  func abandon(isConfirmed: Bool) async throws(Failure) -> Report {
    try await self.options.withClient { client in
      let response = try await client.ask(.get, "/configuration")
      let lost = try FleetConfiguration(json: JSONDocument(response.body).root)
        .shards(lostWith: ServerID(self.server))
      guard !lost.isEmpty else {
        throw Failure(.failed, "no shard is lost with server \(self.server)")
      }
      let shards = FleetCondition.shards(lost)
      guard isConfirmed else {
        throw Failure(
          .failed,
          "all readings of \(shards) will be removed for good, also from outdated copies and if "
            + "server \(self.server) returns; nothing is changed yet: add --yes if that is meant")
      }
      try await client.ask(.post, "/abandon?server=\(self.server)").checkForRejection()
      return Report(output: "\(shards) given up; server \(self.server) can leave now\n")
    }
  }
}

extension HTTPResponse {
  /// Throws the error if the log rejected the command.
  func checkForRejection() throws(ClientError) {
    guard let root = try? JSONDocument(self.body).root,
      let rejection = try? root.optional("refusal"),
      let message = try? rejection["message"].string()
    else { return }
    throw .rejected(message)
  }
}
