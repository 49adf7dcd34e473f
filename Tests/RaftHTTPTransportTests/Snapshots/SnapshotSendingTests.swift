import RaftConcurrency
import RaftHTTP
import RaftSockets
import TestNetwork
import TestPace
import Testing

@testable import Raft
@testable import RaftHTTPTransport

@Suite("Sending snapshots in pieces", .realTime, .serialized)
struct SnapshotSendingTests {
  private static let content = (0..<10_000).map { UInt8(truncatingIfNeeded: $0 &* 7) }
  private static let limit = Duration.generous

  /// What becomes of a message.
  private enum Fate {
    case requestLost, responseLost
  }

  /// A port that takes pieces, and a connection to it.
  private static func withReceiver(
    bytesPerSecondMax: Int? = nil, pieceTime: Duration = .seconds(60),
    fates: [Int: Fate] = [:],
    _ body: (HTTPPeerConnection, Guarded<[[UInt8]]>) async throws -> Void
  ) async throws {
    let receiver = IncomingSnapshotsTests.Receiver()
    let incoming = IncomingSnapshotsTests.incoming(receiver)
    let count = Guarded(0)
    try await withLoop { loop in
      let server = try await HTTPServer.bind(
        to: .loopback(port: 0), on: loop, .raftPort(bodyBytesMax: 4000)
      ) { request in
        let fate = fates[count.withLock { exchange(&$0, with: $0 + 1) } + 1]
        if fate == .requestLost { _ = await Promise<Void>().value() }
        let response = await Self.respond(to: request, incoming)
        if fate == .responseLost { _ = await Promise<Void>().value() }
        return response
      }
      let client = HTTPClient(on: loop)
      let connection = HTTPPeerConnection(
        to: Member(id: 2, address: server.address.description), over: client, payloads: .base64,
        bodyBytesMax: 4000, sending: .pieces(bytesMax: 1000),
        pace: SnapshotRateLimiter(bytesPerSecondMax: bytesPerSecondMax),
        timeout: PieceTimeouts(
          resumption: .seconds(120), piece: pieceTime, pause: .milliseconds(1)))
      try await withCleanup {
        try await body(connection, receiver.contents)
      } cleanup: {
        await client.close()
        await server.shutdown(within: .zero)
      }
    }
  }

  private static func respond(
    to request: HTTPRequest, _ incoming: IncomingSnapshots
  ) async -> HTTPResponse {
    do {
      let piece = try PieceBody(body: request.body)
      let response = try await incoming.take(piece, Contact(request.headers))
      return HTTPResponse(.ok, body: Array(#"{"Ok":\#(Sample.text(response.jsonBytes()))}"#.utf8))
    } catch {
      return .text("\(error)", .internalServerError)
    }
  }

  /// The content in pieces as a store would give them, of other sizes than those of the messages.
  private static func request(
    _ content: [UInt8] = Self.content, announced: Int? = nil
  ) -> SnapshotRequest {
    SnapshotRequest(
      contact: Sample.contact, vote: Sample.vote,
      snapshot: SnapshotMeta(
        lastLogID: Sample.logID(4), membership: .none,
        byteCount: UInt64(announced ?? content.count)),
      content: PieceReader(content, size: 2300))
  }

  @Test("All bytes arrive once, in order, in messages that are smaller than the snapshot")
  func whole() async throws {
    try await Self.withReceiver { connection, contents in
      let response = try await connection.installSnapshot(Self.request(), within: Self.limit)
      #expect(response == SnapshotResponse(vote: Sample.vote, incarnation: nil))
      #expect(contents.withLock { $0 } == [Self.content])
    }
  }

  @Test("After a lost message or response, only that piece is sent again")
  func lossy() async throws {
    let fates: [Int: Fate] = [
      2: .requestLost, 4: .responseLost, 5: .requestLost, 12: .responseLost,
    ]
    try await Self.withReceiver(pieceTime: .milliseconds(500), fates: fates) {
      connection, contents in
      _ = try await connection.installSnapshot(Self.request(), within: Self.limit)
      #expect(contents.withLock { $0 } == [Self.content])
    }
  }

  @Test("An attempt goes on where the one before it broke off")
  func resumed() async throws {
    try await withGrowingLimit(from: .milliseconds(500)) { pieceTime in
      var error: TransportError?
      try await Self.withReceiver(pieceTime: pieceTime, fates: [6: .requestLost]) {
        connection, contents in
        error = await #expect(throws: TransportError.self) {
          // The whole attempt ends before the sixth piece is sent again.
          try await connection.installSnapshot(Self.request(), within: pieceTime * 0.9)
        }
        _ = try await connection.installSnapshot(Self.request(), within: Self.limit)
        // Had the second attempt begun anew, there would be two contents, and one of them short.
        #expect(contents.withLock { $0 } == [Self.content])
      }
      return error == .timedOut
    }
  }

  @Test("The pace holds for all snapshots together")
  func paced() async throws {
    try await Self.withReceiver(bytesPerSecondMax: 20_000) { connection, contents in
      let clock = ContinuousClock()
      let start = clock.now
      _ = try await connection.installSnapshot(Self.request(), within: Self.limit)
      // The last of ten pieces leaves when the nine before it had their time.
      #expect(clock.now - start >= .milliseconds(450))
      #expect(contents.withLock { $0 } == [Self.content])
      await #expect(throws: TransportError.timedOut) {
        try await connection.installSnapshot(Self.request(), within: .milliseconds(20))
      }
    }
  }

  @Test("A snapshot that is not what it says on this side is not sent to its end")
  func short() async throws {
    try await Self.withReceiver { connection, contents in
      for announced in [Self.content.count + 1, Self.content.count - 1] {
        await #expect(
          throws: TransportError.remote(
            "the snapshot does not have the stated \(announced) bytes")
        ) {
          try await connection.installSnapshot(
            Self.request(announced: announced), within: Self.limit)
        }
      }
      #expect(contents.withLock { $0 } == [])
    }
  }
}
