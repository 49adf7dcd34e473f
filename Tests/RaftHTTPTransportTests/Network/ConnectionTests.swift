import Raft
import RaftHTTP
import RaftSockets
import RaftStoreTesting
import TestNetwork
import TestPace
import Testing

@testable import RaftHTTPTransport

@Suite("What becomes of a message that is sent", .realTime, .serialized)
struct ConnectionTests {
  private static let limit = Duration.generous

  private static func vote(_ connection: any PeerConnection) async throws(TransportError)
    -> VoteResponse
  {
    try await connection.vote(
      VoteRequest(vote: Sample.vote, lastLogID: nil), contact: Sample.contact, within: Self.limit)
  }

  /// The outcome of a vote request.
  private static func outcome(
    _ connection: any PeerConnection
  ) async -> Result<VoteResponse, TransportError> {
    do throws(TransportError) {
      return .success(try await Self.vote(connection))
    } catch {
      return .failure(error)
    }
  }

  /// The error of a vote request that gets this response.
  private static func error(_ response: HTTPResponse) async throws -> TransportError? {
    var result: TransportError?
    try await CannedServer.with(response) { canned in
      if case .failure(let error) = await Self.outcome(canned.connection) { result = error }
    }
    return result
  }

  @Test("A proxy's error is no rejection of an operator's request")
  func proxyError() async throws {
    try await CannedServer.with(.text("oops", .badGateway)) { canned in
      await #expect(throws: TransportError.connectionLost("HTTP 502 Bad Gateway: oops")) {
        try await ServiceRoute.call(
          ServiceRequest.operatorPrefix + "remove", [], at: canned.server.address.description,
          member: nil, within: Self.limit, over: canned.client)
      }
    }
  }

  @Test("Each message has a path, its contact in headers and its text as body")
  func requests() async throws {
    try await CannedServer.with(HTTPResponse(.badRequest)) { canned in
      let connection = canned.connection
      func expectArrival(
        _ path: String, _ body: [UInt8], sourceLocation: SourceLocation = #_sourceLocation
      ) async throws {
        let request = try #require(await canned.nextArrival(), sourceLocation: sourceLocation)
        #expect(request.method == .post, sourceLocation: sourceLocation)
        #expect(request.target == path, sourceLocation: sourceLocation)
        #expect(request.text == Sample.text(body), sourceLocation: sourceLocation)
        #expect(try Contact(request.headers) == Sample.contact, sourceLocation: sourceLocation)
        #expect(request.headers["Content-Type"] == "application/json")
      }
      let append = Sample.append([Sample.slice(from: 1, ["1", "2"])])
      await #expect(throws: TransportError.self) {
        try await connection.append(append, within: Self.limit)
      }
      try await expectArrival("/append", AppendBody(append, .embedded).bytes())
      let vote = VoteRequest(vote: Sample.vote, lastLogID: nil)
      await #expect(throws: TransportError.self) {
        try await connection.vote(vote, contact: Sample.contact, within: Self.limit)
      }
      try await expectArrival("/vote", vote.jsonBytes())
      await #expect(throws: TransportError.self) {
        try await connection.preVote(vote, contact: Sample.contact, within: Self.limit)
      }
      try await expectArrival("/pre-vote", vote.jsonBytes())
      let transfer = TransferRequest(from: Sample.vote, to: 2, lastLogID: nil)
      await #expect(throws: TransportError.self) {
        try await connection.transferLeadership(
          transfer, contact: Sample.contact, within: Self.limit)
      }
      try await expectArrival("/transfer-leader", transfer.jsonBytes())
      let meta = SnapshotMeta(lastLogID: Sample.logID(1), membership: .none, byteCount: 3)
      await #expect(throws: TransportError.self) {
        try await connection.installSnapshot(
          SnapshotRequest(
            contact: Sample.contact, vote: Sample.vote, snapshot: meta,
            content: PieceReader([1, 2, 3], size: 2)),
          within: Self.limit)
      }
      try await expectArrival(
        "/snapshot",
        SnapshotBody(vote: Sample.vote, snapshot: meta, content: [1, 2, 3]).jsonBytes())
    }
  }

  @Test("A server that does not know read barrier requests reports them as unsupported")
  func unknownRead() async throws {
    // The response of released servers for all paths that they do not know.
    try await CannedServer.with(.text("not found", .notFound)) { canned in
      await #expect(throws: TransportError.unsupported("POST /read-barrier: not found")) {
        try await canned.connection.readBarrier(
          ReadBarrierRequest(acceptsLease: true), contact: Sample.contact, within: Self.limit)
      }
      let request = try #require(await canned.nextArrival())
      #expect(request.target == "/read-barrier")
      #expect(request.text == #"{"accepts_lease":true}"#)
    }
  }

  @Test("The response to an append is read with its headers")
  func appendResponse() async throws {
    let reply = HTTPResponse(
      .ok, headers: ["Raft-Incarnation": "000000000000000b"], body: Array(#"{"Ok":"Success"}"#.utf8)
    )
    try await CannedServer.with(reply) { canned in
      let response = try await canned.connection.append(
        Sample.append([Sample.slice(from: 1, ["1", "2"])]), within: Self.limit)
      #expect(
        response
          == AppendResponse(
            outcome: .matched(through: Sample.logID(2)), incarnation: Incarnation(11)))
    }
  }

  @Test("A server of openraft, which sends no headers of ours, can reject a position")
  func foreignConflict() async throws {
    try await CannedServer.with(.json(#"{"Ok":"Conflict"}"#)) { canned in
      let request = Sample.append([Sample.slice(from: 5, ["5", "6"])])
      let response = try await canned.connection.append(request, within: Self.limit)
      guard case .conflict(let rejected, let hint) = response.outcome else {
        Issue.record("\(response)")
        return
      }
      #expect(rejected == request.header.previous)
      #expect(hint.map { $0.index.rawValue + 1 } == rejected.map { $0.index.rawValue })
      #expect(response.incarnation == nil)
    }
  }

  @Test("A rejection comes back as what it is")
  func rejected() async throws {
    let text = #"{"Err":{"Refused":{"WrongNode":{"meant":2,"reached":3}}}}"#
    #expect(
      try await Self.error(.json(text, .misdirectedRequest))
        == .refused(.wrongNode(meant: 2, reached: 3)))
  }

  @Test(
    "A peer that failed is quoted",
    arguments: [
      (#"{"Err":{"Fatal":"Stopped"}}"#, 503), (#"{"Err":{"Busy":{"message":"b"}}}"#, 503),
      (#"{"Err":{"Malformed":{"message":"m"}}}"#, 400), (#"{"Err":{"Fatal":"Stopped"}}"#, 200),
    ])
  func failed(text: String, status: Int) async throws {
    let quoted = status == 200 ? #"{"Fatal":"Stopped"}"# : text
    #expect(try await Self.error(.json(text, HTTPStatus(status))) == .remote(quoted))
  }

  @Test("Responses of other kinds of servers are recognized")
  func strangers() async throws {
    #expect(
      try await Self.error(.text("not found", .notFound)) == .unsupported("POST /vote: not found"))
    #expect(
      try await Self.error(.text("no", .methodNotAllowed)) == .unsupported("POST /vote: no"))
    // A group that is not there is no consent to an election.
    #expect(
      try await Self.error(.text("no group", .misdirectedRequest))
        == .remote("HTTP 421 Misdirected Request: no group"))
    #expect(
      try await Self.error(.text("oops", .badGateway)) == .remote("HTTP 502 Bad Gateway: oops"))
    #expect(
      try await Self.error(.text("hello"))
        == .malformed("at $ (byte 0): expected a value, found 'h'"))
    #expect(
      try await Self.error(.json(#"{"Ok":{}}"#))
        == .malformed("at $.Ok (byte 6): expected a member \"vote\", found an object without it"))
    #expect(
      try await Self.error(.json(#"{"Fine":1}"#))
        == .malformed(
          "at $ (byte 0): expected {\"Ok\":…} or {\"Err\":…}, found an object"))
  }

  @Test("Where nobody listens, the peer is unreachable")
  func unreachable() async throws {
    try await withLoop { loop in
      let transport = HTTPTransport(over: HTTPClient(on: loop), for: Journal.self)
      let nobody = transport.connection(to: Member(id: 2, address: "127.0.0.1:1"))
      await #expect {
        try await Self.vote(nobody)
      } throws: { error in
        if case TransportError.unreachable = error { true } else { false }
      }
    }
  }

  @Test("A member whose address is none is unreachable")
  func badAddress() async throws {
    try await withLoop { loop in
      let client = HTTPClient(on: loop)
      let transport = HTTPTransport(over: client, for: Journal.self)
      let connection = transport.connection(to: Member(id: 2, address: "nowhere"))
      await #expect {
        try await Self.vote(connection)
      } throws: { error in
        guard case TransportError.unreachable(let reason) = error else { return false }
        return reason.hasPrefix("the member's address is invalid: ") && reason.contains("nowhere")
      }
      await client.close()
    }
  }

  @Test("Without a response the time runs out")
  func timeout() async throws {
    try await CannedServer.with(nil) { canned in
      try await withGrowingLimit(from: .milliseconds(50)) { limit in
        let error = await #expect(throws: TransportError.self) {
          try await canned.connection.append(Sample.append([]), within: limit)
        }
        return error == .timedOut
      }
    }
  }

  @Test("A connection that breaks before the response is lost")
  func lost() async throws {
    try await CannedServer.with(nil) { canned in
      async let response = Self.outcome(canned.connection)
      _ = await canned.nextArrival()
      await canned.server.shutdown(within: .zero)
      guard case .failure(.connectionLost) = await response else {
        Issue.record("not the end of a lost connection")
        return
      }
    }
  }

  @Test("Closing ends what is under way, and what comes later")
  func closed() async throws {
    try await CannedServer.with(nil) { canned in
      async let response = Self.outcome(canned.connection)
      _ = await canned.nextArrival()
      canned.connection.close()
      let error = TransportError.connectionLost("this node closed the connection")
      #expect(await response == .failure(error))
      #expect(await Self.outcome(canned.connection) == .failure(error))
    }
  }

  @Test("A snapshot that does not fit into a body is not sent, and the error says what to do")
  func largeSnapshot() async throws {
    try await CannedServer.with(HTTPResponse(), bodyBytesMax: 1000) { canned in
      for (size, count) in [(300, 1), (400, 2)] {
        let request = SnapshotRequest(
          contact: Sample.contact, vote: Sample.vote,
          snapshot: SnapshotMeta(
            lastLogID: Sample.logID(1), membership: .none, byteCount: UInt64(size * count)),
          content: PieceReader([UInt8](repeating: 200, count: size * count), size: size))
        await #expect {
          try await canned.connection.installSnapshot(request, within: Self.limit)
        } throws: { error in
          guard case TransportError.tooLarge(let text) = error else { return false }
          return text.hasSuffix(
            "does not fit into the limit of 1000 bytes for the body of a message: raise it on "
              + "all servers")
        }
      }
    }
  }

  @Test("A snapshot that cannot be read is not sent")
  func unreadableSnapshot() async throws {
    try await CannedServer.with(HTTPResponse()) { canned in
      let request = SnapshotRequest(
        contact: Sample.contact, vote: Sample.vote,
        snapshot: SnapshotMeta(lastLogID: Sample.logID(1), membership: .none),
        content: BreakingReader([1, 2]))
      await #expect(
        throws: TransportError.remote(
          "the snapshot could not be read on this node: the content breaks off here, on purpose")
      ) { try await canned.connection.installSnapshot(request, within: Self.limit) }
    }
  }

  @Test("A peer that takes smaller bodies says so")
  func peerTakesLess() async throws {
    try await CannedServer.with(HTTPResponse(), serverBodyBytesMax: 100) { canned in
      await #expect(
        throws: TransportError.tooLarge("raise the limit of the peer's raft port")
      ) { try await Self.vote(canned.connection) }
    }
  }

  @Test("Entries without a shape in JSON are not sent")
  func unsupportedEntries() async throws {
    try await CannedServer.with(HTTPResponse()) { canned in
      let request = Sample.append([Sample.slice(from: 0, ["1"], kind: .session)])
      await #expect(
        throws: TransportError.unsupported(
          "entries of the kind session, which have no JSON encoding")
      ) { try await canned.connection.append(request, within: Self.limit) }
    }
  }
}
