#if SQLite
import Raft
import RaftCluster
package import RaftService

extension LogArchive {
  /// Stands for the operations of any application, since the log has the pages that they have changed.
  private struct UnknownCommand: SQLiteCommand, RaftApplication {
    static var version: Int { Membership.Terms.machineVersions.upperBound }

    init(from decoder: any Decoder) throws {
      throw ClusterError(
        .unsupported, "it ran on every replica, so the application must call LogArchive.replay")
    }

    func apply(to database: SQLiteDatabase, in context: ApplyContext) -> Bool { false }
  }

  /// Does what `replay` does, for any application on SQLite and without its code.
  package static func replayDatabase(
    _ path: String, until point: RestorePoint, group: String?, to output: String,
    progress: (@Sendable (BackupProgress) -> Void)? = nil
  ) async throws -> ReplayedBackup {
    // The node would report the timers and effects that it cannot decode.
    let logger = NodeLogger { _ in }
    return try await Self.replay(
      path, until: point, group: group, to: output, logger: logger, progress: progress
    ) {
      guard $1.hasPrefix("SQLiteMachine<") else {
        throw ClusterError(
          .unsupported,
          "only the application can apply the log of \($1): let it call LogArchive.replay")
      }
      return SQLiteMachine<UnknownCommand>(in: $0.directory, logger: logger)
    }
  }
}
#endif
