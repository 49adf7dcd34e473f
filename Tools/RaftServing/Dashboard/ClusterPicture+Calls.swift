import RaftJSON
import RaftService

// What dashboard.js reads about operations, queries and the busiest groups.
extension ClusterPicture {
  /// The rows of the tables of slow calls and of groups.
  static let callRowsMax: Int = 8
  private static let namesMax: Int = 50

  /// `nil` until a server has said whether it measures calls.
  var calls: JSONFields? {
    var reports: [(node: NodeID, report: CallReport)] = []
    var older: [String] = []
    for server in self.responding {
      switch server.calls {
      case .reported(let report): reports.append((server.status.id, report))
      case .unsupported: older.append(server.status.id.description)
      case .unknown: break
      }
    }
    guard !reports.isEmpty || !older.isEmpty else { return nil }
    let summary = CallSummary(reports)
    let slow: [JSONFields] = summary.slowCalls.prefix(Self.callRowsMax).map { row in
      [
        "name": row.slow.call.name, "kind": row.slow.call.kind, "group": row.slow.group,
        "nodes": row.nodes.map(\.description), "seconds": row.slow.seconds.json,
        "age": row.slow.age?.json,
      ]
    }
    let names: [JSONFields] = summary.calls.prefix(Self.namesMax).map {
      Self.row($0.call.name, note: $0.call.kind, $0.figures)
    }
    let groups: [JSONFields] = summary.groups.prefix(Self.callRowsMax).map {
      Self.row($0.name, note: $0.figures.longest?.name, $0.figures)
    }
    return [
      "seconds": summary.seconds.json, "slow": slow, "slow_count": summary.slowCalls.count,
      "names": names, "name_count": summary.calls.count, "groups": groups, "older_nodes": older,
    ]
  }

  private static func row(_ name: String, note: String?, _ figures: CallReport.Figures)
    -> JSONFields
  {
    [
      "name": name, "note": note, "calls": figures.count, "errors": figures.errorCount,
      "slow": figures.slowCount, "seconds": figures.seconds.json,
      "mean": figures.meanSeconds?.json,
      "longest": figures.longest.map { _ in figures.secondsMax.json },
    ]
  }
}
