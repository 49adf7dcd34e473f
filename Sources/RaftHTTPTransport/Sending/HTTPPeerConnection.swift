internal import Raft
import RaftConcurrency
internal import RaftHTTP
internal import RaftJSON
internal import RaftSockets

/// The connection to one member; all members share one HTTP client.
final class HTTPPeerConnection: PeerConnection {
  private let member: UInt64
  private let address: Result<SocketAddress, SocketAddressError>
  private let client: any HTTPRequestSender
  private let payloads: PayloadForm
  let bodyBytesMax: Int
  let sending: SnapshotSending
  let pace: SnapshotRateLimiter
  let timeout: PieceTimeouts
  let closing = Promise<Void>()

  init(
    to member: Member, over client: any HTTPRequestSender, payloads: PayloadForm, bodyBytesMax: Int,
    sending: SnapshotSending, pace: SnapshotRateLimiter, timeout: PieceTimeouts = .standard
  ) {
    self.member = member.id.rawValue
    self.address = Result { () throws(SocketAddressError) in
      try SocketAddress(parsing: member.address)
    }
    self.client = client
    self.payloads = payloads
    self.bodyBytesMax = bodyBytesMax
    self.sending = sending
    self.pace = pace
    self.timeout = timeout
  }

  func append(
    _ request: AppendRequest, within limit: Duration
  ) async throws(TransportError) -> AppendResponse {
    let body: [UInt8]
    do throws(AppendBody.UnsupportedKind) {
      body = try AppendBody(request, self.payloads).bytes()
    } catch {
      throw .unsupported("entries of the kind \(error.kind), which have no JSON encoding")
    }
    let reply = try await self.send(body, on: .append, request.contact, within: limit)
    return try reply.content { json, headers throws(MessageFault) in
      try AppendResponseShape(
        json: json, headers: headers, previous: request.header.previous, end: request.end
      ).response
    }
  }

  func vote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    let reply = try await self.send(request.jsonBytes(), on: .vote, contact, within: limit)
    return try reply.content(as: VoteResponse.self)
  }

  func preVote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    let reply = try await self.send(request.jsonBytes(), on: .preVote, contact, within: limit)
    return try reply.content(as: VoteResponse.self)
  }

  func transferLeadership(
    _ request: TransferRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> TransferResponse {
    let reply = try await self.send(
      request.jsonBytes(), on: .transferLeader, contact, within: limit)
    return try reply.content(as: TransferResponse.self)
  }

  func readBarrier(
    _ request: ReadBarrierRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> ReadBarrierResponse {
    let reply = try await self.send(request.jsonBytes(), on: .readBarrier, contact, within: limit)
    return try reply.content(as: ReadBarrierResponse.self)
  }

  func close() {
    self.closing.fulfill(())
  }

  /// Sends a message and waits for the response.
  func send(
    _ body: [UInt8], on route: RaftRoute, _ contact: Contact, within limit: Duration
  ) async throws(TransportError) -> PeerReply {
    let address: SocketAddress
    switch self.address {
    case .success(let parsed): address = parsed
    case .failure(let error): throw .unreachable("the member's address is invalid: \(error)")
    }
    guard body.count <= self.bodyBytesMax else {
      throw .tooLarge("a body of \(body.count) bytes", limit: self.bodyBytesMax)
    }
    guard limit > .zero else { throw .timedOut }
    // The request could win the race below.
    let closed = TransportError.connectionLost("this node closed the connection")
    guard self.closing.current == nil else { throw closed }
    var headers = contact.headers
    headers.append("Content-Type", "application/json")
    // Repeating a message is harmless, except for a transfer request, which might start a second
    // campaign.
    var request = HTTPRequest(
      .post, route.rawValue, headers: headers, body: body,
      repetition: route == .transferLeader ? .harmful : .harmless)
    request.member = self.member
    let client = self.client
    let result = await self.closing.race {
      [request] () async -> Result<HTTPResponse, HTTPClientError> in
      do throws(HTTPClientError) {
        return .success(try await client.send(request, to: address, within: limit))
      } catch {
        return .failure(error)
      }
    }
    switch result {
    case .success(let response)?: return try PeerReply(response, to: route)
    case .failure(let error)?: throw TransportError(error)
    case nil: throw closed
    }
  }
}

extension TransportError {
  /// The error for a message that exceeds the limit for bodies.
  static func tooLarge(_ what: String, limit: Int) -> TransportError {
    .tooLarge(
      """
      \(what) does not fit into the limit of \(limit) bytes for the body of a message: raise it \
      on all servers
      """)
  }
}
