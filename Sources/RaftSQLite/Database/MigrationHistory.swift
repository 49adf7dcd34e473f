#if SQLite
import Raft

/// The texts of the migrations that a database has run, in their order.
///
/// A step that was edited after it ran would give new databases another schema than old ones. So a
/// build's steps are compared with this history. The comparison splits the SQL into tokens, which
/// lets an author change comments and formatting.
struct MigrationHistory {
  let steps: [String]

  init(of connection: Connection) throws(StorageError) {
    let query: SQL = "SELECT sql FROM _raft_migrations ORDER BY number"
    self.steps = try connection.runInternal(query).map { $0[0].text ?? "" }
  }

  /// Whether all of these steps have run.
  func includes(_ migrations: [String]) -> Bool {
    self.steps.count >= migrations.count && self.indices(differingFrom: migrations).isEmpty
  }

  /// The indices at which the applied step differs from the one in `migrations`.
  ///
  /// `comparesComments` makes comments count as differences. That is necessary where every replica
  /// runs the command, since the result must be the same as in older releases.
  func indices(differingFrom migrations: [String], comparesComments: Bool = false) -> [Int] {
    (0..<min(self.steps.count, migrations.count)).filter { index in
      let applied: String = self.steps[index]
      let declared: String = migrations[index]
      guard !applied.hasSameBytes(as: declared) else { return false }
      guard comparesComments else { return !Self.isSame(applied, declared) }
      return Self.words(of: Array(applied.utf8)[...]) != Self.words(of: Array(declared.utf8)[...])
    }
  }

  /// Returns the migrations, with the recorded text in place of each one that counts as applied.
  func respelling(_ migrations: [String]) -> [String] {
    let differing: [Int] = self.indices(differingFrom: migrations)
    return migrations.indices.map { index in
      index < self.steps.count && !differing.contains(index) ? self.steps[index] : migrations[index]
    }
  }

  /// Whether two texts differ only in comments and in the amount of white space, even within quotes.
  static func isSame(_ first: String, _ second: String) -> Bool {
    Self.tokens(of: first).lazy.map(Self.words).elementsEqual(
      Self.tokens(of: second).lazy.map(Self.words))
  }

  /// Splits the text at white space and control characters.
  private static func words(of text: ArraySlice<UInt8>) -> [ArraySlice<UInt8>] {
    text.split { $0 <= UInt8(ascii: " ") }
  }

  // MARK: Tokens

  /// The operators of several characters; a longer one comes before any that is its prefix.
  private static let operators: [String] = [
    "->>", "->", "<=", ">=", "<>", "!=", "==", "||", "<<", ">>",
  ]

  /// The tokens as SQLite reads them, without white space and comments.
  static func tokens(of text: String) -> [ArraySlice<UInt8>] {
    var rest: ArraySlice<UInt8> = Array(text.utf8)[...]
    var tokens: [ArraySlice<UInt8>] = []
    while let byte = rest.first {
      if byte <= UInt8(ascii: " ") {
        rest.removeFirst()
      } else if rest.starts(with: "--".utf8) {
        Self.remove(from: &rest, opening: 2, through: "\n")
      } else if rest.starts(with: "/*".utf8) {
        Self.remove(from: &rest, opening: 2, through: "*/")
      } else {
        let start: ArraySlice<UInt8> = rest
        Self.removeToken(from: &rest)
        tokens.append(start.dropLast(rest.count))
      }
    }
    return tokens
  }

  /// Removes the token with which the text begins.
  private static func removeToken(from text: inout ArraySlice<UInt8>) {
    let byte: UInt8 = text[text.startIndex]
    let next = Unicode.Scalar(text.dropFirst().first ?? 0)
    switch Unicode.Scalar(byte) {
    case "'", "\"", "`":
      // A doubled quote does not end the token.
      while text.first == byte {
        Self.remove(from: &text, opening: 1, through: String(Unicode.Scalar(byte)))
      }
    case "[": Self.remove(from: &text, opening: 1, through: "]")
    case "x" where next == "'", "X" where next == "'":
      Self.remove(from: &text, opening: 2, through: "'")
    case "0" where next == "x" || next == "X": text = text.drop(while: Self.isInName)
    case "0"..."9": Self.removeNumber(from: &text)
    case "." where ("0"..."9").contains(next): Self.removeNumber(from: &text)
    case "?", ":", "@", "#": text = text.dropFirst().drop(while: Self.isInName)
    case _ where Self.isInName(byte): text = text.drop(while: Self.isInName)
    default:
      let length: Int? = Self.operators.first { text.starts(with: $0.utf8) }?.utf8.count
      text.removeFirst(length ?? 1)
    }
  }

  /// Removes a decimal number, whose exponent may have a sign.
  private static func removeNumber(from text: inout ArraySlice<UInt8>) {
    var followsExponent: Bool = false
    while let byte = text.first,
      Self.isInName(byte) || byte == UInt8(ascii: ".")
        || followsExponent && "+-".utf8.contains(byte)
    {
      followsExponent = "eE".utf8.contains(byte)
      text.removeFirst()
    }
  }

  private static func isInName(_ byte: UInt8) -> Bool {
    switch Unicode.Scalar(byte) {
    case "a"..."z", "A"..."Z", "0"..."9", "_", "$": true
    default: byte >= 0x80
    }
  }

  /// Removes a comment or quotation from the front: `opening` bytes, and everything through `end`.
  ///
  /// If `end` is missing, it removes the whole text.
  private static func remove(from text: inout ArraySlice<UInt8>, opening: Int, through end: String)
  {
    text = text.dropFirst(opening)
    while !text.isEmpty, !text.starts(with: end.utf8) { text.removeFirst() }
    text = text.dropFirst(end.utf8.count)
  }
}
#endif
