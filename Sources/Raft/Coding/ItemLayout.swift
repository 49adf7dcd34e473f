/// The layout of `Codable` values: a byte with its version, then one CBOR data item (RFC 8949).
///
/// Structures are maps with the names of their properties as keys, so a later version of the
/// application can add optional properties. Maps and arrays have no length but an end mark;
/// numbers, text and `[UInt8]` have their shortest form.
package enum ItemLayout {
  package static let version: UInt8 = 1
  /// How deep maps and arrays can be nested in a command, and in all that the releases read.
  static let depthMax = 256

  // The major types, in the upper three bits of an item's first byte.
  package static let natural: UInt8 = 0 << 5
  package static let negative: UInt8 = 1 << 5
  package static let byteString: UInt8 = 2 << 5
  package static let text: UInt8 = 3 << 5
  package static let tag: UInt8 = 6 << 5
  static let simple: UInt8 = 7 << 5

  // Whole first bytes.
  package static let array: UInt8 = 0x9F
  package static let map: UInt8 = 0xBF
  package static let end: UInt8 = 0xFF
  package static let no: UInt8 = 0xF4
  package static let yes: UInt8 = 0xF5
  static let null: UInt8 = 0xF6
  package static let float: UInt8 = 0xFA
  package static let double: UInt8 = 0xFB
  /// The tags of numbers of 128 bits; a string of 16 bytes follows.
  static let wideNatural: UInt8 = 0xC2
  static let wideNegative: UInt8 = 0xC3
  /// `Data`: ``dataTag`` and a byte string follow; the tag keeps it apart from `[UInt8]`.
  static let data: UInt8 = 0xD8
  static let dataTag: UInt64 = 64

  /// The simple values from 1 to this one are a `nil` inside as many `.some`.
  static let nilLevelMax = 19

  static func isContainer(_ first: UInt8) -> Bool { first == Self.map || first == Self.array }
  static func isWide(_ first: UInt8) -> Bool { first | 1 == Self.wideNegative }

  /// How many `.some` enclose the `nil` with this first byte; `nil` for other items.
  static func nilLevel(_ first: UInt8) -> Int? {
    if first == Self.null { return 0 }
    let level = Int(first) - Int(Self.simple)
    return level > 0 && level <= Self.nilLevelMax ? level : nil
  }
}

/// Where an element lies in its container.
enum ItemKey: CodingKey {
  case name(String)
  case index(Int)

  init(stringValue: String) { self = .name(stringValue) }
  init(intValue: Int) { self = .index(intValue) }

  var stringValue: String {
    switch self {
    case .name(let name): name
    case .index(let index): "\(index)"
    }
  }

  var intValue: Int? {
    switch self {
    case .name: nil
    case .index(let index): index
    }
  }
}
