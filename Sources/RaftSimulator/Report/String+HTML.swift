extension String {
  /// This JSON text without characters that could end a script element.
  ///
  /// They occur only inside JSON strings, where an escape has the same meaning.
  var escapedForScript: String {
    var text = ""
    for scalar in self.unicodeScalars {
      switch scalar {
      case "<", ">", "&", "'", "\u{7F}", "\u{2028}", "\u{2029}":
        let digits = String(scalar.value, radix: 16)
        text += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
      default: text.unicodeScalars.append(scalar)
      }
    }
    return text
  }

  /// The string as text or attribute of an HTML page.
  var escapedForHTML: String {
    var text = ""
    for scalar in self.unicodeScalars {
      switch scalar {
      case "<": text += "&lt;"
      case ">": text += "&gt;"
      case "&": text += "&amp;"
      case "\"": text += "&quot;"
      case "'": text += "&#39;"
      // HTML knows no other control characters.
      case "\u{0}"..<"\t", "\u{B}"..<" ", "\u{7F}"..<"\u{A0}": text += "\u{FFFD}"
      default: text.unicodeScalars.append(scalar)
      }
    }
    return text
  }
}
