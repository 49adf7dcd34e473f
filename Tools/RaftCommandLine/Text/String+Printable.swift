import RaftPlatform

extension Unicode.Scalar {
  /// Whether a terminal shows it as a character.
  package var isPrintable: Bool { TerminalText.shows(self) }
}

extension StringProtocol {
  /// The text with escapes for all that is not printable, so that it neither controls a terminal nor begins a line.
  package var printable: String { TerminalText.printable(self) }

  /// The lines with escapes for the characters that control a terminal or the direction of text.
  ///
  /// Line breaks and tabs stay. The escapes are those of JSON, so a JSON text keeps its meaning.
  package var withoutTerminalControls: String {
    self.unicodeScalars.reduce(into: "") { result, scalar in
      switch scalar {
      case "\0"..."\u{8}", "\u{B}"..."\u{1F}", "\u{7F}"..."\u{9F}", "\u{2028}"..."\u{202E}",
        "\u{2066}"..."\u{2069}":
        result += "\\u\(String(0x10000 + scalar.value, radix: 16).dropFirst())"
      default: result.unicodeScalars.append(scalar)
      }
    }
  }
}
