import Raft
package import RaftCommandLine
import RaftFileStore
import RaftHTTPTransport
package import RaftJSON
package import RaftService

extension HostSalvage {
  /// Reads the shared log in a directory, and runs the body.
  package static func with(
    _ directory: String, merging others: [String] = [], _ body: (HostSalvage) async throws -> Report
  )
    async throws(Failure) -> Report
  {
    var salvage: HostSalvage
    do { salvage = try HostSalvage(directory: directory) } catch {
      throw Failure(.unusable, "\(directory) cannot be used: \(error)")
    }
    let result = await outcome {
      for other in others { try salvage.merge(other) }
      return try await body(salvage)
    }
    await salvage.close()
    return try result.get()
  }

  /// Whether no record is known to be lost.
  package var isIntact: Bool {
    self.corruption.isEmpty && self.replicas.allSatisfy { $0.summary.loss == nil }
  }

  /// Why the replica of a group must not be chosen for the end of its log, if that is so.
  fileprivate func caution(about group: UInt64) -> String? {
    self.withheld.contains(group) ? "an unfinished replacement, with the state of its backup" : nil
  }

  /// A line for each replica and for each corruption.
  package var table: String {
    let rows = self.replicas.map { log in
      let (vote, purged, last, loss) = log.summary
      return [log.identity?.name ?? "?", "\(log.group)"]
        + [vote?.description, purged?.description, last?.description].map { $0 ?? "none" }
        + [
          [self.caution(about: log.group), loss?.message].compactMap(\.self).joined(separator: "; ")
        ]
    }
    return TextTable.aligned([["group", "number", "vote", "purged", "last", ""]] + rows, left: 6)
      + self.corruption.map { "corrupt: \($0)\n" }.joined()
  }

  /// The same for programs.
  package func write(to writer: inout JSONWriter) {
    writer.member("node_id", self.node)
    writer.member("corruption") { $0.array(self.corruption) { $0.write($1.message) } }
    writer.member("groups") { writer in
      writer.array(self.replicas) { writer, log in
        let (vote, purged, last, loss) = log.summary
        writer.object { writer in
          writer.member("name", log.identity?.name)
          writer.member("number", log.group)
          writer.member("vote", vote)
          writer.member("purged", purged)
          writer.member("last_log_id", last)
          writer.member("loss", loss?.message)
          writer.member("unfinished_replacement", self.withheld.contains(log.group))
        }
      }
    }
  }
}

extension DirectoryRecovery {
  /// Examines the shared log of a host, and sets its replicas aside if `--unsafe` is given.
  func recoverGroups(_ salvage: HostSalvage) async throws -> Report {
    guard salvage.node == self.id else {
      throw Failure(.unusable, "\(self.data) is the data of node \(salvage.node): correct --id")
    }
    let last = "\(salvage.groups.count)-groups"
    guard self.order?.last ?? last == last else {
      throw Failure(.failed, "nothing was recovered: --last must be \(last)")
    }
    var (text, copies) = (salvage.table, [String]())
    let json = JSONWriter.line { writer in
      salvage.write(to: &writer)
      writer.member("last", last)
      writer.member("restored") { $0.array(self.restored) { $0.write($1) } }
      writer.member("performed", self.order != nil)
    }
    if self.order == nil {
      text += """
        \(self.nothingChanged) A host that starts needs no recovery of its directory. Otherwise this command
        sets all its replicas aside, so that it starts without them:
          \(self.program) recover --id \(self.id) --data \(self.directories) --unsafe \
        --last \(last) --reason 'who decided, and why'

        """
    } else {
      let groups: [UInt64] = salvage.groups
      let result = try await salvage.setAside(machine: self.machine)
      copies = zip(groups, result.copies).map { group, copy in
        let caution: String = salvage.caution(about: group).map { " (\($0))" } ?? ""
        let loss: String = copy.loss.map { ", but \($0)" } ?? ""
        return
          "copied through \(copy.last?.description ?? "nothing"): \(copy.path)\(caution)\(loss)\n"
      }
      text += """
        \(copies.joined())The shared log stays in \(result.rest).
        Start the host. Groups with a majority refill it. For each other group, run
          \(self.program) recover GROUP ADDRESS
        If that finds no replica, or one that ends before a copy on some host, restore the backup that the
        host makes in that copy, with 'raftctl backup restore --replace'. A database has the rows of entries
        that its copy lacks, but not their keys. Ignore the copy of an unfinished replacement.

        """
    }
    return Report(output: self.format == .json ? json : text)
  }
}
