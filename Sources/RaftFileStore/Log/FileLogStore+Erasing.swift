internal import Raft
internal import RaftConcurrency

extension FileLogStore: ErasingStore {
  /// Ends the current segment so that a purge can free it, and removes spares and superseded snapshots.
  package func erasePurgedEntries() {
    let (shared, writer) = (self.shared, self.writer)
    shared.withLock { state in
      state.jobs.append {
        Self.attempt(shared, writer) { (writer) throws(StorageError) in
          // The new segment must not overwrite a spare, whose rest would stay behind its records.
          try writer.removeSpares()
          if let written = try writer.endSegmentForErasure() {
            shared.withLock { $0.disk.note(written, entries: nil) }
          }
          try writer.reclaim()
          try writer.removeSpares()
        }
      }
    }
    self.wakeWriter()
    _ = self.directory.thread.submit { [catalog, directory] in
      FileSnapshotStore.remove(catalog.withLock { $0.retire(keeping: 1) }, from: directory)
    }
  }
}
