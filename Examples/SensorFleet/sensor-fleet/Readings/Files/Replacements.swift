import RaftCommandLine
import SensorFleetModel

/// Finds the rows of a file that overwrite values of earlier rows, in bounded memory.
struct Replacements {
  /// A row as it is written.
  struct Row {
    let number: Int
    let columns: [String]
    let cells: [String]
    /// The indexes of the cells that are stored as values.
    let measured: [Int]
    /// The ``ReadingTime/excess`` of its time.
    let excess: Int32?
  }

  /// How many of the latest values are remembered at least.
  private static let valuesMax = 750_000
  /// How many bytes of rows are kept, to find the columns in which they differ.
  private static let sampleBytes = 8 << 20

  private let skipped: Set<String>
  /// The values by the hashes of their device, time and name, in two generations.
  private var newer: [UInt64: Collisions.Occupant] = [:]
  private var older: [UInt64: Collisions.Occupant] = [:]
  private var hasForgotten = false
  /// The first rows of the file by the hashes of their values, and the latest row.
  private var samples: [UInt64: Row] = [:]
  private var sampled = 0
  private var previous: (keys: [UInt64], row: Row)?
  /// The first example of each difference.
  private var examples: [(difference: String, rows: String)] = []
  /// How many rows overwrite a value.
  private(set) var count = 0
  /// Whether a different value was overwritten by a row that a column without values tells apart.
  private(set) var mergesSeries = false
  /// Whether a different value was overwritten by a row of another time, or of none.
  private(set) var mergesTimes: Bool = false

  init(skipping skipped: Set<String>) { self.skipped = skipped }

  mutating func take(_ reading: Reading, from row: Row) {
    let time = StableHash.of(StableHash.of(reading.device), UInt64(reading.time))
    let keys = reading.values.map { StableHash.of(time, StableHash.of($0.name)) }
    if self.newer.count >= Self.valuesMax {
      self.hasForgotten = !self.older.isEmpty
      (self.older, self.newer) = (self.newer, [:])
    }
    var replaced: UInt64?
    for (key, value) in zip(keys, reading.values) {
      let new: Collisions.Occupant = .init(value: value.value, excess: row.excess)
      let old: Collisions.Occupant? = self.newer[key] ?? self.older[key]
      self.newer[key] = old?.replaced(by: new) ?? new
      guard let old else { continue }
      replaced = replaced ?? key
      if old.isLost(to: new) { self.mergesTimes = true }
    }
    if let key = replaced {
      self.count += 1
      self.compare(
        self.previous?.keys.contains(key) == true ? self.previous?.row : self.samples[key], row)
    }
    self.previous = (keys, row)
    guard self.sampled < Self.sampleBytes else { return }
    self.sampled += (row.cells + row.columns).reduce(100 * keys.count) { $0 + 16 + $1.utf8.count }
    for key in keys { self.samples[key] = row }
  }

  private mutating func compare(_ old: Row?, _ new: Row) {
    var (labels, values): ([String], [String]) = ([], [])
    for (index, column) in new.columns.enumerated() where !self.skipped.contains(column) {
      guard let old, let other = old.columns.firstIndex(of: column),
        old.cells[other] != new.cells[index]
      else { continue }
      let isValue = new.measured.contains(index) || old.measured.contains(other)
      if isValue { values.append(column) } else { labels.append(column) }
    }
    self.mergesSeries = self.mergesSeries || !labels.isEmpty && !values.isEmpty
    let columns = labels.isEmpty ? values : labels
    let difference = columns.isEmpty ? "" : "; they differ in \(columns.joined(separator: ", "))"
    guard self.examples.count < 10, !self.examples.contains(where: { $0.difference == difference })
    else { return }
    let earlier = old.map { "row \($0.number)" } ?? "an earlier row"
    self.examples.append((difference, "row \(new.number) replaces \(earlier)"))
  }

  /// Lines for a report; empty if no row was replaced, and all were compared.
  var text: String {
    let limit =
      self.hasForgotten ? "rows over \(Self.valuesMax) values apart were not compared\n" : ""
    guard self.count > 0 else { return limit }
    let hasDifference = self.examples.contains { !$0.difference.isEmpty }
    let advice: String =
      if self.mergesTimes {
        "  times are stored in milliseconds: a series keeps one value in each\n"
      } else if hasDifference {
        "  --device-column or --name-column with such a column keeps both\n"
      } else {
        ""
      }
    return "\(counted(self.count, "row")) replaced values of the same device, time and name:\n"
      + self.examples.map { "  \($0.rows)\($0.difference)\n" }.joined()
      + advice + limit
  }
}
