import RaftFiles
import RaftPlatform

extension FileSystem {
  /// Creates a directory of backups durably, and lets the group write there if it may write in the parent.
  ///
  /// Servers that share a volume can run under different user numbers with a common group. Each must be able to
  /// add and delete files in the directories that another has created.
  func createSharedDirectory(_ path: String) throws(FileError) {
    guard self.lacks(path) else { return try self.createDirectoryDurably(path) }
    try self.createDirectoryDurably(path)
    var parent = stat()
    // The sticky bit marks a directory such as /tmp, whose users do not trust each other.
    guard stat(FilePath.parent(of: path), &parent) == 0, parent.st_mode & S_IWGRP != 0,
      parent.st_mode & S_ISVTX == 0
    else { return }
    // Some network file systems have fixed modes, and reject this.
    _ = chmod(path, S_IRWXU | S_IRWXG | parent.st_mode & S_ISGID)
  }
}
