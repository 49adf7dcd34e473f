#if SQLite
import CRaftSQLite
package import Raft
import RaftConcurrency
import RaftFiles

// On a host, a database sleeps while it is idle, or its slot is needed. Going to sleep is a checkpoint
// and the end of the last connection, and waking only opens one, so a crash at any point of either leaves
// files that `open` accepts. Pending changes and frozen states outlast the sleep, and small changes
// need not end it.
extension SQLiteStore: SleepingStore {
  /// What the store remembers about a sleeping database, so that many calls need not wake it.
  struct Summary {
    let position: LogID?
    let digest: UInt64
    let takesChanges: Bool
    let byteCount: UInt64
    /// Whether all pages are synced in the file; a reader in another process can prevent that.
    let isSynced: Bool
    let hasParts: Bool
    let erasesDeletedRows: Bool
    /// The pages changed during the sleep; `nil` if commands and changes must wake the database.
    let pages: SleepingPages?
    /// The position and notes of the batches that ended during the sleep, to be committed on
    /// waking.
    var postponed: (position: LogID, notes: [UInt8])?
  }

  /// The largest unfinished copy of a base that is closed for a sleep, and rebuilt afterwards.
  ///
  /// That saves its file descriptor.
  private static let droppedImageMax = 4 << 20

  /// Whether the database needs a slot in the host's budget.
  ///
  /// A running command counts, and is checked before the evaluator, which its thread may change.
  package var isAwake: Bool {
    self.writer != nil || self.changes.loan != nil || self.changes.evaluator?.isConnected == true
  }

  package var isSeldomNeeded: Bool { self.writer != nil && self.wakeCount < 3 }

  /// Whether changes were applied in memory during the sleep, and are not in the file yet.
  var hasDeferredPages: Bool { self.asleep?.pages?.changed.isEmpty == false }

  /// The position of the last batch.
  var position: LogID? {
    self.writer?.position ?? self.asleep?.postponed?.position ?? self.asleep?.position
  }

  package var isBusy: Bool { self.longWork.isRunning }

  package var hasLongCommand: Bool {
    self.changes.loan != nil || self.isWritingLargeChange
  }

  package var isWritingLargeChange: Bool {
    self.hasStagedChange || self.writer?.checkpoints.phase == .copying
  }

  package var hasStagedChange: Bool {
    self.writer?.log.suspendedCount ?? 0 > WriteAheadLog.unsyncedFramesMax
  }

  /// Whether the database is in format 2, and so applies page changes; `nil` while it is closed.
  var takesChanges: Bool? { self.writer.map { $0.pages != nil } ?? self.asleep?.takesChanges }

  package func join(_ account: DatabaseAccount) {
    self.account = account
    self.readers.join(account) { [weak self] in
      // An error stops the node, and fails the queries.
      account.withMachine(needsSlot: true) { [weak self] in try? self?.wakeUp() }
    }
  }

  /// Checkpoints and closes the database, unless a command, batch or query is in progress.
  package func fallAsleep() {
    guard !self.hasLongCommand else { return }
    if self.changes.evaluator?.disconnect() != true { self.changes.evaluator = nil }
    // A database whose file was removed stays open, since closing it would destroy its content.
    guard self.writer?.isInTransaction == false, self.lostPath == nil, self.readers.fallAsleep()
    else { return }
    let summary = try? self.use { writer in
      try self.changes.parts?.sync()
      let isSynced = try writer.prepareToClose()
      let hasParts = self.changes.parts?.content != nil
      let mayDefer = self.account != nil && isSynced && !hasParts && !writer.erasesDeletedRows
      return Summary(
        position: writer.position, digest: writer.digest, takesChanges: writer.pages != nil,
        byteCount: self.byteCount, isSynced: isSynced, hasParts: hasParts,
        erasesDeletedRows: writer.erasesDeletedRows,
        pages: mayDefer ? writer.pages.map { SleepingPages(in: $0.state, self.layer.repair) } : nil)
    }
    // After an error the node stops, and closes the database.
    guard let summary else { return }
    if self.changes.image?.offset ?? 0 <= Self.droppedImageMax { self.changes.image = nil }
    self.asleep = summary
    self.writer = nil
    self.changes.parts = nil
    self.layer.forgetLog()
    self.closeFileIfUnused()
  }

  /// Ends a batch without waking the database, if that is possible; a crash only repeats the batch.
  func postponeCommit(through position: LogID, notes: [UInt8]) -> Bool {
    guard let asleep, asleep.takesChanges, !asleep.hasParts else { return false }
    self.asleep?.postponed = (position, notes.isEmpty ? asleep.postponed?.notes ?? [] : notes)
    return true
  }

  /// Applies a small change without waking the database, if that is possible.
  func applyAsleep(_ part: ChangePart, at position: LogID) -> Bool {
    guard let account, let pages = self.asleep?.pages, !self.hasFailed, part.flags == .last,
      part.number == 0, let end = part.end
    else { return false }
    // The measurements of the disk do not include buffered pages, so all that a host may buffer
    // must fit. A flush writes each page to the write-ahead log and to the database.
    guard self.layer.space.slack >= 2 * DeferredWrites.bytesMax else { return false }
    let write: DeferredWrites.Write = { [weak self] isIdle in
      guard self?.hasDeferredPages == true else { return self?.releaseDeferredPages() ?? () }
      // An error stops the node.
      if (try? self?.wakeUp()) != nil, isIdle { self?.fallAsleep() }
    }
    return pages.apply(part, end) { account.budget.deferredWrites.admit($0, of: account, write) }
      && self.postponeCommit(through: position, notes: [])
  }

  /// Opens the database again if it sleeps.
  func wakeUp() throws(StorageError) {
    guard let summary = self.asleep else { return }
    self.wakeCount += 1
    defer { self.releaseDeferredPages() }
    try self.guarded {
      // Without this check, SQLite would create an empty database.
      guard try self.files.status(of: self.path) != nil else {
        throw StorageError.corruption(self.path, "it was removed while it was closed")
      }
      // From here on, repairs use this descriptor. Closing one of their own would release the
      // connection's locks.
      try self.openFile()
      let writer = try self.openFiles()
      guard writer.position == summary.position, writer.digest == summary.digest else {
        throw StorageError.corruption(self.path, "it was replaced while it was closed")
      }
      writer.erasesDeletedRows = summary.erasesDeletedRows
      guard let (position, notes) = summary.postponed else { return }
      if let pages = summary.pages { try writer.pages?.adopt(pages) }
      writer.position = position
      try writer.commit(notes: notes)
    }
    self.readers.wakeUp()
  }

  func releaseDeferredPages() { if let account { account.budget.deferredWrites.release(account) } }

  /// Closes the last descriptor of a sleeping database, unless a frozen state reads through it.
  func closeFileIfUnused() {
    if self.asleep != nil, !self.layer.hasFrozenFiles { self.closeFile() }
  }
}
#endif
