extension Incarnation: CodableMessagePart {}
extension ClusterID: CodableMessagePart {}

extension NodeID: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    self.init(try UInt64(partFrom: decoder))
  }

  package func encodePart(to encoder: any Encoder) throws {
    try self.rawValue.encodePart(to: encoder)
  }
}

extension Timestamp: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    self.init(nanoseconds: try UInt64(partFrom: decoder))
  }

  package func encodePart(to encoder: any Encoder) throws {
    try self.nanoseconds.encodePart(to: encoder)
  }
}

/// Terms are below 2^63 in every format, so that incrementing a received one cannot overflow.
extension Term: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    self.init(UInt64(try Int64(partFrom: decoder)))
  }

  package func encodePart(to encoder: any Encoder) throws {
    try self.rawValue.encodePart(to: encoder)
  }
}

/// Indices are below 2^63 in every format, so that adding to a received one cannot overflow.
extension LogIndex: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    self.init(UInt64(try Int64(partFrom: decoder)))
  }

  package func encodePart(to encoder: any Encoder) throws {
    try self.rawValue.encodePart(to: encoder)
  }
}

extension LeaderID: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      term: try fields.required("term"),
      node: try fields.required("node"))
  }

  package func encodePart(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("term", self.term)
    try fields.write("node", self.node)
  }
}

extension Vote: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      leader: try fields.required("leader"),
      isCommitted: try fields.required("isCommitted"))
  }

  package func encodePart(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("leader", self.leader)
    try fields.write("isCommitted", self.isCommitted)
  }
}

extension LogID: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      leader: try fields.required("leader"),
      index: try fields.required("index"))
  }

  package func encodePart(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("leader", self.leader)
    try fields.write("index", self.index)
  }
}

extension LeadershipRule: MessagePart {
  private var nameInMessages: String {
    switch self {
    case .manyPerTerm: "manyPerTerm"
    case .onePerTerm: "onePerTerm"
    }
  }

  package init(partFrom decoder: any Decoder) throws {
    let name = try String(partFrom: decoder)
    guard let known = Self.allCases.first(where: { $0.nameInMessages == name }) else {
      throw decoder.invalid("'\(name.prefix(40))' is not a leadership rule")
    }
    self = known
  }

  package func encodePart(to encoder: any Encoder) throws {
    try self.nameInMessages.encodePart(to: encoder)
  }
}
