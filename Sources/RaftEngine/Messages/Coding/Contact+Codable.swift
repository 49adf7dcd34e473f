// Each conformance to `Codable` is in the module of its type. Only then does the compiler accept a
// program that declares the same conformance.

extension Contact: Codable, CodableMessagePart {
  /// Decodes a message header.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      protocolVersion: try fields.required("protocolVersion"),
      group: try fields.required("group"),
      cluster: try fields.optional("cluster"),
      sender: try fields.required("sender"),
      senderIncarnation: try fields.optional("senderIncarnation"),
      receiver: try fields.required("receiver"),
      receiverIncarnation: try fields.optional("receiverIncarnation"),
      leadershipRule: try fields.optional("leadershipRule"))
    // A newer version is decoded, so that the node can reject it and give the reason.
    guard self.protocolVersion >= 1 else { throw decoder.invalid("there is no protocol 0") }
  }

  /// Encodes a message header.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("protocolVersion", self.protocolVersion)
    try fields.write("group", self.group)
    try fields.write("cluster", self.cluster)
    try fields.write("sender", self.sender)
    try fields.write("senderIncarnation", self.senderIncarnation)
    try fields.write("receiver", self.receiver)
    try fields.write("receiverIncarnation", self.receiverIncarnation)
    try fields.write("leadershipRule", self.leadershipRule)
  }
}

extension ContactRefusal: Codable, CodableMessagePart {
  /// Decodes why a message header was rejected.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    switch try fields.kind() {
    case "unknownProtocol":
      self = .unknownProtocol(
        version: try fields.required("version"), newestKnown: try fields.required("newestKnown"))
    case "wrongNode":
      self = .wrongNode(
        meant: try fields.required("meant"), reached: try fields.required("reached"))
    case "wrongIncarnation":
      self = .wrongIncarnation(
        meant: try fields.required("meant"), reached: try fields.required("reached"))
    case "wrongCluster":
      self = .wrongCluster(theirs: try fields.required("theirs"), ours: try fields.required("ours"))
    case "wrongLeadershipRule":
      self = .wrongLeadershipRule(
        theirs: try fields.required("theirs"), ours: try fields.required("ours"))
    case "ownMessage":
      self = .ownMessage(try fields.required("node"))
    case let kind:
      throw fields.unknown(kind)
    }
  }

  /// Encodes why a message header was rejected.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    switch self {
    case .unknownProtocol(let version, let newestKnown):
      try fields.write(kind: "unknownProtocol")
      try fields.write("version", version)
      try fields.write("newestKnown", newestKnown)
    case .wrongNode(let meant, let reached):
      try fields.write(kind: "wrongNode")
      try fields.write("meant", meant)
      try fields.write("reached", reached)
    case .wrongIncarnation(let meant, let reached):
      try fields.write(kind: "wrongIncarnation")
      try fields.write("meant", meant)
      try fields.write("reached", reached)
    case .wrongCluster(let theirs, let ours):
      try fields.write(kind: "wrongCluster")
      try fields.write("theirs", theirs)
      try fields.write("ours", ours)
    case .wrongLeadershipRule(let theirs, let ours):
      try fields.write(kind: "wrongLeadershipRule")
      try fields.write("theirs", theirs)
      try fields.write("ours", ours)
    case .ownMessage(let node):
      try fields.write(kind: "ownMessage")
      try fields.write("node", node)
    }
  }
}
