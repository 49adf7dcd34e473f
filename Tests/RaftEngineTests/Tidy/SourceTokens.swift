/// The code of a file as a sequence of names and punctuation, for rules that span several lines.
struct SourceTokens {
  /// A name, a number, an arrow, or one other character that is not a space.
  struct Token {
    let text: String
    /// The index of its line.
    let line: Int
    /// Whether nothing separates it from the previous token.
    let isAttached: Bool

    var isName: Bool { self.text.utf8.first.map(SourceTokens.isPartOfName) ?? false }
  }

  private static let closingBrackets: [String: String] = ["(": ")", "[": "]", "{": "}", "<": ">"]

  let file: SourceFile
  private var tokens: [Token] = []

  init(_ file: SourceFile) {
    self.file = file
    for (line, code) in file.code.enumerated() {
      let bytes = Array(code.utf8)
      var start = 0
      while start < bytes.count {
        let end = Self.endOfToken(at: start, in: bytes)
        if bytes[start] != UInt8(ascii: " ") {
          let text = String(decoding: bytes[start..<end], as: UTF8.self)
          let isAttached = start > 0 && bytes[start - 1] != UInt8(ascii: " ")
          self.tokens.append(Token(text: text, line: line, isAttached: isAttached))
        }
        start = end
      }
    }
  }

  var indices: Range<Int> { self.tokens.indices }

  /// The token at this index, or an empty one outside the file.
  subscript(index: Int) -> Token {
    self.indices.contains(index) ? self.tokens[index] : Token(text: "", line: -1, isAttached: false)
  }

  /// The number of spaces before the line of a token.
  func indentation(at index: Int) -> Int {
    self.file.code[self[index].line].prefix { $0 == " " }.count
  }

  /// The indices between the bracket at `start` and its partner; `nil` if no bracket opens there.
  func content(ofBracketAt start: Int) -> Range<Int>? {
    let opening = self[start].text
    guard let closing = Self.closingBrackets[opening] else { return nil }
    var depth = 0
    for index in start..<self.tokens.count {
      if self.tokens[index].text == opening { depth += 1 }
      if self.tokens[index].text == closing { depth -= 1 }
      if depth == 0 { return start + 1..<index }
    }
    return nil
  }

  /// The indices of the type that begins at `start`, which may continue on further lines.
  func type(at start: Int) -> Range<Int> {
    let terminators: Set<String> = [",", ")", "]", ">", "=", "{", "}", ";", ""]
    let continuations: Set<String> = ["->", "async", "throws"]
    var end = start
    while !terminators.contains(self[end].text) {
      let beginsLine = end > start && self[end].line != self[end - 1].line
      if beginsLine, !continuations.contains(self[end].text) { break }
      end = (self.content(ofBracketAt: end)?.upperBound ?? end) + 1
    }
    return start..<end
  }

  private static func endOfToken(at start: Int, in bytes: [UInt8]) -> Int {
    var end = start
    while end < bytes.count, Self.isPartOfName(bytes[end]) { end += 1 }
    guard end == start else { return end }
    let isArrow =
      bytes[start] == UInt8(ascii: "-") && start + 1 < bytes.count
      && bytes[start + 1] == UInt8(ascii: ">")
    return start + (isArrow ? 2 : 1)
  }

  private static func isPartOfName(_ byte: UInt8) -> Bool {
    switch Unicode.Scalar(byte) {
    case "a"..."z", "A"..."Z", "0"..."9", "_", "$": true
    default: false
    }
  }
}
