extension AppendHeader: Codable, CodableMessagePart {
  /// Decodes the header of an append.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      vote: try fields.required("vote"),
      previous: try fields.optional("previous"),
      committed: try fields.optional("committed"),
      promise: try fields.required("promise"),
      session: try fields.required("session"))
  }

  /// Encodes the header of an append.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("vote", self.vote)
    try fields.write("previous", self.previous)
    try fields.write("committed", self.committed)
    try fields.write("promise", self.promise)
    try fields.write("session", self.session)
  }
}

extension AppendResponse: Codable, CodableMessagePart {
  /// Decodes the response to an append.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      outcome: try fields.required("outcome"),
      incarnation: try fields.optional("incarnation"),
      digest: try fields.optional("digest"))
    self.flushAge = try fields.optional("flushAge") ?? 0
    self.status = try fields.optional("status")
  }

  /// Encodes the response to an append.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("outcome", self.outcome)
    try fields.write("incarnation", self.incarnation)
    try fields.write("digest", self.digest)
    try fields.write("flushAge", Optional(self.flushAge))
    try fields.write("status", self.status)
  }
}

extension AppendOutcome: Codable, CodableMessagePart {
  /// Decodes the result of an append.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    switch try fields.kind() {
    case "matched":
      self = .matched(through: try fields.optional("through"))
    case "conflict":
      self = .conflict(rejected: try fields.optional("rejected"), hint: try fields.optional("hint"))
    case "higherVote":
      self = .higherVote(try fields.required("vote"))
    case let kind:
      throw fields.unknown(kind)
    }
  }

  /// Encodes the result of an append.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    switch self {
    case .matched(let through):
      try fields.write(kind: "matched")
      try fields.write("through", through)
    case .conflict(let rejected, let hint):
      try fields.write(kind: "conflict")
      try fields.write("rejected", rejected)
      try fields.write("hint", hint)
    case .higherVote(let vote):
      try fields.write(kind: "higherVote")
      try fields.write("vote", vote)
    }
  }
}

extension StateDigest: Codable, CodableMessagePart {
  /// Decodes a digest.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      index: try fields.required("index"),
      value: try fields.required("value"))
  }

  /// Encodes a digest.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("index", self.index)
    try fields.write("value", self.value)
  }
}

extension MemberStatus: Codable, CodableMessagePart {
  /// Decodes a member's status.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      time: try fields.required("time"),
      machineVersion: try fields.required("machineVersion"),
      isPaused: try fields.required("isPaused"))
    self.room = try fields.optional("room")
  }

  /// Encodes a member's status.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("time", self.time)
    try fields.write("machineVersion", self.machineVersion)
    try fields.write("isPaused", self.isPaused)
    try fields.write("room", self.room)
  }
}

extension DiskRoom: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      forGrowth: Int(clamping: try fields.required("forGrowth") as Int64),
      forDeletion: Int(clamping: try fields.required("forDeletion") as Int64))
  }

  package func encodePart(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("forGrowth", UInt64(clamping: self.forGrowth))
    try fields.write("forDeletion", UInt64(clamping: self.forDeletion))
  }
}
