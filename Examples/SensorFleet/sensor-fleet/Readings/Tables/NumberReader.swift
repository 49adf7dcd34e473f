/// Reads numbers as people and spreadsheets write them; ambiguous ones are rejected.
struct NumberReader: Equatable, Sendable {
  /// The mark between whole and fraction.
  enum DecimalMark: String, CaseIterable, Sendable {
    case point, comma
  }

  /// What a cell has.
  enum Content: Equatable {
    case number(Double, unit: String)
    case empty
    /// No number, such as `on`, `--` and `unavailable`.
    case text
  }

  /// The decimal mark; `nil` to infer it from the numbers.
  var mark: DecimalMark?
  /// The marks that numbers have shown so far, where only one meaning was possible.
  private(set) var seen: Set<DecimalMark> = []
  /// The decimal mark of a number that has both, as in 1,234.5.
  private var proven: DecimalMark?
  /// Whether a point is the mark as long as no number shows a comma.
  var expectsPoint = true

  /// Reads a cell.
  ///
  /// - Throws: ``FieldError`` for this field if it has a number that is corrupt or has two
  ///   meanings.
  mutating func read(_ cell: String, of field: String) throws(FieldError) -> Content {
    if let number = self.simple(cell) { return .number(number, unit: "") }
    let text = cell.withPlainSigns
    guard !text.isEmpty else { return .empty }
    // Accounts write (3) and 3- for -3.
    let isBracketed = text.hasPrefix("(") && text.hasSuffix(")")
    var cursor = TextCursor(isBracketed ? String(text.dropFirst().dropLast()) : text)
    var hasMinus = isBracketed
    if !isBracketed, let sign = cursor.take("+-") { hasMinus = sign == UInt8(ascii: "-") }
    var ahead = cursor
    _ = ahead.take(".,")
    guard ahead.isAtDigit else {
      // A limit such as <0.5 is more than a word.
      if cursor.take("<>~=$") != nil, cursor.rest.contains(where: \.isNumber) {
        throw Self.corrupt(cell, field)
      }
      return .text
    }
    if text.hasPrefix("0x"), let number = Double(text) { return .number(number, unit: "") }
    guard let digits = Digits(&cursor) else { throw Self.corrupt(cell, field) }
    guard let plain = try self.plain(digits, cell, field) else { throw Self.corrupt(cell, field) }
    let exponent = Self.exponent(&cursor)
    if !hasMinus { hasMinus = cursor.take("-") != nil }
    cursor.skip(" ")
    let unit = cursor.rest
    guard Self.isUnit(unit), let number = Double((hasMinus ? "-" : "") + plain + exponent),
      number.isFinite
    else { throw Self.corrupt(cell, field) }
    if plain.utf8.count > 15, let whole = Int(plain), Int(exactly: number.magnitude) != whole {
      throw FieldError(field, "'\(cell)' has more digits than can be stored")
    }
    return .number(number, unit: unit)
  }

  /// Reads what almost all cells have: up to 15 digits, perhaps with a point whose meaning is
  /// clear.
  private func simple(_ cell: String) -> Double? {
    let isPointClear =
      self.mark == .point || self.mark == nil && self.seen == [.point] && self.proven != .comma
    var count = 0
    var hasPoint = false
    for byte in cell.utf8 {
      if byte == UInt8(ascii: "."), isPointClear, !hasPoint, count > 0 {
        hasPoint = true
      } else if (48...57).contains(byte) || byte == UInt8(ascii: "-") && count == 0 {
        count += 1
      } else {
        return nil
      }
    }
    return count < 16 ? Double(cell) : nil
  }

  private static func corrupt(_ cell: String, _ field: String) -> FieldError {
    FieldError(field, "'\(cell)' is not a number; the option skip leaves a column out")
  }

  /// Whether a text after a number can be its unit, such as `°C`, `%`, `m/s` or `m3`.
  private static func isUnit(_ text: String) -> Bool {
    let letters = text.last.map { "23".contains($0) } == true ? text.dropLast() : text[...]
    return text.utf8.count <= 16
      && letters.allSatisfy { $0.isLetter || "°%‰/²³·*µ$€".contains($0) }
  }

  /// Reads `e-3` and the like; without a digit after it, an `e` is no exponent.
  private static func exponent(_ cursor: inout TextCursor) -> String {
    var ahead = cursor
    guard ahead.take("eE") != nil else { return "" }
    let isNegative = ahead.take("+-") == UInt8(ascii: "-")
    guard let power = ahead.digits() else { return "" }
    cursor = ahead
    return "e\(isNegative ? "-" : "")\(power.value)"
  }

  /// The digits with a point as the decimal mark and no others; `nil` if the marks make no sense.
  private mutating func plain(
    _ digits: Digits, _ cell: String, _ field: String
  ) throws(FieldError) -> String? {
    guard let last = digits.marks.last else { return digits.groups[0] }
    let isGrouped =
      digits.groups.dropFirst().allSatisfy { $0.utf8.count == 3 }
      && (1...3).contains(digits.groups[0].utf8.count)
    let mark: DecimalMark? = last == "." ? .point : last == "," ? .comma : nil
    let isAlone = digits.marks.filter { $0 == last }.count == 1
    var hasFraction: Bool
    if let mark, isAlone {
      // Of one mark and three digits after it, as in 1,234, the number alone is ambiguous.
      if digits.marks.count == 1, isGrouped, digits.groups[0] != "0" {
        hasFraction = try self.isDecimal(mark, cell, field)
      } else {
        hasFraction = true
        self.seen.insert(mark)
        if digits.marks.contains(mark == .point ? "," : ".") { self.proven = mark }
      }
      if let given = self.mark, hasFraction, given != mark { return nil }
    } else {
      hasFraction = false
    }
    let whole = hasFraction ? digits.groups.dropLast() : digits.groups[...]
    let separators = Set(hasFraction ? digits.marks.dropLast() : digits.marks)
    guard separators.count <= 1, whole.dropFirst().allSatisfy({ $0.utf8.count == 3 }),
      whole.count == 1 || (1...3).contains(whole[0].utf8.count)
    else { return nil }
    return whole.joined() + (hasFraction ? "." + (digits.groups.last ?? "") : "")
  }

  /// Whether this mark of `1,234` or `1.234` is the decimal one.
  private func isDecimal(
    _ mark: DecimalMark, _ cell: String, _ field: String
  ) throws(FieldError) -> Bool {
    if let given = self.mark ?? self.proven { return given == mark }
    let known: Set<DecimalMark> = self.seen.isEmpty && self.expectsPoint ? [.point] : self.seen
    guard known == [mark] else {
      throw FieldError(
        field,
        "'\(cell)' can have thousands or a fraction: the option decimal says the mark of fractions "
          + "(point or comma)")
    }
    return true
  }
}

/// Groups of digits with the marks between them.
private struct Digits {
  private(set) var groups: [String] = []
  private(set) var marks: [Character] = []

  /// Reads digits, and marks with a digit behind them; `nil` if there are more than any number has.
  init?(_ cursor: inout TextCursor) {
    self.groups.append(cursor.digitText())
    while let byte = cursor.next, ".,' ".utf8.contains(byte) {
      var ahead = cursor
      _ = ahead.take(".,' ")
      let isEndOfNumber = !ahead.isAtDigit
      // A point may end a number, as in `5.`; a space may stand before its unit.
      if isEndOfNumber, byte != UInt8(ascii: ".") { return }
      cursor = ahead
      guard !isEndOfNumber else { return }
      self.marks.append(Character(UnicodeScalar(byte)))
      self.groups.append(cursor.digitText())
      guard self.groups.count < 10 else { return nil }
    }
  }
}
