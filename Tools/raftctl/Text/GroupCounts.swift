import RaftCommandLine
import RaftJSON
import RaftService

/// How many effects or timers a subcommand has found or changed in each group, and which groups have failed.
struct GroupCounts {
  struct Group: Sendable {
    let name: String
    var count: Int = 0
    var error: ClusterError?
  }

  let groups: [Group]

  var total: Int { self.groups.reduce(0) { $0 + $1.count } }

  /// The groups that have effects or have failed, followed by an empty line; nothing if there are none.
  func table(counting heading: String) -> String {
    let shown: [Group] = self.groups.filter { $0.count > 0 || $0.error != nil }
    guard !shown.isEmpty else { return "" }
    let rows: [[String]] = shown.map { group in
      [
        ApplicationText.cell(group.name), group.count > 0 ? "\(group.count)" : "-",
        group.error.map { ApplicationText.failure($0).message } ?? "",
      ]
    }
    let hasErrors: Bool = shown.contains { $0.error != nil }
    return TextTable.aligned([["GROUP", heading, hasErrors ? "ERROR" : ""]] + rows, left: 3) + "\n"
  }

  /// Writes all groups as a member of a JSON object.
  func writeMember(to writer: inout JSONWriter) {
    writer.member("groups") { writer in
      writer.array(self.groups) { writer, group in
        writer.object { writer in
          writer.member("name", group.name)
          writer.member("count", group.count)
          writer.member("error", group.error?.description)
        }
      }
    }
  }

  /// A report with this output, whose note and exit status say whether groups have failed.
  func report(_ output: String) -> Report {
    let failed: [Group] = self.groups.filter { $0.error != nil }
    guard !failed.isEmpty else { return Report(output: output) }
    let names: [String] = failed.prefix(5).map { "'\(ApplicationText.cell($0.name))'" }
    return Report(
      output: output,
      note: "failed in \(failed.count) of \(counted(self.groups.count, "group")): "
        + names.joined(separator: ", ") + (failed.count > names.count ? ", …" : ""),
      code: failed.contains { $0.error?.mayHaveTakenEffect == true } ? .outcomeUnknown : .failed)
  }
}

extension GroupCounts {
  /// Takes a count from each group of a cluster; those that are removed meanwhile are left out.
  init(
    ofAllAt client: OperatorClient,
    count: @escaping @Sendable (_ group: String) async throws(ClusterError) -> Int
  ) async throws(ClusterError) {
    self.groups = try await GroupChoice.mapAll(at: client) { name in
      do throws(ClusterError) { return Group(name: name, count: try await count(name)) } catch {
        return error.kind == .notFound ? nil : Group(name: name, error: error)
      }
    }
  }
}
