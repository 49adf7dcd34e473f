#if SQLite
import Raft
import RaftConcurrency
import RaftFiles

extension SQLiteStore: FileBackedStore {
  /// Whether the open database was removed or replaced; a sleeping one is checked when it wakes.
  var isFileGone: Bool {
    self.layer.repair.files.descriptor.withLock { $0?.isGone(from: self.path) == true }
  }

  package func missingFile() async -> String? { self.isFileGone ? self.path : nil }
}
#endif
