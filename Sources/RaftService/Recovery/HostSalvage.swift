package import Raft
package import RaftFileStore
import RaftFiles

/// The replicas in the shared log of a stopped host, as far as their records are intact.
package struct HostSalvage: Sendable {
  package let node: NodeID
  /// The corruption that was skipped.
  package let corruption: [StorageError]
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
  }

  /// Adds the directory `groups` of another host of the cluster; blocks.
  package mutating func merge(_ directory: String) throws(StorageError) {
    self.others.append(try HostSalvage(directory: directory))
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
    var logs = ([self] + self.others).flatMap(\.replicas).filter { $0.group == group }
    let cluster = logs.lazy.compactMap(\.cluster).first
    logs.removeAll { $0.cluster ?? cluster != cluster }
    let (named, files, trial) = (
      logs.filter { $0.identity != nil }, SystemFileSystem(), path + ".next.new"
    )
    var best: (copy: Copy, isIntact: Bool)?
    for log in named.isEmpty ? logs : named where best == nil || best?.copy.loss != nil {
      var corruption: StorageError?
      try files.removeAll(trial)
      let others = logs.filter { $0 !== log }
      let (last, loss) = try await self.replica(at: trial).copy(log, merging: others) { directory in
        guard !others.isEmpty else { return nil }
        let position = try await Salvage.position(of: machine(directory))
        if case .failure = position {
          corruption = StorageError(.corrupted, "its database is corrupt")
        }
        return try? position.get()
      }
      let snapshot = try FileStoreView.open(directory: trial).snapshots(.everything).last
      if snapshot?.damage != nil || snapshot == nil && log.summary.purged != nil {
        corruption = StorageError(.corrupted, "its snapshot is corrupt or missing")
      }
      let isIntact = corruption == nil
      guard
        best.map({ $0.isIntact == isIntact ? !$0.copy.last.isAtLeast(last) : isIntact }) != false
      else { continue }
      try files.removeAll(path)
      try files.renameDirectory(trial, to: path)
      try files.syncDirectory(FilePath.parent(of: path))
      best = ((path, last, corruption ?? loss), isIntact)
    }
    try files.removeAll(trial)
    return best?.copy ?? (path, nil, nil)
  }

  /// Sets all replicas aside, so that the host starts without any and makes a backup of each.
  ///
  /// - Returns: The copy of each group, and where the store is now.
  package func setAside(machine: MakeMachine) async throws -> (copies: [Copy], rest: String) {
    let directory = CorruptDirectory(path: self.store.path)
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
