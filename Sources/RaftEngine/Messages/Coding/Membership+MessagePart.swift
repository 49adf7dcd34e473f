extension Membership: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    let configurations: [[NodeID]] = try fields.required("configurations")
    let members: [Member] = try fields.required("members")
    let leavingRule: LeavingRule = try fields.required("leavingRule")
    let terms: Terms = try fields.required("terms")
    do throws(MembershipError) {
      self = try Membership(
        configurations: configurations, members: members, leavingRule: leavingRule, terms: terms)
    } catch {
      throw decoder.invalid(error.description)
    }
  }

  package func encodePart(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("configurations", self.configurations)
    try fields.write("members", self.members)
    try fields.write("leavingRule", self.leavingRule)
    try fields.write("terms", self.terms)
  }
}

extension Membership.LeavingRule: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    switch try fields.kind() {
    case "retain":
      self = .retain
    case "drop":
      self = .drop(except: try fields.required("except"))
    case let kind:
      throw fields.unknown(kind)
    }
  }

  package func encodePart(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    switch self {
    case .retain:
      try fields.write(kind: "retain")
    case .drop(let except):
      try fields.write(kind: "drop")
      try fields.write("except", except)
    }
  }
}

extension Membership.Terms: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      cluster: try fields.optional("cluster"),
      leadershipRule: try fields.required("leadershipRule"),
      largestPromise: try fields.optional("largestPromise"),
      featureLevel: try fields.required("featureLevel"))
  }

  package func encodePart(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("cluster", self.cluster)
    try fields.write("leadershipRule", self.leadershipRule)
    try fields.write("largestPromise", self.largestPromise)
    try fields.write("featureLevel", self.featureLevel)
  }
}

extension Member: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    self.init(
      id: try fields.required("id"),
      address: try fields.required("address"),
      name: try fields.required("name"),
      metadata: (try fields.required("metadata") as MemberMetadata).texts,
      incarnation: try fields.optional("incarnation"),
      role: try fields.required("role"),
      isPromotedWhenCaughtUp: try fields.required("isPromotedWhenCaughtUp"))
  }

  package func encodePart(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    try fields.write("id", self.id)
    try fields.write("address", self.address)
    try fields.write("name", self.name)
    try fields.write("metadata", MemberMetadata(texts: self.metadata))
    try fields.write("incarnation", self.incarnation)
    try fields.write("role", self.role)
    try fields.write("isPromotedWhenCaughtUp", self.isPromotedWhenCaughtUp)
  }
}

extension Member.Role: CodableMessagePart {}

/// The metadata of a member, which is coded as one keyed container.
private struct MemberMetadata {
  let texts: Member.Metadata
}

extension MemberMetadata: MessagePart {
  init(partFrom decoder: any Decoder) throws {
    self.init(texts: try decoder.singleValueContainer().decode(Member.Metadata.self))
  }

  func encodePart(to encoder: any Encoder) throws {
    var container: any SingleValueEncodingContainer = encoder.singleValueContainer()
    try container.encode(self.texts)
  }
}
