extension TransportError: Codable, CodableMessagePart {
  /// Decodes the failure of a request.
  public init(from decoder: any Decoder) throws {
    let fields = try FieldReader(decoder)
    switch try fields.kind() {
    case "unreachable":
      self = .unreachable(try fields.required("reason"))
    case "connectionLost":
      self = .connectionLost(try fields.required("reason"))
    case "timedOut":
      self = .timedOut
    case "refused":
      self = .refused(try fields.required("rejection"))
    case "remote":
      self = .remote(try fields.required("reason"))
    case "tooLarge":
      self = .tooLarge(try fields.required("reason"))
    case "unsupported":
      self = .unsupported(try fields.required("reason"))
    case "malformed":
      self = .malformed(try fields.required("reason"))
    case let kind:
      throw fields.unknown(kind)
    }
  }

  /// Encodes the failure of a request.
  public func encode(to encoder: any Encoder) throws {
    var fields = FieldWriter(encoder)
    switch self {
    case .unreachable(let reason):
      try fields.write(kind: "unreachable")
      try fields.write("reason", reason)
    case .connectionLost(let reason):
      try fields.write(kind: "connectionLost")
      try fields.write("reason", reason)
    case .timedOut:
      try fields.write(kind: "timedOut")
    case .refused(let rejection):
      try fields.write(kind: "refused")
      try fields.write("rejection", rejection)
    case .remote(let reason):
      try fields.write(kind: "remote")
      try fields.write("reason", reason)
    case .tooLarge(let reason):
      try fields.write(kind: "tooLarge")
      try fields.write("reason", reason)
    case .unsupported(let reason):
      try fields.write(kind: "unsupported")
      try fields.write("reason", reason)
    case .malformed(let reason):
      try fields.write(kind: "malformed")
      try fields.write("reason", reason)
    }
  }
}
