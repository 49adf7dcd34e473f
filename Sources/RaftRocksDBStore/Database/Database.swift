#if RocksDB
internal import CRaftRocksDB
internal import Raft
internal import RaftCodec
internal import RaftConcurrency
internal import RaftFiles

/// An open RocksDB database, shared by the log, the snapshots and the state machine of one node.
///
/// Any thread may use it; calls block during disk access. After a failed write all further writes
/// are rejected: RocksDB resumes by itself after some failures, and it is then unknown which
/// earlier bytes were lost.
final class Database: Sendable {
  /// Whether a write is durable when it returns.
  enum Durability {
    /// It is, together with all earlier writes.
    case synced
    /// It may be lost until a later write is synced.
    case buffered
  }

  private struct State {
    /// `nil` once the database is closed.
    var handles: DatabaseHandles?
    var userCount = 0
    var isClosing = false
    var failure: StorageError?
    /// The views in use, by number.
    var views: [UInt64: OpaquePointer] = [:]
    var nextView: UInt64 = 1
  }

  /// Whether the database should exist already.
  enum Condition {
    /// It does not exist or was never completed, so no data in it was ever reported as durable.
    case new
    /// It exists.
    case made
  }

  /// The directory of the database.
  let directory: String
  private let state: Monitor<State>
  /// The number of the last synced write; synced writes hold this lock.
  private let synced: Monitor<(file: SyncedCount, number: UInt64)>

  /// Opens or creates the database in a directory; blocks.
  ///
  /// - Throws: `StorageError` of kind `corrupted` if RocksDB finds corruption, or if synced writes
  ///   are missing.
  init(
    openedAt directory: String, _ condition: Condition, _ configuration: RocksDBStoreConfiguration
  ) throws(StorageError) {
    let (count, witnessed): (SyncedCount, UInt64)
    switch condition {
    case .new: (count, witnessed) = (try SyncedCount.make(in: directory), 0)
    case .made: (count, witnessed) = try SyncedCount.open(in: directory)
    }
    self.directory = directory
    self.synced = Monitor((count, witnessed))
    self.state = Monitor(
      State(handles: try DatabaseHandles(openedAt: directory, condition, configuration)))
    let found =
      try self.state(.synced) { (reader) throws(CodecError) in
        try reader.readUInt64("the number of synced writes")
      } ?? 0
    guard found >= witnessed else {
      throw .corrupt(
        directory, "it holds \(found) of \(witnessed) synced writes: RocksDB dropped the last ones")
    }
    self.synced.withLock { $0.number = found }
  }

  deinit { self.close() }

  /// Closes the database when the last call in progress has ended; blocks.
  ///
  /// A second call does nothing.
  func close() {
    self.state.withLock { $0.isClosing = true }
    let left = self.state.wait { state -> State? in
      guard state.userCount == 0 else { return nil }
      defer {
        state.handles = nil
        state.views = [:]
      }
      return state
    }
    guard let left, let handles = left.handles else { return }
    for view in left.views.values { rocksdb_release_snapshot(handles.database, view) }
    handles.release()
    self.synced.withLock { $0.file.close() }
  }

  // MARK: Writing

  /// The number of the last synced write.
  var syncedWriteCount: UInt64 { self.synced.withLock { $0.number } }

  /// Why writes are rejected; `nil` if they are not.
  var failure: StorageError? { self.state.withLock { $0.failure } }

  /// Writes a batch, completely or not at all.
  func write(
    _ durability: Durability, _ body: (inout WriteBatch) throws(StorageError) -> Void
  ) throws(StorageError) {
    try self.use { (handles) throws(StorageError) in
      if let failure = self.failure { throw failure.latched }
      do throws(StorageError) {
        var batch = WriteBatch(handles)
        try body(&batch)
        switch durability {
        case .buffered: try batch.write(.buffered)
        case .synced: try self.sync(&batch)
        }
      } catch {
        self.state.withLock { $0.failure = $0.failure ?? error }
        throw error
      }
    }
    // This is no failure of the database, whose state must stay readable for a backup.
    if durability == .synced, let path = self.missingFile(listing: false) { throw .lostFile(path) }
  }

  /// A file that is gone, of those that each synced write needs; blocks.
  func missingFile(listing: Bool) -> String? {
    self.synced.withLock { $0.file.missingFile(listing: listing) }
  }

  /// Writes and syncs a batch, with the next number.
  private func sync(_ batch: inout WriteBatch) throws(StorageError) {
    try self.synced.withLock { (synced) throws(StorageError) in
      synced.number += 1
      let number = synced.number
      batch.put(.synced) { $0.write(number) }
      try batch.write(.synced)
      try onDisk { () throws(FileError) in try synced.file.note(number) }
    }
  }

  // MARK: Reading

  /// Reads and checks the value of a key; `nil` if there is none.
  func value(
    of key: [UInt8], in table: Table, at view: View? = nil
  ) throws(StorageError) -> [UInt8]? {
    try self.read(at: view) { (handles, options) throws(StorageError) in
      let found = try rocks(in: self.directory) { message in
        rocksdb_get_pinned_cf(
          handles.database, options, handles[table], key, key.count, message)
      }
      guard let found else { return nil }
      defer { rocksdb_pinnableslice_destroy(found) }
      var count = 0
      let start = rocksdb_pinnableslice_value(found, &count)
      return try Row.value(
        in: UnsafeRawBufferPointer(start: start, count: count), under: key, of: table,
        self.directory)
    }
  }

  /// Passes a cursor over a table to the body.
  func scan<Result>(
    _ table: Table, at view: View? = nil,
    _ body: (inout Cursor) throws(StorageError) -> Result
  ) throws(StorageError) -> Result {
    try self.read(at: view) { (handles, options) throws(StorageError) in
      var cursor = Cursor(handles, table, options)
      return try body(&cursor)
    }
  }

  /// About how many bytes a table takes on the disk.
  func byteCount(of table: Table) -> UInt64 {
    var count: UInt64 = 0
    try? self.use { (handles) throws(StorageError) in
      _ = rocksdb_property_int_cf(
        handles.database, handles[table], "rocksdb.live-sst-files-size", &count)
    }
    return count
  }

  /// Creates a view of all tables in their present state.
  func makeView() throws(StorageError) -> View {
    try self.use { (handles) throws(StorageError) in
      let pointer = rocksdb_create_snapshot(handles.database)
      let number = self.state.withLock { state in
        defer { state.nextView += 1 }
        state.views[state.nextView] = pointer
        return state.nextView
      }
      return View(number, of: self)
    }
  }

  /// Releases a view.
  fileprivate func release(view number: UInt64) {
    try? self.use { handles in
      guard let pointer = self.state.withLock({ $0.views.removeValue(forKey: number) }) else {
        return
      }
      rocksdb_release_snapshot(handles.database, pointer)
    }
  }

  private func read<Result>(
    at view: View?,
    _ body: (DatabaseHandles, OpaquePointer) throws(StorageError) -> Result
  ) throws(StorageError) -> Result {
    try self.use { (handles) throws(StorageError) in
      guard let view else { return try body(handles, handles.reads) }
      guard let pointer = self.state.withLock({ $0.views[view.number] }),
        let options = rocksdb_readoptions_create()
      else { throw .storeClosed }
      defer { rocksdb_readoptions_destroy(options) }
      rocksdb_readoptions_set_snapshot(options, pointer)
      return try body(handles, options)
    }
  }

  /// Keeps the database open during the body.
  private func use<Result>(
    _ body: (DatabaseHandles) throws(StorageError) -> Result
  ) throws(StorageError) -> Result {
    let handles = self.state.withLock { state -> DatabaseHandles? in
      guard !state.isClosing else { return nil }
      state.userCount += 1
      return state.handles
    }
    guard let handles else { throw .storeClosed }
    defer {
      let isLast = self.state.withLock { state in
        state.userCount -= 1
        return state.isClosing && state.userCount == 0
      }
      if isLast { self.state.wake() }
    }
    return try body(handles)
  }
}

/// The tables of a database at one point in time.
///
/// While the view exists, overwritten rows keep taking space.
final class View: Sendable {
  fileprivate let number: UInt64
  private let database: Database

  fileprivate init(_ number: UInt64, of database: Database) {
    self.number = number
    self.database = database
  }

  deinit { self.database.release(view: self.number) }
}
#endif
