import Raft
import RaftTCPTransport
import TestPace
import Testing

@Suite("Commands at the limit of the transport", .realTime, .timeLimit(.minutes(5)))
struct LongCommandTests {
  @Test("The longest command is replicated, as a frame and as JSON", arguments: [true, false])
  func longest(peerUsesFrames: Bool) async throws {
    let change: @Sendable (NodeID, inout TCPTransport.Configuration) -> Void = {
      $1.messageBytesMax = 64 << 10
      $1.usesFrames = $0 == 1 || peerUsesFrames
    }
    try await withServers(2, over: change) { servers in
      let leader = try await found(servers)
      let limit = try #require(servers[0].transport.commandBytesMax)
      #expect(limit > 47 << 10)
      #expect(try await leader.write(String(repeating: "x", count: limit)) == 1)
    }
  }
}
