public import RaftEngine

/// Terms and log indexes are less than this number in every format.
///
/// A node could not count on from the largest possible number, so larger ones are rejected when
/// they are read.
let positionLimit: UInt64 = 1 << 63

extension ByteWriter {
  /// Writes a term: 8 bytes.
  ///
  /// - Precondition: it is smaller than 2^63.
  public mutating func write(_ term: Term) {
    precondition(term.rawValue < positionLimit, "term \(term)")
    self.write(term.rawValue)
  }

  /// Writes a log index: 8 bytes.
  ///
  /// - Precondition: it is smaller than 2^63.
  public mutating func write(_ index: LogIndex) {
    precondition(index.rawValue < positionLimit, "log index \(index)")
    self.write(index.rawValue)
  }

  /// Writes a leadership: 16 bytes.
  public mutating func write(_ leader: LeaderID) {
    self.write(leader.term)
    self.write(leader.node)
  }

  /// Writes a vote: 17 bytes.
  public mutating func write(_ vote: Vote) {
    self.write(vote.leader)
    self.write(flag: vote.isCommitted)
  }

  /// Writes an optional vote: 1 or 18 bytes.
  public mutating func write(_ vote: Vote?) {
    self.write(presenceOf: vote)
    if let vote { self.write(vote) }
  }

  /// Writes a log position: 24 bytes.
  public mutating func write(_ logID: LogID) {
    self.write(logID.leader)
    self.write(logID.index)
  }

  /// Writes an optional log position: 1 or 25 bytes.
  public mutating func write(_ logID: LogID?) {
    self.write(presenceOf: logID)
    if let logID { self.write(logID) }
  }
}

extension ByteReader {
  /// Reads a term.
  public mutating func readTerm() throws(CodecError) -> Term {
    Term(try self.readPosition("a term"))
  }

  /// Reads a log index.
  public mutating func readLogIndex() throws(CodecError) -> LogIndex {
    LogIndex(try self.readPosition("a log index"))
  }

  /// Reads a leadership.
  public mutating func readLeaderID() throws(CodecError) -> LeaderID {
    LeaderID(term: try self.readTerm(), node: try self.readNodeID())
  }

  /// Reads a vote.
  public mutating func readVote() throws(CodecError) -> Vote {
    Vote(leader: try self.readLeaderID(), isCommitted: try self.readFlag("a vote's commitment"))
  }

  /// Reads an optional vote.
  public mutating func readOptionalVote() throws(CodecError) -> Vote? {
    try self.readPresence(of: "a vote") ? try self.readVote() : nil
  }

  /// Reads a log position.
  public mutating func readLogID() throws(CodecError) -> LogID {
    LogID(leader: try self.readLeaderID(), index: try self.readLogIndex())
  }

  /// Reads an optional log position.
  public mutating func readOptionalLogID() throws(CodecError) -> LogID? {
    try self.readPresence(of: "a log position") ? try self.readLogID() : nil
  }

  private mutating func readPosition(_ what: String) throws(CodecError) -> UInt64 {
    let number = try self.readUInt64(what)
    guard number < positionLimit else {
      throw self.error(
        .invalid("\(number) is too large: it must be below 2^63"), what, back: 8)
    }
    return number
  }
}
