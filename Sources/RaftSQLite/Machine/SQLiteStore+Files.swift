#if SQLite
import Raft
import RaftConcurrency
import RaftFiles
import RaftPlatform

extension SQLiteStore: FileBackedStore {
  /// The descriptor through which frozen states and repairs use the database file.
  var file: (any File)? { self.layer.repair.files.descriptor.withLock { $0 } }

  func openFile() throws {
    try self.layer.repair.files.descriptor.withLock {
      $0 = try $0 ?? self.files.open(self.path, .readWrite)
    }
  }

  func closeFile() { self.layer.repair.files.descriptor.withLock { $0.take()?.close() } }

  /// A file of the open database that was removed or replaced; a sleeping one is checked when it wakes.
  var lostPath: String? {
    self.layer.repair.files.descriptor.withLock { file in
      guard let file else { return nil }
      guard !file.isGone(from: self.path) else { return self.path }
      let isLogGone = self.logNumber.map { $0 != self.numberOfLogFile ?? $0 } == true
      return isLogGone ? self.path + "-wal" : nil
    }
  }

  /// The inode of the write-ahead log, which a new reader would create again.
  ///
  /// It is 0 if there is none, and `nil` after an error.
  private var numberOfLogFile: UInt64? {
    var status = stat()
    return stat(self.path + "-wal", &status) == 0
      ? UInt64(status.st_ino) : errno == ENOENT ? 0 : nil
  }

  /// Notes whether a connection has the write-ahead log open; no search for it runs meanwhile.
  func setNeedsLog(_ needsLog: Bool) {
    self.layer.repair.files.descriptor.withLock { _ in
      self.logNumber = needsLog ? self.numberOfLogFile : nil
    }
  }

  package func missingFile() async -> String? {
    if let account, self.file == nil, self.files.lacks(self.path) {
      // Waking fails, and the host then refills the replica.
      account.withMachine(needsSlot: true) { [weak self] in try? self?.wakeUp() }
    }
    return self.lostPath
  }
}
#endif
