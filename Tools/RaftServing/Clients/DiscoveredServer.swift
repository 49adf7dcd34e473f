package import Raft
import RaftCommandLine
import RaftHTTPTransport
package import RaftJSON

/// The status of one server of a cluster, or the reason why there is none.
package struct DiscoveredServer<Address: Hashable & Sendable, Status: Sendable>: Sendable {
  /// The address at which the server was asked.
  package let address: Address
  /// The ID that the server reports, or else that of the member with its address.
  package private(set) var id: NodeID?
  /// The server's response.
  package private(set) var status: Status?
  /// Why there is no response.
  package private(set) var error: String?

  /// Asks these servers at the same time, and then the other members that they know.
  package static func discover(
    from addresses: [Address], id: @escaping @Sendable (Status) -> NodeID,
    members: ([Status]) -> [(id: NodeID, address: Address)],
    fetch: @escaping @Sendable (Address) async throws -> Status
  ) async -> [Self] {
    let ask: @Sendable (Address) async -> Self = { address in
      do {
        let status = try await fetch(address)
        return Self(address: address, id: id(status), status: status)
      } catch {
        return Self(address: address, error: "\(error)")
      }
    }
    var servers = await addresses.concurrentMap(ask)
    let members = members(servers.compactMap(\.status))
    // A server may have responded at another address than the one that it advertises.
    let others = members.filter { member in
      !servers.contains { $0.id == member.id || $0.address == member.address }
    }
    servers += await Set(others.map(\.address)).concurrentMap(ask)
    for index in servers.indices where servers[index].id == nil {
      servers[index].id = members.first { $0.address == servers[index].address }?.id
    }
    return servers
  }

  /// The leader and the servers as a line of JSON; the body writes the members of each server.
  package static func json(
    _ servers: [Self], leader: NodeID?, _ body: (inout JSONWriter, Self) -> Void
  ) -> String {
    JSONWriter.line { writer in
      writer.member("leader", leader)
      writer.member("nodes") { writer in
        writer.array(servers) { writer, server in writer.object { body(&$0, server) } }
      }
    }
  }
}
