#if SQLite
import Raft

/// The texts of the migrations that a database has run, in their order.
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

  /// The indices at which another step has run than the one in the list.
  ///
  /// - Parameter comparesComments: Whether a comment makes a difference. It must where every replica runs the
  ///   command, since that has to have the same result in all releases.
  func indices(differingFrom migrations: [String], comparesComments: Bool = false) -> [Int] {
    (0..<min(self.steps.count, migrations.count)).filter { index in
      let applied: String = self.steps[index]
      let declared: String = migrations[index]
      if applied.hasSameBytes(as: declared) || Self.words(of: applied) == Self.words(of: declared) {
        return false
      }
      return comparesComments || Self.tokens(of: applied) != Self.tokens(of: declared)
    }
  }

  /// The text without its indentation and line ends.
  private static func words(of text: String) -> [[UInt8]] {
    text.utf8.split { $0 <= UInt8(ascii: " ") }.map(Array.init)
  }

  /// The text, split at white space, comments and punctuation; what is within quotes stays as it is.
  private static func tokens(of text: String) -> [ArraySlice<UInt8>] {
    var rest: ArraySlice<UInt8> = Array(text.utf8)[...]
    var tokens: [ArraySlice<UInt8>] = [[]]
    while let byte = rest.first {
      let scalar = Unicode.Scalar(byte)
      switch scalar {
      case "-" where rest.starts(with: "--".utf8):
        Self.remove(from: &rest, opening: 2, through: "\n")
        tokens.append([])
      case "/" where rest.starts(with: "/*".utf8):
        Self.remove(from: &rest, opening: 2, through: "*/")
        tokens.append([])
      case "'", "\"", "`", "[":
        let end: String = scalar == "[" ? "]" : String(scalar)
        tokens[tokens.count - 1] += Self.remove(from: &rest, opening: 1, through: end)
      case "(", ")", ",", ";":
        tokens += [[rest.removeFirst()], []]
      case " ", "\t", "\n", "\r", "\u{C}":
        rest.removeFirst()
        tokens.append([])
      default: tokens[tokens.count - 1].append(rest.removeFirst())
      }
    }
    return tokens.filter { !$0.isEmpty }
  }

  /// Removes and returns a comment or a quotation whose opening has so many bytes; without an end, the whole text.
  @discardableResult
  private static func remove(from text: inout ArraySlice<UInt8>, opening: Int, through end: String)
    -> ArraySlice<UInt8>
  {
    var rest: ArraySlice<UInt8> = text.dropFirst(opening)
    while !rest.isEmpty, !rest.starts(with: end.utf8) { rest.removeFirst() }
    rest = rest.dropFirst(end.utf8.count)
    defer { text = rest }
    return text.dropLast(rest.count)
  }
}
#endif
