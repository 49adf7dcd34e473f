package import Raft
import RaftCodec

/// Draws the `Codable` requests and responses of a `MessageTransport`.
extension RandomVocabulary {
  /// One request of each kind.
  package mutating func transportRequests() -> [TransportRequest] {
    let append: AppendMessage = self.append()
    let entries: [EntrySlice] = append.blocks.map { block in
      let payloads: [ArraySlice<UInt8>] = (0..<block.run.count).map(block.payload)
      var end: UInt32 = 0
      let ends: [UInt32] = payloads.map { payload in
        end += UInt32(payload.count)
        return end
      }
      return EntrySlice(EntryChunk(run: block.run, bytes: payloads.flatMap(\.self), ends: ends))
    }
    let piece: SnapshotPiece = self.snapshotPiece()
    let contents: [TransportRequest.Content] = [
      .append(append.header, entries),
      .vote(self.voteRequest()),
      .preVote(self.voteRequest()),
      .transfer(
        TransferRequest(from: self.vote(), to: self.node(), lastLogID: self.optionalLogID())),
      .readBarrier(ReadBarrierRequest(acceptsLease: self.oneIn())),
      .snapshotPiece(
        PieceBody(
          vote: piece.vote, snapshot: piece.meta, offset: piece.offset, content: piece.bytes)),
    ]
    return contents.map { content in
      var contact: Contact = self.fullContact()
      contact.protocolVersion += 1
      return TransportRequest(content, contact: contact)
    }
  }

  /// One response of each kind.
  package mutating func transportResponses() -> [TransportResponse] {
    let barriers: [ReadBarrierResponse] = [
      .granted(self.logID()), .notLeader(self.vote()), .unconfirmed,
    ]
    var errors: [TransportError] = [
      .unreachable(self.text()), .connectionLost(self.text()), .timedOut, .remote(self.text()),
      .tooLarge(self.text()), .unsupported(self.text()), .malformed(self.text()),
    ]
    if case .contact(let rejection) = self.rejection() { errors = [.refused(rejection)] }
    let contents: [TransportResponse.Content] = [
      .append(self.appendReply().response),
      .append(self.appendReplyWithRoom().response),
      .vote(self.voteResponse()),
      .transfer(self.transferResponse()),
      .readBarrier(barriers[self.count(barriers.count - 1)]),
      .snapshotPiece(.awaiting(offset: self.number())),
      .snapshotPiece(
        .done(SnapshotResponse(vote: self.vote(), incarnation: self.maybe { $0.incarnation() }))),
      .failure(errors[self.count(errors.count - 1)]),
    ]
    return contents.map(TransportResponse.init)
  }
}

extension TransportRequest {
  /// Whether two requests have the same header and content.
  package func isSame(as other: TransportRequest) -> Bool {
    self.contact == other.contact && self.values == other.values
  }

  private var values: [AnyHashable] {
    switch self.content {
    case .append(let header, let entries):
      let blocks: [EntryBlock] = entries.map {
        EntryBlock(run: $0.run, bytes: $0.chunk.bytes, ends: $0.chunk.ends, offsets: $0.offsets)
      }
      return [header, blocks]
    case .vote(let request): return [request]
    case .preVote(let request): return ["pre-vote", request]
    case .transfer(let request): return [request]
    case .readBarrier(let request): return [request]
    case .snapshotPiece(let piece): return [piece]
    case .unknown(let kind): return [kind]
    }
  }
}
