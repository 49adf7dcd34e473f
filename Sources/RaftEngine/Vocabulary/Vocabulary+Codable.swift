// Numbers are coded as numbers. IDs of 64 or more random bits are coded as their texts, since many
// readers of JSON round such numbers.

extension Decoder {
  /// Decodes a single value, and converts it.
  fileprivate func decode<Coded: Decodable, Value>(_ convert: (Coded) -> Value?) throws -> Value {
    let container = try self.singleValueContainer()
    let coded = try container.decode(Coded.self)
    guard let value = convert(coded) else {
      throw DecodingError.dataCorruptedError(
        in: container, debugDescription: "'\(coded)' is not a valid \(Value.self)")
    }
    return value
  }
}

extension Encoder {
  fileprivate func encode(_ value: some Encodable) throws {
    var container = self.singleValueContainer()
    try container.encode(value)
  }
}

extension NodeID: Codable {
  /// Decodes a number.
  public init(from decoder: any Decoder) throws { self = try decoder.decode { NodeID($0) } }
  /// Encodes a number.
  public func encode(to encoder: any Encoder) throws { try encoder.encode(self.rawValue) }
}

extension Term: Codable {
  /// Decodes a number.
  public init(from decoder: any Decoder) throws { self = try decoder.decode { Term($0) } }
  /// Encodes a number.
  public func encode(to encoder: any Encoder) throws { try encoder.encode(self.rawValue) }
}

extension LogIndex: Codable {
  /// Decodes a number.
  public init(from decoder: any Decoder) throws { self = try decoder.decode { LogIndex($0) } }
  /// Encodes a number.
  public func encode(to encoder: any Encoder) throws { try encoder.encode(self.rawValue) }
}

extension Timestamp: Codable {
  /// Decodes nanoseconds since 1970.
  public init(from decoder: any Decoder) throws {
    self = try decoder.decode { Timestamp(nanoseconds: $0) }
  }
  /// Encodes nanoseconds since 1970.
  public func encode(to encoder: any Encoder) throws { try encoder.encode(self.nanoseconds) }
}

extension Incarnation: Codable {
  /// Decodes hexadecimal digits.
  public init(from decoder: any Decoder) throws {
    self = try decoder.decode { (text: String) in UInt64(text, radix: 16).map(Incarnation.init) }
  }
  /// Encodes hexadecimal digits.
  public func encode(to encoder: any Encoder) throws { try encoder.encode(self.description) }
}

extension ClusterID: Codable {
  /// Decodes the ID's text.
  public init(from decoder: any Decoder) throws {
    self = try decoder.decode { (text: String) in ClusterID(text) }
  }
  /// Encodes the ID's text.
  public func encode(to encoder: any Encoder) throws { try encoder.encode(self.description) }
}

extension Member.Role: Codable {
  private var name: String { self == .witness ? "witness" : "replica" }

  /// Decodes `replica` or `witness`.
  public init(from decoder: any Decoder) throws {
    self = try decoder.decode { name in Self.allCases.first { $0.name == name } }
  }
  /// Encodes `replica` or `witness`.
  public func encode(to encoder: any Encoder) throws { try encoder.encode(self.name) }
}

extension ServerState: Codable {
  private var name: String {
    ["learner", "follower", "candidate", "leader", "shutdown"][Int(self.rawValue)]
  }

  /// Decodes a name such as `leader`.
  public init(from decoder: any Decoder) throws {
    self = try decoder.decode { name in Self.allCases.first { $0.name == name } }
  }
  /// Encodes a name such as `leader`.
  public func encode(to encoder: any Encoder) throws { try encoder.encode(self.name) }
}
