import Raft
import RaftHTTP
import RaftJSON
import SensorFleetModel

/// The data of the web page and of `sensor-fleet status`: this server's configuration, the status of
/// each server, and what is at risk or moving.
extension FleetAPI {
  private static let askTimeout: Duration = .milliseconds(700)

  /// Asks all servers at the same time; a server that does not respond in time has no status.
  func fleetStatus() async -> HTTPResponse {
    let configuration = self.fleet.host.configuration
    let sayings = await withTaskGroup(of: (ServerID, JSONFragment?).self) { group in
      for server in configuration.servers {
        group.addTask { (server.id, await self.briefStatus(of: server.id)) }
      }
      return await group.reduce(into: [ServerID: JSONFragment]()) { $0[$1.0] = $1.1 }
    }
    let voters = self.fleet.node.voterIDs.map { ServerID($0.rawValue) }
    let roots = sayings.compactMapValues { try? JSONDocument(Array($0.bytes)).root }
      .sorted { $0.key < $1.key }
    let full = roots.filter { (try? $0.value["is_disk_full"].bool()) == true }.map(\.key)
    // The leader also knows of clocks that differ while no majority agrees.
    let clocks = roots.compactMap { server, root -> String? in
      let own = (try? root["clock_skew_ms"].int64()) ?? 0
      let seen = roots.compactMap { try? $0.value["member_skews_ms"]["\(server)"].int64() }
      return ([own] + seen).first { $0 != 0 }.map { FleetTime.warning(of: server, skew: $0) }
    }
    let silent = configuration.servers.map(\.id).filter { sayings[$0] == nil }
    let condition = FleetCondition(of: configuration, voters: voters, silent: silent, full: full)
    return Self.response { writer in
      writer.object { writer in
        writer.member("risks", condition.risks + clocks)
        writer.member("moves", condition.moves)
        writer.member("voters", voters)
        writer.member("servers") { writer in
          writer.array(configuration.servers) { writer, server in
            writer.object { writer in
              writer.member("id", server.id)
              writer.member("status") { writer in
                if let saying = sayings[server.id] ?? nil {
                  writer.raw(saying)
                } else {
                  writer.null()
                }
              }
            }
          }
        }
        writer.member("configuration", configuration)
      }
    }
  }

  private func briefStatus(of server: ServerID) async -> JSONFragment? {
    if server == self.fleet.id {
      return try? JSONFragment(Self.response { self.status(&$0, .brief) }.body)
    }
    guard let address = self.fleet.address(of: server),
      let response = try? await self.fleet.http.send(
        HTTPRequest(.get, "/status?brief"), to: address, within: Self.askTimeout),
      response.status == .ok
    else { return nil }
    return try? JSONFragment(response.body)
  }
}
