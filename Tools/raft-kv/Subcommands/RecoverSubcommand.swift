import Raft
import RaftCommandLine
import RaftHTTPTransport
import RaftJSON
import RaftPlatform
import RaftService
import RaftServing

/// The subcommand that continues a cluster from one server's directory after the majority was lost.
struct RecoverSubcommand {
  let options: RecoverOptions

  /// Examines the directory, and changes it only if `--unsafe` is given.
  func recover() async throws(Failure) -> Report {
    let salvage = try await self.salvage()
    // After an installation there is nothing left to discard.
    defer { salvage?.discard() }
    let directory = salvage?.directory ?? self.options.data
    guard access("\(directory)/IDENTITY", F_OK) == 0 else {
      throw Failure(.unusable, "there is no server's data in \(directory): correct --data")
    }
    let store: NodeStores
    do throws(StorageError) {
      store = try await NodeStores.open(
        directory, of: self.options.id, as: NodeStores.kind(of: directory) ?? .file)
    } catch {
      throw self.failure(error)
    }
    do {
      let (id, log, snapshots) = (self.options.id, store.log, store.snapshots)
      let recovery =
        self.options.isBackup || salvage != nil
        ? try await UnsafeRecovery.examineBackup(id, logStore: log, snapshotStore: snapshots)
        : try await UnsafeRecovery.examine(id, logStore: log, snapshotStore: snapshots)
      guard let order = self.options.order else {
        await store.log.close()
        return self.report(recovery, salvage, performed: nil)
      }
      guard order.last == Self.text(recovery.lastLogID) else {
        throw UnsafeRecoveryError.notAcknowledged(last: recovery.lastLogID)
      }
      let record = try await recovery.perform(
        acknowledging: .everythingAfterMayBeLost(recovery.lastLogID), reason: order.reason)
      try salvage?.install()
      return self.report(recovery, salvage, performed: record)
    } catch let error as StorageError {
      throw Failure(.failed, "the recovery was interrupted: \(error); run the command again")
    } catch {
      await store.log.close()
      throw Failure(.failed, "nothing was recovered: \(error)")
    }
  }

  /// A copy of what is intact, if the data is corrupt or was set aside.
  private func salvage() async throws(Failure) -> Salvage? {
    guard NodeStores.kind(of: self.options.data) != .rocksdb else { return nil }
    do {
      return try await Salvage.prepare(directory: self.options.data, node: self.options.id) {
        try NodeStores.database(in: $0)
      }
    } catch {
      throw self.failure(error)
    }
  }

  private func failure(_ error: any Error) -> Failure {
    let advice = (error as? StorageError)?.kind == .locked ? "; stop the server first" : ""
    return Failure(
      .unusable, "the data directory \(self.options.data) cannot be used: \(error)\(advice)")
  }

  /// Whether the directory is the `directory` of a `RaftHost`, which has its replicas beside it.
  private var isDirectoryOfHost: Bool {
    ["directory", "groups"].allSatisfy {
      access("\(self.options.data)/../\($0)/IDENTITY", F_OK) == 0
    }
  }

  private static func text(_ logID: LogID?) -> String {
    logID.map(String.init(describing:)) ?? "nothing"
  }

  private func report(
    _ recovery: UnsafeRecovery, _ salvage: Salvage?, performed record: UnsafeRecovery.Record?
  ) -> Report {
    switch self.options.format {
    case .text:
      Report(output: (salvage.map { "\($0)\n" } ?? "") + self.words(recovery, performed: record))
    case .json: Report(output: self.json(recovery, salvage, isPerformed: record != nil))
    }
  }

  private func words(
    _ recovery: UnsafeRecovery, performed record: UnsafeRecovery.Record?
  ) -> String {
    guard let record else {
      return """
        \(recovery)
        Nothing was changed. Compare all remaining servers, and recover only the one whose log ends
        last. The command for this server:
          raft-kv recover --id \(self.options.id) --data \(self.options.data) \
        \(self.options.isBackup ? "--backup " : "")--unsafe \
        --last \(Self.text(recovery.lastLogID)) --reason 'who decided, and why'

        """
    }
    guard !self.isDirectoryOfHost else {
      return """
        \(record)
        This is the directory of a host: start the host as before. Do not empty the other remaining
        hosts, which may have the only copy of a write. Move only their 'directory' aside, keep their
        'groups', and start them. Then run 'raftctl recover' for each group without a majority.

        """
    }
    return """
      \(record)
      Start the server with --data \(self.options.data), and the others with empty directories. Unless
      they have --peers, add them by 'raft-kv join'.

      """
  }

  private func json(_ recovery: UnsafeRecovery, _ salvage: Salvage?, isPerformed: Bool) -> String {
    JSONWriter.line { writer in
      writer.member("node_id", recovery.node)
      writer.member("cluster", recovery.cluster)
      writer.member("successor", recovery.successor)
      writer.member("vote", recovery.vote)
      writer.member("last_log_id", recovery.lastLogID)
      writer.member("last", Self.text(recovery.lastLogID))
      writer.member("committed", recovery.committed)
      writer.member("undecided_entries", UInt64(recovery.undecidedCount))
      if let salvage {
        writer.member("source", salvage.source)
        writer.member("losses") { $0.array(salvage.losses) { $0.write($1) } }
      }
      writer.member("left_behind") { writer in
        writer.array(recovery.leftBehind) { writer, member in writer.write(member.id) }
      }
      writer.member("performed", isPerformed)
    }
  }
}
