/// The name of a field in a `Codable` message.
private struct FieldName: CodingKey {
  let stringValue: String

  init(stringValue: String) { self.stringValue = stringValue }

  var intValue: Int? { nil }

  init?(intValue: Int) { nil }

  /// What every spelling of the name has in common: its bytes in lower case, without separators.
  var essence: some Sequence<UInt8> {
    let capitals: ClosedRange<UInt8> = UInt8(ascii: "A")...UInt8(ascii: "Z")
    return self.stringValue.utf8.lazy
      .filter { !"_-. ".utf8.contains($0) }
      .map { capitals.contains($0) ? $0 + (UInt8(ascii: "a") - UInt8(ascii: "A")) : $0 }
  }
}

/// Reads the fields of a `Codable` message, and ignores those that later releases have added.
///
/// Some coders store no names, but only the values in their order. So a message reads its fields in the order
/// in which it writes them, and reads as optional exactly those that it writes as optional.
package struct FieldReader {
  private let container: KeyedDecodingContainer<FieldName>

  package init(_ decoder: any Decoder) throws {
    self.container = try decoder.container(keyedBy: FieldName.self)
  }

  package func required<Part: MessagePart>(_ name: String) throws -> Part {
    try self.container.decode(CodedPart<Part>.self, forKey: self.key(of: name)).part
  }

  package func optional<Part: MessagePart>(_ name: String) throws -> Part? {
    try self.container.decodeIfPresent(CodedPart<Part>.self, forKey: self.key(of: name))?.part
  }

  /// The key of a field, as the decoder spells it.
  ///
  /// A coder that converts keys may not restore them: through snake case, `lastLogID` returns as `lastLogId`.
  /// An optional field would then be taken for absent.
  private func key(of name: String) -> FieldName {
    let key = FieldName(stringValue: name)
    guard !self.container.contains(key) else { return key }
    return self.container.allKeys.first { $0.essence.elementsEqual(key.essence) } ?? key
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

  /// Writes a required field.
  package mutating func write<Part: MessagePart>(_ name: String, _ part: Part) throws {
    try self.container.encode(CodedPart(part), forKey: FieldName(stringValue: name))
  }

  /// Writes an optional field; a coder that stores names leaves it out if it is `nil`.
  package mutating func write<Part: MessagePart>(_ name: String, _ part: Part?) throws {
    let key = FieldName(stringValue: name)
    try self.container.encodeIfPresent(part.map { CodedPart($0) }, forKey: key)
  }

  /// Writes the field `kind`, which names the case of an enumeration.
  package mutating func write(kind: String) throws { try self.write("kind", kind) }
}
