/// The name of a field in a `Codable` message.
private struct FieldName: CodingKey {
  let stringValue: String

  init(stringValue: String) { self.stringValue = stringValue }

  var intValue: Int? { nil }

  init?(intValue: Int) { nil }
}

/// Reads the fields of a `Codable` message, and ignores those that later releases have added.
package struct FieldReader {
  private let container: KeyedDecodingContainer<FieldName>

  package init(_ decoder: any Decoder) throws {
    self.container = try decoder.container(keyedBy: FieldName.self)
  }

  package func required<Part: MessagePart>(_ name: String) throws -> Part {
    try self.container.decode(CodedPart<Part>.self, forKey: FieldName(stringValue: name)).part
  }

  package func optional<Part: MessagePart>(_ name: String) throws -> Part? {
    let key = FieldName(stringValue: name)
    return try self.container.decodeIfPresent(CodedPart<Part>.self, forKey: key)?.part
  }

  /// The field `kind`, which names the case of an enumeration.
  package func kind() throws -> String { try self.required("kind") }

  /// The error for a case that this release does not know.
  package func unknown(_ kind: String) -> DecodingError {
    .dataCorruptedError(
      forKey: FieldName(stringValue: "kind"), in: self.container,
      debugDescription: "the kind '\(kind.prefix(40))' is unknown")
  }
}

/// Writes the fields of a `Codable` message.
package struct FieldWriter {
  private var container: KeyedEncodingContainer<FieldName>

  package init(_ encoder: any Encoder) {
    self.container = encoder.container(keyedBy: FieldName.self)
  }

  /// Writes a field; `nil` leaves it out.
  package mutating func write<Part: MessagePart>(_ name: String, _ part: Part?) throws {
    guard let part else { return }
    try self.container.encode(CodedPart(part), forKey: FieldName(stringValue: name))
  }

  /// Writes the field `kind`, which names the case of an enumeration.
  package mutating func write(kind: String) throws { try self.write("kind", kind) }
}
