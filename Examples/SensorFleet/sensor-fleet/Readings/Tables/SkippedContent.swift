import RaftCommandLine

/// What a table has besides readings, and how much of it: nothing is dropped without a word.
struct SkippedContent: Equatable, Sendable {
  /// Cells of one column that are no numbers.
  private struct Words: Equatable {
    var count = 0
    let example: String
    let row: Int
  }

  /// Rows that are none of the table's, by what they are.
  private var rows: [String: Int] = [:]
  private var words: [String: Words] = [:]
  /// Columns that are no values.
  var columns: [String] = []

  /// Counts a row.
  mutating func count(row kind: String) { self.rows[kind, default: 0] += 1 }

  /// Counts a cell that is no number.
  mutating func count(cell: String, of column: String, in row: Int) {
    // JSON can have any number of columns.
    let column = self.words.count < 1000 || self.words[column] != nil ? column : "further columns"
    self.words[column, default: Words(example: Self.inLine(cell), row: row)].count += 1
  }

  /// The text in a line of its own, and not too long for it.
  private static func inLine(_ cell: String) -> String {
    let line = String(cell.map { $0.isNewline ? " " : $0 })
    return line.count > 40 ? line.prefix(40) + "…" : line
  }

  /// A line for each kind; empty if nothing was left out.
  var lines: [String] {
    var lines: [String] = []
    if !self.columns.isEmpty {
      let names = self.columns.joined(separator: ", ")
      lines.append("\(counted(self.columns.count, "column")): \(names)")
    }
    for (column, words) in self.words.sorted(by: { $0.key < $1.key }) {
      lines.append(
        "\(counted(words.count, "cell")) of \(column) without a number, such as "
          + "'\(words.example)' in row \(words.row)")
    }
    for (kind, count) in self.rows.sorted(by: { $0.key < $1.key }) {
      lines.append("\(counted(count, "row")) \(kind)")
    }
    return lines
  }
}
