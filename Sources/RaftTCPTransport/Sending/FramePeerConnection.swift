internal import Raft
internal import RaftCodec
import RaftConcurrency
internal import RaftSockets
import Synchronization

/// The connection to one member: sends binary frames, or JSON if the member does not support
/// frames.
final class FramePeerConnection: SharedConnection {
  private let lanes: LoopConfined<PeerLanes>
  private let json: any PeerConnection
  private let pace: SnapshotRateLimiter
  private let closing = Promise<Void>()
  /// How many appends wait for the loop's next turn.
  private let posted = Atomic(0)

  init(_ lanes: LoopConfined<PeerLanes>, json: any PeerConnection, pace: SnapshotRateLimiter) {
    self.lanes = lanes
    self.json = json
    self.pace = pace
  }

  func close() {
    self.closing.fulfill(())
    self.json.close()
    self.lanes.run { $0.close() }
  }

  // MARK: Appends

  func stream(_ request: consuming AppendRequest, reply: consuming AppendReply) {
    let request = request
    let reply = reply
    // The core changes threads: a direct call must not overtake appends posted from another thread.
    if self.lanes.loop.isCurrent, self.posted.load(ordering: .acquiring) == 0 {
      return self.lanes.onLoop.stream(request, reply)
    }
    self.posted.add(1, ordering: .relaxed)
    let posting = self.lanes.loop.post {
      self.posted.subtract(1, ordering: .releasing)
      self.lanes.onLoop.stream(request, reply)
    }
    if case .stopped = posting { reply(.failure(.unreachable("the transport is closed"))) }
  }

  func append(
    _ request: AppendRequest, within limit: Duration
  ) async throws(TransportError) -> AppendResponse {
    guard
      let response = try await self.lanes.ask(
        .append(request), request.contact, { request.entries.isEmpty ? $0.control : $0.entries },
        within: limit)
    else { return try await self.json.append(request, within: limit) }
    guard case .appendReply(let reply) = response else { throw response.failure }
    return reply.response
  }

  // MARK: Requests

  func vote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    guard
      let reply = try await self.lanes.ask(
        .message(.vote(request)), contact, \.control, within: limit)
    else { return try await self.json.vote(request, contact: contact, within: limit) }
    guard case .voteReply(let response) = reply else { throw reply.failure }
    return response
  }

  func preVote(
    _ request: VoteRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> VoteResponse {
    guard
      let reply = try await self.lanes.ask(
        .message(.preVote(request)), contact, \.control, within: limit)
    else { return try await self.json.preVote(request, contact: contact, within: limit) }
    guard case .preVoteReply(let response) = reply else { throw reply.failure }
    return response
  }

  func transferLeadership(
    _ request: TransferRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> TransferResponse {
    guard
      let reply = try await self.lanes.ask(
        .message(.transfer(request)), contact, \.control, within: limit)
    else {
      return try await self.json.transferLeadership(request, contact: contact, within: limit)
    }
    guard case .transferReply(let response) = reply else { throw reply.failure }
    return response
  }

  func readBarrier(
    _ request: ReadBarrierRequest, contact: Contact, within limit: Duration
  ) async throws(TransportError) -> ReadBarrierResponse {
    guard
      let response = try await self.lanes.ask(
        .message(.readIndex(ReadIndexRequest(request))), contact, \.control, within: limit)
    else { return try await self.json.readBarrier(request, contact: contact, within: limit) }
    guard case .readIndexReply(let reply) = response else { throw response.failure }
    return try ReadBarrierResponse(reply)
  }

  /// Sends a service call of a host; those that name no group travel with the heartbeats.
  func call(_ name: String, _ body: [UInt8], contact: Contact, within limit: Duration)
    async throws(TransportError) -> [UInt8]
  {
    let isUrgent = contact.group == GroupNetwork.hostGroup
    guard
      let response = try await self.lanes.ask(
        .message(.call(name, body)), contact, { isUrgent ? $0.control : $0.calls }, within: limit)
    else { throw .unsupported("frames, which hosts need") }
    guard case .callReply(let bytes) = response else { throw response.failure }
    return bytes
  }

  // MARK: Snapshots

  func installSnapshot(
    _ request: SnapshotRequest, within limit: Duration
  ) async throws(TransportError) -> SnapshotResponse {
    try await self.installSnapshot(request, within: limit, until: self.closing)
  }

  func installSnapshot(
    _ request: SnapshotRequest, within limit: Duration, until closing: Promise<Void>
  ) async throws(TransportError) -> SnapshotResponse {
    let deadline = ContinuousClock.now + limit
    let lanes = self.lanes
    // Connect before reading anything: the content can be read only once.
    guard try await lanes.ask(.nothing, request.contact, \.snapshots, within: limit) != nil,
      let frameBytesMax = try? await lanes.loop.run({ lanes.onLoop.frameBytesMax })
    else {
      return try await self.json.installSnapshot(request, within: limit)
    }
    defer { lanes.run { $0.snapshots.disconnect() } }
    // A frame also needs space for the description of its bytes.
    let bytesMax = max(1, frameBytesMax / 2)
    let sender = SnapshotSender(at: self.pace) { (closing.current ?? self.closing.current) != nil }
    return try await sender.send(request, inPiecesOf: bytesMax, until: deadline) {
      (piece, limit) async throws(TransportError) in
      let message = WireMessage.snapshotPiece(
        SnapshotPiece(
          vote: piece.vote, meta: piece.snapshot, offset: piece.offset, bytes: piece.content))
      switch try await lanes.ask(.message(message), request.contact, \.snapshots, within: limit) {
      case .snapshotProgress(let offset)?: return .awaiting(offset: offset)
      case .snapshotReply(let response)?: return .done(response)
      case let other?: throw other.failure
      // The next attempt reads the snapshot again and sends it as JSON.
      case nil: throw .remote("it was replaced by a server that does not support frames")
      }
    }
  }
}

extension WireMessage {
  /// The error for a message that is not the expected response.
  fileprivate var failure: TransportError {
    guard case .refusal(let rejection) = self else {
      return .malformed("an unexpected response of the kind \(self.kind)")
    }
    return TransportError(rejection)
  }
}
