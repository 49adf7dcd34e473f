#if SQLite
import CRaftSQLite
import Raft
import RaftConcurrency

// Syncs, copies, empties and removes the write-ahead log.
extension Writer {
  /// Decides when the write-ahead log is copied into the file.
  struct Checkpoints {
    /// How far a checkpoint in steps is.
    enum Phase { case idle, copying, waitingForReaders }

    var logPages = 0
    /// The pages that the last checkpoint has left in the log, and after how many more the next is tried.
    var (logPagesLeft, interval) = (0, 8192)
    /// How many of the uncopied pages are of changes with several parts; these are copied in steps, between other work.
    var stagedCount = 0
    var phase = Phase.idle
    /// Whether the files have space or deleted rows that the next checkpoint must remove.
    var needsEmptyLog = false
    /// The interval for which the disk has room.
    var affordable = Int.max

    var nextLength: Int { self.logPagesLeft + min(self.interval, self.affordable) }
    var isDue: Bool { self.logPages >= self.nextLength }
    var isUnfinished: Bool { self.needsEmptyLog || self.phase != .idle }
    /// Whether queries that prevent a checkpoint are interrupted; never for a single large change.
    var isUrgent: Bool { self.isDue && self.logPagesLeft > 0 && self.logPages >= 65_536 }

    /// Notes an attempt; those that were not due must not put off the next one, which may be urgent.
    mutating func noteAttempt() {
      if self.isDue || self.logPages < self.logPagesLeft { self.logPagesLeft = self.logPages }
    }
  }

  /// Syncs the write-ahead log, which makes all committed batches durable.
  func sync() throws(StorageError) {
    if self.isInTransaction { try self.commit(notes: []) }
    try self.log.sync()
  }

  /// Makes the checkpoint that is due, or its next step if it has the pages of a large change.
  func continueCheckpoint() throws(StorageError) {
    let (plan, frames) = (self.checkpoints, try self.log.uncopiedFrames())
    guard plan.isDue || plan.isUnfinished else { return }
    // SQLite sorts all frames for each step.
    let step = max(WriteAheadLog.unsyncedFramesMax, plan.logPages / 64)
    guard case let rest = min(plan.stagedCount, frames.count) - step, rest > 0,
      let reader = try? Connection(
        self.path, vfs: self.layer.systems.reader, isReadOnly: true, repair: self.layer.repair),
      (try? reader.setting("schema_version")) != nil
    else {
      _ = try self.checkpoint(isUrgent: plan.isUrgent, emptiesLog: plan.needsEmptyLog)
      return
    }
    if plan.phase != .copying {
      // Queries that began before the change keep its pages out of the file.
      _ = self.readers.pause(isUrgent: plan.isUrgent)
      self.readers.resume()
    }
    if plan.logPages * Page.size > self.log.bytesKept { self.checkpoints.needsEmptyLog = true }
    try self.log.limitCheckpoint(toFrame: frames.upperBound - 1 - rest, as: reader) {
      () throws(StorageError) in _ = try self.copyLog()
    }
    let uncopied = try self.log.uncopiedFrames().count
    self.checkpoints.stagedCount = min(plan.stagedCount, uncopied)
    self.checkpoints.phase = uncopied < frames.count ? .copying : .waitingForReaders
    if uncopied == frames.count { self.checkpoints.noteAttempt() }
  }

  /// Copies the write-ahead log into the file; `true` if all of it, so that the log begins anew.
  ///
  /// No other connection does this: beside a write, it can corrupt the database before SQLite
  /// 3.51.3.
  func checkpoint(isUrgent: Bool, emptiesLog: Bool = false) throws(StorageError) -> Bool {
    if self.isInTransaction { try self.commit(notes: []) }
    // Most pages are copied while queries go on. The log restarts only if none still reads from it.
    _ = try self.copyLog()
    let isAlone = self.readers.pause(isUrgent: isUrgent)
    defer { self.readers.resume() }
    let isComplete = try self.copyLog()
    if isComplete, isAlone { self.checkpoints.logPages = 0 }
    if isComplete, isAlone, emptiesLog {
      sqlite3_busy_timeout(self.connection.handle, 0)
      defer { sqlite3_busy_timeout(self.connection.handle, 2000) }
      self.checkpoints.needsEmptyLog = try !self.copyLog(SQLITE_CHECKPOINT_TRUNCATE)
      try self.log.noteCommit()
    }
    self.checkpoints.noteAttempt()
    if isComplete { self.checkpoints.stagedCount = 0 }
    self.checkpoints.phase = .idle
    return isComplete
  }

  /// Sets the length of the write-ahead log at which a checkpoint is tried.
  func limitLog(to byteCount: Int) {
    (self.checkpoints.interval, self.log.bytesKept) = (byteCount / Page.size, byteCount * 3 / 2)
  }

  /// Returns whether all of the log is in the file; with `TRUNCATE`, it is then empty.
  func copyLog(_ mode: Int32 = SQLITE_CHECKPOINT_PASSIVE) throws(StorageError) -> Bool {
    // The pages can stay in the log, and the node rejects writes before that fills the disk.
    guard self.layer.space.admits(growth: try self.log.fileGrowth()) else {
      try self.log.sync()
      return false
    }
    var (pages, copied) = (Int32(0), Int32(0))
    let code = try self.layer.repair.excluded { () throws(StorageError) in
      try self.layer.index.check()
      let before = try self.log.uncopiedFrames()
      self.layer.noteCopies()
      let code = sqlite3_wal_checkpoint_v2(self.connection.handle, "main", mode, &pages, &copied)
      let frames = try self.log.uncopiedFrames()
      self.layer.noteCopies()
      self.layer.repair.files.committed.withLock { $0?.frames = frames }
      let isComplete = code == SQLITE_OK && pages == copied
      self.saveHashes(
        isSynced: isComplete || frames.lowerBound > before.lowerBound,
        isLogEmpty: isComplete && pages == 0)
      return code
    }
    guard code != SQLITE_BUSY else { return false }
    try self.connection.check(code)
    // Beside an older reader, it succeeds without being complete.
    return pages == copied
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
