public import RaftEngine

/// A client's command that a node forwards to the leader.
public struct ForwardRequest: Hashable, Sendable {
  /// The client's session; 0 if it has none.
  public var clientSession: UInt64
  /// The command's number in the session, by which retries are recognized; 0 without a session.
  public var serial: UInt64
  /// How long the sender waits, in nanoseconds from receipt; 0 if unknown.
  public var patience: Int64
  /// The encoded command.
  public var command: [UInt8]

  /// Creates a request.
  public init(
    clientSession: UInt64 = 0, serial: UInt64 = 0, patience: Int64 = 0, command: [UInt8]
  ) {
    self.clientSession = clientSession
    self.serial = serial
    self.patience = patience
    self.command = command
  }
}

/// The response to a forwarded command.
@nonexhaustive
public enum ForwardReply: Hashable, Sendable {
  /// The command was applied at this position, with this encoded response.
  case applied(LogID, response: [UInt8])
  /// The receiver does not lead; its vote names the leader that it follows. Nothing was done.
  case notLeader(Vote)
  /// The receiver currently accepts no more work. Nothing was done.
  case overloaded
  /// The command may or may not take effect.
  case outcomeUnknown
  /// The receiver has stopped, or failed.
  case failed(String)
}

/// The numbers of the answers.
private enum ForwardAnswer: UInt8 {
  case applied = 0
  case notLeader = 1
  case overloaded = 2
  case outcomeUnknown = 3
  case failed = 4
}

extension ByteWriter {
  mutating func write(_ request: ForwardRequest) {
    self.write(request.clientSession)
    self.write(request.serial)
    self.write(request.patience)
    self.write(counted: request.command)
  }

  mutating func write(_ reply: ForwardReply) {
    switch reply {
    case .applied(let logID, let response):
      self.write(ForwardAnswer.applied.rawValue)
      self.write(logID)
      self.write(counted: response)
    case .notLeader(let vote):
      self.write(ForwardAnswer.notLeader.rawValue)
      self.write(vote)
    case .overloaded:
      self.write(ForwardAnswer.overloaded.rawValue)
    case .outcomeUnknown:
      self.write(ForwardAnswer.outcomeUnknown.rawValue)
    case .failed(let reason):
      self.write(ForwardAnswer.failed.rawValue)
      self.write(text: reason)
    }
  }
}

extension ByteReader {
  mutating func readForwardRequest() throws(CodecError) -> ForwardRequest {
    ForwardRequest(
      clientSession: try self.readUInt64("a client's session"),
      serial: try self.readUInt64("a command's number"),
      patience: try self.readNanoseconds("a client's timeout"),
      command: try self.readCounted("a command"))
  }

  mutating func readForwardReply() throws(CodecError) -> ForwardReply {
    switch try self.readCase(of: ForwardAnswer.self, "the response to a command") {
    case .applied:
      .applied(try self.readLogID(), response: try self.readCounted("a response"))
    case .notLeader: .notLeader(try self.readVote())
    case .overloaded: .overloaded
    case .outcomeUnknown: .outcomeUnknown
    case .failed: .failed(try self.readText("a failure's reason"))
    }
  }
}
