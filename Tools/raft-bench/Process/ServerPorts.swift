import RaftCommandLine
import RaftServing
import RaftSockets

/// The loopback ports of three servers: free ones, or the six from the option `--first-port`.
struct ServerPorts: Sendable {
  private let first: UInt16?

  init(_ arguments: Arguments) throws {
    self.first = try arguments.number("first-port", in: 1...UInt16.max - 5)
  }

  /// The addresses of the server with this index, from 0.
  func location(of index: Int, data: String) throws(Failure) -> ServerLocation {
    guard let first else { return try ServerLocation(data: data) }
    let port = first + 2 * UInt16(index)
    return ServerLocation(api: .loopback(port: port), raft: .loopback(port: port + 1), data: data)
  }
}
