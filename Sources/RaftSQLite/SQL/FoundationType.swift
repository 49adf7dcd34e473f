#if SQLite
import RaftJSON

/// A type of Foundation whose `Codable` form is unfit for SQL.
///
/// The library does not import Foundation, so it knows them by name, and takes them apart and builds
/// them through `Codable`. `UUID` needs no case, since it codes itself as its text.
enum FoundationType {
  case date, data, url, decimal

  init?(_ type: Any.Type) {
    switch _typeName(type, qualified: true) {
    case "FoundationEssentials.Date", "Foundation.Date": self = .date
    case "FoundationEssentials.Data", "Foundation.Data": self = .data
    case "FoundationEssentials.URL", "Foundation.URL": self = .url
    // On Apple's platforms it is a structure of C.
    case "FoundationEssentials.Decimal", "Foundation.Decimal", "__C.NSDecimal", "__C.Decimal":
      self = .decimal
    default: return nil
    }
  }

  /// What a column or a part of JSON must hold.
  var expectation: String {
    switch self {
    case .date:
      "it takes a text such as '2001-02-03 04:05:06'. A number has no known epoch: select "
        + "datetime(x, 'unixepoch'), datetime(x) of a Julian day, or "
        + "datetime(x + 978307200, 'unixepoch') of a timeIntervalSinceReferenceDate"
    case .data: "it takes a blob, or Base64 within JSON"
    case .url: "it takes a text in which special characters are percent-encoded"
    case .decimal:
      "it takes up to 38 digits, but only 15 from a real number, which may be inexact: "
        + "use round(), or a TEXT column"
    }
  }

  /// The SQL form of a value of this type.
  func sqlValue(of value: some Encodable) throws -> SQLValue {
    let parts = ValueEncoder()
    switch self {
    case .date:
      try value.encode(to: parts)
      if case .real(let seconds) = parts.scalar, let text = DateText.text(of: seconds) {
        return .text(text)
      }
      throw SQLiteError(.invalid, "SQLite has no text for the Date; its years are 0 to 9999")
    case .data:
      if let bytes = value as? any Sequence<UInt8> { return .blob(Array(bytes)) }
      throw SQLiteError(.invalid, "the Data has no bytes")
    case .url:
      try value.encode(to: parts)
      if parts.members["base"] == nil, let text = parts.members["relative"]?.scalar { return text }
      throw SQLiteError(.invalid, "the URL would lose its base: bind its absoluteURL")
    case .decimal:
      if case let text = "\(value)", DecimalText(text) != nil { return .text(text) }
      throw SQLiteError(.invalid, "the Decimal is NaN")
    }
  }

  /// The value of this type that SQL stands for; `nil` if there is none, or no exact one.
  func value<Value: Decodable>(_ type: Value.Type, of stored: SQLValue) -> Value? {
    switch (self, stored) {
    case (.date, .text(let text)):
      return DateText.seconds(of: text).flatMap {
        try? Value(from: RowDecoder(columns: [], values: [.real($0)]))
      }
    case (.data, .blob(let bytes)):
      return (type as? any RangeReplaceableCollection<UInt8>.Type)?.init(bytes) as? Value
    case (.url, .text(let text)):
      let url = try? Value(from: JSONValueDecoder(json: ["relative": .string(text)]))
      return url.flatMap { "\($0)" == text ? $0 : nil }
    case (.decimal, .text(let text)): return Self.decimal(DecimalText(text))
    case (.decimal, .integer(let number)): return Self.decimal(DecimalText("\(number)"))
    case (.decimal, .real(let number)):
      // Every number of 15 digits survives the conversion to a real number and back.
      return DecimalText("\(number)").flatMap { $0.digits.count <= 15 ? Self.decimal($0) : nil }
    default: return nil
    }
  }

  private static func decimal<Value: Decodable>(_ number: DecimalText?) -> Value? {
    guard let number, case let zeros = max(0, number.exponent - 127),
      let mantissa = UInt128("0" + number.digits + String(repeating: "0", count: zeros)),
      let exponent = Int8(exactly: number.exponent - zeros)
    else { return nil }
    let words = (0..<8).map { UInt16(truncatingIfNeeded: mantissa >> (16 * $0)) }
    let parts: JSON = [
      "exponent": .number(JSONNumber(exponent)),
      "length": .number(JSONNumber(8 - mantissa.leadingZeroBitCount / 16)),
      "isNegative": .bool(number.isNegative), "isCompact": .bool(zeros == 0 && mantissa != 0),
      "mantissa": .array(words.map { .number(JSONNumber($0)) }),
    ]
    let value = try? Value(from: JSONValueDecoder(json: parts))
    return value.flatMap { DecimalText("\($0)") == number ? $0 : nil }
  }
}

/// The form of `Data` within JSON, as Foundation's coders have it.
enum Base64 {
  private static let alphabet = Array(
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)
  private static let values = (0...UInt8.max).map { Self.alphabet.firstIndex(of: $0) }

  static func text(of bytes: [UInt8]) -> String {
    var text = Self.regroup(bytes.lazy.map(Int.init), from: 8, to: 6).map { Self.alphabet[Int($0)] }
    while text.count % 4 != 0 { text.append(UInt8(ascii: "=")) }
    return String(decoding: text, as: UTF8.self)
  }

  /// Accepts only what ``text(of:)`` writes.
  static func bytes(of text: String) -> [UInt8]? {
    let groups = text.utf8.compactMap { Self.values[Int($0)] }
    let bytes = Array(Self.regroup(groups, from: 6, to: 8).prefix(groups.count * 6 / 8))
    return Self.text(of: bytes).utf8.elementsEqual(text.utf8) ? bytes : nil
  }

  /// Cuts the bits into groups of another width, and fills the last one with zeros.
  private static func regroup(_ groups: some Sequence<Int>, from old: Int, to new: Int) -> [UInt8] {
    var (result, bits, count) = ([UInt8](), 0, 0)
    for group in groups {
      (bits, count) = (bits << old | group, count + old)
      while count >= new {
        count -= new
        result.append(UInt8(bits >> count))
        bits &= 1 << count - 1
      }
    }
    if count > 0 { result.append(UInt8(bits << (new - count))) }
    return result
  }
}
#endif
