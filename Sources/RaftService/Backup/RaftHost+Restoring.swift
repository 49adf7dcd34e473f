import Raft
import RaftCluster
import RaftConcurrency
import RaftFileStore
import RaftFiles

// A group is restored in two steps. First its name is reserved by a group without founders, which
// has no leader and takes no writes. Then its first replica, and no other, bootstraps it from a
// file.
extension RaftHost {
  /// Restores all groups of a host's backup, at any server, and spreads them over the servers.
  ///
  /// All names are reserved first; a group then exists, and its writes wait until it is filled. No
  /// data is overwritten, so the call can be repeated after an error or a crash. That also brings
  /// back groups that were removed since.
  ///
  /// If the application creates groups by itself, set ``ServerOptions/restore`` instead, which
  /// reserves the names before anything else can. For a group that exists, use
  /// ``replaceGroup(_:restoring:retryingFor:)``.
  ///
  /// - Parameters:
  ///   - path: The backup; only this server needs it.
  ///   - limit: How long a group is retried after its first failure.
  /// - Returns: The groups that were left as they are, since they were restored from this backup
  ///   earlier.
  /// - Throws: ``HostBackupError`` with the groups that are not restored, among them those that
  ///   were created empty or from another backup, and those that an incomplete backup lacks;
  ///   `StorageError` if the manifest cannot be used; `CancellationError`.
  @discardableResult
  public func restore(from path: String, retryingFor limit: Duration = .seconds(30)) async throws
    -> [String]
  {
    try await self.clock.attending {
      try await self.backupClient(retryingFor: limit).restore(from: path)
    }
  }

  /// Creates a group with the state of a backup; this server gets one of its replicas.
  ///
  /// The path is a backup file, or the backup of a host that has a group with this name. For
  /// another name, pass ``HostBackupInfo/file(of:in:)``.
  ///
  /// If the backup cannot be used, the group is removed again. After a crash or `outcomeUnknown` it
  /// may exist, with the whole backup or without a leader: continue with
  /// ``replaceGroup(_:restoring:retryingFor:)``.
  /// Neither the limit nor a cancellation interrupts the reading of the backup.
  ///
  /// - Throws: `ClusterError`, also if the group exists; `StorageError` if the backup cannot be
  ///   used.
  public func createGroup(
    _ name: String, restoring path: String, within limit: Duration = .seconds(300)
  )
    async throws
  {
    let deadline = self.clock.deadline(in: limit)
    let path =
      try await HostBackupInfo.isDirectory(path) ? HostBackupInfo.file(of: name, in: path) : path
    guard
      let number = try await self.create(
        name, on: [self.member.id], isRestored: true,
        until: deadline)
    else {
      throw ClusterError(.invalid, "the group '\(name)' exists: to overwrite it, call replaceGroup")
    }
    let server: RaftServer<Machine>
    do {
      server = try await self.replica(of: name, within: deadline.remaining)
      let group = try await self.lookUp(name, within: deadline.remaining)
      guard group.number == number, server.node.hosting?.group == number else {
        throw ClusterError(.unavailable, "the group '\(name)' was removed while it was restored")
      }
      try await server.readSeed(from: path)?.bootstrap(
        self.replicas.factory.members(of: group.assignments, supporting: group.machineVersion))
    } catch {
      // The name may belong to another group by now.
      let removal = Task(executorPreference: self.clock.taskExecutor) {
        try await self.remove(name, number: number, within: .seconds(30))
      }
      guard (try? await removal.value) == nil else { throw error }
      throw ClusterError(.outcomeUnknown, "the group '\(name)' may be left unrestored: \(error)")
    }
    // From here on the group may take writes, so it stays.
    do {
      try await server.read(named: nil, .linearizable, within: deadline.remaining) { _ in }
    } catch {
      throw ClusterError(
        .outcomeUnknown, "the group '\(name)' is restored, but does not respond: \(error.message)")
    }
  }

  // MARK: At the start

  /// Bootstraps the registry with a state in which all groups of a backup are reserved, but still
  /// empty.
  func bootstrap(with members: [Member], reserving backup: HostBackupInfo) async throws {
    guard backup.machineVersion <= Self.machineVersionMax(self.options) else {
      throw ClusterError(
        .unsupported, "the backup needs version \(backup.machineVersion) of the state machine")
    }
    var registry = GroupRegistry()
    let first = LogID(leader: LeaderID(term: 0, node: self.member.id), index: 0)
    var terms = Membership.Terms(featureLevel: Membership.Terms.initialFeatureLevel)
    terms.cluster = backup.cluster
    func apply(_ command: GroupRegistry.Command) throws {
      terms.machineVersion = max(terms.machineVersion, GroupRegistry.version(of: command))
      let response = registry.apply(command, in: ApplyContext(logID: first, timestamp: .epoch))
      if case .rejected(let error) = response { throw error }
    }
    for member in members {
      try await apply(.register(member.id, store: self.registry.call(.store, at: member)))
      if let zone = member.zone { try apply(.describe(member.id, .init(zone: zone), avoiding: [])) }
    }
    let count =
      self.options.hasChosenReplicaCount ? self.options.replicaCount : min(3, members.count)
    for (index, group) in backup.groups.enumerated() {
      try apply(
        .create(
          group.name, on: [members[index % members.count].id], count: count,
          avoiding: [], isRestored: true))
    }
    if backup.machineVersion > 1 {
      try apply(.raise(backup.machineVersion, includesExisting: false))
    }
    let membership = try Membership(voters: members, terms: terms)
    let bytes = [UInt8](encoding: registry)
    let meta = SnapshotMeta(
      lastLogID: first, membership: LoggedMembership(logID: first, membership: membership),
      byteCount: UInt64(bytes.count))
    try await self.registry.node.bootstrap(
      with: members, restoring: ReservedGroups(meta: meta, bytes: bytes)
    ) { $0 }
  }

  /// Fills the groups of ``ServerOptions/restore``, and retries until the task is cancelled.
  func restoreAtStart() async {
    guard let path = self.options.server.restore,
      await self.registry.node.watch(\.leader).contains(where: { $0 != nil })
    else { return }
    do {
      let backup = try await HostBackupInfo.read(path)
      let client = self.backupClient()
      while true {
        do {
          try await client.fillReserved(of: backup, in: path, at: self.member.id)
          return self.logger.log(.notice, "no group is left to restore", ["path": path])
        } catch let error as HostBackupError {
          self.logger.log(.error, "restore is incomplete", ["path": path, "reason": error])
          await self.clock.sleep(for: .seconds(10))
        }
      }
    } catch {
      guard !Task.isCancelled else { return }
      self.logger.log(.warning, "no group is restored here", ["path": path, "reason": error])
    }
  }

  // MARK: At the replica

  /// The directory of uploaded backups, which is removed with the replica at the latest.
  private static func uploads(of log: GroupLog) -> String {
    FilePath.joining(log.directory, "restore")
  }

  /// Returns whether a replica is empty, is being restored, or has data.
  func restoreState(of server: RaftServer<Machine>, _ log: GroupLog) async throws
    -> HostBackupCall.Response
  {
    if let fill = self.fills.withLock({ $0[log.group] }), fill.current == nil { return .filling }
    guard try await server.node.withState(\.lastLogID) != nil else { return .empty }
    // Remove uploads that a crash may have left.
    try? await Backup.withFiles { try $0.removeAll(Self.uploads(of: log)) }
    return .filled
  }

  /// Stores a piece of an uploaded backup if the replica is empty, and returns the replica's state.
  ///
  /// The file is named by its checksum, so concurrent uploads of one backup write equal bytes and
  /// do not conflict.
  func store(
    _ piece: [UInt8], at offset: Int, of checksum: UInt64, for server: RaftServer<Machine>,
    _ log: GroupLog
  ) async throws -> HostBackupCall.Response {
    guard (0...1 << 50).contains(offset) else { throw ClusterError(.invalid, "no such offset") }
    let state = try await self.restoreState(of: server, log)
    guard state == .empty else { return state }
    let directory = Self.uploads(of: log)
    return try await Backup.withFiles { files in
      if try files.status(of: directory) == nil { try files.createDirectoryDurably(directory) }
      try files.open("\(directory)/\(checksum)", .createIfMissing).write(piece, at: offset)
      return state
    }
  }

  /// Starts to restore an uploaded file unless that is under way, and waits briefly for the
  /// outcome.
  func fill(_ server: RaftServer<Machine>, _ log: GroupLog, with checksum: UInt64) async throws
    -> HostBackupCall.Response
  {
    let outcome = self.fills.withLock { fills in
      if let running = fills[log.group] { return running }
      let outcome = Promise<(any Error)?>()
      fills[log.group] = outcome
      Task(executorPreference: self.clock.taskExecutor) {
        var failure: (any Error)?
        do { try await self.bootstrap(server, log, from: checksum) } catch { failure = error }
        try? await Backup.withFiles { try $0.removeAll(Self.uploads(of: log)) }
        outcome.fulfill(failure)
      }
      return outcome
    }
    guard let failure = await outcome.value(within: .milliseconds(500), on: self.clock) else {
      return .filling
    }
    self.fills.withLock { if $0[log.group] === outcome { $0[log.group] = nil } }
    if let failure {
      // Keep waiting only for a successor, which a failure would discard. An ordinary restore keeps
      // its group, so its client can give up early and repeat later.
      let isSuccessor: Bool? = try? await self.registry.node.inspect {
        [number = log.group] registry in
        registry.allCounterparts.values.contains { $0.number == number }
      }
      guard (failure as? ClusterError)?.kind == .unavailable, isSuccessor == true,
        self.isSendingFirstState(server)
      else {
        throw failure
      }
      // Pause here, since the client polls again at once.
      await self.clock.sleep(for: .milliseconds(100))
      return .filling
    }
    // The restore that has ended may have been that of another client.
    try await Self.requireOrigin(checksum, of: server)
    return .filled
  }

  /// Whether the replica has restored a backup, and only waits until a majority has received that
  /// state.
  ///
  /// That takes as long as the transfer of a snapshot, and so may outlast any read.
  private func isSendingFirstState(_ server: RaftServer<Machine>) -> Bool {
    let metrics: Metrics = server.node.metrics
    let present: [NodeID] = self.nodes.present
    // A restored state has the term 0, and the first commit has a later one.
    guard metrics.failure == nil, metrics.pause == nil, metrics.applied?.leader.term == 0,
      let membership = metrics.effectiveMembership.membership
    else { return false }
    return Redundancy(ofEach: membership.configurations) { present.contains($0) }.works()
  }

  /// Throws if the replica belongs to a group that began with another state than that of this
  /// backup.
  private static func requireOrigin(_ checksum: UInt64, of server: RaftServer<Machine>) async throws
  {
    guard try await server.node.withState(\.cluster)?.high ?? checksum != checksum else { return }
    throw ClusterError(
      .invalid,
      "it was restored from another backup, or by release 0.4.0: \(HostBackupClient.replaceAdvice)")
  }

  /// Bootstraps an empty replica from the uploaded file, and waits until the group serves
  /// linearizable reads.
  private func bootstrap(_ server: RaftServer<Machine>, _ log: GroupLog, from checksum: UInt64)
    async throws
  {
    try await Self.requireOrigin(checksum, of: server)
    if try await server.node.withState(\.lastLogID) == nil {
      let name: String = log.identity?.name ?? ""
      let registry: GroupRegistry = try await self.registry.read(within: .seconds(10)) { $0 }
      let isSuccessor: Bool = registry.successor(of: name)?.number == log.group
      guard let group = registry.group(name, number: log.group), group.founders.isEmpty,
        let first = group.assignments.first, first.server == self.member.id,
        first.incarnation == log.identity?.incarnation
      else { throw ClusterError(.unavailable, "its replicas have changed") }
      do {
        try await server.readSeed(from: "\(Self.uploads(of: log))/\(checksum)")?
          .bootstrap(
            self.replicas.factory.members(of: group.assignments, supporting: group.machineVersion))
      } catch {
        throw isSuccessor ? Self.rejection(of: error) : error
      }
    }
    try await server.read(named: nil, .linearizable, within: .seconds(10)) { _ in }
  }

  /// Turns the error for a backup that this build cannot use into `invalid`, so that the client
  /// does not retry.
  private static func rejection(of error: any Error) -> any Error {
    var cause: StorageError? = error as? StorageError
    if case .stopped(.storage(let stored))? = error as? BootstrapError { cause = stored }
    guard let cause, [.foreign, .application].contains(cause.kind) else { return error }
    return ClusterError(.invalid, cause.message)
  }
}

/// The first state of a registry, as a snapshot.
private struct ReservedGroups: StoredSnapshot {
  private final class Reader: SnapshotReader {
    let rest: Guarded<[UInt8]?>

    init(_ bytes: [UInt8]) { self.rest = Guarded(bytes) }

    func next() -> [UInt8]? { self.rest.withLock { $0.take() } }
  }

  let meta: SnapshotMeta
  let bytes: [UInt8]

  func read() -> any SnapshotReader { Reader(self.bytes) }
}
