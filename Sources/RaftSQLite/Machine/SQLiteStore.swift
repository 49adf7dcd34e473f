#if SQLite
import CRaftSQLite
public import Raft
import RaftConcurrency
import RaftFiles
import RaftService

/// The database of a ``SQLiteMachine``: the file `state.sqlite` in the server's directory.
///
/// Applications call only ``query(within:_:)``; the node opens, changes and closes the database.
///
/// The file records the position of the last batch that it contains. Batches are committed
/// atomically but without a sync, because the Raft log keeps their entries until the database is
/// synced. After a crash, the node applies the entries after that position again. A failure of the
/// disk ends all use of the database, and stops the node.
public final class SQLiteStore: DurableStore, @unchecked Sendable {
  private struct Health {
    var failure: StorageError?
    var handler: (@Sendable (StorageError) -> Void)?
  }

  /// The beginning of every database file.
  package static let magic = Array("SQLite format 3\0".utf8)
  package static let fileName = "state.sqlite"

  /// The path of the database file.
  public let path: String
  let files = SystemFileSystem.waitingForDescriptors
  let layer: ChecksumVFS
  let readers: Readers
  let extensions: SQLExtensions
  let currentLogger: Guarded<NodeLogger>
  let changes = ChangeState()
  let longWork = LongWork()
  private let health = Guarded(Health())
  /// The writing connection; `nil` while the database is closed or asleep.
  ///
  /// Only whoever has the node's machine may use it, or `asleep`.
  var writer: Writer? { willSet { self.setNeedsLog(newValue != nil) } }
  /// What is known about the database while it sleeps; otherwise `nil`.
  var asleep: Summary?
  /// How often the database has woken since it was opened or replaced.
  var wakeCount = 0
  /// The inode number of the writer's write-ahead log; the lock of the file's descriptor guards it.
  var logNumber: UInt64?
  /// The database's part in its host's budget, or `nil` without a host; set before it is opened.
  var account: DatabaseAccount?

  /// Checks the rows of a database in format 1 that has no trusted hashes of its pages.
  ///
  /// It is set before the database is opened.
  package var isConsistent: ((SQLiteDatabase) throws -> Bool)?

  package convenience init(in directory: String) {
    self.init(in: directory, SQLExtensions(), logger: .forMachines)
  }

  init(in directory: String, _ extensions: SQLExtensions, logger: NodeLogger) {
    self.extensions = extensions
    self.currentLogger = Guarded(logger)
    // SQLite would take a relative path that begins with "file:" for a URI.
    let path = FilePath.joining(directory, Self.fileName)
    self.path = path.hasPrefix("file:") ? "./" + path : path
    self.layer = ChecksumVFS(for: self.path)
    self.readers = Readers(of: self.path, self.layer, extensions)
    self.readers.reject(with: .storeClosed)
  }

  deinit { self.disconnect() }

  // MARK: Opening and closing

  /// Opens the database, and returns its position; a database without a position is emptied.
  ///
  /// If the node repairs itself, a corrupt database is moved aside and replaced by an empty one.
  /// The node then refills it from its log or from a peer.
  package func open() throws(StorageError) -> LogID? {
    do { return try self.openAsItIs() } catch {
      guard error.isOfDatabase, self.layer.repair.peers.withLock({ $0 != nil }) else { throw error }
      let evidence = self.evidencePath
      self.logger.log(.error, "corrupt database moved aside", ["to": evidence, "reason": error])
      self.disconnect()
      try onDisk {
        // The marker is removed last, so that after a crash the database is not used without its
        // write-ahead log.
        try self.files.replaceFile(at: self.path + "-corrupt", with: Array(error.message.utf8))
        try? self.files.remove(evidence + "-wal")
        for suffix in ["-wal", ""] where !self.files.lacks(self.path + suffix) {
          try self.files.rename(self.path + suffix, to: evidence + suffix)
        }
        try self.removeDatabase()
        for suffix in [Self.notesSuffix, "-corrupt"] { try self.remove(suffix) }
      }
      self.health.withLock { $0.failure = nil }
      return try self.openAsItIs()
    }
  }

  /// Where a corrupt database is moved.
  var evidencePath: String { FilePath.joining(FilePath.parent(of: self.path), "corrupt.sqlite") }

  /// Opens the database, after finishing or removing whatever a crash has left half done.
  private func openAsItIs() throws(StorageError) -> LogID? {
    try SQLiteLibrary.check()
    try onDisk {
      try self.files.createDirectoryDurably(FilePath.parent(of: self.path))
      if case let marker = self.path + "-corrupt", try self.files.status(of: marker) != nil {
        let reason = try readingTwice(marker) { try self.files.readFile(at: marker) }
        throw StorageError(.corrupted, String(decoding: reason, as: UTF8.self))
      }
      try self.installNext()
      try self.discardUnfinishedConversion()
      for name in try self.files.names(in: FilePath.parent(of: self.path))
      where ["-new", Self.notesSuffix + ".new", BaseImage.suffix, DatabaseImport.suffix].contains(
        where: {
          name.hasPrefix(Self.fileName + $0)
        })
      {
        try self.remove(String(name.dropFirst(Self.fileName.count)))
      }
      // After a failed sync, the system's cache can have pages that the disk lacks.
      try? self.files.open(self.path + "-wal", .readOnly).dropCache()
    }
    try self.layer.temporaryFiles.prepare(beside: self.path)
    let isNew = try onDisk { try self.files.status(of: self.path) == nil }
    if isNew { try self.removeDatabase() } else { self.prepareLogIndex(isAtStart: true) }
    try self.connect()
    if !isNew, self.writer?.position == nil { try self.reset() }
    if self.writer?.position != nil { self.conversion = nil }
    return self.writer?.position
  }

  /// Replaces the database by an empty one.
  package func reset() throws(StorageError) {
    try self.removeDatabase()
    try self.connect()
  }

  /// Opens the files, checks the schema, and admits queries.
  func connect(isReplacement: Bool = false) throws(StorageError) {
    try self.guarded {
      let writer = try self.openFiles()
      self.wakeCount = 0
      try self.files.syncDirectory(FilePath.parent(of: self.path))
      self.discardPending()
      let isNew = try writer.pages == nil && writer.digest == 0 && !writer.connection.hasTables()
      self.changes.status.withLock { $0.isNew = isNew }
      try self.checkSchema(isReplacement: isReplacement)
      self.readers.reject(with: nil)
      // An earlier process may have left a write-ahead log that is not synced.
      _ = try writer.checkpoint(isUrgent: false)
    }
  }

  /// Opens the writing connection, and checks the pages; for a start, a replacement or a wake-up.
  func openFiles() throws -> Writer {
    let writer: Writer
    self.prepareLogIndex()
    do { writer = try Writer(self.path, self.layer, self.readers) } catch {
      // On SQLITE_IOERR_SHMSIZE, retries with a new index file, which gets other blocks of the
      // disk. SQLite rebuilds the index anyway.
      guard error.message.hasSuffix("error \(SQLITE_IOERR | 19 << 8))") else { throw error }
      try self.remove("-shm")
      self.prepareLogIndex()
      writer = try Writer(self.path, self.layer, self.readers)
    }
    self.writer = writer
    self.asleep = nil
    writer.pages?.buffer.onFailure = { [weak self] in self?.fail($0) }
    writer.pages?.buffer.budget = self.account?.budget
    self.readers.buffer.withLock { $0 = writer.pages?.buffer }
    try self.openFile()
    let committed = PageFiles.Committed(
      state: writer.pages?.state, frames: try writer.log.uncopiedFrames())
    self.layer.repair.files.committed.withLock { $0 = committed }
    var frame = committed.frames.lowerBound
    try self.layer.repair.files.forEachFrame(in: committed.frames) { _, page in
      let offset = WriteAheadLog.offset(ofFrame: frame) + WriteAheadLog.frameHeaderSize
      self.layer.noteLogPage(page.bytes, at: Int64(offset))
      frame += 1
      return true
    }
    if self.layer.repair.hashes.table == nil, try !writer.checkPages(committed),
      writer.position != nil,
      try self.isConsistent?(SQLiteDatabase(connection: writer.connection, rules: nil)) == false
    {
      throw StorageError.corruption(self.path, "its rows contradict their checksum")
    }
    self.changes.parts = try PartsFile(beside: self.path, at: writer.position)
    return writer
  }

  private func disconnect() {
    self.changes.loan?.cancel()
    self.readers.disconnect()
    self.layer.closeFrozenFiles()
    self.layer.repair.close()
    self.longWork.end()
    self.releaseDeferredPages()
    self.writer = nil
    self.changes.parts = nil
    self.changes.image = nil
    self.asleep = nil
    self.discardPending()
    // The descriptor is closed last, since closing it releases the locks of all connections.
    self.closeFile()
  }

  /// Closes the database, and removes its files.
  ///
  /// The database goes first, durably, so that a crash cannot leave it without its write-ahead log.
  /// That log is removed before this returns, since it must never be applied to another database.
  func removeDatabase() throws(StorageError) {
    self.disconnect()
    try onDisk {
      let others = [
        "-wal", "-shm", "-journal", PartsFile.suffix, BaseImage.suffix, PageHashes.suffix,
      ]
      for suffixes in [[""], others] {
        for suffix in suffixes { try self.remove(suffix) }
        try self.files.syncDirectory(FilePath.parent(of: self.path))
      }
    }
  }

  func remove(_ suffix: String) throws {
    guard try self.files.status(of: self.path + suffix) != nil else { return }
    try self.files.remove(self.path + suffix)
  }

  /// Closes the database; unless a batch is unfinished, the file alone then has the whole state.
  public func close() {
    self.changes.loan?.cancel()
    self.readers.reject(with: .storeClosed)
    self.readers.disconnect()
    // A cancelled worker does not wake the database, since it may no longer own the directory.
    if self.writer != nil || self.hasDeferredPages && !Task.isCancelled {
      _ = try? self.use { try !$0.isInTransaction && $0.copyLog(SQLITE_CHECKPOINT_TRUNCATE) }
    }
    self.disconnect()
    self.account?.close()
    // Breaks reference cycles: the handler and the peers hold the node, which holds this store.
    self.health.withLock { $0.handler = nil }
    self.layer.repair.peers.withLock { $0 = nil }
  }

  // MARK: Failures

  /// Takes the function that stops the node.
  public func observeFailures(_ handler: @escaping @Sendable (StorageError) -> Void) {
    self.health.withLock { $0.handler = handler }
  }

  var hasFailed: Bool { self.health.withLock { $0.failure != nil } }

  /// Ends all use of the database; corruption is remembered beyond a restart.
  func fail(_ error: StorageError) {
    let (isFirst, handler) = self.health.withLock { health in
      defer { health.failure = health.failure ?? error }
      return (health.failure == nil, health.handler)
    }
    guard isFirst else { return }
    self.readers.reject(with: error)
    // Corruption is not made permanent if no node runs or no peer has responded, since a later
    // start may still repair it.
    if error.isOfDatabase, handler != nil, !error.message.contains(PageRepair.silence) {
      try? self.files.replaceFile(at: self.path + "-corrupt", with: Array(error.message.utf8))
    }
    handler?(error)
  }

  /// Runs the body unless the store has failed; any error of the body fails the store.
  func guarded<Value>(_ body: () throws -> Value) throws(StorageError) -> Value {
    if let failure = self.health.withLock({ $0.failure }) { throw failure }
    do { return try onDisk(body) } catch {
      self.fail(error)
      throw error
    }
  }

  /// Wakes the database, and runs the body with the writer; any error fails the store.
  ///
  /// The ``PageBuffer`` is flushed and staged pages are dropped first, unless `keepingBuffer` is
  /// set. With that option, the body must not use the files directly.
  func use<Value>(keepingBuffer: Bool = false, _ body: (Writer) throws -> Value)
    throws(StorageError) -> Value
  {
    try self.wakeUp()
    guard let writer else { throw self.health.withLock { $0.failure } ?? .storeClosed }
    return try self.guarded {
      if !keepingBuffer {
        try writer.pages?.buffer.flush()
        if writer.log.suspendedCount > 0 { try writer.commit(notes: []) }
      }
      return try body(writer)
    }
  }

  // MARK: Commands

  /// The checksum of the pages; in format 1, the sum of a hash for each change of a row.
  var digest: UInt64? {
    self.writer?.digest ?? self.asleep?.pages?.state.checksum ?? self.asleep?.digest
  }

  /// Runs an application's command, which has no effect if it fails.
  func perform<Output>(
    _ context: ApplyContext, workLimit: Int, _ body: @escaping (SQLiteDatabase) throws -> Output
  ) throws(StorageError) -> Result<Output, SQLiteError> {
    // Cancels a command that is being evaluated, since it uses the same buffer for its actions.
    self.changes.loan?.cancel()
    return try self.use { writer in
      guard writer.pages == nil else { return .failure(.commandInLog) }
      self.changes.status.withLock { $0.isNew = false }
      defer { self.readers.noteOpenBatch() }
      try self.changes.parts?.breakSeal(at: context.logID)
      // The parts are synced first, since a command may commit the batch.
      try self.changes.parts?.sync()
      return try writer.perform(context, workLimit: workLimit, body)
    }
  }

  /// Runs SQL that is known to be deterministic on the writing connection; any error is fatal.
  ///
  /// - Parameter isChange: Whether it belongs to the batch's transaction.
  package func runUnchecked<Value>(isChange: Bool = false, _ body: (SQLiteDatabase) throws -> Value)
    throws(StorageError) -> Value
  {
    try self.use { writer in
      if isChange { try writer.begin() }
      let value = try body(SQLiteDatabase(connection: writer.connection, rules: nil))
      // A transaction is checked when it commits.
      if !writer.isInTransaction { try self.layer.index.check() }
      return value
    }
  }

  /// The size of the database file.
  public var byteCount: UInt64 { self.asleep?.byteCount ?? UInt64((try? self.file?.size()) ?? 0) }

  /// Commits the batch's transaction.
  public func commit(through position: LogID, notes: [UInt8]) throws(StorageError) {
    let notes = try self.keepFormerNotes(notes, through: position)
    defer { self.longWork.end() }
    guard self.conversion == nil, !self.postponeCommit(through: position, notes: notes) else {
      return
    }
    // Keeping the buffer is safe here: it is empty while parts are stored, and after a change of
    // the schema.
    try self.use(keepingBuffer: true) { writer in
      try self.changes.parts?.sync()
      writer.position = position
      if let budget = self.account?.budget { writer.limitLog(to: budget.logBytesShare) }
      if self.layer.space.isTight { writer.checkpoints.needsEmptyLog = true }
      if writer.log.suspendedCount > 0 {
        writer.pages?.keep(notes)
      } else {
        try writer.commit(notes: notes)
      }
      if let leadership = self.changes.parts?.leadership, leadership != position.leader {
        try self.removeParts(after: position)
      }
      if exchange(&self.changes.hasChangedSchema, with: false) { try self.checkSchema() }
    }
    self.scheduleUpkeep()
  }

  /// Commits rows of a database that has no position yet, and so counts as empty.
  package func commitImport() throws(StorageError) { try self.use { try $0.commit(notes: []) } }

  /// Syncs the write-ahead log.
  public func sync(discardingNotesThrough index: LogIndex?) throws(StorageError) {
    // A sync must fail if the file is gone. Otherwise the node would purge the entries from which a
    // start could rebuild the database.
    if let path = self.lostPath { throw .lostFile(path) }
    // A host takes marks of idle groups to compact its log, which need not wake a database that is
    // already synced.
    if let asleep, asleep.isSynced, asleep.takesChanges, asleep.postponed == nil,
      !self.files.lacks(self.path)
    {
      return try self.guarded { if let index { try self.discardFormerNotes(through: index) } }
    }
    try self.use { writer in
      if let index { try self.discardFormerNotes(through: index) }
      guard self.conversion == nil else { return }
      if let index { try writer.discardNotes(through: index) }
      try writer.sync()
    }
  }

  /// The notes of each batch.
  public func notes() throws(StorageError) -> [[UInt8]] {
    try self.use { try $0.notes() + (self.formerNotes().map { [Array($0.dropFirst(8))] } ?? []) }
  }
}

extension SQLiteError {
  fileprivate static let commandInLog = SQLiteError(
    .rejected,
    "the command reached the log while the cluster began to run SQL only once: send it again")
}
#endif
