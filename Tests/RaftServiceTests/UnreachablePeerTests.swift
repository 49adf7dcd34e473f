import RaftHTTP
import RaftService
import RaftSockets
import Testing

@testable import RaftCluster
@testable import RaftHTTPTransport

@Suite("The reason why a new server waits for a peer")
struct UnreachablePeerTests {
  private static let peer = SocketAddress.loopback(port: 7002)

  @Test(
    "It names the peer and the cause once",
    arguments: [
      (SocketError.refused(peer), "it refused the connection: no process listens there"),
      (.unreachable(peer, reason: "No route to host"), "No route to host"),
    ])
  func once(error: SocketError, cause: String) {
    let own = DiscoveryMessage(
      member: Member(id: 1, address: "127.0.0.1:7001", incarnation: Incarnation(1)),
      peers: ["127.0.0.1:7001", "\(Self.peer)"])
    let failure = TransportError(HTTPClientError.unreachable(Self.peer, reason: "\(error)"))
    let reason = "127.0.0.1:7002 is unreachable: \(cause); nothing was sent"
    #expect(
      FormationStep(own, [("\(Self.peer)", .failure(failure))], others: [])
        == .wait(.init(.notice, "waiting for peers", reason)))
  }
}
