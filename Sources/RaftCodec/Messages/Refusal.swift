public import RaftEngine

/// The response to a message of any kind that the receiver rejected.
@nonexhaustive
public enum Refusal: Hashable, Sendable {
  /// The message header does not fit the receiver.
  case contact(ContactRefusal)
  /// The sender was removed from the cluster by the committed membership at this position.
  case notMember(committed: LogID)
  /// The receiver does not know this kind of message.
  case unsupported(String)
  /// The receiver currently accepts no more work.
  case overloaded
  /// The receiver has stopped, or failed.
  case failed(String)
}

/// The numbers of the rejections.
private enum RejectionKind: UInt8 {
  case contact = 0
  case notMember = 1
  case unsupported = 2
  case overloaded = 3
  case failed = 4
}

/// The numbers of the reasons for which a message header is rejected.
private enum ContactRejectionKind: UInt8 {
  case unknownProtocol = 0
  case wrongNode = 1
  case wrongIncarnation = 2
  case wrongCluster = 3
  case ownMessage = 4
  case wrongLeadershipRule = 5
}

extension ByteWriter {
  mutating func write(_ rejection: Refusal) {
    switch rejection {
    case .contact(let reason):
      self.write(RejectionKind.contact.rawValue)
      self.write(reason)
    case .notMember(let committed):
      self.write(RejectionKind.notMember.rawValue)
      self.write(committed)
    case .unsupported(let what):
      self.write(RejectionKind.unsupported.rawValue)
      self.write(text: what)
    case .overloaded:
      self.write(RejectionKind.overloaded.rawValue)
    case .failed(let reason):
      self.write(RejectionKind.failed.rawValue)
      self.write(text: reason)
    }
  }

  private mutating func write(_ rejection: ContactRefusal) {
    switch rejection {
    case .unknownProtocol(let version, let newestKnown):
      self.write(ContactRejectionKind.unknownProtocol.rawValue)
      self.write(version)
      self.write(newestKnown)
    case .wrongNode(let meant, let reached):
      self.write(ContactRejectionKind.wrongNode.rawValue)
      self.write(meant)
      self.write(reached)
    case .wrongIncarnation(let meant, let reached):
      self.write(ContactRejectionKind.wrongIncarnation.rawValue)
      self.write(meant)
      self.write(reached)
    case .wrongCluster(let theirs, let ours):
      self.write(ContactRejectionKind.wrongCluster.rawValue)
      self.write(theirs)
      self.write(ours)
    case .ownMessage(let node):
      self.write(ContactRejectionKind.ownMessage.rawValue)
      self.write(node)
    case .wrongLeadershipRule(let theirs, let ours):
      self.write(ContactRejectionKind.wrongLeadershipRule.rawValue)
      self.write(theirs.rawValue)
      self.write(ours.rawValue)
    }
  }
}

extension ByteReader {
  mutating func readRejection() throws(CodecError) -> Refusal {
    switch try self.readCase(of: RejectionKind.self, "a rejection") {
    case .contact: .contact(try self.readContactRejection())
    case .notMember: .notMember(committed: try self.readLogID())
    case .unsupported: .unsupported(try self.readText("a rejection's reason"))
    case .overloaded: .overloaded
    case .failed: .failed(try self.readText("a rejection's reason"))
    }
  }

  private mutating func readContactRejection() throws(CodecError) -> ContactRefusal {
    switch try self.readCase(of: ContactRejectionKind.self, "the reason for a rejected contact") {
    case .unknownProtocol:
      .unknownProtocol(
        version: try self.readUInt32("a protocol version"),
        newestKnown: try self.readUInt32("a protocol version"))
    case .wrongNode:
      .wrongNode(meant: try self.readNodeID(), reached: try self.readNodeID())
    case .wrongIncarnation:
      .wrongIncarnation(
        meant: try self.readIncarnation(), reached: try self.readIncarnation())
    case .wrongCluster:
      .wrongCluster(theirs: try self.readClusterID(), ours: try self.readClusterID())
    case .ownMessage: .ownMessage(try self.readNodeID())
    case .wrongLeadershipRule:
      .wrongLeadershipRule(
        theirs: try self.readLeadershipRule(), ours: try self.readLeadershipRule())
    }
  }
}
