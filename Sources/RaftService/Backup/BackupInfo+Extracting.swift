public import Raft
import RaftConcurrency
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
    let (files, thread) = (SystemFileSystem(), try WorkerThread(name: "raft-backup"))
    func perform<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value)
      async throws(StorageError) -> Value
    {
      try await thread.run { () throws(StorageError) in try Backup.onDisk(body) }
    }
    let file = try await perform { try files.open(output, .createNew) }
    do {
      let content = try await backup.machineContent()
      var offset = 0
      while let piece = try await content.next() {
        try await perform { [offset] in try file.write(piece, at: offset) }
        offset += piece.count
      }
      try await perform { try file.sync() }
      return backup.info
    } catch {
      try? await perform { try files.remove(output) }
      throw error as? StorageError ?? StorageError(.foreign, "\(path): \(error)")
    }
  }
}
