import Raft
import RaftCommandLine
import RaftFileStore

/// The subcommand that shows snapshots.
struct SnapshotSubcommand {
  let options: DirectoryOptions

  /// Shows the descriptions of the snapshots, or checks their content as well.
  func inspect(_ content: ContentCheck) throws(Failure) -> Report {
    let view = try self.options.open()
    defer { view.close() }
    let snapshots = try self.options.reading { () throws(StorageError) in
      try view.snapshots(content == .checked ? .everything : .summary)
    }
    let output =
      switch self.options.format {
      case .table: SnapshotText.table(snapshots, content)
      case .json: SnapshotText.json(snapshots, content)
      }
    let isSound = snapshots.allSatisfy { $0.damage == nil }
    return Report(output: output, code: isSound ? .done : .failed)
  }
}
