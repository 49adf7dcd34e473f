public import Raft
import RaftFiles

extension BackupInfo {
  /// Verifies a backup, and writes the state machine's own bytes in it to a new file.
  ///
  /// That leaves out the locks, idempotency keys and sessions. Of a `SQLiteMachine`, the file is a
  /// database that `sqlite3` opens.
  ///
  /// - Throws: `StorageError`, also if the file exists, or one that SQLite would take for its journal.
  @discardableResult
  public static func extractState(of path: String, to output: String) async throws(StorageError)
    -> BackupInfo
  {
    let backup = try await BackupFile(verifying: path)
    let volume = BackupVolume.of(output)
    @Sendable func checkNames(_ files: any FileSystem) throws {
      for name in [output, output + "-wal", output + "-journal"]
      where try files.status(of: name) != nil { throw FileError(.open, name, .alreadyExists) }
    }
    let draft = Backup.draft(of: output)
    let file = try await volume.run { files in
      try checkNames(files)
      return try files.open(draft, .createNew)
    }
    do {
      let content = try await backup.machineContent()
      var offset = 0
      while let piece = try await content.next() {
        try await volume.append(piece, to: file, at: offset)
        offset += piece.count
      }
      try await volume.run { files in
        try file.sync()
        try checkNames(files)
        try files.rename(draft, to: output)
        try? files.syncDirectory(volume.directory)
      }
      await Backup.removeDrafts(of: output)
      return backup.info
    } catch {
      await volume.cleanUp { try $0.remove(draft) }
      throw error as? StorageError ?? StorageError(.foreign, "\(path): \(error)")
    }
  }
}
