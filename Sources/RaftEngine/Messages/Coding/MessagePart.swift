/// A value inside a `Codable` message between nodes.
///
/// Many readers of JSON round numbers above 2^53, and terms, indices and node IDs can be larger. Types such
/// as ``Vote`` already have a `Codable` form with plain numbers, which applications have stored. So a message
/// codes its values through this protocol instead, where every number of 64 bits is a string of decimal digits.
///
/// Decoding makes the same checks as the binary frames, so a decoded message cannot trap a node.
package protocol MessagePart: SendableMetatype {
  init(partFrom decoder: any Decoder) throws
  func encodePart(to encoder: any Encoder) throws
}

/// A part whose `Codable` form has no plain 64-bit number, and can be used in messages unchanged.
package protocol CodableMessagePart: MessagePart, Codable {}

extension CodableMessagePart {
  package init(partFrom decoder: any Decoder) throws {
    self = try decoder.singleValueContainer().decode(Self.self)
  }

  package func encodePart(to encoder: any Encoder) throws {
    var container: any SingleValueEncodingContainer = encoder.singleValueContainer()
    try container.encode(self)
  }
}

/// Adapts a ``MessagePart`` to `Codable`, so that keyed and unkeyed containers can hold it.
struct CodedPart<Part: MessagePart>: Codable {
  let part: Part

  init(_ part: Part) { self.part = part }

  init(from decoder: any Decoder) throws { self.part = try Part(partFrom: decoder) }

  func encode(to encoder: any Encoder) throws { try self.part.encodePart(to: encoder) }
}

extension Decoder {
  /// The error for a value that no correct peer sends.
  package func invalid(_ reason: String) -> DecodingError {
    .dataCorrupted(DecodingError.Context(codingPath: self.codingPath, debugDescription: reason))
  }
}

extension Bool: CodableMessagePart {}
extension String: CodableMessagePart {}
extension UInt16: CodableMessagePart {}
extension UInt32: CodableMessagePart {}

extension UInt64: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    let digits = try String(partFrom: decoder)
    guard let number = UInt64(digits) else {
      throw decoder.invalid("'\(digits.prefix(40))' is not an unsigned number of 64 bits")
    }
    self = number
  }

  package func encodePart(to encoder: any Encoder) throws {
    try String(self).encodePart(to: encoder)
  }
}

/// The signed numbers in messages are durations and sizes, which are never negative.
extension Int64: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    let number = try UInt64(partFrom: decoder)
    guard let signed = Int64(exactly: number) else {
      throw decoder.invalid("\(number) is too large: it must be below 2^63")
    }
    self = signed
  }

  package func encodePart(to encoder: any Encoder) throws {
    try String(self).encodePart(to: encoder)
  }
}

extension Array: MessagePart where Element: MessagePart {
  package init(partFrom decoder: any Decoder) throws {
    self = try decoder.singleValueContainer().decode([CodedPart<Element>].self).map { $0.part }
  }

  package func encodePart(to encoder: any Encoder) throws {
    var container: any SingleValueEncodingContainer = encoder.singleValueContainer()
    try container.encode(self.map { CodedPart($0) })
  }
}
