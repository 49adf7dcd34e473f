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

  /// The path of a file of the open database that was removed or replaced; `nil` if there is none.
  ///
  /// A sleeping database is checked when it wakes.
  var lostPath: String? {
    self.layer.repair.files.descriptor.withLock { file in
      guard let file else { return nil }
      guard !file.isGone(from: self.path) else { return self.path }
      let isLogGone = self.logNumber.map { $0 != self.numberOfLogFile ?? $0 } == true
      return isLogGone ? self.path + "-wal" : nil
    }
  }

  /// The inode number of the write-ahead log; 0 if the file is missing, and `nil` after an error.
  ///
  /// The name alone would not show a removal, since a new reader creates the file again.
  private var numberOfLogFile: UInt64? {
    var status = stat()
    return stat(self.path + "-wal", &status) == 0
      ? UInt64(status.st_ino) : errno == ENOENT ? 0 : nil
  }

  /// Records whether a connection has the write-ahead log open, under the lock that `lostPath`
  /// takes.
  func setNeedsLog(_ needsLog: Bool) {
    self.layer.repair.files.descriptor.withLock { _ in
      self.logNumber = needsLog ? self.numberOfLogFile : nil
    }
  }

  package func missingFile() async -> String? {
    if let account, self.file == nil, self.files.lacks(self.path) {
      // Waking the database fails without its file, which makes the host refill the replica.
      account.withMachine(needsSlot: true) { [weak self] in try? self?.wakeUp() }
    }
    return self.lostPath
  }
}
#endif
