/// A cursor in a short text, which advances as its parts are read.
struct TextCursor {
  private let bytes: [UInt8]
  private var offset = 0

  init(_ text: String) {
    self.bytes = Array(text.utf8)
  }

  var isAtEnd: Bool { self.offset == self.bytes.count }

  /// The byte at the cursor; `nil` at the end.
  var next: UInt8? { self.isAtEnd ? nil : self.bytes[self.offset] }

  /// The text from the cursor on.
  var rest: String { String(decoding: self.bytes[self.offset...], as: UTF8.self) }

  /// Whether a digit is next.
  var isAtDigit: Bool { self.next.map { (48...57).contains($0) } ?? false }

  /// Reads digits: their number, and how many there are; `nil` if there is none.
  mutating func digits() -> (value: Int, count: Int)? {
    let start = self.offset
    var value = 0
    while let byte = self.next, case let digit = Int(byte) - 48, (0...9).contains(digit),
      self.offset - start < 18
    {
      value = value * 10 + digit
      self.offset += 1
    }
    return self.offset == start ? nil : (value, self.offset - start)
  }

  /// Reads any number of digits as text; empty if there is none.
  mutating func digitText() -> String {
    let start = self.offset
    while self.isAtDigit { self.offset += 1 }
    return String(decoding: self.bytes[start..<self.offset], as: UTF8.self)
  }

  /// Reads letters, as small ones; empty if there is none.
  mutating func letters() -> String {
    guard let byte = self.next, byte >= 0x41 else { return "" }
    let start = self.offset
    while let byte = self.next, byte >= 0x80 || (0x61...0x7A).contains(byte | 0x20) {
      self.offset += 1
    }
    return String(decoding: self.bytes[start..<self.offset], as: UTF8.self).lowercased()
  }

  /// Passes one of these characters, if one is next.
  mutating func take(_ characters: String) -> UInt8? {
    guard let byte = self.next, characters.utf8.contains(byte) else { return nil }
    self.offset += 1
    return byte
  }

  /// Passes all of these characters that come next.
  mutating func skip(_ characters: String) {
    while self.take(characters) != nil {}
  }

  /// Passes all the rest.
  mutating func skipAll() { self.offset = self.bytes.count }
}
