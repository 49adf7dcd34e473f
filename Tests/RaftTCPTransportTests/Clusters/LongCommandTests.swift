import Raft
import RaftTCPTransport
import TestNetwork
import TestPace
import Testing

@Suite("Commands at the limit of the transport", .realTime, .timeLimit(.minutes(5)))
struct LongCommandTests {
  @Test("A wrapping transport has the limit of the one that it wraps")
  func wrapped() async throws {
    let base = try TCPTransport(for: Journal.self)
    let limit = try #require(base.commandBytesMax)
    #expect(WrappingTransport(base) { connection, _ in connection }.commandBytesMax == limit)
    #expect(Relocation([]).transport(over: base).commandBytesMax == limit)
    await base.close()
  }

  @Test(
    "The longest command arrives as a frame and as JSON, and a longer one is rejected",
    arguments: [true, false])
  func longest(peerUsesFrames: Bool) async throws {
    let change: @Sendable (NodeID, inout TCPTransport.Configuration) -> Void = {
      $1.messageBytesMax = 64 << 10
      $1.usesFrames = $0 == 1 || peerUsesFrames
    }
    try await withServers(2, over: change) { servers in
      let leader = try await found(servers)
      let limit = try #require(servers[0].transport.commandBytesMax)
      #expect(limit > 47 << 10)
      let error = await #expect(throws: WriteError.self) {
        try await leader.write(String(repeating: "x", count: limit + 1))
      }
      #expect("\(error as Any)".contains("\(limit)"))
      #expect(try await leader.write(String(repeating: "x", count: limit)) == 1)
    }
  }
}
