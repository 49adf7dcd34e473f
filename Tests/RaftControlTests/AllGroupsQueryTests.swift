import RaftCommandLine
import RaftJSON
import RaftService
import TestPace
import TestServers
import Testing

@testable import raftctl

#if SQLite
import RaftSQLite
#endif

@Suite("raftctl queries all groups", .realTime, .timeLimit(.minutes(5)))
struct AllGroupsQueryTests {
  private static func group(_ name: String, _ columns: [String], _ rows: [[Int64]])
    -> GroupRows.Group
  {
    var result = QueryRows()
    result.columns = columns
    result.rows = rows.map { $0.map(QueryRows.Value.integer) }
    return GroupRows.Group(name: name, result: .success(result))
  }

  @Test("A group that has other columns, fails or is removed hides no other, and is reported")
  func deviations() throws {
    let rows = GroupRows(
      [
        Self.group("a", ["x", "y"], [[1, 2]]), Self.group("b", ["x"], [[3], [4]]),
        GroupRows.Group(name: "c", result: .failure(ClusterError(.notFound, "no such group"))),
        Self.group("d", ["x"], [[5]]),
        GroupRows.Group(name: "e", result: .failure(ClusterError(.outcomeUnknown, "lost"))),
      ], limit: 100)
    let report: Report = rows.report(as: .table)
    #expect(report.code == .failed && report.note == "failed in 3 of 5 groups: 'a', 'c', 'e'")
    #expect(
      report.output == """
        group  x
        b      3
        b      4
        d      5

        group  x  y
        a      1  2

        GROUP  PROBLEM
        a      its columns differ from those of the other groups
        c      the group was removed during the command
        e      lost
        4 rows from 3 of 5 groups

        """)
    let json = try JSON(parsing: rows.report(as: .json).output)
    #expect(
      json["columns"] == ["group", "x"] && json["rows"] == [["b", 3], ["b", 4], ["d", 5]])
    #expect(json["groups"]?[0]?["columns"] == ["group", "x", "y"])
    #expect(json["groups"]?[0]?["rows"] == [["a", 1, 2]] && json["groups"]?[0]?["error"] != .null)
    #expect(json["groups"]?[1] == ["name": "b", "count": 2, "truncated": false, "error": .null])
  }

  @Test("The column of the group has a name of its own, and the names of groups stay text")
  func names() throws {
    let names: [String] = ["=1+1", "\"@a\"", "a\u{202E}b", "007"]
    let rows = GroupRows(names.map { Self.group($0, ["GROUP", "group_"], [[1, 2]]) }, limit: 1)
    let cells: [Substring] = rows.report(as: .table).output.split(separator: "\n").dropLast()
      .map { $0.prefix { $0 != " " } }
    #expect(cells == ["group__", #"\u{3D}1+1"#, #"\u{22}@a""#, #"a\u{202E}b"#, "007"])
    let json = try JSON(parsing: rows.report(as: .json).output)
    #expect(json["rows"]?[0] == ["=1+1", 1, 2] && json["rows"]?[3] == ["007", 1, 2])
  }

  @Test("A group keeps the rows that fit into its share")
  func share() {
    var result = QueryRows()
    result.rows = Array(repeating: [.text(String(repeating: "x", count: 1000))], count: 10)
    result.truncate(toBytes: 20_000)
    #expect(result.rows.count == 10 && !result.isTruncated)
    result.truncate(toBytes: 3500)
    #expect(result.rows.count == 3 && result.isTruncated)
  }

  @Test(
    "It excludes the choice of one group or server", arguments: [["--local"], ["--group", "a"]])
  func usage(words: [String]) {
    #expect(throws: UsageError.self) {
      try Invocation(["query", "SELECT 1", "a:1", "--all-groups"] + words)
    }
  }

  #if SQLite
  @Test("Groups are reached through any host, and one without the table is named")
  func hosts() async throws {
    try await LoopbackCluster<RaftHost<SQLMachine>>.run(addresses: 2) { cluster in
      let hosts: [RaftHost<SQLMachine>] = try await cluster.startHosts {
        SQLMachine(in: $0.directory)
      } configure: {
        $0.server.allowsOperators = true
      }
      func query(_ words: String...) async throws -> Report {
        let options: [String] = [cluster.addresses[0], "--all-groups", "--timeout", "60"]
        return try await Invocation(["query", "SELECT * FROM t"] + options + words).perform()
      }
      #expect(try await query() == Report(output: "0 rows from 0 groups\n"))
      for (name, host) in zip(["b", "a"], hosts) {
        try await host.createGroup(name, on: [host.member.id], within: .generous)
        try await host.group(name, within: .generous).execute(
          "CREATE TABLE t (n); INSERT INTO t VALUES (1), (2)", within: .generous)
      }
      #expect(
        try await query()
          == Report(
            output: "group  n\na      1\na      2\nb      1\nb      2\n4 rows from 2 groups\n"))
      let limited: Report = try await query("--limit", "1")
      #expect(limited.code == .done && limited.output.contains("more than 1 row; see --limit"))

      try await hosts[0].createGroup("aa", within: .generous)
      let report: Report = try await query("--format", "json", "--limit", "1")
      #expect(report.code == .failed && report.note == "failed in 1 of 3 groups: 'aa'")
      let json = try JSON(parsing: report.output)
      #expect(json["rows"] == [["a", 1], ["b", 1]] && json["truncated"] == true)
      #expect(report.output.contains("no such table"))
    }
  }
  #endif
}
