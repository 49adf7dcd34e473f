import RaftCommandLine
import RaftHTTP
import RaftServing
import SensorFleetModel

/// One server of a fleet of processes.
typealias FleetProcess = ServerProcess<ServerID>

extension FleetProcess {
  /// What has changed when a server restarts.
  enum Change: Sendable {
    case nothing
    /// It has other ports.
    case addresses
    /// It has lost its data, and joins the fleet of this server.
    case directory(joining: SocketAddress)
  }

  /// Restarts the stopped server, with its data and its addresses unless they change.
  func restart(_ change: Change = .nothing) async throws(Failure) {
    switch change {
    case .nothing: try await self.start()
    case .addresses: try await self.startOnFreePorts()
    case .directory(let peer):
      self.data += "-new"
      try await self.start(with: ["--join", "\(peer)"])
    }
  }
}
