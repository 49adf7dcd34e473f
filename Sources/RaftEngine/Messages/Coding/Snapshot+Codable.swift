extension SnapshotMeta: Codable, CodableMessagePart {
  /// Decodes the description of a snapshot.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    let lastLogID: LogID = try fields.required("lastLogID")
    let position: LogID? = try fields.optional("membershipLogID")
    let content: Membership? = try fields.optional("membership")
    let membership: LoggedMembership =
      switch (position, content) {
      case (let position?, let content?): LoggedMembership(logID: position, membership: content)
      case (nil, nil): .none
      case (nil, _?): throw decoder.invalid("the membership lacks the position of its entry")
      case (_?, nil): throw decoder.invalid("the position of a membership lacks the membership")
      }
    self.init(
      lastLogID: lastLogID,
      membership: membership,
      timestamp: try fields.required("timestamp"),
      form: try fields.required("form"),
      byteCount: try fields.required("byteCount"),
      contentHash: try fields.required("contentHash"))
  }

  /// Encodes the description of a snapshot.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("lastLogID", self.lastLogID)
    try fields.write("membershipLogID", self.membership.logID)
    try fields.write("membership", self.membership.membership)
    try fields.write("timestamp", self.timestamp)
    try fields.write("form", self.form)
    try fields.write("byteCount", self.byteCount)
    try fields.write("contentHash", self.contentHash)
  }
}

extension SnapshotMeta.Form: MessagePart {
  private var nameInMessages: String {
    switch self {
    case .data: "data"
    case .handle: "handle"
    case .withheld: "withheld"
    }
  }

  package init(partFrom decoder: any Decoder) throws {
    let name = try String(partFrom: decoder)
    guard let known = Self.allCases.first(where: { $0.nameInMessages == name }) else {
      throw decoder.invalid("'\(name.prefix(40))' is not the form of a snapshot")
    }
    self = known
  }

  package func encodePart(to encoder: any Encoder) throws {
    try self.nameInMessages.encodePart(to: encoder)
  }
}

extension SnapshotResponse: Codable, CodableMessagePart {
  /// Decodes the response to a snapshot.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      vote: try fields.required("vote"),
      incarnation: try fields.optional("incarnation"))
  }

  /// Encodes the response to a snapshot.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("vote", self.vote)
    try fields.write("incarnation", self.incarnation)
  }
}
