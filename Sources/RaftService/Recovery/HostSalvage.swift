package import Raft
package import RaftFileStore
import RaftFiles

/// The replicas in the shared log of a stopped host, as far as their records are intact.
package struct HostSalvage: Sendable {
  package let node: NodeID
  /// The corruption that was skipped.
  package let corruption: [StorageError]
  /// The numbers of the groups that were being filled to replace others, and had not served on their hosts.
  package private(set) var withheld: Set<UInt64>
  private let store: SharedStore
  /// The shared logs of other hosts, which supply what this one lacks.
  private var others: [HostSalvage] = []

  /// A replica that was set aside, the last entry that it has, and why that may not be all.
  package typealias Copy = (path: String, last: LogID?, loss: StorageError?)
  /// Creates a machine for a directory that has a database.
  package typealias MakeMachine = (String) throws -> (any DurableStateMachine)?

  /// Reads the directory `groups` of a host; blocks, and writes nothing.
  package init(directory: String) throws(StorageError) {
    (self.store, self.node, self.corruption) = try SharedStore.view(directory: directory)
    self.withheld = Set(self.store.groups.map(\.group)).filter {
      (try? SystemFileSystem().status(of: WithheldReplicas.path(of: $0, in: directory))) != nil
    }
  }

  /// Adds the directory `groups` of another host of the cluster; blocks.
  package mutating func merge(_ directory: String) throws(StorageError) {
    let other = try HostSalvage(directory: directory)
    // A group that has served on any host is no unfinished replacement.
    let served: [UInt64] = [self, other].flatMap { Set($0.groups).subtracting($0.withheld) }
    self.withheld = self.withheld.union(other.withheld).subtracting(served)
    self.others.append(other)
    // The ID of the registry's cluster, without its generation.
    let ids = [self.store.path, directory].compactMap {
      try? SystemFileSystem().readFile(at: $0 + "/REGISTRY").prefix(32)
    }
    guard Set(ids.filter { $0.count == 32 && $0.allSatisfy { (48...102).contains($0) } }).count < 2
    else { throw StorageError(.foreign, "\(directory) has no data of this cluster: omit it") }
  }

  /// The numbers of the groups that any of the directories has.
  package var groups: [UInt64] {
    Set(([self] + self.others).flatMap(\.replicas).map(\.group)).sorted()
  }

  package var replicas: [GroupLog] { self.store.groups }

  package func close() async {
    for salvage in [self] + self.others { await salvage.store.close() }
  }

  /// Copies a replica to a new directory of a single server; returns why the copy ends early, if it does.
  package func copy(_ log: GroupLog, to path: String) async throws -> StorageError? {
    try await self.replica(at: path).copy(log, merging: self.corruption.isEmpty ? nil : []).loss
  }

  private func replica(at path: String) -> SetAsideReplica {
    SetAsideReplica(path: path, node: self.node, store: .init(), files: SystemFileSystem())
  }

  /// Copies a group with the entries of all its replicas, and the state of the one that gets furthest.
  private func copy(_ group: UInt64, to path: String, _ machine: MakeMachine) async throws -> Copy {
    let all = ([self] + self.others).flatMap(\.replicas).filter { $0.group == group }
    let cluster = all.lazy.compactMap(\.cluster).first
    let logs = all.filter { $0.cluster ?? cluster == cluster }
    let (files, trial) = (SystemFileSystem(), path + ".next.new")
    var best: (copy: Copy, isIntact: Bool)?
    for log in logs where best == nil || best?.copy.loss != nil {
      try files.removeAll(trial)
      let (copy, isIntact) = try await self.copy(
        log, logs.filter { $0 !== log }, to: trial, machine)
      if let best, best.isIntact == isIntact ? best.copy.last.isAtLeast(copy.last) : !isIntact {
        continue
      }
      try files.removeAll(path)
      try files.renameDirectory(trial, to: path)
      try files.syncDirectory(FilePath.parent(of: path))
      best = (copy, isIntact)
    }
    try files.removeAll(trial)
    let omission = StorageError(
      .foreign,
      (best?.copy.loss.map { "\($0.message), and " } ?? "")
        + "another host has another generation of the group: compare it with that host's")
    return (path, best?.copy.last, logs.count < all.count ? omission : best?.copy.loss)
  }

  /// Copies one replica, and returns also whether its snapshot and database are intact.
  private func copy(_ log: GroupLog, _ others: [GroupLog], to path: String, _ machine: MakeMachine)
    async throws -> (Copy, isIntact: Bool)
  {
    // Without a choice, the host examines the database.
    var position: Result<LogID?, StorageError> = .success(nil)
    var replica: SetAsideReplica = self.replica(at: path)
    replica.isWithheld = self.withheld.contains(log.group)
    let (last, loss) = try await replica.copy(log, merging: others) { directory in
      guard !others.isEmpty else { return nil }
      position = try await Salvage.position(of: machine(directory))
      return try? position.get()
    }
    // Parity may restore a block of the copied snapshot.
    _ = try? await FileStore.restoreBlocks(in: path)
    let snapshot = try FileStoreView.open(directory: path).snapshots(.everything).last
    guard case .success(let kept) = position,
      snapshot?.isUsable(withDatabaseAt: others.isEmpty ? last : kept)
        ?? (log.summary.purged == nil)
    else {
      let reason = "its snapshot or database is corrupt or missing"
      return ((path, last, StorageError(.corrupted, reason)), false)
    }
    return ((path, last, loss), true)
  }

  /// Sets all replicas aside, so that the host starts without any and makes a backup of each.
  ///
  /// - Returns: The copy of each of ``groups`` in their order, and where the store is now.
  package func setAside(machine: MakeMachine) async throws -> (copies: [Copy], rest: String) {
    let directory = DataDirectory(path: self.store.path)
    var copies: [Copy] = []
    for group in self.groups {
      let path = try SetAsideReplica.freePath(
        for: group, beside: directory.path, SystemFileSystem())
      copies.append(try await self.copy(group, to: path, machine))
    }
    // A host may have set it aside already.
    guard directory.path.split(separator: "/").last == "groups" else {
      return (copies, directory.path)
    }
    defer { directory.endRebuilding() }
    return (copies, try directory.setAside())
  }
}
