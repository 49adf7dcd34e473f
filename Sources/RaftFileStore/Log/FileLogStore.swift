public import Raft
internal import RaftCodec
internal import RaftConcurrency

/// The write-ahead log of a ``FileStore``: votes and entries in one order, in checksummed segments.
///
/// Writes return at once. A thread writes everything that arrived while it was busy, syncs once,
/// and reports the newest write. The newest entries stay in memory; older ones are read from the
/// disk and checked on another thread.
///
/// A failed write or sync is final: it is reported, never retried, and every later write fails.
/// Open the directory again to find out what is durable.
///
/// All methods may be called from any thread.
public final class FileLogStore: LogStore {
  /// The waiting writes and the location of each entry, which change together.
  struct Shared {
    var queue = LogQueue()
    var disk = DiskIndex()
    var repairs = LogRepairs()
    /// Jobs that the writer's thread runs after its next batch, so that a busy log cannot starve
    /// them.
    var jobs: [WorkerThread.Job] = []

    /// The entries that are only on disk, by segment; empty unless `first` is among them.
    func spans(from first: LogIndex, through last: LogIndex) -> [DiskIndex.Span] {
      guard let end = self.queue.cache.lastUncached(from: first, through: last) else { return [] }
      return self.disk.spans(from: first, through: end)
    }

    /// Queues a write; returns whether the writer's thread must be woken.
    mutating func add(_ write: LogOperation, completion: IOCompletion?) throws(StorageError) -> Bool
    {
      let mustWake = try self.queue.add(write, completion: completion)
      switch write {
      case .truncate: self.disk.truncate(from: self.queue.cache.last.nextIndex)
      case .purge: self.disk.purge(upTo: self.queue.cache.purged.nextIndex)
      default: return mustWake
      }
      self.repairs.trim(to: self.queue.cache)
      return mustWake
    }
  }

  let shared = Guarded(Shared())
  /// The writer of the segments; `nil` before the log is loaded, and after a failure.
  let writer: Monitor<LogWriter?>
  let directory: LockedDirectory
  let writing: WorkerThread
  private let reading: WorkerThread
  let scrubber: Scrubber?
  private let isMeasuring = Guarded(false)
  let configuration: FileStoreConfiguration
  let catalog: Monitor<SnapshotCatalog>

  /// Starts the threads of the log in an open directory; `catalog` holds the snapshots to be
  /// scrubbed.
  init(
    _ directory: LockedDirectory, beside catalog: Monitor<SnapshotCatalog>,
    configuration: FileStoreConfiguration
  ) throws(StorageError) {
    self.directory = directory
    self.configuration = configuration
    self.catalog = catalog
    let writer = Monitor<LogWriter?>(nil)
    let shared = self.shared
    self.writer = writer
    self.writing = try WorkerThread(
      name: "raft-log",
      whenIdle: configuration.sealDelay.map { delay in
        (
          delay,
          {
            Self.attempt(shared, writer) { writer throws(StorageError) in
              // The seal includes the waiting commit position. Otherwise a process that is killed
              // would restart without applying its last writes.
              try writer.seal(after: shared.withLock { $0.queue.isIdle ? $0.queue.take() : nil })
              try writer.removeSurplus { shared.withLock { $0.queue.isIdle } }
            }
          }
        )
      })
    self.reading = try WorkerThread(name: "raft-log-reads")
    if let rate = configuration.scrubRate {
      self.scrubber = try Scrubber(
        rate: rate, segmentSize: configuration.segmentSize,
        next: { number in writer.withLock { $0?.syncedSegment(after: number) } },
        catalogs: { [Scrubber.Catalog(catalog: catalog)] })
    } else {
      self.scrubber = nil
    }
  }

  /// Reads the newest segment, cuts off an unfinished write at its end, and returns the log's
  /// state.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.corrupted` if durable records are
  ///   corrupt; the log then rejects all calls.
  public func load() async throws(StorageError) -> StoredLog {
    try self.shared.withLock { (shared) throws(StorageError) in try shared.queue.requireUnloaded() }
    let directory = self.directory
    let configuration = self.configuration
    let report = self.repairs.report == nil ? nil : self.reportCorrection
    let (recovered, writer) = try await self.writing.run { () throws(StorageError) in
      let recovered = try directory.recoverLog(configuration, correcting: report)
      let writer = try LogWriter(
        recovered, segmentSize: configuration.segmentSize,
        reserve: directory.reserve, repeatsVote: report != nil)
      return (recovered, writer)
    }
    self.writer.withLock { $0 = writer }
    self.shared.withLock { shared in
      shared.queue.serve(purged: recovered.state.purged, last: recovered.state.last)
      shared.disk = recovered.index
    }
    if !recovered.suspects.isEmpty, let error = await self.mend(recovered.suspects).wait(),
      error.kind != .full
    {
      throw error
    }
    let state = recovered.state
    return StoredLog(
      incarnation: recovered.identity.incarnation, cluster: state.cluster, vote: state.vote,
      purged: state.purged, last: state.last, committed: state.committed)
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
  /// Disk space is freed by whole segments once the purge is durable.
  public func purge(through logID: LogID) {
    self.write(.purge(through: logID))
  }

  /// Notes the committed position; written with the next batch or seal.
  public func note(committed: LogID) {
    self.write(.note(committed: committed))
  }

  /// The error that says that the disk is nearly full; `nil` if it is not.
  ///
  /// It is set when less than ``FileStoreConfiguration/reserveSize`` bytes are free beside the
  /// reserve. The store still accepts writes; a disk without any space stops the log. Each read of
  /// this property then starts another check of the disk, so the log continues by itself once
  /// there is space.
  public var shortage: StorageError? {
    guard self.disk.isLow else { return nil }
    self.checkSpace()
    return StorageError(
      .full,
      "the disk of \(self.directory.layout.root) is nearly full, and takes no more data: free some "
        + "space, and the log goes on by itself")
  }

  /// Reads entries from `first` on.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.missing` if the first entry is purged or
  ///   was never written, `StorageError.Kind.corrupted` if its record is corrupt.
  public func entries(
    from first: LogIndex, through last: LogIndex, byteLimit: Int
  ) async throws(StorageError) -> [EntrySlice] {
    guard first <= last else { return [] }
    var examined: UInt64?
    while true {
      let (spans, cached) = try self.shared.withLock { (shared) throws(StorageError) in
        (
          shared.spans(from: first, through: last),
          try shared.queue.cachedEntries(from: first, through: last, byteLimit: byteLimit)
        )
      }
      if let cached { return cached }
      guard !spans.isEmpty else { throw StorageError(.missing, "no segment holds entry \(first)") }
      let repairs = self.repairs
      let number = spans[0].segment.header.number
      if let gap = repairs.gaps.first(where: { $0.first <= first && first <= $0.last }) {
        throw gap.error(repairs.segments[number]?.error)
      }
      // A hole that is not known yet fails the read, so that its segment is examined even if the
      // hole held none of the wanted entries.
      let isKnown = repairs.segments[number] != nil || repairs.unrepairable[number] != nil
      let read = LogRead(first: first, last: last, byteLimit: byteLimit, skipsHoles: isKnown)
      do throws(StorageError) {
        return try await self.reading.run { () throws(StorageError) in try repairs.read(read, spans)
        }
      } catch {
        // The segment may have been purged before the read began.
        try self.shared.withLock { (shared) throws(StorageError) in
          try shared.queue.cache.require(first)
        }
        // A repair may also have replaced the segment meanwhile.
        let isReplaced =
          !self.repairs.segments.isEmpty
          || self.shared.withLock {
            $0.spans(from: first, through: first).first?.segment !== spans[0].segment
          }
        guard repairs.report != nil, error.kind == .corrupted || isReplaced,
          repairs.unrepairable[number] == nil, exchange(&examined, with: number) != number
        else { throw error }
        _ = await self.mend(error.kind == .corrupted ? [number] : []).wait()
      }
    }
  }

  /// A summary of these entries for the start of a node; uses the index at the end of each segment
  /// and reads only a few entries.
  public func outline(
    from first: LogIndex, through last: LogIndex
  ) async throws(StorageError) -> LogOutline {
    let spans = try self.shared.withLock { (shared) throws(StorageError) in
      try shared.queue.requireReadable()
      return shared.spans(from: first, through: last)
    }
    let writer = self.writer
    let allowsRepairs = self.repairs.report != nil
    if spans.last?.last == last {
      do throws(StorageError) {
        return try await self.reading.run { () throws(StorageError) in
          var read = OutlineRead(
            current: writer.withLock { $0?.isIndexPartial == true ? nil : $0?.currentIndex })
          return try read.read(spans)
        }
      } catch {
        // Falls back to reading the entries, which corrects what it can and records the gaps.
        guard allowsRepairs else { throw error }
      }
    }
    return try await LogOutline.scanning(self, from: first, through: last)
  }

  /// Reads all complete segments again from the device, at full speed, and checks them.
  ///
  /// The segment that is being written is left out. Other reads wait for at most one segment.
  ///
  /// - Throws: `StorageError` if the log is not open, or a segment cannot be read at all.
  public func verify() async throws(StorageError) -> LogVerification {
    try self.shared.withLock { (shared) throws(StorageError) in try shared.queue.requireWritable() }
    var verification = LogVerification()
    var number: UInt64?
    let writer = self.writer
    while true {
      let after = number
      let (next, result) = try await self.reading.run { () throws(StorageError) in
        let segment = writer.withLock { $0?.syncedSegment(after: after) }
        let complete = segment?.isComplete == true ? segment : nil
        return (
          complete?.file.header.number,
          Result { () throws(StorageError) in
            try complete.map { (complete) throws(StorageError) in
              try Scrubber.read(complete)
            } ?? 0
          }
        )
      }
      guard let next else { break }
      number = next
      switch result {
      case .success(let count):
        verification.byteCount += count
        verification.fileCount += count > 0 ? 1 : 0
      case .failure(let error):
        guard error.kind == .corrupted else { throw error }
        verification.damage.append(error)
      }
    }
    return verification
  }

  /// The corruption that scrubbing has found and that is not repaired; see
  /// ``FileStoreConfiguration/scrubRate``.
  public var damage: [StorageError] { self.scrubber?.corruption ?? [] }

  /// Calls a closure once for each corruption that scrubbing finds or has already found.
  ///
  /// The message names the file, the offset and the affected entries. Reading a corrupt entry or
  /// snapshot fails; the node can be rebuilt from the cluster before that happens. The closure is
  /// called on a thread of the store, or immediately by this method, and must not block.
  public func reportDamage(to body: @escaping @Sendable (StorageError) -> Void) {
    self.scrubber?.report(to: body)
  }

  /// Writes and syncs the rest, ends the threads, and releases the directory.
  ///
  /// Closes the snapshots of the same ``FileStore``, too. A second call does nothing.
  public func close() async {
    guard self.shared.withLock({ $0.queue.close() }) else { return }
    let shared = self.shared
    let writer = self.writer
    _ = self.writing.submit {
      Self.drain(shared, writer, tailSize: 0)
      Self.attempt(shared, writer) { (writer) throws(StorageError) in try writer.close() }
    }
    await self.scrubber?.stop()
    await self.writing.stop()
    await self.reading.stop()
    await self.directory.close()
    // A closed store must not keep the space of files that its successor removes.
    self.catalog.withLock { $0.list.snapshots = $0.list.snapshots.map(\.closed) }
    self.shared.withLock { $0.repairs.report = nil }
  }
}

extension FileLogStore: ReservingStore {
  package var disk: DiskLedger { self.directory.reserve.ledger }

  package func measureSpace() {
    self.checkSpace()
    self.directory.measureDataIfDue()
  }

  package func releaseSpace(pieces count: Int) -> Bool {
    self.directory.reserve.release(pieces: count, keeping: self.disk.reserveOfLog)
  }

  /// Queues a measurement of the free space on the writer's thread, unless one is already queued.
  private func checkSpace() {
    let shared = self.shared
    let writer = self.writer
    let isMeasuring = self.isMeasuring
    guard !isMeasuring.withLock({ exchange(&$0, with: true) }) else { return }
    _ = self.writing.submit {
      isMeasuring.withLock { $0 = false }
      Self.attempt(shared, writer) { writer throws(StorageError) in try writer.checkFreeSpace() }
    }
  }
}
