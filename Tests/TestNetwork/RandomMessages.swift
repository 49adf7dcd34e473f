package import RaftCodec
package import RaftEngine

/// Draws messages of every kind.
extension RandomVocabulary {
  package mutating func contact() -> Contact {
    Contact(
      group: self.number(), cluster: self.maybe { $0.cluster() }, sender: self.node(),
      senderIncarnation: self.maybe { $0.incarnation() }, receiver: self.node(),
      receiverIncarnation: self.maybe { $0.incarnation() })
  }

  package mutating func small() -> UInt32 { UInt32(truncatingIfNeeded: self.number()) }

  package mutating func optionalLogID() -> LogID? { self.maybe { $0.logID() } }

  package mutating func appendHeader() -> AppendHeader {
    AppendHeader(
      vote: self.vote(), previous: self.optionalLogID(), committed: self.optionalLogID(),
      promise: self.nanoseconds(), session: self.number())
  }

  /// An append whose blocks follow each other and the position before them.
  package mutating func append() -> AppendMessage {
    var header = self.appendHeader()
    var blocks: [EntryBlock] = []
    var next = LogIndex(self.number(below: 1 << 61))
    header.previous = next == 0 ? nil : LogID(leader: self.leader(), index: next.previous!)
    for _ in 0..<self.count(3) {
      let drawn = self.block()
      let run = EntryRun(
        leader: drawn.run.leader, first: next, count: drawn.run.count,
        byteCount: drawn.run.byteCount, kind: drawn.run.kind, timestamp: drawn.run.timestamp,
        membership: drawn.run.membership)
      blocks.append(
        EntryBlock(run: run, bytes: drawn.bytes, ends: drawn.ends, offsets: drawn.offsets))
      next = run.last.next
    }
    return AppendMessage(header: header, blocks: blocks)
  }

  package mutating func appendReplyWithStatus() -> AppendReplyMessage {
    var message = self.appendReply()
    message.response.status = MemberStatus(
      time: Timestamp(nanoseconds: self.number()), machineVersion: UInt16(self.count(65_535)),
      isPaused: self.count(1) == 1)
    return message
  }

  package mutating func appendReplyWithRoom() -> AppendReplyMessage {
    var message = self.appendReplyWithStatus()
    message.response.status?.room = DiskRoom(
      forGrowth: Int(self.number() >> 1), forDeletion: Int(self.number() >> 1))
    return message
  }

  package mutating func appendReply() -> AppendReplyMessage {
    let outcome: AppendOutcome =
      switch self.count(2) {
      case 0: .matched(through: self.optionalLogID())
      case 1: .conflict(rejected: self.optionalLogID(), hint: self.optionalLogID())
      default: .higherVote(self.vote())
      }
    return AppendReplyMessage(
      session: self.number(),
      response: AppendResponse(
        outcome: outcome, incarnation: self.maybe { $0.incarnation() },
        digest: self.maybe { $0.digest() }, flushAge: self.small()))
  }

  package mutating func voteRequest() -> VoteRequest {
    VoteRequest(
      vote: self.vote(), lastLogID: self.optionalLogID(),
      transferredFrom: self.maybe { $0.vote() })
  }

  package mutating func voteResponse() -> VoteResponse {
    VoteResponse(
      vote: self.vote(), isGranted: self.oneIn(), lastLogID: self.optionalLogID(),
      incarnation: self.maybe { $0.incarnation() }, excludedBy: self.optionalLogID())
  }

  package mutating func transferResponse() -> TransferResponse {
    switch self.count(2) {
    case 0: .accepted
    case 1: .voteChanged(expected: self.vote(), actual: self.vote())
    default: .logNotFlushed(expected: self.optionalLogID(), actual: self.optionalLogID())
    }
  }

  package mutating func readIndexReply() -> ReadIndexReply {
    switch self.count(2) {
    case 0: .granted(self.optionalLogID())
    case 1: .notLeader(self.vote())
    default: .unconfirmed
    }
  }

  package mutating func rejection() -> Refusal {
    switch self.count(9) {
    case 8: .contact(.wrongLeadershipRule(theirs: .onePerTerm, ours: .manyPerTerm))
    case 0: .contact(.unknownProtocol(version: self.small(), newestKnown: self.small()))
    case 1: .contact(.wrongNode(meant: self.node(), reached: self.node()))
    case 2:
      .contact(.wrongIncarnation(meant: self.incarnation(), reached: self.incarnation()))
    case 3: .contact(.wrongCluster(theirs: self.cluster(), ours: self.cluster()))
    case 4: .contact(.ownMessage(self.node()))
    case 5: .notMember(committed: self.logID())
    case 6: .unsupported(self.text())
    case 7: .overloaded
    default: .failed(self.text())
    }
  }

  /// A piece that lies within its snapshot.
  package mutating func snapshotPiece() -> SnapshotPiece {
    let bytes = [1] + self.bytes(40)
    var meta = self.snapshotMeta()
    let offset = self.number(below: 1 << 40)
    meta.byteCount = offset + UInt64(bytes.count) + self.number(below: 1 << 40)
    return SnapshotPiece(vote: self.vote(), meta: meta, offset: offset, bytes: bytes)
  }

  package mutating func message(of kind: WireMessage.Kind) -> WireMessage {
    switch kind {
    case .refusal: .refusal(self.rejection())
    case .append: .append(self.append())
    case .appendReply: .appendReply(self.appendReply())
    case .appendReplyWithStatus: .appendReply(self.appendReplyWithStatus())
    case .appendReplyWithRoom: .appendReply(self.appendReplyWithRoom())
    case .heartbeat: .heartbeat(self.appendHeader())
    case .vote: .vote(self.voteRequest())
    case .voteReply: .voteReply(self.voteResponse())
    case .preVote: .preVote(self.voteRequest())
    case .preVoteReply: .preVoteReply(self.voteResponse())
    case .transfer:
      .transfer(
        TransferRequest(from: self.vote(), to: self.node(), lastLogID: self.optionalLogID()))
    case .transferReply: .transferReply(self.transferResponse())
    case .readIndex: .readIndex(ReadIndexRequest(policy: self.oneIn() ? .readIndex : .lease))
    case .readIndexReply: .readIndexReply(self.readIndexReply())
    case .snapshotPiece: .snapshotPiece(self.snapshotPiece())
    case .call: .call(self.text(), self.bytes(30))
    case .callReply: .callReply(self.bytes(30))
    case .snapshotProgress: .snapshotProgress(self.number())
    case .snapshotReply:
      .snapshotReply(
        SnapshotResponse(vote: self.vote(), incarnation: self.maybe { $0.incarnation() }))
    }
  }
}
