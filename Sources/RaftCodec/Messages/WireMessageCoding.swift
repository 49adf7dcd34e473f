internal import RaftEngine

extension WireMessage {
  /// The kind of the message.
  public var kind: Kind {
    switch self {
    case .refusal: .refusal
    case .append: .append
    case .appendReply(let reply):
      reply.response.status.map { $0.room == nil ? .appendReplyWithStatus : .appendReplyWithRoom }
        ?? .appendReply
    case .heartbeat: .heartbeat
    case .vote: .vote
    case .voteReply: .voteReply
    case .preVote: .preVote
    case .preVoteReply: .preVoteReply
    case .transfer: .transfer
    case .transferReply: .transferReply
    case .readIndex: .readIndex
    case .readIndexReply: .readIndexReply
    case .snapshotPiece: .snapshotPiece
    case .snapshotProgress: .snapshotProgress
    case .snapshotReply: .snapshotReply
    case .call: .call
    case .callReply: .callReply
    }
  }
}

extension ByteWriter {
  mutating func write(_ message: WireMessage) {
    switch message {
    case .refusal(let rejection): self.write(rejection)
    case .append(let append): self.write(append)
    case .appendReply(let reply): self.write(reply)
    case .heartbeat(let header): self.write(header)
    case .vote(let request), .preVote(let request): self.write(request)
    case .voteReply(let response), .preVoteReply(let response): self.write(response)
    case .transfer(let request): self.write(request)
    case .transferReply(let response): self.write(response)
    case .readIndex(let request): self.write(request)
    case .readIndexReply(let reply): self.write(reply)
    case .snapshotPiece(let piece): self.write(piece)
    case .snapshotProgress(let byteCount): self.write(byteCount)
    case .snapshotReply(let response): self.write(response)
    case .call(let name, let body):
      self.write(text: name)
      self.write(counted: body)
    case .callReply(let body): self.write(counted: body)
    }
  }
}

extension ByteReader {
  mutating func readMessage(of kind: WireMessage.Kind) throws(CodecError) -> WireMessage {
    switch kind {
    case .refusal: .refusal(try self.readRejection())
    case .append: .append(try self.readAppendMessage())
    case .appendReply: .appendReply(try self.readAppendReplyMessage())
    case .appendReplyWithStatus: .appendReply(try self.readAppendReplyWithStatus())
    case .appendReplyWithRoom: .appendReply(try self.readAppendReplyWithRoom())
    case .heartbeat: .heartbeat(try self.readAppendHeader())
    case .vote: .vote(try self.readVoteRequest())
    case .voteReply: .voteReply(try self.readVoteResponse())
    case .preVote: .preVote(try self.readVoteRequest())
    case .preVoteReply: .preVoteReply(try self.readVoteResponse())
    case .transfer: .transfer(try self.readTransferRequest())
    case .transferReply: .transferReply(try self.readTransferResponse())
    case .readIndex: .readIndex(try self.readReadIndexRequest())
    case .readIndexReply: .readIndexReply(try self.readReadIndexReply())
    case .snapshotPiece: .snapshotPiece(try self.readSnapshotPiece())
    case .snapshotProgress:
      .snapshotProgress(try self.readUInt64("the received length of a snapshot"))
    case .snapshotReply: .snapshotReply(try self.readSnapshotResponse())
    case .call: .call(try self.readText("a call's name"), try self.readCounted("a call"))
    case .callReply: .callReply(try self.readCounted("the response to a call"))
    }
  }
}
