import RaftConcurrency

/// A store whose open files stay usable when they are removed, although its next start would lack them.
package protocol FileBackedStore: Sendable {
  /// The path of a file that the store needs, and that was removed or replaced.
  func missingFile() async -> String?
}

extension StorageError {
  /// The error for a file that was lost while the server ran.
  package static func lostFile(_ path: String) -> StorageError {
    StorageError(.missing, "\(path) was removed, moved or replaced while the server ran")
  }
}

extension ReplicaProblem {
  fileprivate init(lost error: StorageError) {
    self.init(
      .filesMissing,
      "\(error): unless the other servers have a leader, first make a local backup; then restart "
        + "the server with the file back in place; if it is gone, follow the remedy in the status")
  }
}

extension RaftCore {
  /// Keeps a server whose log takes no more writes running, since it may have the last copy of the state.
  func loseLog(_ error: StorageError) {
    self.send(
      DriverRequest { driver in
        driver.set(.filesMissing, to: ReplicaProblem(lost: error))
        driver.problems.isLogLost = true
      })
  }

  /// Builds the newest snapshot again if it is missing; returns its path if that has failed.
  fileprivate func replaceMissingSnapshot() async -> String? {
    let path = await (self.snapshotStore as? any FileBackedStore)?.missingFile()
    let count = self.snapshotFailures.withLock { $0.count }
    if path != nil { self.rebuildSnapshot() }
    return self.failuresBeforeLostSnapshot.withLock { before in
      before = path == nil ? nil : before ?? count
      return count > before ?? count ? path : nil
    }
  }
}

extension RaftNode {
  /// Looks for the files of the stores, and reports or ends the problem that one is missing.
  ///
  /// - Parameter shared: A missing file of the log that this replica shares with others.
  /// - Returns: The error that names a missing file.
  @discardableResult
  package func checkFiles(lacking shared: String? = nil) async -> StorageError? {
    let core = self.core
    guard self.identity != nil, self.metrics.failure == nil else { return nil }
    var missing = shared
    for store in [core.logStore, core.worker.durability?.store] as [(any Sendable)?]
    where missing == nil {
      missing = await (store as? any FileBackedStore)?.missingFile()
    }
    if missing == nil { missing = await core.replaceMissingSnapshot() }
    guard !Task.isCancelled else { return nil }
    let problem = missing.map { ReplicaProblem(lost: .lostFile($0)) }
    if problem != self.metrics.reportedProblems[.filesMissing] {
      core.set(.filesMissing, to: problem)
    }
    return missing.map(StorageError.lostFile)
  }
}
