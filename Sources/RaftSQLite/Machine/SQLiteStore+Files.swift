#if SQLite
import Raft
import RaftConcurrency
import RaftFiles

extension SQLiteStore: FileBackedStore {
  /// A file of the open database that was removed or replaced; a sleeping one is checked when it wakes.
  var lostPath: String? {
    self.layer.repair.files.descriptor.withLock { file in
      guard let file else { return nil }
      guard !file.isGone(from: self.path) else { return self.path }
      return self.needsLog && self.files.lacks(self.path + "-wal") ? self.path + "-wal" : nil
    }
  }

  /// Notes whether a connection has the write-ahead log open; no search for it runs meanwhile.
  func setNeedsLog(_ needsLog: Bool) {
    self.layer.repair.files.descriptor.withLock { _ in self.needsLog = needsLog }
  }

  package func missingFile() async -> String? { self.lostPath }
}
#endif
