import Raft
import RaftConcurrency
import RaftHTTP
import RaftHTTPTransport
import RaftJSON
import SensorFleetModel

/// What other servers understand, while a fleet is being upgraded.
extension FleetNode {
  /// The version of the messages between servers; the first released version does not name it.
  static let messageVersion = 2

  /// Whether a server is of the first released version; `nil` if it does not respond.
  ///
  /// It is asked once for each start of its process.
  func isFormer(_ server: ServerID) async -> Bool? {
    guard server != self.id else { return false }
    let starts = self.host.configuration.server(server)?.starts ?? 0
    if let known = self.versions.withLock({ $0[server] }), known.starts == starts {
      return known.isFormer
    }
    guard let address = self.address(of: server),
      let version = await self.status(of: server, at: address, within: .seconds(1))?.version
    else { return nil }
    let isFormer = version < Self.messageVersion
    self.versions.withLock { $0[server] = (starts, isFormer) }
    return isFormer
  }

  /// A server's brief status, the versions of its messages and its machine, and its clock.
  typealias Status = (root: JSONNode, version: Int, machineVersion: Int, date: String?)

  /// Gets a member's status, and reports its version to the node; `nil` without a response.
  @discardableResult
  func status(of member: Member) async -> Status? {
    let server = ServerID(member.id.rawValue)
    guard !self.cuts.contains(server),
      let address = try? SocketAddress(parsing: member.metadata[NodeInfo.apiKey] ?? "")
    else { return nil }
    return await self.status(of: server, at: address, within: .milliseconds(500))
  }

  private func status(of server: ServerID, at address: SocketAddress, within limit: Duration) async
    -> Status?
  {
    guard
      let response = try? await self.http.send(
        HTTPRequest(.get, "/status?brief"), to: address, within: limit),
      response.status == .ok, let root = try? JSONDocument(response.body).root,
      (try? ServerID(json: root["server"])) == server
    else { return nil }
    let version = (try? root.optional("message_version")?.int()) ?? 1
    // Releases that announce no version of the machine have that of their messages.
    let machine = (try? root["machine_version"].int()) ?? version
    self.node.assumeMachineVersion(machine, of: NodeID(server.rawValue))
    let date = (try? root["clock_ms"].number().text) ?? response.headers["Date"]
    return (root, version, machine, date)
  }
}
