#if SQLite
import CSQLite
package import Raft
import RaftConcurrency
import RaftFiles

// On a host, a database sleeps while it is idle, or its slot is needed. Going to sleep is a checkpoint
// and the end of the last connection, and waking only opens one, so a crash at any point of either leaves
// files that `open` accepts. Pending changes and frozen states outlast the sleep, and small changes
// need not end it.
extension SQLiteStore: SleepingStore {
  /// What is known of a sleeping database.
  struct Summary {
    let position: LogID?
    let digest: UInt64
    let takesChanges: Bool
    let byteCount: UInt64
    /// `false` if a reader in another process has kept pages in the write-ahead log.
    let isSynced: Bool
    let hasParts: Bool
    let erasesDeletedRows: Bool
    /// `nil` unless commands can run and changes be applied in the sleep.
    let pages: SleepingPages?
    /// The end of later batches, which have changed no page of the file.
    var postponed: (position: LogID, notes: [UInt8])?
  }

  /// A copy of the base up to this size is built again after a sleep, to save its descriptor.
  private static let droppedImageMax = 4 << 20

  /// A running command keeps the slot, and its thread may change the evaluator.
  package var isAwake: Bool {
    self.writer != nil || self.changes.loan != nil || self.changes.evaluator?.isConnected == true
  }

  package var isSeldomNeeded: Bool { self.writer != nil && self.wakeCount < 3 }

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

  /// Whether the database is in format 2; `nil` while it is closed.
  var takesChanges: Bool? { self.writer.map { $0.pages != nil } ?? self.asleep?.takesChanges }

  package func join(_ account: DatabaseAccount) {
    self.account = account
    self.readers.join(account) { [weak self] in
      // An error stops the node, and fails the queries.
      account.withMachine(needsSlot: true) { [weak self] in try? self?.wakeUp() }
    }
  }

  package func fallAsleep() {
    guard !self.hasLongCommand else { return }
    if self.changes.evaluator?.disconnect() != true { self.changes.evaluator = nil }
    // Closing a file without a name would destroy it.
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
    (self.asleep, self.writer, self.changes.parts) = (summary, nil, nil)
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
      // SQLite would create a new one.
      guard try self.files.status(of: self.path) != nil else {
        throw StorageError.corruption(self.path, "it was removed while it was closed")
      }
      // From here on, no repair may open and close a descriptor of its own.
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
