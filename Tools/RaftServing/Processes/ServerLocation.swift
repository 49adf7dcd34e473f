package import RaftCommandLine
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
