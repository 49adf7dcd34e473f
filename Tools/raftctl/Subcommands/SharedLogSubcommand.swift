import Raft
import RaftCommandLine
import RaftFileStore
import RaftJSON
import RaftService
import RaftServing

extension DirectoryOptions {
  /// Whether the directory has the shared log of a host.
  var isShared: Bool { SharedStore.exists(in: self.directory) }

  /// Reads a whole shared log, and lists its replicas and its corruption.
  func listGroups() async throws(Failure) -> Report {
    try await HostSalvage.with(self.directory) { salvage in
      Report(
        output: self.format == .json ? JSONWriter.line(salvage.write) : salvage.table,
        code: salvage.isIntact ? .done : .failed)
    }
  }

  /// Runs the body with the directory; with `--group`, with a temporary copy of that group's replica.
  func withSingleLog(_ body: (DirectoryOptions) throws(Failure) -> Report) async throws(Failure)
    -> Report
  {
    guard (self.group != nil) == self.isShared else {
      throw Failure(
        .unusable,
        self.isShared
          ? "\(self.directory) holds the log of all groups of a RaftHost: name one with --group"
          : "--group needs the directory 'groups' of a RaftHost")
    }
    guard let group else { return try body(self) }
    return try await HostSalvage.with(self.directory) { salvage in
      guard let log = salvage.replicas.last(where: { $0.identity?.name == group }) else {
        throw Failure(.noMatch, "\(self.directory) has no replica of the group '\(group)'")
      }
      let temporary = try TemporaryDirectory(prefix: "raftctl-")
      defer { temporary.remove() }
      let copy = DirectoryOptions(directory: "\(temporary.path)/\(log.group)", format: self.format)
      if let loss = try await salvage.copy(log, to: copy.directory) {
        Output.writeError("raftctl: the log is incomplete: \(loss)\n")
      }
      return try body(copy)
    }
  }
}
