/// `NaN`, `Infinity` and `-Infinity`, which are not JSON, but which Python's `json` module writes.
enum NonFiniteNumbers {
  private static let words: [[UInt8]] = ["NaN", "Infinity", "-Infinity"].map { Array($0.utf8) }

  /// The text with these words as strings, so that each costs only its own value, as in a table.
  static func quoted(in text: [UInt8]) -> [UInt8] {
    let quote: UInt8 = UInt8(ascii: "\"")
    var result: [UInt8] = []
    var copied: Int = 0
    var index: Int = 0
    var isInString: Bool = false
    while index < text.count {
      switch UnicodeScalar(text[index]) {
      case "\"": isInString.toggle()
      // A line that is cut off within a string does not affect the next one.
      case "\n": isInString = false
      case "\\" where isInString: index += 1
      case "N", "I", "-":
        guard !isInString, let word = Self.words.first(where: { text[index...].starts(with: $0) })
        else { break }
        result += text[copied..<index]
        result += [quote] + word + [quote]
        index += word.count
        copied = index
        continue
      default: break
      }
      index += 1
    }
    return result.isEmpty ? text : result + text[copied...]
  }
}
