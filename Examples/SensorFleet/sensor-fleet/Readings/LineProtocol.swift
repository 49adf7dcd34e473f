/// Readings as lines: `DEVICE NAME=NUMBER[,NAME=NUMBER…] [TIME]`, as InfluxDB takes them, too.
///
/// A device may have tags, as in `weather,room=kitchen`, which belong to its name. A backslash stands
/// before a space, comma, `=` or `#` of a name. A field may also be a whole number such as `5i`, or a
/// truth value, which counts as 1 or 0; a text is left out. Without a time, the reading is of the present. Empty lines and
/// lines that begin with `#` are ignored.
enum LineProtocol {
  /// Parses all lines; each is a row.
  static func parse(
    _ text: String, now: Int64, _ moments: MomentReader = MomentReader()
  ) -> ParsedRows {
    var rows = ParsedRows()
    var number = 0
    for line in text.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false) {
      number += 1
      Self.take(Array(line), number, now: now, moments, into: &rows)
    }
    return rows
  }

  /// Parses the line with this number, unless it is empty or a remark.
  static func take(
    _ line: [UInt8], _ number: Int, now: Int64, _ moments: MomentReader, into rows: inout ParsedRows
  ) {
    var line = line
    while let last = line.last, last == UInt8(ascii: "\r") || last == 0x20 { line.removeLast() }
    guard let first = line.first, first != UInt8(ascii: "#") else { return }
    rows.take(number) { leftOut throws(FieldError) in
      try Self.reading(line, now: now, moments, &leftOut)
    }
  }

  private static func reading(
    _ line: [UInt8], now: Int64, _ moments: MomentReader, _ leftOut: inout [ParsedRows.TextField]
  ) throws(FieldError) -> Reading {
    let words = Self.split(line[...], at: 0x20, quotesAfter: 1).filter { !$0.isEmpty }
    guard words.count > 1 else {
      throw FieldError("values", "they are missing; a line is DEVICE NAME=NUMBER,… [TIME]")
    }
    guard words.count <= 3 else {
      throw FieldError("line", "it has more than three parts: '\(Self.text(words[3]))'")
    }
    var values: [Reading.Value] = []
    let parts = Self.split(words[1], at: UInt8(ascii: ","), quotesAfter: 0)
    guard parts.count <= Reading.fieldsMax else {
      throw FieldError("line", "it has more than \(Reading.fieldsMax) fields")
    }
    for part in parts {
      let sides = Self.split(part, at: UInt8(ascii: "="), quotesAfter: 1)
      guard sides.count == 2 else {
        throw FieldError("values", "'\(Self.text(part))' is not of the form NAME=NUMBER")
      }
      let name = Self.text(sides[0])
      if let value = try Self.number(sides[1], of: name) {
        values.append(.init(name: name, value: value))
      } else {
        leftOut.append(.init(field: name, text: Self.text(sides[1])))
      }
    }
    var time = now
    if words.count == 3 { time = try moments.milliseconds(Self.text(words[2]), of: "time") }
    return try Reading(device: try Self.device(words[0]), time: time, values: values, now: now)
  }

  /// The name of a device; tags are sorted, so that their order makes no second device.
  private static func device(_ word: ArraySlice<UInt8>) throws(FieldError) -> String {
    let parts = Self.split(word, at: UInt8(ascii: ","))
    guard parts.count > 1 else { return Self.text(word) }
    for tag in parts.dropFirst() where Self.split(tag, at: UInt8(ascii: "=")).count != 2 {
      throw FieldError("device", "'\(Self.text(tag))' is no tag of the form NAME=TEXT")
    }
    return ([Self.text(parts[0])] + parts.dropFirst().map(Self.text).sorted()).joined(
      separator: ",")
  }

  /// The number of a field, 1 or 0 for a truth value; `nil` if it is a text.
  private static func number(
    _ field: ArraySlice<UInt8>, of name: String
  ) throws(FieldError) -> Double? {
    let text = Self.text(field)
    if let value = Double(text) { return value }
    if text.hasSuffix("i") || text.hasSuffix("u"), let value = Int64(text.dropLast()) {
      return Double(value)
    }
    switch text {
    case "t", "T", "true", "True", "TRUE": return 1
    case "f", "F", "false", "False", "FALSE": return 0
    default: break
    }
    guard field.first == UInt8(ascii: "\"") else {
      throw FieldError(name.isEmpty ? "values" : name, "'\(text)' is no number")
    }
    return nil
  }

  /// Splits at a separator, unless a backslash stands before it or it is part of a quoted text.
  ///
  /// Only the values of fields are quoted, so `quotesAfter` says how many parts come before them.
  private static func split(
    _ bytes: ArraySlice<UInt8>, at separator: UInt8, quotesAfter: Int = .max
  ) -> [ArraySlice<UInt8>] {
    guard bytes.contains(where: { $0 == UInt8(ascii: "\\") || $0 == UInt8(ascii: "\"") }) else {
      return bytes.split(
        separator: separator, maxSplits: Reading.fieldsMax, omittingEmptySubsequences: false)
    }
    var parts: [ArraySlice<UInt8>] = []
    var start = bytes.startIndex
    var isEscaped = false
    var isQuoted = false
    var isValue = false
    for (place, byte) in zip(bytes.indices, bytes) {
      let wasEscaped = isEscaped
      if isEscaped {
        isEscaped = false
      } else if byte == UInt8(ascii: "\\") {
        isEscaped = true
      } else if byte == UInt8(ascii: "\""), isQuoted || isValue && parts.count >= quotesAfter {
        isQuoted.toggle()
      } else if byte == separator, !isQuoted, parts.count < Reading.fieldsMax {
        parts.append(bytes[start..<place])
        start = place + 1
      }
      isValue = byte == UInt8(ascii: "=") && !isEscaped && !wasEscaped
    }
    return parts + [bytes[start...]]
  }

  /// The text without the backslashes before special characters.
  private static func text(_ bytes: ArraySlice<UInt8>) -> String {
    guard bytes.contains(UInt8(ascii: "\\")) else { return String(decoding: bytes, as: UTF8.self) }
    var text: [UInt8] = []
    var rest = bytes
    while let byte = rest.popFirst() {
      if byte == UInt8(ascii: "\\"), let next = rest.first, " ,=#\\".utf8.contains(next) {
        text.append(next)
        rest.removeFirst()
      } else {
        text.append(byte)
      }
    }
    return String(decoding: text, as: UTF8.self)
  }

  /// The name as it stands in a line.
  static func escaped(_ name: String) -> String {
    guard name.utf8.contains(where: { " ,=#\\".utf8.contains($0) }) else { return name }
    // Not by characters: a space and an accent behind it are one.
    let bytes = name.utf8.flatMap { " ,=#\\".utf8.contains($0) ? [UInt8(ascii: "\\"), $0] : [$0] }
    return String(decoding: bytes, as: UTF8.self)
  }
}
