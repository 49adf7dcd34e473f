import RaftHTTP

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

  /// The addresses at which the servers reach each other.
  var peers: [String] { self.servers.map { "\($0.withPort($0.port + 1))" } }
}
