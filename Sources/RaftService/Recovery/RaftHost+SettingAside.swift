import Raft
import RaftCluster
import RaftConcurrency
import RaftFileStore
import RaftFiles

// A registry that was recovered, restored or rolled back lacks a part of its history. That it does not
// assign a replica is then no proof of a removal, and the replica may have the only copy of its writes.
extension RaftHost {
  private var setAsidePath: String {
    FilePath.joining(FilePath.parent(of: self.store.path), "set-aside")
  }

  private func setAsideReplica(at path: String) -> SetAsideReplica {
    SetAsideReplica(
      path: path, node: self.member.id, store: self.options.store, files: self.options.fileSystem)
  }

  private var registryFile: String { FilePath.joining(self.store.path, "REGISTRY") }

  /// Whether this copy of the registry was followed last, and the file's content if that must change.
  private func compareRegistry() async -> (isContinuous: Bool, update: [UInt8]?) {
    let metrics = await self.registry.node.settledMetrics
    let incarnation = self.registry.node.identity?.incarnation ?? Incarnation(0)
    let content = Array("\(metrics.cluster?.description ?? "") \(incarnation)\n".utf8)
    let followed = try? await self.options.withFiles { try $0.readFile(at: self.registryFile) }
    guard followed != content else { return (true, nil) }
    // Release 0.4.0 has no such file, but the indexes show whether the registry ever began anew.
    let isOriginal =
      metrics.cluster?.generation == 0
      && metrics.lastLogID.nextIndex.rawValue < UnsafeRecovery.indexMin
    return (followed == nil && isOriginal, content)
  }

  private func groups(unknownTo registry: GroupRegistry, isContinuous: Bool) -> [UInt64] {
    registry.unknownReplicas(
      among: self.store.groups.map { ($0.group, $0.identity) }, of: self.member.id,
      in: self.store.incarnation, isContinuous: isContinuous)
  }

  /// The stored groups that must not run; beside a replaced registry, it waits to learn which it knows.
  func unknownGroups() async -> Set<UInt64> {
    guard !self.store.groups.isEmpty, await !self.registry.node.mustRepairFirst,
      await !self.compareRegistry().isContinuous
    else { return [] }
    while !Task.isCancelled {
      if let registry = try? await self.registry.read({ $0 }) {
        return Set(self.groups(unknownTo: registry, isContinuous: false))
      }
      await self.clock.sleep(for: .milliseconds(20))
    }
    return Set(self.store.groups.map(\.group))
  }

  /// Sets the replicas aside that the registry may never have known; `false` if the task is cancelled.
  ///
  /// The host must not follow the registry before that, since it may use their numbers again.
  func setAsideReplicas(unknownTo registry: GroupRegistry) async -> Bool {
    let (isContinuous, update) = await self.compareRegistry()
    var unknown = self.groups(unknownTo: registry, isContinuous: isContinuous)
    while !unknown.isEmpty, !Task.isCancelled {
      for number in unknown where !Task.isCancelled {
        await self.replicas.submit(.setAside { await self.setAside($0) }, for: number)
        await self.replicas.finishDirectives(for: number)
      }
      if !self.store.hasLeftovers {
        unknown.removeAll { self.replicas[$0]?.replica == nil }
      }
      if !unknown.isEmpty { await self.clock.sleep(for: .seconds(10)) }
    }
    guard unknown.isEmpty else { return false }
    if let update {
      try? await self.options.withFiles { try $0.replaceFile(at: self.registryFile, with: update) }
    }
    return true
  }

  /// Copies a stopped replica; `false` if that fails, so that it must stay.
  private func setAside(_ replica: GroupReplica<Machine>) async -> Bool {
    let (log, name) = (replica.log, replica.name)
    do {
      let deadline = self.clock.deadline(in: .seconds(10))
      while replica.server?.node.hosting?.hasReleasedMachine == false {
        try await self.pause(until: deadline, "its machine has not stopped")
      }
      let path = try await self.options.withFiles {
        try SetAsideReplica.freePath(for: log.group, beside: self.store.path, $0)
      }
      var copy: SetAsideReplica = self.setAsideReplica(at: path)
      copy.isWithheld = self.replicas.withheld.contains(log.group)
      let corruption = try await copy.copy(log).loss
      let reason =
        "the registry does not know it"
        + (corruption.map { "; its log is incomplete: \($0)" } ?? "")
      self.logger.log(
        .warning, "replica set aside", ["group": name, "directory": path, "reason": reason])
      return true
    } catch {
      self.logger.log(.error, "replica cannot be set aside", ["group": name, "reason": error])
      return false
    }
  }

  /// At each signal, gives the replicas that are set aside a backup if they lack one, and lists them.
  func backUpSetAsideReplicas(at signals: AsyncStream<Void>) async {
    for await _ in signals {
      let names = try? await self.options.withFiles { try $0.names(in: self.setAsidePath) }
      for name in names?.sorted() ?? [] where !name.hasSuffix(".new") && !Task.isCancelled {
        let copy = self.setAsideReplica(at: "\(self.setAsidePath)/\(name)")
        do {
          if (try? await HostBackupInfo.read(copy.backup)) == nil { try await self.backUp(copy) }
          let isWithheld: Bool = try await self.options.withFiles {
            try $0.status(of: copy.withheldFile) != nil
          }
          for group in try await HostBackupInfo.read(copy.backup).groups {
            self.logger.log(
              .warning,
              isWithheld
                ? "set-aside replica is of an unfinished replacement"
                : "set-aside replica can be restored or discarded",
              ["group": group.name, "backup": copy.backup, "content": group.backup])
          }
        } catch {
          self.logger.log(
            .error, "set-aside replica has no backup", ["directory": copy.path, "reason": error])
        }
      }
    }
  }

  /// Applies the copy's log on a node that never leads, so that no timer fires, and stores the state.
  private func backUp(_ copy: SetAsideReplica) async throws {
    let name = String(
      decoding: try await self.options.withFiles { try $0.readFile(at: copy.nameFile) },
      as: UTF8.self)
    let logger: NodeLogger = self.logger.of(group: name)
    func makeNode(on store: FileStore) throws -> RaftNode<Machine> {
      let node: RaftNode<Machine> = try self.replicas.factory.makeNode(
        HostedReplica(group: name, directory: copy.machine), copy.node, store.log, store.snapshots,
        Unconnected(), self.options)
      node.reportWarnings(to: logger)
      return node
    }
    try await copy.extendLog { try await makeNode(on: $0).examineDatabase() }
    let store = try await copy.open()
    do {
      let node = try makeNode(on: store)
      node.switches.isElectionEnabled = false
      let server = RaftServer(node, beside: self.registry, caller: Unconnected(), logger: logger)
      defer { server.replica.close() }
      async let _: Void = node.run()
      try await node.waitForStart()
      while case let metrics = await node.settledMetrics,
        metrics.applied.nextIndex < metrics.committed.nextIndex
      {
        if let failure = metrics.failure { throw failure }
        if let pause = metrics.pause { throw pause }
        try await self.pause(for: .milliseconds(20))
      }
      try await self.write(node.currentSnapshot(), of: name, to: copy)
    } catch {
      await store.close()
      throw error
    }
  }

  /// Writes the backup of a host with this one group; the manifest completes it.
  private func write(_ snapshot: any StoredSnapshot, of name: String, to copy: SetAsideReplica)
    async throws
  {
    guard snapshot.meta.form == .data else {
      throw StorageError(.application, "the state machine's snapshots only refer to its state")
    }
    let now = self.clock.timestamp()
    var source = try await BackupSource(
      snapshot,
      BackupHeader(
        isLocal: true, node: copy.node, createdAt: now, machine: BackupHeader.name(of: Machine.self)
      ))
    try await Backup.withFiles { [size = Int(clamping: source.byteCount)] files in
      try files.removeAll(copy.backup)
      try copy.requireSpace(for: size)
      try files.createDirectoryDurably(copy.backup)
    }
    let backup = try await Backup.write(
      to: "\(copy.backup)/\(HostBackupInfo.Group.file(1))", progress: nil
    ) { _ in
      (try await source.next(), source.byteCount)
    }
    let info = HostBackupInfo(
      cluster: self.registry.node.metrics.cluster, node: copy.node, createdAt: now,
      machineVersion: backup.machineVersion, groups: [.init(name: name, backup: backup, number: 1)])
    try await Backup.withFiles {
      try $0.replaceFile(at: "\(copy.backup)/\(HostBackupInfo.fileName)", with: info.manifest)
    }
  }
}
