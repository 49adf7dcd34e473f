import RaftCommandLine
import RaftHTTPTransport
import RaftJSON
import RaftService
import RaftServing

/// The output of `raftctl top`.
struct CallSummaryText {
  let summary: CallSummary
  /// The servers whose reports it has.
  let nodes: [NodeID]
  /// Why the others are missing.
  let errors: [String]
  let period: CallReport.Period
  /// The most rows of each table.
  let limit: Int

  private static let figureTitles: [String] = [
    "CALLS", "ERRORS", "SLOW", "TIME", "MEAN", "LONGEST",
  ]

  var tables: String {
    let tables: [String?] = [self.slowTable, self.callTable, self.groupTable]
    let time: String = Self.text(age: self.summary.seconds)
    let span: String =
      self.period == .recent ? "of the last \(time)" : "since the start, \(time) ago"
    let servers: String = self.nodes.map { "\($0)" }.joined(separator: ",")
    let counts: [Int] = [
      self.summary.slowCalls.count, self.summary.calls.count, self.summary.groups.count,
    ]
    var closing: String =
      "figures \(span), from \(self.nodes.count == 1 ? "node" : "nodes") \(servers)"
    if self.summary.slowCalls.isEmpty {
      closing += self.errors.isEmpty ? "; no call was slow" : "; no call was slow there"
    }
    if counts.contains(where: { $0 > self.limit }) { closing += "; --limit shows more rows" }
    return tables.compactMap(\.self).joined(separator: "\n")
      + ([closing] + self.notes).map { "\($0.printable)\n" }.joined()
  }

  /// The errors, and a hint if a call may block one of those servers.
  var notes: [String] {
    self.errors + self.errors.compactMap(CallSummary.hint(forSilence:)).prefix(1)
  }

  private var slowTable: String? {
    guard !self.summary.slowCalls.isEmpty else { return nil }
    let hasGroups: Bool = self.summary.slowCalls.contains { $0.slow.group != nil }
    let titles: [String] =
      ["SLOW CALL", "KIND"] + (hasGroups ? ["GROUP"] : []) + ["NODES", "ENDED", "DURATION"]
    let rows: [[String]] = self.summary.slowCalls.prefix(self.limit).map { row in
      var cells: [String] = [row.slow.call.name, row.slow.call.kind]
      if hasGroups { cells.append(row.slow.group ?? "-") }
      cells.append(row.nodes.map { "\($0)" }.joined(separator: ","))
      cells.append(row.slow.age.map { "\(Self.text(age: $0)) ago" } ?? "still running")
      cells.append(Self.text(seconds: row.slow.seconds))
      return cells
    }
    return TextTable.aligned([titles] + rows, left: titles.count - 1)
  }

  private var callTable: String {
    let rows: [[String]] = self.summary.calls.prefix(self.limit).map {
      [$0.call.name, $0.call.kind] + Self.cells($0.figures)
    }
    return TextTable.aligned([["NAME", "KIND"] + Self.figureTitles] + rows, left: 2)
  }

  private var groupTable: String? {
    guard !self.summary.groups.isEmpty else { return nil }
    let rows: [[String]] = self.summary.groups.prefix(self.limit).map {
      [$0.name, $0.figures.longest?.name ?? "-"] + Self.cells($0.figures)
    }
    return TextTable.aligned([["GROUP", "LONGEST CALL"] + Self.figureTitles] + rows, left: 2)
  }

  private static func cells(_ figures: CallReport.Figures) -> [String] {
    let counts: [Int] = [figures.count, figures.errorCount, figures.slowCount]
    let times: [Double] = [figures.seconds, figures.meanSeconds ?? 0, figures.secondsMax]
    return counts.map { "\($0)" } + times.map { figures.count > 0 ? Self.text(seconds: $0) : "-" }
  }

  /// A time in the largest unit in which it is at least 1, with a decimal below 100.
  static func text(seconds: Double) -> String {
    let unit: (name: String, seconds: Double) =
      seconds >= 1 ? ("s", 1) : seconds >= 0.001 ? ("ms", 0.001) : ("us", 0.000_001)
    let tenths: Int = Self.rounded(seconds / unit.seconds * 10)
    return (tenths < 1000 ? "\(tenths / 10).\(tenths % 10)" : "\((tenths + 5) / 10)") + unit.name
  }

  private static func text(age: Double) -> String {
    let seconds: Int = Self.rounded(age)
    return switch seconds {
    case ..<120: "\(seconds)s"
    case ..<7200: "\(seconds / 60)m"
    case ..<172_800: "\(seconds / 3600)h"
    default: "\(seconds / 86_400)d"
    }
  }

  /// A number from another process may be anything.
  private static func rounded(_ number: Double) -> Int {
    number > 0 ? Int(min(number, 1e18).rounded()) : 0
  }

  // MARK: JSON

  var json: String {
    JSONWriter.line { writer in
      writer.member("period_us", Self.microseconds(self.summary.seconds))
      writer.member("nodes", self.nodes)
      writer.member("slow_calls") { writer in
        writer.array(self.summary.slowCalls.prefix(self.limit)) { writer, row in
          writer.object { Self.write(row, to: &$0) }
        }
      }
      writer.member("calls") { writer in
        writer.array(self.summary.calls.prefix(self.limit)) { writer, row in
          writer.object { writer in
            Self.write(row.call, to: &writer)
            Self.write(row.figures, to: &writer)
          }
        }
      }
      writer.member("groups") { writer in
        writer.array(self.summary.groups.prefix(self.limit)) { writer, row in
          writer.object { writer in
            writer.member("name", row.name)
            Self.write(row.figures, to: &writer)
            writer.member("longest_call", row.figures.longest?.name)
          }
        }
      }
      writer.member("errors", self.errors)
    }
  }

  private static func microseconds(_ seconds: Double) -> Int { Self.rounded(seconds * 1e6) }

  private static func write(_ row: CallSummary.SlowRow, to writer: inout JSONWriter) {
    Self.write(row.slow.call, to: &writer)
    writer.member("group", row.slow.group)
    writer.member("nodes", row.nodes)
    writer.member("duration_us", Self.microseconds(row.slow.seconds))
    writer.member("running", row.slow.age == nil)
    writer.member("age_us", row.slow.age.map(Self.microseconds))
  }

  private static func write(_ call: CallReport.Call, to writer: inout JSONWriter) {
    writer.member("name", call.name)
    writer.member("kind", call.kind)
  }

  private static func write(_ figures: CallReport.Figures, to writer: inout JSONWriter) {
    writer.member("calls", figures.count)
    writer.member("errors", figures.errorCount)
    writer.member("slow", figures.slowCount)
    writer.member("time_us", Self.microseconds(figures.seconds))
    writer.member("longest_us", Self.microseconds(figures.secondsMax))
  }
}
