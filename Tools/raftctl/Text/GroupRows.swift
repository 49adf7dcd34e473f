import RaftCommandLine
import RaftJSON
import RaftService
import RaftServing

/// The results of one statement in all groups, as rows that begin with the name of their group.
///
/// Groups can have different schemas, for example during a migration. The columns that most groups have are the usual
/// ones. A group with others counts as failed, and its rows are shown apart, so that no value is under a wrong heading.
struct GroupRows {
  struct Group: Sendable {
    let name: String
    let result: Result<QueryRows, ClusterError>

    var rows: QueryRows? { try? self.result.get() }
  }

  /// The groups that have the same columns.
  private struct Table {
    let columns: [String]
    var groups: [Group] = []

    /// The columns after one for the group, whose name none of them has, in any letter case.
    var heading: [String] {
      let taken: Set<String> = Set(self.columns.map { $0.lowercased() })
      var name: String = "group"
      while taken.contains(name) { name += "_" }
      return [name] + self.columns
    }
  }

  private let groups: [Group]
  /// That with the usual columns comes first.
  private let tables: [Table]
  private let limit: Int

  /// - Parameter limit: How many rows each group was asked for.
  init(_ groups: [Group], limit: Int) {
    var tables: [Table] = []
    var indices: [[String]: Int] = [:]
    for group in groups {
      guard let columns = group.rows?.columns else { continue }
      let index: Int = indices[columns] ?? tables.count
      if index == tables.count { tables.append(Table(columns: columns)) }
      indices[columns] = index
      tables[index].groups.append(group)
    }
    self.groups = groups
    self.tables = tables.sorted { $0.groups.count > $1.groups.count }
    self.limit = limit
  }

  /// The output, with a note and an exit status that say whether groups have failed.
  func report(as format: DirectoryOptions.Format) -> Report {
    let counts = GroupCounts(
      groups: self.groups.map { GroupCounts.Group(name: $0.name, error: self.error(of: $0)) })
    var report: Report = counts.report(format == .json ? self.json : self.text)
    // A statement that only reads leaves nothing in doubt.
    if report.code == .outcomeUnknown { report.code = .failed }
    return report
  }

  private func error(of group: Group) -> ClusterError? {
    switch group.result {
    case .success(let rows) where rows.columns != self.tables.first?.columns:
      ClusterError(.invalid, "its columns differ from those of the other groups")
    case .success: nil
    case .failure(let error) where error.kind == .notFound:
      ClusterError(.notFound, "the group was removed during the command")
    case .failure(let error): error
    }
  }

  // MARK: Text

  private var text: String {
    var parts: [String] = self.tables.map { table in
      let rows: [[String]] = table.groups.flatMap { group in
        (group.rows?.rows ?? []).map {
          [Self.cell(naming: group)] + $0.map { ApplicationText.cell($0.text) }
        }
      }
      return TextTable.aligned(
        [table.heading.map(ApplicationText.cell)] + rows, left: table.heading.count)
    }
    let remarks: [[String]] = self.groups.compactMap { group in
      self.remark(on: group).map { [Self.cell(naming: group), $0] }
    }
    if !remarks.isEmpty {
      parts.append(TextTable.aligned([["GROUP", "PROBLEM"]] + remarks, left: 2))
    }
    let results: [QueryRows] = self.groups.compactMap(\.rows)
    let rowCount: Int = results.reduce(0) { $0 + $1.rows.count }
    var summary: String = "\(counted(rowCount, "row")) from "
    if results.count < self.groups.count { summary += "\(results.count) of " }
    summary += counted(self.groups.count, "group")
    let truncatedCount: Int = results.count(where: \.isTruncated)
    if truncatedCount > 0 { summary += "; more rows in \(counted(truncatedCount, "group"))" }
    return parts.joined(separator: "\n") + summary + "\n"
  }

  private func remark(on group: Group) -> String? {
    if let error = self.error(of: group) { return ApplicationText.cell(error.message) }
    guard let rows = group.rows, rows.isTruncated else { return nil }
    return "more than \(counted(rows.rows.count, "row")); "
      + (rows.rows.count == self.limit ? "see --limit" : "the rest does not fit, see --group")
  }

  /// The name of a group, which begins its line, and so must not begin a formula in a spreadsheet.
  private static func cell(naming group: Group) -> String {
    let cell: String = ApplicationText.cell(group.name)
    guard let first = cell.unicodeScalars.first, "=+-@\" ".unicodeScalars.contains(first) else {
      return cell
    }
    return "\\u{\(String(first.value, radix: 16, uppercase: true))}"
      + String(cell.unicodeScalars.dropFirst())
  }

  // MARK: JSON

  private var json: String {
    JSONWriter.line { writer in
      Self.writeMembers(of: self.tables.first ?? Table(columns: []), to: &writer)
      writer.member("truncated", self.groups.contains { $0.rows?.isTruncated == true })
      writer.member("groups") { writer in
        writer.array(self.groups) { writer, group in
          writer.object { self.writeMembers(of: group, to: &$0) }
        }
      }
    }
  }

  private func writeMembers(of group: Group, to writer: inout JSONWriter) {
    let error: ClusterError? = self.error(of: group)
    writer.member("name", group.name)
    writer.member("count", group.rows?.rows.count ?? 0)
    writer.member("truncated", group.rows?.isTruncated ?? false)
    writer.member("error", error?.message)
    guard error != nil, let rows = group.rows else { return }
    Self.writeMembers(of: Table(columns: rows.columns, groups: [group]), to: &writer)
  }

  private static func writeMembers(of table: Table, to writer: inout JSONWriter) {
    let rows: [[QueryRows.Value]] = table.groups.flatMap { group in
      (group.rows?.rows ?? []).map { [.text(group.name)] + $0 }
    }
    writer.member("columns", table.heading)
    writer.member("rows") { writer in
      writer.array(rows) { writer, row in writer.array(row) { $1.write(to: &$0) } }
    }
  }
}
