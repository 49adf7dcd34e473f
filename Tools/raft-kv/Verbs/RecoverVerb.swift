import Raft
import RaftCommandLine
import RaftHTTPTransport
import RaftJSON
import RaftPlatform

/// The verb that continues a cluster from one server's folder after the majority was lost.
struct RecoverVerb {
  let options: RecoverOptions

  /// Examines the folder, and changes it only if `--unsafe` is given.
  func recover() async throws(Failure) -> Report {
    let folder = self.options.data
    guard access("\(folder)/IDENTITY", F_OK) == 0 else {
      throw Failure(.unusable, "there is no server's data in \(folder): correct --data")
    }
    let store: NodeStores
    do throws(StorageError) {
      store = try await NodeStores.open(
        folder, of: self.options.id, as: NodeStores.kind(of: folder) ?? .file)
    } catch {
      let advice = error.kind == .locked ? "; stop the server first" : ""
      throw Failure(.unusable, "the data directory \(folder) cannot be used: \(error)\(advice)")
    }
    do throws(UnsafeRecoveryError) {
      let (id, log, snapshots) = (self.options.id, store.log, store.snapshots)
      let recovery =
        self.options.isBackup
        ? try await UnsafeRecovery.examineBackup(id, logStore: log, snapshotStore: snapshots)
        : try await UnsafeRecovery.examine(id, logStore: log, snapshotStore: snapshots)
      guard let order = self.options.order else {
        await store.log.close()
        return self.report(recovery, performed: nil)
      }
      guard order.last == Self.text(recovery.lastLogID) else {
        throw .notAcknowledged(last: recovery.lastLogID)
      }
      let record = try await recovery.perform(
        acknowledging: .everythingAfterMayBeLost(recovery.lastLogID), reason: order.reason)
      return self.report(recovery, performed: record)
    } catch {
      await store.log.close()
      throw Failure(.failed, "nothing was recovered: \(error)")
    }
  }

  private static func text(_ logID: LogID?) -> String {
    logID.map(String.init(describing:)) ?? "nothing"
  }

  private func report(
    _ recovery: UnsafeRecovery, performed record: UnsafeRecovery.Record?
  ) -> Report {
    switch self.options.format {
    case .text: Report(output: self.words(recovery, performed: record))
    case .json: Report(output: self.json(recovery, isPerformed: record != nil))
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
    return """
      \(record)
      Start the server, and add the others, with empty directories, by 'raft-kv join'.

      """
  }

  private func json(_ recovery: UnsafeRecovery, isPerformed: Bool) -> String {
    var writer = JSONWriter()
    writer.object { writer in
      writer.member("node_id", recovery.node)
      writer.member("cluster", recovery.cluster)
      writer.member("successor", recovery.successor)
      writer.member("vote", recovery.vote)
      writer.member("last_log_id", recovery.lastLogID)
      writer.member("last", Self.text(recovery.lastLogID))
      writer.member("committed", recovery.committed)
      writer.member("undecided_entries", UInt64(recovery.undecidedCount))
      writer.member("left_behind") { writer in
        writer.array(recovery.leftBehind) { writer, member in writer.write(member.id) }
      }
      writer.member("performed", isPerformed)
    }
    return String(decoding: writer.finish(), as: UTF8.self) + "\n"
  }
}
