/// Escapes untrusted text, so that it cannot control the terminal that shows it.
package enum TerminalText {
  /// Whether a terminal shows the scalar as a character, so that it needs no escape.
  package static func shows(_ scalar: Unicode.Scalar) -> Bool {
    // The joiners are part of Persian words and of emoji.
    guard scalar != "\u{200C}", scalar != "\u{200D}" else { return true }
    return switch scalar.properties.generalCategory {
    case .control, .format, .surrogate, .privateUse, .unassigned, .lineSeparator,
      .paragraphSeparator:
      false
    default: true
    }
  }

  /// Returns the text with every control character or other unprintable scalar escaped.
  package static func printable(_ text: some StringProtocol) -> String {
    text.unicodeScalars.map { Self.shows($0) ? String($0) : $0.escaped(asASCII: true) }.joined()
  }
}
