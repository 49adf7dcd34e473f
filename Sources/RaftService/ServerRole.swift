import Raft
import RaftConcurrency
import RaftTCPTransport

/// Who runs the replica of a ``RaftServer``.
enum ServerRole: Sendable {
  /// The server runs its replica itself, and serves the port. A host has one such server.
  case standalone(Lifecycle)
  /// A host runs the replica as one of its groups.
  case group
}

/// What the server of a host shares with the replicas of its groups.
final class SharedResources: Sendable {
  let options: ServerOptions
  let transport: TCPTransport
  let port: RaftPort

  init(_ options: ServerOptions, _ transport: TCPTransport, _ port: RaftPort) {
    (self.options, self.transport, self.port) = (options, transport, port)
  }
}
