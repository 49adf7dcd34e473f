extension VoteRequest: Codable, CodableMessagePart {
  /// Decodes a vote request.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      vote: try fields.required("vote"),
      lastLogID: try fields.optional("lastLogID"),
      transferredFrom: try fields.optional("transferredFrom"))
  }

  /// Encodes a vote request.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("vote", self.vote)
    try fields.write("lastLogID", self.lastLogID)
    try fields.write("transferredFrom", self.transferredFrom)
  }
}

extension VoteResponse: Codable, CodableMessagePart {
  /// Decodes the response to a vote request.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      vote: try fields.required("vote"),
      isGranted: try fields.required("isGranted"),
      lastLogID: try fields.optional("lastLogID"),
      incarnation: try fields.optional("incarnation"),
      excludedBy: try fields.optional("excludedBy"))
  }

  /// Encodes the response to a vote request.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("vote", self.vote)
    try fields.write("isGranted", self.isGranted)
    try fields.write("lastLogID", self.lastLogID)
    try fields.write("incarnation", self.incarnation)
    try fields.write("excludedBy", self.excludedBy)
  }
}

extension TransferRequest: Codable, CodableMessagePart {
  /// Decodes a transfer request.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      from: try fields.required("from"),
      to: try fields.required("to"),
      lastLogID: try fields.optional("lastLogID"))
  }

  /// Encodes a transfer request.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("from", self.from)
    try fields.write("to", self.to)
    try fields.write("lastLogID", self.lastLogID)
  }
}

extension TransferResponse: Codable, CodableMessagePart {
  /// Decodes the response to a transfer request.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    switch try fields.kind() {
    case "accepted":
      self = .accepted
    case "voteChanged":
      self = .voteChanged(
        expected: try fields.required("expected"), actual: try fields.required("actual"))
    case "logNotFlushed":
      self = .logNotFlushed(
        expected: try fields.optional("expected"), actual: try fields.optional("actual"))
    case let kind:
      throw fields.unknown(kind)
    }
  }

  /// Encodes the response to a transfer request.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    switch self {
    case .accepted:
      try fields.write(kind: "accepted")
    case .voteChanged(let expected, let actual):
      try fields.write(kind: "voteChanged")
      try fields.write("expected", expected)
      try fields.write("actual", actual)
    case .logNotFlushed(let expected, let actual):
      try fields.write(kind: "logNotFlushed")
      try fields.write("expected", expected)
      try fields.write("actual", actual)
    }
  }
}
