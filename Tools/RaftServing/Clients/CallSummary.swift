package import RaftService

/// The call reports of all servers of a cluster in one, for `raftctl top` and the dashboard.
///
/// Each call counts at one server, so figures are added. A slow operation in memory is slow on each replica, so
/// the slow calls with one name and group become one row, which lists their servers.
package struct CallSummary: Sendable {
  /// The slow calls with one name and group that are running, or else those that have ended.
  package struct SlowRow: Sendable {
    /// The first of them in the order of the list.
    package let slow: CallReport.SlowCall
    package var nodes: [NodeID]
  }

  private struct SlowKey: Hashable {
    let call: CallReport.Call
    let group: String?
    let isRunning: Bool
  }

  /// The longest time that a report covers.
  package let seconds: Double
  /// Those with the most time first, as are the groups.
  package let calls: [(call: CallReport.Call, figures: CallReport.Figures)]
  package let groups: [(name: String, figures: CallReport.Figures)]
  /// The running calls and then those of the last minute, each the longest first; then older ones, the newest first.
  package let slowCalls: [SlowRow]

  package init(_ reports: [(node: NodeID, report: CallReport)]) {
    self.seconds = reports.map(\.report.seconds).max() ?? 0
    let calls = reports.flatMap(\.report.calls).map { ($0.call, $0.figures) }
    self.calls = Self.sums(calls) { "\($0.name) \($0.kind)" }
    let groups = reports.flatMap(\.report.groups).map { ($0.group, $0.figures) }
    self.groups = Self.sums(groups) { $0 }
    self.slowCalls = Self.slowRows(reports)
  }

  /// How many groups each server is asked for, if so many are shown.
  ///
  /// The queries of a group can be spread over its servers, so it may be among the first at none of them.
  package static func requestedGroupCount(toShow count: Int) -> Int {
    min(max(count, 20), CallReport.groupCountMax / 5) * 5
  }

  /// Where to find the call that blocks a server; `nil` if the reason for its silence rules one out.
  ///
  /// Such a server cannot report that call, and would otherwise be taken for one that is down.
  package static func hint(forSilence reason: String) -> String? {
    guard reason.contains("no response") else { return nil }
    return "if a server runs but does not respond, look for 'is still running' in its log"
  }

  private static func sums<Key: Hashable>(
    _ rows: [(Key, CallReport.Figures)], text: (Key) -> String
  ) -> [(Key, CallReport.Figures)] {
    let sums: [Key: CallReport.Figures] = Dictionary(rows) { $0.adding($1) }
    return sums.map { ($0.key, $0.value) }.sorted {
      ($1.1.seconds, $1.1.count, text($0.0)) < ($0.1.seconds, $0.1.count, text($1.0))
    }
  }

  private static func slowRows(_ reports: [(node: NodeID, report: CallReport)]) -> [SlowRow] {
    func rank(_ slow: CallReport.SlowCall) -> (Int, Double) {
      guard let age = slow.age else { return (0, -slow.seconds) }
      return age < 60 ? (1, -slow.seconds) : (2, age)
    }
    let all: [(node: NodeID, slow: CallReport.SlowCall)] = reports.flatMap { node, report in
      report.slowCalls.map { (node, $0) }
    }
    var rows: [SlowRow] = []
    var indexes: [SlowKey: Int] = [:]
    for (node, slow) in all.sorted(by: { rank($0.slow) < rank($1.slow) }) {
      let key = SlowKey(call: slow.call, group: slow.group, isRunning: slow.age == nil)
      let index: Int = indexes[key] ?? rows.count
      if index == rows.count { rows.append(SlowRow(slow: slow, nodes: [])) }
      indexes[key] = index
      rows[index].nodes = Set(rows[index].nodes + [node]).sorted()
    }
    return rows
  }
}

extension CallReport.Figures {
  /// The average time of a call; `nil` without any.
  package var meanSeconds: Double? { self.count > 0 ? self.seconds / Double(self.count) : nil }

  /// The counts wrap around, since they come from other processes.
  fileprivate func adding(_ other: Self) -> Self {
    var sum: Self = self.longest == nil || other.secondsMax > self.secondsMax ? other : self
    sum.count = self.count &+ other.count
    sum.errorCount = self.errorCount &+ other.errorCount
    sum.slowCount = self.slowCount &+ other.slowCount
    sum.seconds = self.seconds + other.seconds
    return sum
  }
}
