/// The words `true` and `false`, or `yes` and `no`, of a table, which are stored as 1 and 0.
///
/// They count only in a column that has nothing else: beside `ON` or `3` they are one of several
/// states, and nobody knows its number.
enum TruthValue {
  /// What stands for the unit of such a value, so that numbers are not mixed with it.
  static let unit = "true or false"

  /// The number of a cell; `nil` for any other text.
  static func number(_ cell: String) -> Double? {
    switch cell.withPlainSpaces.lowercased() {
    case "true", "yes": 1
    case "false", "no": 0
    default: nil
    }
  }

  /// Whether a column has such words alone; some cells may be empty.
  static func isAll(of cells: some Sequence<String>) -> Bool {
    let cells = cells.filter { !$0.withPlainSpaces.isEmpty }
    // `NO` alone is as likely a gas or a country.
    return cells.contains { $0.withPlainSpaces != "NO" }
      && cells.allSatisfy { Self.number($0) != nil }
  }
}
