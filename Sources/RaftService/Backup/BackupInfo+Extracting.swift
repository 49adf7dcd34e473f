public import Raft
import RaftFiles

extension BackupInfo {
  /// Verifies a backup, and writes the state machine's own bytes in it to a new file.
  ///
  /// That leaves out the locks, idempotency keys and sessions. Of a `SQLiteMachine`, the file is a
  /// database that `sqlite3` opens.
  ///
  /// - Throws: `StorageError`, also if the file exists.
  @discardableResult
  public static func extractState(of path: String, to output: String) async throws(StorageError)
    -> BackupInfo
  {
    let backup = try await BackupFile(verifying: path)
    let volume = BackupVolume.of(output)
    let file = try await volume.run { try $0.open(output, .createNew) }
    do {
      let content = try await backup.machineContent()
      var offset = 0
      while let piece = try await content.next() {
        try await volume.append(piece, to: file, at: offset)
        offset += piece.count
      }
      try await volume.run { _ in try file.sync() }
      return backup.info
    } catch {
      await volume.cleanUp { try $0.remove(output) }
      throw error as? StorageError ?? StorageError(.foreign, "\(path): \(error)")
    }
  }
}
