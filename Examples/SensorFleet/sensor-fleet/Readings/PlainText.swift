extension String {
  /// The text without white space around it, with plain spaces in it and no invisible marks, so that
  /// two names that look the same are the same.
  var withPlainSpaces: String { self.isPlain ? self : self.plain { $0 } }

  /// The text with plain spaces, signs and digits, as numbers and times need them.
  var withPlainSigns: String {
    guard !self.isPlain else { return self }
    return self.plain { scalar in
      switch scalar {
      case "\u{2212}": "-"
      // Wide letters, as Chinese and Japanese keyboards write them.
      case "\u{FF01}"..."\u{FF5E}": UnicodeScalar(UInt8(scalar.value - 0xFEE0))
      default: scalar
      }
    }
  }

  /// Whether the text has neither, as almost all names.
  var isPlain: Bool {
    self.utf8.first != 0x20 && self.utf8.last != 0x20
      && self.utf8.allSatisfy { (0x20..<0x80).contains($0) }
  }

  private func plain(_ letter: (UnicodeScalar) -> UnicodeScalar) -> String {
    var text = String.UnicodeScalarView()
    for scalar in self.unicodeScalars {
      switch scalar {
      case "\u{200B}", "\u{200E}", "\u{200F}", "\u{2060}", "\u{FEFF}": continue
      case _ where scalar.properties.isWhitespace: text.append(" ")
      default: text.append(letter(scalar))
      }
    }
    while text.last == " " { text.removeLast() }
    return String(text.drop { $0 == " " })
  }

  /// The text with control characters other than line feeds spelled out, so that a terminal shows it.
  var printable: String {
    guard !self.isPlain || self.utf8.contains(0x7F) else { return self }
    return self.unicodeScalars.reduce(into: "") { text, scalar in
      let isControl = scalar.properties.generalCategory == .control && scalar != "\n"
      text +=
        isControl || scalar.properties.isBidiControl
        ? scalar.escaped(asASCII: true) : String(scalar)
    }
  }

  /// The text as part of a URL, where only letters and digits of ASCII stand for themselves.
  var percentEncoded: String {
    self.utf8.reduce(into: "") { encoded, byte in
      switch byte {
      case 0x30...0x39, 0x41...0x5A, 0x61...0x7A: encoded.unicodeScalars.append(UnicodeScalar(byte))
      default: encoded += "%\(byte < 16 ? "0" : "")\(String(byte, radix: 16))"
      }
    }
  }
}
