import RaftCluster

/// Splits a command line into words, as a shell would.
///
/// No shell runs the command, but people write and test it in one. Blanks, quotes and backslashes
/// therefore mean what they mean there, and shell operators and variables are rejected instead of
/// silently becoming arguments. The line may hold secrets, so no error quotes a word of it.
package struct CommandWords {
  private var rest: Substring.UnicodeScalarView

  /// Returns the program and its arguments.
  ///
  /// - Throws: `ClusterError` of the kind `invalid`, which names the cause.
  package static func split(_ line: String) throws(ClusterError) -> [String] {
    var scanner: Self = Self(rest: line[...].unicodeScalars)
    var words: [String] = []
    while let word: String = try scanner.nextWord() { words.append(word) }
    guard let program: String = words.first else { return [] }
    let start: Character? = line.first { !$0.isWhitespace }
    if words.count == 1, start == "\"" || start == "'", program.contains(where: \.isWhitespace) {
      throw ClusterError(
        .invalid, "the whole command is in quotes, which make it one word: remove them")
    }
    if program.prefix(while: { $0 != "/" }).contains("=") {
      throw Self.needsShell("the variable that it sets before its program")
    }
    return words
  }

  private static func needsShell(_ subject: String) -> ClusterError {
    ClusterError(
      .invalid,
      "no shell runs the command, so nothing handles \(subject): use a script, or sh -c '…' sh %p %f"
    )
  }

  /// The error for a `$` or a backquote, which a shell expands within double quotes too.
  private static func needsExpansion(_ scalar: Unicode.Scalar) -> ClusterError {
    let cause: String = Self.needsShell("its '\(scalar)'").message
    return ClusterError(.invalid, "\(cause); for the character itself, write \\\(scalar)")
  }

  /// Consumes and returns the next word, or returns `nil` at the end of the line.
  private mutating func nextWord() throws(ClusterError) -> String? {
    var word: String?
    while let scalar: Unicode.Scalar = self.rest.popFirst() {
      switch scalar {
      case " ", "\t", "\n", "\r":
        if word != nil { return word }
      case "'", "\"":
        word = try (word ?? "") + self.text(until: scalar)
      case "\\":
        let escaped: Unicode.Scalar = self.rest.popFirst() ?? scalar
        if escaped != "\n" { word = (word ?? "") + String(escaped) }
      case "$", "`":
        throw Self.needsExpansion(scalar)
      case "|", "&", ";", "<", ">":
        throw Self.needsShell("its '\(scalar)' outside quotes")
      case "~" where word == nil:
        throw Self.needsShell("its '~' outside quotes")
      default:
        word = (word ?? "") + String(scalar)
      }
    }
    return word
  }

  /// Consumes quoted text through its closing quote, and returns it without escapes.
  private mutating func text(until quote: Unicode.Scalar) throws(ClusterError) -> String {
    var text: String = ""
    while var scalar: Unicode.Scalar = self.rest.popFirst() {
      if scalar == quote { return text }
      if quote == "\"", scalar == "$" || scalar == "`" { throw Self.needsExpansion(scalar) }
      if scalar == "\\", quote == "\"", let next: Unicode.Scalar = self.rest.first,
        "\"\\$`".unicodeScalars.contains(next)
      {
        scalar = self.rest.removeFirst()
      }
      text.unicodeScalars.append(scalar)
    }
    throw ClusterError(.invalid, "the command has a \(quote) that is not closed")
  }
}
