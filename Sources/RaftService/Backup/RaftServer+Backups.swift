public import Raft
import RaftCluster
import RaftConcurrency

extension RaftServer {
  /// Writes the replicated state to one checksummed file, at any replica, while writes continue.
  ///
  /// The file has the machine's state, including client sessions, and the locks and idempotency
  /// keys. It replaces an existing one only when it is complete, durable and verified. To start a
  /// new cluster from it, set ``ServerOptions/restore``.
  ///
  /// - Parameters:
  ///   - path: The file, in an existing directory.
  ///   - consistency: By default the backup has every write that was acknowledged before the call,
  ///     which needs a quorum. With `.local` it has what this server has applied, and needs none.
  ///     It may then lack acknowledged writes, even some in this server's log: see
  ///     ``BackupInfo/unappliedCount``.
  ///   - progress: Called after each written piece.
  /// - Throws: `ClusterError` if there is no quorum, the server is a witness or the machine
  ///   declines the snapshot; `StorageError` if a file cannot be read or written, its volume does
  ///   not respond for a minute, or the path has anything else than a backup of this cluster; `CancellationError`.
  @discardableResult
  public func backUp(
    to path: String, consistency: ReadConsistency = .linearizable,
    progress: (@Sendable (BackupProgress) -> Void)? = nil
  ) async throws -> BackupInfo {
    let info: BackupInfo = try await self.backUp(to: path, on: .of(path), consistency, progress)
    await Backup.removeDrafts(of: path)
    return info
  }

  /// Writes a backup to a file on the given volume.
  func backUp(
    to path: String, on volume: BackupVolume, _ consistency: ReadConsistency = .linearizable,
    _ progress: (@Sendable (BackupProgress) -> Void)? = nil
  ) async throws -> BackupInfo {
    var opened: BackupSource?
    let end = consistency == .local ? await self.logEnd() : nil
    var info = try await Backup.write(to: path, on: volume, progress: progress) { _ in
      var source = if let opened { opened } else { try await self.backupSource(consistency) }
      defer { opened = source }
      return (try await source.next(), source.byteCount)
    }
    info.compare(withLogUpTo: end)
    if let reason = info.shortfall {
      self.logger.log(.warning, "backup is incomplete", ["path": path, "reason": reason])
    }
    return info
  }

  /// Returns the index after the last entry in the local log.
  private func logEnd() async -> LogIndex {
    await self.node.settledMetrics.lastLogID.nextIndex
  }

  /// Handles a call of `Backup.download`; the caller has checked the client's rights.
  ///
  /// - Throws: Only if the body is not a request; other errors are in the response.
  package func respondToBackup(_ body: [UInt8]) async throws -> [UInt8] {
    let request: Backup.Request = try body.decoded()
    do throws(ClusterError) {
      return [UInt8](encoding: try await self.respond(to: request))
    } catch {
      return [UInt8](encoding: Backup.Response.failed(error))
    }
  }

  private func respond(to request: Backup.Request) async throws(ClusterError) -> Backup.Response {
    switch request {
    case .begin(let isLocal):
      guard self.host == nil else {
        throw ClusterError(.invalid, "this is a host: back it up with a newer raftctl")
      }
      let id = try self.transfers.begin(until: self.replica.stopped) { () throws(ClusterError) in
        try await self.backupSource(isLocal ? .local : .linearizable)
      }
      return .begun(transfer: id)
    case .read(let id, let offset):
      return try await self.transfers.read(id, at: offset)
    case .end(let id):
      self.transfers.end(id)
      return .ended
    case .logEnd:
      return .logEnd(await self.logEnd())
    }
  }

  /// Takes a snapshot with the given consistency, and returns it as a stream of backup bytes.
  ///
  /// - Parameter limit: The time for the snapshot. By default it grows with the size of the state.
  func backupSource(_ consistency: ReadConsistency, within limit: Duration? = nil)
    async throws(ClusterError) -> BackupSource
  {
    let byteCount: UInt64 = try await self.read(named: nil, consistency, within: .seconds(10)) {
      [node] _ in node.durableStore?.byteCount ?? 0
    }
    let limit =
      limit
      ?? max(Backup.snapshotLimit(byteCount: byteCount), self.node.configuration.snapshotTimeout)
    let header = BackupHeader(
      isLocal: consistency == .local, node: self.node.id, createdAt: self.node.clock.timestamp(),
      machine: self.machineName)
    let built = Promise<Result<any StoredSnapshot, StorageError>>()
    let builder = Task(executorPreference: self.node.clock.taskExecutor) { [node] in
      do throws(StorageError) {
        let snapshot = try await node.currentSnapshot()
        built.fulfill(.success(snapshot))
      } catch {
        built.fulfill(.failure(error))
      }
    }
    defer { builder.cancel() }
    guard let outcome = await built.value(within: limit, on: self.node.clock) else {
      let reason =
        Task.isCancelled ? "was cancelled" : "does not finish: check the state machine and the disk"
      throw ClusterError(.unavailable, "the snapshot for the backup \(reason)")
    }
    do throws(StorageError) {
      let snapshot = try outcome.get()
      guard snapshot.meta.form == .data else {
        throw StorageError(.application, "the state machine's snapshots only refer to its state")
      }
      return try await BackupSource(snapshot, header) { [node] in node.problem(withholding: .state)
      }
    } catch {
      throw ClusterError(
        error.kind == .application ? .unsupported : .unavailable,
        "a backup needs a snapshot, which failed: \(error)")
    }
  }
}
