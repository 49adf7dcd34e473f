import Raft
import RaftCommandLine
import RaftJSON

/// The subcommand that transfers leadership.
struct TransferSubcommand {
  let client: KVClient
  let format: OutputFormat

  /// Transfers leadership to this server, or to one that the leader chooses.
  func transfer(to target: NodeID?) async throws(ClientError) -> Report {
    let leader = try await self.client.transferLeadership(to: target)
    switch self.format {
    case .text:
      return Report(output: "server \(leader) leads\n")
    case .json:
      let object: JSONObject = ["leader": .number(JSONNumber(leader.rawValue))]
      return Report(output: JSON.object(object).text() + "\n")
    }
  }
}
