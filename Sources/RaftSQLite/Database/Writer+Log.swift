#if SQLite
import CSQLite
import Raft

// Syncs, empties and removes the write-ahead log.
extension Writer {
  /// Syncs the write-ahead log, which makes all committed batches durable.
  func sync() throws(StorageError) {
    if self.isInTransaction { try self.commit(notes: []) }
    var log: UnsafeMutablePointer<sqlite3_file>?
    try self.connection.check(
      sqlite3_file_control(self.connection.handle, "main", SQLITE_FCNTL_JOURNAL_POINTER, &log))
    try self.connection.check(
      log?.pointee.pMethods?.pointee.xSync(log, SQLITE_SYNC_FULL) ?? SQLITE_IOERR)
  }

  /// Cuts the file and the log to what they need, unless a query reads a former state.
  func emptyLog() throws(StorageError) {
    _ = try self.checkpoint(isUrgent: false, emptiesLog: true)
  }

  /// Copies the log into the file, and lets the end of the connection remove it and its index.
  ///
  /// - Returns: `false` if a reader in another process keeps pages in the log, which then stays.
  func prepareToClose() throws(StorageError) -> Bool {
    sqlite3_busy_timeout(self.connection.handle, 0)
    guard try self.copyLog(SQLITE_CHECKPOINT_TRUNCATE) else { return false }
    _ = raft_sqlite_configure(self.connection.handle, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 0)
    // The default depends on how the library was built.
    var keepsLog: Int32 = 0
    sqlite3_file_control(self.connection.handle, "main", SQLITE_FCNTL_PERSIST_WAL, &keepsLog)
    return true
  }
}
#endif
