package import RaftCommandLine
import RaftConcurrency
import RaftPlatform
package import RaftSockets

/// The addresses and the data directory of a server process.
package struct ServerLocation: Sendable {
  /// The address for clients.
  package let api: SocketAddress
  /// The address for peers.
  package let raft: SocketAddress
  /// The data directory.
  package var data: String

  /// Creates a location with given addresses.
  package init(api: SocketAddress, raft: SocketAddress, data: String) {
    (self.api, self.raft, self.data) = (api, raft, data)
  }

  /// Reads the options `--api-addr`, `--raft-addr` and `--data`.
  init(_ arguments: Arguments) throws(UsageError) {
    self.init(
      api: try arguments.address(arguments.required("api-addr"), of: "--api-addr"),
      raft: try arguments.address(arguments.required("raft-addr"), of: "--raft-addr"),
      data: try arguments.required("data"))
  }

  /// Creates a location on free loopback ports.
  package init(data: String) throws(Failure) {
    self.init(api: try .freePort(), raft: try .freePort(), data: data)
  }

  /// The command that runs raft-kv or sensor-fleet here, at most as long as this process runs.
  package func serve(_ program: String, id: some Sendable) -> [String] {
    [
      program, "serve", "--id", "\(id)", "--api-addr", "\(self.api)", "--raft-addr", "\(self.raft)",
      "--data", self.data, "--parent", "\(getpid())",
    ]
  }
}

extension SocketAddress {
  /// Below the ephemeral ports, which the system could give away while a server is down.
  private static let serverPorts: Range<UInt16> = 10_000..<30_000
  private static let chosenPorts = Guarded<Set<UInt16>>([])

  /// A loopback address on which nothing listens, and which no recent call has returned.
  package static func freePort() throws(Failure) -> SocketAddress {
    for _ in 0..<200 {
      let port = UInt16.random(in: self.serverPorts)
      let isNew = self.chosenPorts.withLock { chosen in
        if chosen.count > self.serverPorts.count / 2 { chosen = [] }
        return chosen.insert(port).inserted
      }
      if isNew, LocalSocket.canBind(port) { return .loopback(port: port) }
    }
    throw Failure(.failed, "no loopback port is free")
  }
}
