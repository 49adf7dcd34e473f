import RaftCommandLine
import RaftService

/// Prints what an application or its users have written, which can have any length and any characters.
enum ApplicationText {
  /// How many characters of a value a table shows.
  static let cellMax: Int = 300

  /// A table, followed by a line with the summary.
  static func table(
    _ heading: [String], _ rows: [[String]], _ summary: String, isTruncated: Bool,
    isAtLimit: Bool = true
  ) -> String {
    let cells: [[String]] = ([heading] + rows).map { $0.map(Self.cell) }
    let hint: String = isAtLimit ? "see --limit" : "the rest does not fit into a response"
    return TextTable.aligned(cells, left: heading.count) + summary
      + (isTruncated ? ", \(rows.count) shown; \(hint)\n" : "\n")
  }

  /// The escaped beginning of a text.
  static func cell(_ text: String) -> String {
    let scalars: String.UnicodeScalarView = text.unicodeScalars
    return String(scalars.prefix(Self.cellMax)).printable
      + (scalars.dropFirst(Self.cellMax).isEmpty ? "" : "…")
  }

  /// The exit status and the escaped message for an error of a request.
  static func failure(_ error: ClusterError) -> Failure {
    let message: String = error.message.printable
    guard !error.mayHaveTakenEffect else {
      return Failure(.outcomeUnknown, ClusterError(error.kind, message).description)
    }
    return Failure(error.kind == .notFound ? .noMatch : .failed, message)
  }
}
