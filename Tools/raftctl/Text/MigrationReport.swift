import RaftCommandLine
import RaftJSON
import RaftService
import RaftServing

/// What `migrate repair` has found and done.
struct MigrationReport {
  /// The database of a group, or of a server without groups.
  struct Database: Sendable {
    let group: String?
    /// The server whose build it was compared with.
    let address: String
    var comparison: MigrationComparison?
    var isRepaired: Bool = false
    var error: ClusterError?

    var differences: [MigrationComparison.Difference] { self.comparison?.differences ?? [] }
    var pending: [MigrationComparison.PendingStep] { self.comparison?.pending ?? [] }
    var name: String { self.group.map { "'\(ApplicationText.cell($0))'" } ?? "the database" }
  }

  var databases: [Database]
  /// The SQL that runs in each database that differs.
  let sql: String?
  var isConfirmed: Bool = false

  private var differing: [Database] { self.databases.filter { !$0.differences.isEmpty } }

  /// The code that confirms exactly these differences and pending steps in these databases, and the SQL; `nil` if none differs.
  var code: String? {
    let texts: [String] = self.differing.flatMap { database in
      [database.group ?? "", database.comparison?.build ?? "", database.comparison?.digest ?? ""]
    }
    return texts.isEmpty ? nil : MigrationComparison.digest(of: texts + [self.sql ?? ""])
  }

  /// The output and the exit status for this command line.
  func report(as format: DirectoryOptions.Format, of command: String) -> Report {
    let output: String = format == .json ? self.json : self.text(of: command)
    let errors: [ClusterError] = self.databases.compactMap(\.error)
    guard !errors.isEmpty else { return Report(output: output) }
    return Report(
      output: output,
      note: "failed in \(errors.count) of \(counted(self.databases.count, "database"))",
      code: errors.contains(where: \.mayHaveTakenEffect) ? .outcomeUnknown : .failed)
  }

  private func text(of command: String) -> String {
    // Databases with the same differences are shown together.
    let kinds: [[Database]] = Dictionary(grouping: self.differing) { $0.comparison?.digest }.values
      .sorted { $0[0].name < $1[0].name }
    var text: String = kinds.map(Self.text).joined()
    for database in self.databases {
      guard let error = database.error else { continue }
      text += "Failed in \(database.name): \(ApplicationText.failure(error).message)\n"
    }
    guard let code = self.code else {
      // A host without a replica of the group leaves the comparison to another one.
      if self.databases.count == 1, let only = self.databases.first, only.group != nil,
        only.error == nil
      {
        return
          "No applied migration in \(only.name) differs from those of \(only.address.printable).\n"
      }
      let count: Int = self.databases.count { $0.comparison != nil }
      return text + "No applied migration differs in \(counted(count, "database")).\n"
    }
    guard !self.isConfirmed else {
      return text + "\(counted(self.databases.count(where: \.isRepaired), "database")) repaired\n"
    }
    return text + """
      Nothing was changed. A repair records the build's text as applied, and does not run it.
      If that text gives another schema, --after must have the SQL that makes up for it.
      Builds with the replaced text then no longer serve \(counted(self.differing.count, "database")).
      The command that repairs:
        \(command) --confirm \(code)

      """
  }

  /// The names of databases that differ in the same way, their differences, and their pending steps.
  private static func text(of databases: [Database]) -> String {
    var text: String =
      "In \(databases.map(\.name).joined(separator: ", ")), "
      + "applied (-) and declared by \(databases[0].address.printable) (+):\n"
    for difference in databases[0].differences {
      text += "migration \(difference.step), from line \(difference.line)\n"
      for line in difference.applied { text += "- \(line.printable)\n" }
      for line in difference.declared { text += "+ \(line.printable)\n" }
      if difference.isTruncated { text += "(the rest is too long to show)\n" }
    }
    for pending in databases[0].pending {
      text +=
        "migration \(pending.step) is pending, and the repair runs it: leave it out of --after\n"
      for line in pending.lines { text += "  \(line.printable)\n" }
      if pending.isTruncated { text += "(the rest is too long to show)\n" }
    }
    return text + "\n"
  }

  private var json: String {
    JSONWriter.line { writer in
      writer.member("confirm", self.isConfirmed ? nil : self.code)
      writer.member("databases") { writer in
        writer.array(self.databases) { writer, database in
          writer.object { Self.write(database, to: &$0) }
        }
      }
    }
  }

  private static func write(_ database: Database, to writer: inout JSONWriter) {
    writer.member("group", database.group)
    writer.member("address", database.address)
    writer.member("differences") { writer in
      writer.array(database.differences) { writer, difference in
        writer.object { writer in
          writer.member("step", difference.step)
          writer.member("line", difference.line)
          writer.member("applied", difference.applied)
          writer.member("declared", difference.declared)
          writer.member("truncated", difference.isTruncated)
        }
      }
    }
    writer.member("pending") { writer in
      writer.array(database.pending) { writer, pending in
        writer.object { writer in
          writer.member("step", pending.step)
          writer.member("lines", pending.lines)
          writer.member("truncated", pending.isTruncated)
        }
      }
    }
    writer.member("repaired", database.isRepaired)
    writer.member("error", database.error?.description)
  }
}
