/// A decimal number as its significant digits and a power of ten.
package struct DecimalText: Equatable {
  package let isNegative: Bool
  /// The digits without zeros at either end; none for 0.
  package let digits: String
  package let exponent: Int

  /// Parses digits with an optional sign, point and exponent.
  package init?(_ text: String) {
    let isSigned = text.utf8.first == UInt8(ascii: "-") || text.utf8.first == UInt8(ascii: "+")
    let halves = Array(text.utf8.dropFirst(isSigned ? 1 : 0))
      .split(maxSplits: 1, omittingEmptySubsequences: false) { $0 | 0x20 == UInt8(ascii: "e") }
    let parts = halves[0].split(
      separator: UInt8(ascii: "."), maxSplits: 1, omittingEmptySubsequences: false)
    let all = Array(parts.joined())
    guard !all.isEmpty, all.allSatisfy({ 0x30...0x39 ~= $0 }),
      let power = halves.count == 1 ? 0 : Int16(String(decoding: halves[1], as: UTF8.self))
    else { return nil }
    let zeros = all.reversed().prefix { $0 == 0x30 }.count
    self.digits = String(decoding: all.dropLast(zeros).drop { $0 == 0x30 }, as: UTF8.self)
    self.isNegative = text.utf8.first == UInt8(ascii: "-") && !self.digits.isEmpty
    self.exponent = self.digits.isEmpty ? 0 : Int(power) + zeros - (all.count - parts[0].count)
  }

  /// The digits after the point.
  package var fraction: String {
    let count = max(0, -self.exponent)
    return String(repeating: "0", count: max(0, count - self.digits.count))
      + self.digits.suffix(count)
  }
}
