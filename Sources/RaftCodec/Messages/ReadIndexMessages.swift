public import RaftEngine

/// A follower's request for the position that a linearizable read must wait for.
public struct ReadIndexRequest: Hashable, Sendable {
  /// How the leader confirms that it still leads.
  public enum Policy: UInt8, Hashable, Sendable, CaseIterable {
    /// By messages to a quorum.
    case readIndex = 0
    /// By its lease if it has one, otherwise by messages to a quorum.
    case lease = 1
  }

  /// How the leader confirms that it still leads.
  public var policy: Policy

  /// Creates a request.
  public init(policy: Policy) {
    self.policy = policy
  }
}

/// The response to a request for a read position.
@nonexhaustive
public enum ReadIndexReply: Hashable, Sendable {
  /// A read is linearizable when the follower has applied everything through this position.
  case granted(LogID?)
  /// The receiver does not lead; its vote names the leader that it follows.
  case notLeader(Vote)
  /// The receiver could not confirm in time that it still leads.
  case unconfirmed
}

/// The numbers of the responses.
private enum ReadIndexResponseKind: UInt8 {
  case granted = 0
  case notLeader = 1
  case unconfirmed = 2
}

extension ByteWriter {
  mutating func write(_ request: ReadIndexRequest) {
    self.write(request.policy.rawValue)
  }

  mutating func write(_ reply: ReadIndexReply) {
    switch reply {
    case .granted(let logID):
      self.write(ReadIndexResponseKind.granted.rawValue)
      self.write(logID)
    case .notLeader(let vote):
      self.write(ReadIndexResponseKind.notLeader.rawValue)
      self.write(vote)
    case .unconfirmed:
      self.write(ReadIndexResponseKind.unconfirmed.rawValue)
    }
  }
}

extension ByteReader {
  mutating func readReadIndexRequest() throws(CodecError) -> ReadIndexRequest {
    ReadIndexRequest(
      policy: try self.readCase(of: ReadIndexRequest.Policy.self, "a read policy"))
  }

  mutating func readReadIndexReply() throws(CodecError) -> ReadIndexReply {
    switch try self.readCase(of: ReadIndexResponseKind.self, "the response to a read") {
    case .granted: .granted(try self.readOptionalLogID())
    case .notLeader: .notLeader(try self.readVote())
    case .unconfirmed: .unconfirmed
    }
  }
}
