/// Readings as lines: `DEVICE NAME=NUMBER[,NAME=NUMBER…] [TIME]`, InfluxDB's line protocol.
///
/// A device may have tags, as in `weather,room=kitchen`, which belong to its name. A backslash stands
/// before a space, comma, `=` or `#` of a name. A field may also be a whole number such as `5i`, or a
/// truth value, which counts as 1 or 0; a quoted text, which may span lines, is left out. Without a
/// time, the reading is of the present. Empty lines and lines that begin with `#` are ignored.
struct LineProtocol {
  private let bytes: UnsafeRawBufferPointer
  private let isInflux: Bool
  private var index: Int
  /// The first thing that is wrong; the line is still read to its end.
  private var fault: FieldError?

  /// Parses all lines; each is a row.
  static func parse(
    _ text: String, now: Int64, _ times: TimestampReader = TimestampReader(), isInflux: Bool = false
  ) -> ParsedRows {
    var rows = ParsedRows()
    Array(text.utf8).withUnsafeBytes { text in
      var (start, number) = (0, 1)
      while start < text.count {
        let end = Self.take(text, from: start, number, now: now, times, isInflux, into: &rows)
        number += 1 + text[start..<end].count { $0 == UInt8(ascii: "\n") }
        start = end + 1
      }
    }
    return rows
  }

  /// Parses the line with this number, unless it is empty or a remark; returns where it ends.
  ///
  /// - Parameter isInflux: Whether a word without tags is a measurement. Otherwise it is the whole
  ///   name of a device, which is how the fleet's own clients send any name; large integers are
  ///   then rounded, and a quote that is not closed costs only its line.
  static func take(
    _ text: UnsafeRawBufferPointer, from start: Int, _ number: Int, now: Int64,
    _ times: TimestampReader, _ isInflux: Bool, into rows: inout ParsedRows
  ) -> Int {
    var line = LineProtocol(bytes: text, isInflux: isInflux, index: start)
    while line.take(" \t\r") {}
    if !line.isAtEnd, !line.take("#") {
      rows.take(number) { leftOut throws(FieldError) in
        let device = line.device()
        let values = line.values(&leftOut)
        let (stamp, rest) = (line.word(upTo: " "), line.word(upTo: " "))
        if let fault = line.fault { throw fault }
        guard rest.isEmpty else {
          throw FieldError("line", "it has more than three parts: '\(rest)'")
        }
        let time: ReadingTime = stamp.isEmpty ? .arrival(now) : try times.time(stamp, of: "time")
        let reading: Reading = try Reading(
          device: device, time: time.milliseconds, values: values, now: now,
          valuesMax: isInflux ? Reading.fieldsMax : Reading.valuesMax)
        return (reading, time.excess)
      }
    }
    while !line.isAtEnd { line.index += 1 }
    return line.index
  }

  private var isAtEnd: Bool {
    self.index == self.bytes.count || self.bytes[self.index] == UInt8(ascii: "\n")
  }

  private mutating func take(_ characters: String) -> Bool {
    guard !self.isAtEnd, characters.utf8.contains(self.bytes[self.index]) else { return false }
    self.index += 1
    return true
  }

  private mutating func fail(_ field: String, _ problem: @autoclosure () -> String) {
    if self.fault == nil { self.fault = FieldError(field, problem()) }
  }

  /// Reads up to one of these separators, without the backslashes before special characters.
  private mutating func word(upTo separators: String) -> String {
    if separators == " " { while self.take(" ") {} }
    var text: [UInt8] = []
    while !self.isAtEnd, !separators.utf8.contains(self.bytes[self.index]) {
      self.index += 1
      if self.bytes[self.index - 1] == UInt8(ascii: "\\") { _ = self.take(" ,=#\\") }
      text.append(self.bytes[self.index - 1])
    }
    while self.isAtEnd, text.last == UInt8(ascii: "\r") { text.removeLast() }
    return String(decoding: text, as: UTF8.self)
  }

  /// The name of a device; tags are sorted, so that their order makes no second device.
  private mutating func device() -> String {
    /// A part keeps its backslashes if it could be taken for several parts without them.
    func distinct(_ part: String, _ separators: String) -> String {
      part.utf8.contains(where: separators.utf8.contains)
        && part.utf8.contains(where: "=\\".utf8.contains) || part.utf8.last == UInt8(ascii: "\\")
        ? Self.escaped(part, ",=\\") : part
    }
    let name = self.word(upTo: ", ")
    var tags: [String] = []
    while self.take(",") {
      let key = self.word(upTo: "=, ")
      let value = self.take("=") ? self.word(upTo: "=, ") : nil
      if value == nil || self.take("=") {
        self.fail("device", "'\(key)' is not a tag of the form NAME=TEXT")
        _ = self.word(upTo: ", ")
      }
      // More tags than this make the name too long anyway.
      guard tags.count < Reading.nameMax else { continue }
      let isPlain = !key.utf8.contains(UInt8(ascii: ","))
      let name = isPlain ? distinct(key, "=") : Self.escaped(key, ",=\\")
      tags.append("\(name)=\(distinct(value ?? "", ","))")
    }
    guard self.isInflux || !tags.isEmpty else { return name }
    return ([distinct(name, ",")] + tags.sorted()).joined(separator: ",")
  }

  private mutating func values(_ leftOut: inout [ParsedRows.TextField]) -> [Reading.Value] {
    while self.take(" \r") {}
    if self.isAtEnd {
      self.fail("values", "they are missing; a line is DEVICE NAME=NUMBER,… [TIME]")
    }
    var values: [Reading.Value] = []
    repeat {
      let name = self.word(upTo: "=, ")
      if values.count + leftOut.count == Reading.fieldsMax {
        self.fail("line", "it has more than \(Reading.fieldsMax) fields")
      }
      if !self.take("=") {
        self.fail("values", "'\(name)' is not of the form NAME=NUMBER")
      } else if let text = self.quoted(of: name) {
        if self.fault == nil { leftOut.append(.init(field: name, text: text)) }
      } else if let value = self.number(of: name), self.fault == nil {
        values.append(.init(name: name, value: value))
      }
    } while self.take(",")
    if self.fault != nil { leftOut = [] }
    return values
  }

  /// Reads a text with its quotes; `nil` if none is next.
  private mutating func quoted(of name: String) -> String? {
    let start = self.index
    guard self.take("\"") else { return nil }
    while self.index < self.bytes.count, self.bytes[self.index] != UInt8(ascii: "\"") {
      let step = self.bytes[self.index] == UInt8(ascii: "\\") ? 2 : 1
      self.index = min(self.index + step, self.bytes.count)
    }
    let isClosed = self.take("\"")
    let text = String(decoding: self.bytes[start..<self.index], as: UTF8.self)
    if !isClosed || !self.word(upTo: ", ").isEmpty {
      var lines = text.utf8.split(separator: UInt8(ascii: "\n")).count
      if !self.isInflux, let end = self.bytes[start..<self.index].firstIndex(of: 0x0A) {
        (self.index, lines) = (end, 1)
      }
      self.fault = FieldError(
        name, "its quote is not closed" + (lines > 1 ? ", so \(lines) lines are not read" : ""))
    }
    return text
  }

  /// Reads a number, or a truth value as 1 or 0.
  private mutating func number(of name: String) -> Double? {
    let text = self.word(upTo: ", ")
    if let value = Double(text) { return value }
    if ["t", "T", "true", "True", "TRUE"].contains(text) { return 1 }
    if ["f", "F", "false", "False", "FALSE"].contains(text) { return 0 }
    let whole = text.hasSuffix("i") || text.hasSuffix("u") ? Int128(text.dropLast()) : nil
    if let whole, !self.isInflux || Double(exactly: whole) != nil { return Double(whole) }
    self.fail(
      name.isEmpty ? "values" : name,
      "'\(text)' \(whole == nil ? "is not a number" : "has more digits than can be stored")")
    return nil
  }

  /// The name as it stands in a line.
  static func escaped(_ name: String, _ special: String = " ,=#\\") -> String {
    guard name.utf8.contains(where: special.utf8.contains) else { return name }
    // Not by characters: a space and an accent behind it are one.
    let bytes = name.utf8.flatMap { special.utf8.contains($0) ? [UInt8(ascii: "\\"), $0] : [$0] }
    return String(decoding: bytes, as: UTF8.self)
  }
}
