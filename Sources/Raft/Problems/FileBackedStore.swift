/// A store whose open files stay usable when they are removed, although its next start would lack them.
package protocol FileBackedStore: Sendable {
  /// The path of a file that the store needs, and that was removed or replaced.
  func missingFile() async -> String?
}

extension StorageError {
  /// The error for a file that was lost while the server ran.
  package static func lostFile(_ path: String) -> StorageError {
    StorageError(.io, "\(path) was removed, moved or replaced while the server ran")
  }
}

extension RaftNode {
  /// Looks for the files of the stores, and reports or ends the problem that one is missing.
  ///
  /// - Parameter shared: A missing file of the log that this replica shares with others.
  /// - Returns: Whether a file is missing.
  @discardableResult
  package func checkFiles(lacking shared: String? = nil) async -> Bool {
    let core = self.core
    guard self.identity != nil, self.metrics.failure == nil else { return false }
    var missing = shared
    for store in [core.logStore, core.worker.durability?.store] as [(any Sendable)?]
    where missing == nil {
      missing = await (store as? any FileBackedStore)?.missingFile()
    }
    if missing == nil, let path = await (core.snapshotStore as? any FileBackedStore)?.missingFile()
    {
      missing = path
      core.rebuildSnapshot()
    }
    guard !Task.isCancelled else { return false }
    let problem = missing.map { path in
      ReplicaProblem(
        .filesMissing,
        "\(StorageError.lostFile(path)): put it back, or start the server with an empty directory; "
          + "if a majority has lost files, first make a local backup")
    }
    if problem != self.metrics.reportedProblems[.filesMissing] {
      core.set(.filesMissing, to: problem)
    }
    return problem != nil
  }
}
