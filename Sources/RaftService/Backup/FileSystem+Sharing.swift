import RaftFiles
import RaftPlatform

extension FileSystem {
  /// Creates a backup directory durably, and makes it group-writable if its parent is.
  ///
  /// Servers that share a volume may run under different user IDs with a common group. Each must be
  /// able to add and delete files in the directories that another has created.
  func createSharedDirectory(_ path: String) throws(FileError) {
    guard self.lacks(path) else { return try self.createDirectoryDurably(path) }
    try self.createDirectoryDurably(path)
    var parent = stat()
    // The sticky bit marks a directory such as /tmp, whose users do not trust each other.
    guard stat(FilePath.parent(of: path), &parent) == 0, parent.st_mode & mode_t(S_IWGRP) != 0,
      parent.st_mode & mode_t(S_ISVTX) == 0
    else { return }
    // Some network file systems have fixed modes, and reject this.
    _ = chmod(path, mode_t(S_IRWXU | S_IRWXG) | parent.st_mode & mode_t(S_ISGID))
  }
}
