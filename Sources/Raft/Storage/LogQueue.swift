/// A write to the log that waits for the thread of a disk store.
package enum LogOperation: Sendable {
  case adopt(ClusterID)
  case vote(Vote)
  case entries(EntrySlice)
  case truncate(after: LogID?)
  case purge(through: LogID)
  case note(committed: LogID)
}

/// The writes that arrived since the store's thread last took a batch; they are synced together.
package struct LogBatch: Sendable {
  /// The writes, in order.
  package var operations: [LogOperation] = []
  /// The completion of the newest write that has one; it covers all earlier writes.
  package var completion: IOCompletion?
}

/// The state that the callers of a disk store and its thread share, under the store's lock.
package struct LogQueue: Sendable {
  private enum Phase { case opened, loaded, closed }

  /// The entries of one write are split into records of about this many bytes, so that a later read
  /// of a few entries reads little more.
  private static let recordSize = 1 << 20

  /// All entries that are not yet durable, and a bounded number of bytes before them.
  package private(set) var cache = EntryCache()
  /// Whether no write waits; a commit mark alone does not count.
  package private(set) var isIdle = true
  private var phase = Phase.opened
  /// The first failure; all later writes are rejected with it.
  private var failure: StorageError?
  private var batch = LogBatch()
  /// Whether the thread has been woken for the current batch.
  private var isDraining = false
  /// The entries before this index are durable.
  private var durableEnd: LogIndex = 0
  /// The entries before this index are durable, or the thread is writing them.
  private var takenEnd: LogIndex = 0

  /// Creates the queue of a store that is not loaded yet.
  package init() {}

  /// Throws if the store was loaded or closed.
  package func requireUnloaded() throws(StorageError) {
    guard self.phase != .opened else { return }
    throw StorageError(.closed, "the log store is loaded or closed already: open it anew")
  }

  /// Throws unless the store is loaded and open.
  package func requireReadable() throws(StorageError) {
    if self.phase == .closed { throw .storeClosed }
    guard self.phase == .opened else { return }
    throw .init(.closed, "the log store is not loaded: load it before the first write or read")
  }

  /// Throws unless the store is readable and no write has failed.
  package func requireWritable() throws(StorageError) {
    try self.requireReadable()
    if let failure = self.failure { throw failure.latched }
  }

  /// Serves a read from the cache; `nil` if its first entry is only on disk.
  package func cachedEntries(
    from first: LogIndex, through last: LogIndex, byteLimit: Int
  ) throws(StorageError) -> [EntrySlice]? {
    try self.requireReadable()
    try self.cache.require(first)
    guard self.cache.lastUncached(from: first, through: last) == nil else { return nil }
    return self.cache.entries(from: first, through: last, byteLimit: byteLimit)
  }

  /// Starts accepting calls, with the log that recovery found.
  package mutating func serve(purged: LogID?, last: LogID?) {
    self.phase = .loaded
    self.cache = EntryCache(purged: purged, last: last)
    (self.durableEnd, self.takenEnd) = (last.nextIndex, last.nextIndex)
  }

  /// Rejects calls from now on, but keeps waiting writes; `false` if it was closed already.
  package mutating func close() -> Bool {
    exchange(&self.phase, with: .closed) != .closed
  }

  /// Queues a write; returns whether the thread must be woken.
  ///
  /// Truncations and commit marks do not wake it: they are written with the next batch or seal.
  package mutating func add(
    _ operation: LogOperation, completion: IOCompletion?
  ) throws(StorageError) -> Bool {
    try self.requireWritable()
    switch operation {
    case .adopt, .vote:
      self.push(operation)
    case .entries(let entries):
      for part in entries.parts(ofAbout: Self.recordSize) {
        self.cache.append(part)
        self.push(.entries(part))
      }
    case .purge(let logID):
      guard self.cache.purge(through: logID) else { return false }
      self.push(operation)
    case .truncate(let position):
      guard self.cache.truncate(after: position) else { return false }
      self.takenEnd = min(self.takenEnd, self.cache.last.nextIndex)
      self.durableEnd = min(self.durableEnd, self.takenEnd)
      self.push(.truncate(after: self.cache.last))
      return false
    case .note:
      if case .note = self.batch.operations.last { self.batch.operations.removeLast() }
      self.batch.operations.append(operation)
      return false
    }
    if let completion { self.batch.completion = completion }
    return !exchange(&self.isDraining, with: true)
  }

  private mutating func push(_ operation: LogOperation) {
    self.batch.operations.append(operation)
    self.isIdle = false
  }

  // MARK: The thread's side

  /// Takes all waiting writes; after `nil`, the next write wakes the thread.
  ///
  /// A commit mark alone is taken only once the queue is closed.
  package mutating func takeBatch() -> LogBatch? {
    self.isDraining = self.phase == .closed ? !self.batch.operations.isEmpty : !self.isIdle
    return self.isDraining ? self.take() : nil
  }

  /// Takes all waiting writes if they fit, to be synced with the current batch.
  package mutating func takeMore(if fits: (LogBatch) -> Bool) -> LogBatch? {
    !self.isIdle && fits(self.batch) ? self.take() : nil
  }

  /// Notes that all taken writes are durable, and shrinks the cache to `cacheSize` bytes.
  ///
  /// - Returns: Their entries, without those that were truncated or purged meanwhile.
  package mutating func markDurable(cacheSize: Int) -> ClosedRange<LogIndex>? {
    let first = max(self.durableEnd, self.cache.purged.nextIndex)
    self.durableEnd = self.takenEnd
    self.cache.evict(before: self.durableEnd, downTo: cacheSize)
    return first < self.durableEnd ? self.durableEnd.previous.map { first...$0 } : nil
  }

  /// Stores the first failure; returns the completion of the writes that are dropped.
  package mutating func fail(_ error: StorageError) -> IOCompletion? {
    self.failure = self.failure ?? error
    return self.take().completion
  }

  /// Takes all waiting writes and commit marks, for a store that decides itself when to wake.
  package mutating func take() -> LogBatch {
    self.isIdle = true
    self.takenEnd = self.cache.last.nextIndex
    return exchange(&self.batch, with: LogBatch())
  }
}
