import Raft
import RaftCodec
import RaftConcurrency
import RaftSockets
import TestNetwork
import TestPace
import Testing

@testable import RaftTCPTransport

@Suite("What becomes of messages to a peer", .realTime, .serialized, .timeLimit(.minutes(5)))
struct PeerTests {
  /// An invalid response to the request for frames, and the reason that is logged.
  struct Nonsense: CustomTestStringConvertible, Sendable {
    let testDescription: String
    let response: String
    let reason: String

    static let all = [
      Nonsense(
        testDescription: "no HTTP", response: "220 mail.example ESMTP\r\n\r\n",
        reason: "its response to the request for frames is not HTTP"),
      Nonsense(
        testDescription: "a head without end", response: String(repeating: "x", count: 20 << 10),
        reason: "its response to the request for frames is not HTTP"),
      Nonsense(
        testDescription: "a failure", response: "HTTP/1.1 502 Bad Gateway\r\n\r\n",
        reason: "it responded to the request for frames with HTTP 502"),
      Nonsense(
        testDescription: "no limit", response: "HTTP/1.1 101 Switching Protocols\r\n\r\n",
        reason: "its response does not state the longest frame"),
      Nonsense(
        testDescription: "nothing", response: "", reason: "no response to the request for frames"),
    ]
  }

  @Test("A peer that responds with nonsense is unreachable", arguments: Nonsense.all)
  func nonsense(_ peer: Nonsense) async throws {
    try await ScriptedPeer.with { connection in
      _ = try await connection.read()
      try await connection.write(Array(peer.response.utf8))
      if !peer.response.isEmpty { while try await connection.read() != nil {} }
    } _: { staged in
      await #expect {
        try await staged.vote()
      } throws: { error in
        guard case TransportError.unreachable(let reason) = error else { return false }
        return reason.contains(peer.reason)
      }
      await staged.lines.next(with: peer.reason)
      #expect(staged.transport.troubleCount >= 1)
    }
  }

  @Test("A peer that never says whether it speaks frames is given up")
  func never() async throws {
    try await ScriptedPeer.with { connection in
      while try await connection.read() != nil {}
    } _: { staged in
      await #expect(throws: TransportError.unreachable("it does not respond")) {
        try await staged.vote()
      }
      await staged.lines.next(with: "it does not respond")
    }
  }

  /// Reads frames, and responds to those for which `response` returns a message.
  private static func serve(
    _ connection: AsyncConnection, _ response: (Frame) async throws -> WireMessage?
  ) async throws {
    var reader = FrameReader(bodyBytesMax: 1 << 20)
    while let bytes = try await connection.read() {
      for frame in try reader.frames(in: bytes) {
        guard let message = try await response(frame) else { continue }
        var writer = ByteWriter()
        Frame(contact: frame.contact, exchange: frame.exchange, message: message)
          .encode(into: &writer)
        try await connection.write(writer.takeBytes())
      }
    }
  }

  /// Runs the body with a peer that accepts frames, and responds to them.
  private static func withPeer(
    _ response: @escaping @Sendable (Frame, AsyncConnection) async throws -> WireMessage?,
    _ body: (ScriptedPeer) async throws -> Void
  ) async throws {
    try await ScriptedPeer.with { connection in
      _ = try await connection.read()
      try await connection.write(ScriptedPeer.consent)
      try await Self.serve(connection) { try await response($0, connection) }
    } _: {
      try await body($0)
    }
  }

  private static let granted = VoteResponse(
    vote: .initial, isGranted: true, lastLogID: nil, incarnation: nil)

  @Test("A peer that says byte by byte that it speaks frames is understood")
  func slow() async throws {
    try await ScriptedPeer.with { connection in
      _ = try await connection.read()
      for byte in ScriptedPeer.consent { try await connection.write([byte]) }
      try await Self.serve(connection) { _ in .voteReply(Self.granted) }
    } _: { staged in
      try await staged.vote()
      #expect(staged.transport.troubleCount == 0)
    }
  }

  @Test("A response of another kind, or an invalid one, is distinguished from a lost one")
  func wrongResponses() async throws {
    try await Self.withPeer { frame, connection in
      switch frame.exchange {
      case 1: return .snapshotProgress(0)
      case 2: return .refusal(.overloaded)
      default:
        try await connection.write([UInt8](repeating: 7, count: 100))
        return nil
      }
    } _: { staged in
      await #expect(
        throws: TransportError.malformed("an unexpected response of the kind snapshotProgress")
      ) { try await staged.vote() }
      await #expect(throws: TransportError.remote("it is busy")) { try await staged.vote() }
      await #expect {
        try await staged.vote()
      } throws: { error in
        if case TransportError.connectionLost = error { true } else { false }
      }
      await staged.lines.next(with: "it sent an invalid response")
    }
  }

  @Test("A server from before reads of followers rejects the request, and stays connected")
  func readsOfFollowers() async throws {
    try await Self.withPeer { frame, _ in
      // Servers respond like this to kinds that the format defines but they do not handle.
      guard case .readIndex = frame.message else { return .voteReply(Self.granted) }
      return .refusal(.unsupported("messages of the kind \(frame.message.kind)"))
    } _: { staged in
      for _ in 0..<3 {
        await #expect(throws: TransportError.unsupported("messages of the kind readIndex")) {
          try await staged.connection.readBarrier(
            ReadBarrierRequest(), contact: Sample.contact, within: .generous)
        }
        try await staged.vote()
      }
      #expect(staged.transport.troubleCount == 0)
    }
  }

  @Test("Each response to a read barrier request is decoded correctly")
  func readResponses() async throws {
    let barrier = LogID(leader: Sample.vote.leader, index: 3)
    let responses: [ReadIndexReply] = [
      .granted(barrier), .notLeader(Sample.vote), .unconfirmed, .granted(nil),
    ]
    let asked = Guarded<[ReadIndexRequest]>([])
    try await Self.withPeer { frame, _ in
      guard case .readIndex(let request) = frame.message else { return nil }
      asked.withLock { $0.append(request) }
      return .readIndexReply(responses[Int(frame.exchange) - 1])
    } _: { staged in
      func ask(_ acceptsLease: Bool) async throws -> ReadBarrierResponse {
        try await staged.connection.readBarrier(
          ReadBarrierRequest(acceptsLease: acceptsLease), contact: Sample.contact,
          within: .generous)
      }
      let received = [try await ask(false), try await ask(true), try await ask(false)]
      #expect(received == [.granted(barrier), .notLeader(Sample.vote), .unconfirmed])
      // A leader always has an entry.
      await #expect(throws: TransportError.malformed("a leader without a log")) {
        try await ask(false)
      }
      #expect(asked.withLock { $0.map(\.policy) } == [.readIndex, .lease, .readIndex, .readIndex])
    }
  }

  @Test("Appends arrive in order, though several threads hand them over")
  func order() async throws {
    let count = 200
    let arrived = Guarded<[UInt64]>([])
    try await Self.withPeer { frame, _ in
      guard case .append(let message) = frame.message else { return nil }
      arrived.withLock { $0.append(message.header.session) }
      return .appendReply(
        AppendReplyMessage(
          session: 0, response: AppendResponse(outcome: .matched(through: nil), incarnation: nil))
      )
    } _: { staged in
      guard let loop = staged.transport.executor as? EventLoop else { return }
      let (responses, responded) = AsyncStream.makeStream(of: Bool.self)
      @Sendable func send(_ number: Int) {
        var request = Sample.append([Sample.slice(from: 1, ["x"])])
        request.header.session = UInt64(number)
        staged.connection.stream(
          request, reply: AppendReply { responded.yield((try? $0.get()) != nil) })
      }
      for number in stride(from: 0, to: count, by: 2) {
        // As the core's turns do: one on this thread, and the next one at once on the loop's.
        let isSent = Guarded(false)
        await withCheckedContinuation { goOn in
          loop.post {
            while !isSent.withLock({ $0 }) {}
            send(number + 1)
            goOn.resume()
          }
          send(number)
          isSent.withLock { $0 = true }
        }
      }
      var successes = 0
      for await hasResponse in responses.prefix(count) where hasResponse { successes += 1 }
      #expect(successes == count)
      #expect(arrived.withLock { $0 } == Array(0..<UInt64(count)))
    }
  }

  @Test("Each message completes exactly once, whatever the peer and the clock do", arguments: 1...4)
  func onceEach(_ seed: UInt64) async throws {
    let random = Guarded(SeededGenerator(seed: seed))
    /// A number below `bound`.
    @Sendable func draw(_ bound: UInt64) -> UInt64 { random.withLock { $0.next() % bound } }
    let count = 400
    let responses = Guarded([Int](repeating: 0, count: count))
    try await ScriptedPeer.with { connection in
      _ = try await connection.read()
      guard draw(4) > 0 else { return }
      try await connection.write(ScriptedPeer.consent)
      try await Self.serve(connection) { _ in
        switch draw(30) {
        case 0: throw SocketError.closed
        case 1...5: return nil
        default: return .voteReply(Self.granted)
        }
      }
    } _: { staged in
      await withTaskGroup(of: Void.self) { group in
        for number in 0..<count {
          group.addTask {
            if number.isMultiple(of: 2) {
              // Many time limits end just when a response comes.
              _ = try? await staged.vote(within: .microseconds(Int64(draw(4000))))
              responses.withLock { $0[number] += 1 }
            } else {
              let entries = number.isMultiple(of: 3) ? [Sample.slice(from: 1, ["x"])] : []
              staged.connection.stream(
                Sample.append(entries),
                reply: AppendReply { _ in responses.withLock { $0[number] += 1 } })
            }
          }
        }
      }
      if draw(2) == 0 { staged.connection.close() }
      // Whatever is still asked ends with the transport.
      await staged.transport.close()
      #expect(responses.withLock { $0 } == [Int](repeating: 1, count: count))
      await #expect(throws: TransportError.self) { try await staged.vote() }
    }
  }
}
