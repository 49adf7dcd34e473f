#if RocksDB
public import Raft
internal import RaftConcurrency
internal import RaftFiles

/// The log and the vote of a ``RocksDBStore``.
///
/// Writes return at once. A thread writes everything that arrived while it was busy as one synced
/// write of RocksDB, and reports the newest write. The newest entries stay in memory; older ones
/// are read from the disk and checked on another thread.
///
/// A failed write or sync stops the whole store, with snapshots and machine table: it is reported,
/// never retried, and every later write fails. Open the directory again to find out what is
/// durable.
///
/// All methods may be called from any thread.
public final class RocksDBLogStore: LogStore {
  private let queue = Guarded(LogQueue())
  private let writer = Monitor<LogWriter?>(nil)
  private let database: Database
  private let incarnation: Incarnation
  private let tailSize: Int
  private let writing: WorkerThread
  private let reading: WorkerThread
  private let whenClosed: @Sendable () async -> Void

  /// Creates the log of an open database, which it closes at the end; `writing` is its thread.
  init(
    _ database: Database, incarnation: Incarnation, tailSize: Int, writing: WorkerThread,
    whenClosed: @escaping @Sendable () async -> Void
  ) throws(StorageError) {
    self.database = database
    self.incarnation = incarnation
    self.tailSize = tailSize
    self.writing = writing
    self.reading = try WorkerThread(name: "raft-rocks-read")
    self.whenClosed = whenClosed
  }

  /// Reads the log's state, and checks its first and last entries.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.corrupted` if these entries are missing
  ///   or corrupt.
  public func load() async throws(StorageError) -> StoredLog {
    try self.queue.withLock { (queue) throws(StorageError) in try queue.requireUnloaded() }
    let database = self.database
    let state = try await self.writing.run { () throws(StorageError) in
      try LogState(recoveredFrom: database)
    }
    self.writer.withLock { $0 = LogWriter(state, of: database) }
    self.queue.withLock { $0.serve(purged: state.purged, last: state.end) }
    return StoredLog(
      incarnation: self.incarnation, cluster: state.cluster, vote: state.vote,
      purged: state.purged, last: state.end, committed: state.committed)
  }

  /// Binds the store to a cluster; the write fails if it is bound to another one.
  public func adopt(_ cluster: ClusterID, completion: IOCompletion) -> Durability {
    self.write(.adopt(cluster), completion)
  }

  /// Replaces the vote.
  public func save(_ vote: Vote, completion: IOCompletion) -> Durability {
    self.write(.vote(vote), completion)
  }

  /// Appends entries.
  ///
  /// - Precondition: the first entry follows the last one in the store, and no payload is longer
  ///   than about 1 GiB.
  public func append(_ entries: EntrySlice, completion: IOCompletion) -> Durability {
    self.write(.entries(entries), completion)
  }

  /// Removes all entries after this position; written with the next batch.
  public func truncate(after last: LogID?) {
    self.write(.truncate(after: last))
  }

  /// Removes all entries through this position; does nothing if they are purged already.
  ///
  /// RocksDB frees their space at the next compaction.
  public func purge(through logID: LogID) {
    self.write(.purge(through: logID))
  }

  /// Notes the committed position; written with the next batch.
  public func note(committed: LogID) {
    self.write(.note(committed: committed))
  }

  /// Reads entries from `first` on.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.missing` if the first entry is purged or
  ///   was never written, `StorageError.Kind.corrupted` if it is corrupt or lost.
  public func entries(
    from first: LogIndex, through last: LogIndex, byteLimit: Int
  ) async throws(StorageError) -> [EntrySlice] {
    guard first <= last else { return [] }
    let (end, cached) = try self.queue.withLock { (queue) throws(StorageError) in
      (
        queue.cache.lastUncached(from: first, through: last) ?? last,
        try queue.cachedEntries(from: first, through: last, byteLimit: byteLimit)
      )
    }
    if let cached { return cached }
    let database = self.database
    do throws(StorageError) {
      return try await self.reading.run { () throws(StorageError) in
        try LogReader.entries(from: first, through: end, byteLimit: byteLimit, in: database)
      }
    } catch {
      // The entry may have been purged before the read began.
      try self.queue.withLock { (queue) throws(StorageError) in try queue.cache.require(first) }
      throw error
    }
  }

  /// Writes and syncs the rest, ends the threads, and closes the database.
  ///
  /// Closes the snapshots and the machine table of the same ``RocksDBStore``, too. A second call
  /// does nothing.
  public func close() async {
    guard self.queue.withLock({ $0.close() }) else { return }
    let (queue, writer, database) = (self.queue, self.writer, self.database)
    await self.reading.stop()
    _ = self.writing.submit {
      Self.drain(queue, writer, tailSize: 0)
      writer.withLock { $0 = nil }
      database.close()
    }
    await self.writing.stop()
    await self.whenClosed()
  }

  // MARK: Writing

  /// Queues a write, or reports its rejection to the completion.
  @discardableResult
  private func write(_ operation: LogOperation, _ completion: IOCompletion? = nil) -> Durability {
    do throws(StorageError) {
      let mustWake = try self.queue.withLock { (queue) throws(StorageError) in
        try queue.add(operation, completion: completion)
      }
      if mustWake { self.wakeWriter() }
    } catch {
      completion?.failed(error)
    }
    return .pending
  }

  private func wakeWriter() {
    let (queue, writer, tailSize) = (self.queue, self.writer, self.tailSize)
    // The thread stops only after the queue is closed, and its last job drains the queue.
    _ = self.writing.submit { Self.drain(queue, writer, tailSize: tailSize) }
  }

  /// Writes batches until the queue is empty, or a write fails.
  private static func drain(
    _ queue: Guarded<LogQueue>, _ writer: Monitor<LogWriter?>, tailSize: Int
  ) {
    while let batch = queue.withLock({ $0.takeBatch() }) {
      do throws(StorageError) {
        try writer.withLock { (writer) throws(StorageError) in
          guard var open = writer else { throw StorageError.storeClosed }
          writer = nil
          try open.commit(batch)
          writer = open
        }
      } catch {
        let waiting = queue.withLock { $0.fail(error) }
        batch.completion?.failed(error)
        waiting?.failed(error)
        return
      }
      _ = queue.withLock { $0.markDurable(cacheSize: tailSize) }
      batch.completion?.flushed()
    }
  }
}

extension RocksDBLogStore: ProblemStore, FileBackedStore {
  /// Reads the file `PROBLEMS`, if there is one.
  public func loadProblems() async throws(StorageError) -> [UInt8] {
    try await self.reading.run { [path = self.database.directory] () throws(StorageError) in
      try onDisk { () throws(FileError) in try SystemFileSystem().readProblems(in: path) }
    }
  }

  /// Replaces or removes the file `PROBLEMS`.
  public func saveProblems(_ bytes: [UInt8]) async throws(StorageError) {
    try await self.reading.run { [path = self.database.directory] () throws(StorageError) in
      try onDisk { () throws(FileError) in try SystemFileSystem().writeProblems(bytes, in: path) }
    }
  }

  package func missingFile() async -> String? {
    let path = FilePath.joining(self.database.directory, "CURRENT")
    return try? await self.reading.run { () throws(StorageError) in
      SystemFileSystem().lacks(path) ? path : self.database.missingFile(listing: true)
    }
  }
}
#endif
