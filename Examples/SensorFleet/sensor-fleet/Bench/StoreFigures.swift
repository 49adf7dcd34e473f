import RaftCommandLine

/// What a system needed for the readings of a benchmark.
struct StoreFigures: Sendable {
  let name: String
  let readings: Int
  /// From the first request to the last acknowledgement.
  var storing: Duration = .zero
  /// The processor time of the servers, and of this process, which makes and sends the readings.
  var processorTime: (servers: Duration, clients: Duration) = (.zero, .zero)
  var diskBytes = 0
  var copies = 1
  /// The most memory of each server.
  var memory: [Int] = []
  var restart: Duration = .zero
  var hour: Duration = .zero
  var everything: Duration = .zero
  var counted = 0

  /// The rows of all systems side by side.
  static func table(_ columns: [StoreFigures]) -> String {
    let rows = columns.map(\.rows)
    var cells = [[""] + columns.map(\.name)]
    for index in rows[0].indices { cells.append([rows[0][index].0] + rows.map { $0[index].1 }) }
    return TextTable.aligned(cells, left: 1)
  }

  private var rows: [(String, String)] {
    let count = Double(self.readings)
    let (servers, clients) = self.processorTime
    return [
      ("readings stored a second", Self.text(count / (self.storing / .seconds(1)), 0)),
      ("CPU us a reading", Self.text(servers / .microseconds(1) / count, 2)),
      ("CPU us a reading, clients", Self.text(clients / .microseconds(1) / count, 2)),
      ("disk MB", Self.text(Double(self.diskBytes) / 1e6, 1)),
      ("disk MB, one copy", Self.text(Double(self.diskBytes / self.copies) / 1e6, 1)),
      ("memory MB, largest server", Self.text(Double(self.memory.max() ?? 0) / 1e6, 1)),
      ("memory MB, all servers", Self.text(Double(self.memory.reduce(0, +)) / 1e6, 1)),
      ("restart s", Self.text(self.restart / .seconds(1), 2)),
      ("query of an hour, ms", Self.text(self.hour / .milliseconds(1), 1)),
      ("query of everything, ms", Self.text(self.everything / .milliseconds(1), 1)),
      ("counted", Self.text(Double(self.counted), 0)),
    ]
  }

  /// The number, or a dash for what was not measured.
  private static func text(_ number: Double, _ digits: Int) -> String {
    number > 0 && number.isFinite ? number.rounded(to: digits) : "-"
  }
}
