package import Raft
package import RaftFileStore
import RaftFiles

/// The replicas in the shared log of a stopped host, as far as their records are intact.
package struct HostSalvage: Sendable {
  package let node: NodeID
  /// The corruption that was skipped.
  package let corruption: [StorageError]
  /// The shared logs of other hosts, which supply what this one lacks.
  package var others: [HostSalvage] = []
  private let store: SharedStore

  /// Reads the directory `groups` of a host; blocks, and writes nothing.
  package init(directory: String) throws(StorageError) {
    (self.store, self.node, self.corruption) = try SharedStore.view(directory: directory)
  }

  package var replicas: [GroupLog] { self.store.groups }

  package func close() async {
    for salvage in [self] + self.others { await salvage.store.close() }
  }

  /// Copies a replica to a new directory of a single server; returns why the copy ends early, if it does.
  package func copy(_ log: GroupLog, to path: String) async throws -> StorageError? {
    let others = self.others.flatMap(\.replicas).filter { $0.group == log.group }
    return try await SetAsideReplica(
      path: path, node: self.node, store: .init(), files: SystemFileSystem()
    )
    .copy(log, merging: self.corruption.isEmpty && others.isEmpty ? nil : others)
  }

  /// Sets all replicas aside, so that the host starts without any and makes a backup of each.
  ///
  /// - Returns: The copy of each replica with the reason if it ends early, and where the store is now.
  package func setAside() async throws -> (
    copies: [(path: String, loss: StorageError?)], rest: String
  ) {
    let directory = CorruptDirectory(path: self.store.path)
    var copies: [(path: String, loss: StorageError?)] = []
    for log in self.replicas {
      let path = try SetAsideReplica.freePath(
        for: log.group, beside: directory.path, SystemFileSystem())
      copies.append((path, try await self.copy(log, to: path)))
    }
    // A host may have set it aside already.
    guard directory.path.split(separator: "/").last == "groups" else {
      return (copies, directory.path)
    }
    defer { directory.endRebuilding() }
    return (copies, try directory.setAside())
  }
}
