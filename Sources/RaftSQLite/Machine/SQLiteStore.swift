#if SQLite
import CSQLite
public import Raft
import RaftConcurrency
import RaftFiles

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
  private let files = SystemFileSystem()
  private let layer = ChecksumVFS()
  private let readers: Readers
  private let health = Guarded(Health())
  /// Only whoever has the node's machine uses these two; `nil` while the database is closed.
  private var writer: Writer?
  private var file: (any File)?

  package init(in directory: String) {
    // SQLite would take a relative path that begins with "file:" for a URI.
    let path = FilePath.joining(directory, Self.fileName)
    self.path = path.hasPrefix("file:") ? "./" + path : path
    self.readers = Readers(of: self.path, self.layer)
    self.readers.reject(with: .storeClosed)
  }

  deinit { self.disconnect() }

  /// Runs the body on a read-only connection, beside writes and up to seven other queries.
  ///
  /// It sees one state, which has at least what the machine had applied before the call. It may run
  /// more than once: a snapshot, or 256 MiB of writes, interrupt it and let it begin again.
  ///
  /// - Throws: What the body throws; ``SQLiteError`` after the limit; `StorageError`.
  public func query<Value: Sendable>(
    within limit: Duration = .seconds(10),
    _ body: @escaping @Sendable (SQLiteDatabase) throws -> Value
  ) async throws -> Value {
    do { return try await self.readers.query(within: limit, body) } catch {
      if let error = error as? StorageError, error.kind == .corrupted { self.fail(error) }
      throw error
    }
  }

  // MARK: Opening and closing

  /// Opens the database, and returns its position; one without a position is emptied.
  package func open() throws(StorageError) -> LogID? {
    try SQLiteLibrary.check()
    try onDisk {
      try self.files.createDirectoryDurably(FilePath.parent(of: self.path))
      if try self.files.status(of: self.path + "-corrupt") != nil {
        let reason = try self.files.readFile(at: self.path + "-corrupt")
        throw StorageError(.corrupted, String(decoding: reason, as: UTF8.self))
      }
      try self.remove("-new")
      // After a failed sync, the system's cache can have pages that the disk lacks.
      try? self.files.open(self.path + "-wal", .readOnly).dropCache()
    }
    try self.layer.temporaryFiles.prepare(beside: self.path)
    let isNew = try onDisk { try self.files.status(of: self.path) == nil }
    if isNew { try self.removeDatabase() }
    try self.connect()
    if !isNew, self.writer?.position == nil { try self.reset() }
    return self.writer?.position
  }

  /// Replaces the database by an empty one.
  package func reset() throws(StorageError) {
    try self.removeDatabase()
    try self.connect()
  }

  private func connect() throws(StorageError) {
    try self.guarded {
      let writer = try Writer(self.path, self.layer, self.readers)
      self.writer = writer
      self.file = try self.files.open(self.path, .readOnly)
      try self.files.syncDirectory(FilePath.parent(of: self.path))
      self.readers.reject(with: nil)
      // The log of an earlier process may not be synced.
      _ = try writer.checkpoint(isUrgent: false)
    }
  }

  private func disconnect() {
    self.readers.disconnect()
    self.layer.closeFrozenFiles()
    self.writer = nil
    // Closing any descriptor of the file releases the locks of all connections.
    self.file.take()?.close()
  }

  /// Removes the database before its log, which must never meet another file.
  private func removeDatabase() throws(StorageError) {
    self.disconnect()
    try onDisk {
      for suffixes in [[""], ["-wal", "-shm", "-journal"]] {
        for suffix in suffixes { try self.remove(suffix) }
        try self.files.syncDirectory(FilePath.parent(of: self.path))
      }
    }
  }

  private func remove(_ suffix: String) throws {
    guard try self.files.status(of: self.path + suffix) != nil else { return }
    try self.files.remove(self.path + suffix)
  }

  /// Closes the database; unless a batch is unfinished, the file alone then has the whole state.
  public func close() {
    self.readers.reject(with: .storeClosed)
    self.readers.disconnect()
    _ = try? self.use {
      try !$0.connection.isInTransaction && $0.copyLog(SQLITE_CHECKPOINT_TRUNCATE)
    }
    self.disconnect()
  }

  // MARK: Failures

  /// Takes the function that stops the node.
  public func observeFailures(_ handler: @escaping @Sendable (StorageError) -> Void) {
    self.health.withLock { $0.handler = handler }
  }

  /// Ends all use of the database; corruption is remembered beyond a restart.
  private func fail(_ error: StorageError) {
    let (isFirst, handler) = self.health.withLock { health in
      defer { health.failure = health.failure ?? error }
      return (health.failure == nil, health.handler)
    }
    guard isFirst else { return }
    self.readers.reject(with: error)
    if error.kind == .corrupted {
      try? self.files.replaceFile(at: self.path + "-corrupt", with: Array(error.message.utf8))
    }
    handler?(error)
  }

  private func guarded<Value>(_ body: () throws -> Value) throws(StorageError) -> Value {
    if let failure = self.health.withLock({ $0.failure }) { throw failure }
    do { return try onDisk(body) } catch {
      self.fail(error)
      throw error
    }
  }

  private func use<Value>(_ body: (Writer) throws -> Value) throws(StorageError) -> Value {
    guard let writer else { throw self.health.withLock { $0.failure } ?? .storeClosed }
    return try self.guarded { try body(writer) }
  }

  // MARK: Commands

  /// The sum of a hash for each change that commands have made.
  var digest: UInt64? { self.writer?.digest }

  /// Runs an application's command, which has no effect if it fails.
  func perform<Output>(
    _ context: ApplyContext, workLimit: Int, _ body: @escaping (SQLiteDatabase) throws -> Output
  ) throws(StorageError) -> Result<Output, SQLiteError> {
    try self.use { try $0.perform(context, workLimit: workLimit, body) }
  }

  /// Runs SQL that is known to be deterministic on the writing connection; any error is fatal.
  ///
  /// - Parameter isChange: Whether it belongs to the batch's transaction.
  package func runUnchecked<Value>(isChange: Bool = false, _ body: (SQLiteDatabase) throws -> Value)
    throws(StorageError) -> Value
  {
    try self.use { writer in
      if isChange { try writer.begin() }
      return try body(SQLiteDatabase(connection: writer.connection, rules: nil))
    }
  }

  /// The size of the database file.
  public var byteCount: UInt64 { UInt64((try? self.file?.size()) ?? 0) }

  /// Commits the batch's transaction.
  public func commit(through position: LogID, notes: [UInt8]) throws(StorageError) {
    try self.use { writer in
      writer.position = position
      try writer.commit(notes: notes)
    }
  }

  /// Commits rows of a database that has no position yet, and so counts as empty.
  package func commitImport() throws(StorageError) { try self.use { try $0.commit(notes: []) } }

  /// Syncs the write-ahead log.
  public func sync(discardingNotesThrough index: LogIndex?) throws(StorageError) {
    try self.use { writer in
      try writer.connection.runInternal(
        "DELETE FROM _raft_notes WHERE log_index <= \(index?.rawValue)")
      try writer.sync()
    }
  }

  /// The notes of each batch.
  public func notes() throws(StorageError) -> [[UInt8]] {
    try self.use { try $0.connection.runInternal("SELECT part FROM _raft_notes") }.compactMap {
      if case .blob(let bytes) = $0[0] { bytes } else { nil }
    }
  }

  // MARK: Snapshots

  /// The database file as it is now.
  package func freeze() throws(StorageError) -> any FrozenState {
    guard try self.use({ try $0.checkpoint(isUrgent: true) }), let file else {
      throw StorageError(.locked, "a reader of \(self.path) does not end its transaction")
    }
    let frozen = try FrozenFile(file, at: self.path) { [weak self] in self?.fail($0) }
    self.layer.add(frozen)
    return frozen
  }

  /// Replaces the database by the file in a snapshot.
  ///
  /// The old file is removed first, to save its space. After a crash there is no database, or one
  /// at an earlier position, so the node restores its stored snapshot again.
  package func restore(at position: LogID, reading content: any SnapshotReader) async throws {
    let reader = PiecewiseReader(content)
    guard let head = try await reader.peek(100), head.starts(with: Self.magic),
      Int(head[16]) << 8 == ChecksumVFS.pageSize, head[20] >= ChecksumVFS.reservedSize,
      head[68..<72].reduce(0, { $0 << 8 | UInt64($1) }) == Writer.applicationID
    else { throw StorageError(.foreign, "the snapshot is no database of RaftSQLite") }
    try self.removeDatabase()
    let file = try onDisk { try self.files.open(self.path + "-new", .createNew) }
    defer { try? self.remove("-new") }
    var (offset, pending) = (0, [UInt8]())
    func write(_ count: Int) throws(StorageError) {
      let rest = Array(pending[count...])
      pending.removeLast(rest.count)
      try ChecksumVFS.verify(pending, at: offset, of: "the snapshot of \(self.path)")
      try onDisk {
        try file.write(pending, at: offset)
        // A sync of the log may have to wait for what is written here.
        if (offset + count) >> 24 != offset >> 24 { try file.sync() }
      }
      (offset, pending) = (offset + count, rest)
    }
    while let piece = try await reader.next() {
      try Task.checkCancellation()
      pending += piece
      try write(pending.count - pending.count % ChecksumVFS.pageSize)
    }
    try write(pending.count)
    try onDisk {
      try file.sync()
      file.close()
      try self.files.rename(self.path + "-new", to: self.path)
    }
    try self.connect()
    _ = try self.use { try $0.connection.runInternal("DELETE FROM _raft_notes") }
    try self.commit(through: position, notes: [])
  }
}
#endif
