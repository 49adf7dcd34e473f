import Raft
import RaftSockets
import TestNetwork
import TestPace

@testable import RaftTCPTransport

/// A transport, and a peer that does what a test tells it.
struct ScriptedPeer {
  typealias Script = @Sendable (AsyncConnection) async throws -> Void

  static let consent = Array(
    "HTTP/1.1 101 Switching Protocols\r\nRaft-Frame-Bytes-Max: 100000\r\n\r\n".utf8)

  let transport: TCPTransport
  let connection: FramePeerConnection
  let lines: Lines

  /// Runs the body; each connection to the peer runs the script, and is closed after it.
  static func with(
    _ script: @escaping Script, _ body: (ScriptedPeer) async throws -> Void
  ) async throws {
    try await withLoop { loop in
      let listener = try await Listener.bind(to: .loopback(port: 0), on: loop) { accepted in
        let connection = AsyncConnection(accepted)
        // On the loop's thread: tests that calculate may have the pool's for longer than a transport waits.
        Task(executorPreference: loop) {
          try? await script(connection)
          await connection.close()
        }
      }
      let lines = Lines()
      var configuration = TCPTransport.Configuration()
      configuration.log = { lines.add($0) }
      let transport = try TCPTransport(for: Journal.self, configuration)
      let member = Member(id: 2, address: String(describing: listener.address))
      guard let connection = transport.connection(to: member) as? FramePeerConnection else {
        preconditionFailure("the member's address is none")
      }
      try await withCleanup {
        try await body(ScriptedPeer(transport: transport, connection: connection, lines: lines))
      } cleanup: {
        await transport.close()
      }
    }
  }

  /// Asks for a vote.
  func vote(within limit: Duration = .generous) async throws(TransportError) {
    _ = try await self.connection.vote(
      VoteRequest(vote: .initial, lastLogID: nil), contact: Sample.contact, within: limit)
  }
}
