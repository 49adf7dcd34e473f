import RaftHTTP
import RaftService

/// Where the servers are.
struct Cluster: Sendable {
  /// Where each server serves HTTP requests; the other servers reach it at the next port.
  let servers: [SocketAddress]

  struct NoServers: Error, CustomStringConvertible {
    let description = "JOB_SERVERS needs addresses with ports from 1 to 65534"
  }

  /// Reads addresses with commas between them.
  init(parsing text: String) throws {
    self.servers = try text.split(separator: ",").map { try SocketAddress(parsing: String($0)) }
    guard !self.servers.isEmpty, self.servers.allSatisfy({ 1..<UInt16.max ~= $0.port }) else {
      throw NoServers()
    }
  }

  /// The servers as the members of a Raft cluster, with node IDs from 1 on.
  var members: [Member] {
    self.servers.enumerated().map { place, server in
      Member(id: NodeID(UInt64(place + 1)), address: "\(server.withPort(server.port + 1))")
    }
  }
}
