#if SQLite
import CSQLite
public import Raft
import RaftConcurrency
import RaftFiles
import RaftService

/// The database of a ``SQLiteMachine``: the file `state.sqlite` in the server's directory.
///
/// Applications call only ``query(within:_:)``; the node opens, changes and closes the database.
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
  /// Only whoever has the node's machine uses these two; both are `nil` while the database is closed.
  var writer: Writer? { willSet { self.setNeedsLog(newValue != nil) } }
  var asleep: Summary?
  /// How often it has woken since it was started or replaced.
  var wakeCount = 0
  /// The inode of the writer's log; under the lock of the file's descriptor.
  var logNumber: UInt64?
  /// `nil` unless the database is on a host; set before it is opened.
  var account: DatabaseAccount?

  /// Checks the rows of a database in format 1 whose pages nothing else confirms; set before it is opened.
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

  /// Opens the database, and returns its position; one without a position is emptied.
  ///
  /// So is a corrupt one if the node repairs itself, which then refills it from its log or from a peer.
  package func open() throws(StorageError) -> LogID? {
    do { return try self.openAsItIs() } catch {
      guard error.isOfDatabase, self.layer.repair.peers.withLock({ $0 != nil }) else { throw error }
      let evidence = self.evidencePath
      self.logger.log(.error, "corrupt database moved aside", ["to": evidence, "reason": error])
      self.disconnect()
      try onDisk {
        // The marker goes last, since the database must not be used without its log.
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

  var evidencePath: String { FilePath.joining(FilePath.parent(of: self.path), "corrupt.sqlite") }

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
      // The log of an earlier process may not be synced.
      _ = try writer.checkpoint(isUrgent: false)
    }
  }

  func openFiles() throws -> Writer {
    let writer: Writer
    self.prepareLogIndex()
    do { writer = try Writer(self.path, self.layer, self.readers) } catch {
      // SQLITE_IOERR_SHMSIZE: the index is built anew anyway, and a new file has other blocks.
      guard error.message.hasSuffix("error \(SQLITE_IOERR | 19 << 8))") else { throw error }
      try self.remove("-shm")
      self.prepareLogIndex()
      writer = try Writer(self.path, self.layer, self.readers)
    }
    (self.writer, self.asleep) = (writer, nil)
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
    (self.writer, self.changes.parts, self.changes.image, self.asleep) = (nil, nil, nil, nil)
    self.discardPending()
    // Closing any descriptor of the file releases the locks of all connections.
    self.closeFile()
  }

  /// Removes the database before its log, which must never meet another file.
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
    // A worker that was given up may no longer own the directory.
    if self.writer != nil || self.hasDeferredPages && !Task.isCancelled {
      _ = try? self.use { try !$0.isInTransaction && $0.copyLog(SQLITE_CHECKPOINT_TRUNCATE) }
    }
    self.disconnect()
    self.account?.close()
    // The handler and the peers hold the node, which holds this store.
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
    // Without a node or without peers, a later start may still repair it.
    if error.isOfDatabase, handler != nil, !error.message.contains(PageRepair.silence) {
      try? self.files.replaceFile(at: self.path + "-corrupt", with: Array(error.message.utf8))
    }
    handler?(error)
  }

  func guarded<Value>(_ body: () throws -> Value) throws(StorageError) -> Value {
    if let failure = self.health.withLock({ $0.failure }) { throw failure }
    do { return try onDisk(body) } catch {
      self.fail(error)
      throw error
    }
  }

  /// Runs the body with the writer; if it keeps the ``PageBuffer`` and staged pages, it must not use the files
  /// directly.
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
    // A running command has the buffer of the actions.
    self.changes.loan?.cancel()
    return try self.use { writer in
      guard writer.pages == nil else { return .failure(.commandInLog) }
      self.changes.status.withLock { $0.isNew = false }
      defer { self.readers.noteOpenBatch() }
      try self.changes.parts?.breakSeal(at: context.logID)
      // A command may commit the batch.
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
    // The buffer is empty beside parts, and after a change of the schema.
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
    // The node would purge the entries from which a start could rebuild it.
    if let path = self.lostPath { throw .lostFile(path) }
    // A host marks idle groups to compact its log, which need not wake them.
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
