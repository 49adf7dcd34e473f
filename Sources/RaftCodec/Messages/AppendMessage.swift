public import RaftEngine

/// An append with its entries.
public struct AppendMessage: Hashable, Sendable {
  /// The fields that appends and heartbeats share.
  public var header: AppendHeader
  /// The entries in consecutive blocks; the first one follows `header.previous`.
  public var blocks: [EntryBlock]

  /// Creates an append.
  public init(header: AppendHeader, blocks: [EntryBlock]) {
    self.header = header
    self.blocks = blocks
  }
}

/// The response to an append or heartbeat.
public struct AppendReplyMessage: Hashable, Sendable {
  /// The session of the append.
  public var session: UInt64
  /// The result of the append.
  public var response: AppendResponse

  /// Creates a response.
  public init(session: UInt64, response: AppendResponse) {
    self.session = session
    self.response = response
  }
}

/// The numbers of the outcomes of an append.
private enum OutcomeKind: UInt8 {
  case matched = 0
  case conflict = 1
  case higherVote = 2
}

extension ByteWriter {
  /// Writes the fields that appends and heartbeats share.
  mutating func write(_ header: AppendHeader) {
    self.write(header.vote)
    self.write(header.previous)
    self.write(header.committed)
    self.write(header.promise)
    self.write(header.session)
  }

  mutating func write(_ message: AppendMessage) {
    self.write(message.header)
    self.write(message.blocks)
  }

  mutating func write(_ blocks: [EntryBlock]) {
    self.write(count: blocks.count)
    for block in blocks { self.write(block) }
  }

  mutating func write(_ message: AppendReplyMessage) {
    self.write(message.session)
    switch message.response.outcome {
    case .matched(let last):
      self.write(OutcomeKind.matched.rawValue)
      self.write(last)
    case .conflict(let rejected, let hint):
      self.write(OutcomeKind.conflict.rawValue)
      self.write(rejected)
      self.write(hint)
    case .higherVote(let vote):
      self.write(OutcomeKind.higherVote.rawValue)
      self.write(vote)
    }
    self.write(message.response.incarnation)
    self.write(message.response.digest)
    self.write(message.response.flushAge)
    guard let status = message.response.status else { return }
    self.write(status.time.nanoseconds)
    self.write(status.machineVersion)
    self.write(flag: status.isPaused)
    guard let room = status.room else { return }
    self.write(UInt64(clamping: room.forGrowth))
    self.write(UInt64(clamping: room.forDeletion))
  }
}

extension ByteReader {
  /// Reads the fields that appends and heartbeats share.
  mutating func readAppendHeader() throws(CodecError) -> AppendHeader {
    AppendHeader(
      vote: try self.readVote(), previous: try self.readOptionalLogID(),
      committed: try self.readOptionalLogID(),
      promise: try self.readNanoseconds("the promise asked for"),
      session: try self.readUInt64("a replication session"))
  }

  mutating func readAppendMessage() throws(CodecError) -> AppendMessage {
    let header = try self.readAppendHeader()
    let count = try self.readCount("the entry blocks", ofSize: EntryBlockFormat.headerSize + 4)
    var blocks: [EntryBlock] = []
    blocks.reserveCapacity(count)
    var next: LogIndex = header.previous?.index.next ?? 0
    for _ in 0..<count {
      let start = self
      let block = try self.readEntryBlock()
      guard block.run.first == next else {
        throw start.error(
          .invalid("entries from \(block.run.first) on where \(next) is next"), "an append")
      }
      next = block.run.last.next
      blocks.append(block)
    }
    return AppendMessage(header: header, blocks: blocks)
  }

  mutating func readAppendReplyWithStatus() throws(CodecError) -> AppendReplyMessage {
    var message = try self.readAppendReplyMessage()
    message.response.status = MemberStatus(
      time: Timestamp(nanoseconds: try self.readUInt64("a member's time")),
      machineVersion: try self.readUInt16("a member's version"),
      isPaused: try self.readFlag("whether a member has paused"))
    return message
  }

  mutating func readAppendReplyWithRoom() throws(CodecError) -> AppendReplyMessage {
    var message = try self.readAppendReplyWithStatus()
    message.response.status?.room = DiskRoom(
      forGrowth: try self.readRoom(), forDeletion: try self.readRoom())
    return message
  }

  private mutating func readRoom() throws(CodecError) -> Int {
    let start = self
    guard let byteCount = Int(exactly: try self.readUInt64("a member's room")) else {
      throw start.error(.invalid("more bytes than a disk can have"), "a member's room")
    }
    return byteCount
  }

  mutating func readAppendReplyMessage() throws(CodecError) -> AppendReplyMessage {
    let session = try self.readUInt64("a replication session")
    let outcome: AppendOutcome =
      switch try self.readCase(of: OutcomeKind.self, "the outcome of an append") {
      case .matched: .matched(through: try self.readOptionalLogID())
      case .conflict:
        .conflict(rejected: try self.readOptionalLogID(), hint: try self.readOptionalLogID())
      case .higherVote: .higherVote(try self.readVote())
      }
    return AppendReplyMessage(
      session: session,
      response: AppendResponse(
        outcome: outcome, incarnation: try self.readOptionalIncarnation(),
        digest: try self.readOptionalDigest(), flushAge: try self.readUInt32("a flush's age")))
  }
}
