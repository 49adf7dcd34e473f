internal import Raft
internal import RaftCodec
internal import RaftConcurrency
internal import RaftFiles

/// Collects the writes of all groups into batches for one ``LogWriter``: one sync, then one
/// completion for each group.
final class SharedLog: Sendable {
  /// Something that a caller waits for; it is done with the next batch.
  enum Request {
    case create(GroupLog, ReplicaState)
    case remove(GroupLog)
    case flush(GroupLog)
    /// Has the bytes of all entries that are purged by now removed from the files.
    case erase
    /// Writes the waiting commit marks, or else a file, to show that the disk works.
    case probe
    /// Reads the segment with this number, in which corruption was met.
    case examine(UInt64)
    case repair(GroupLog, [EntrySlice])
  }

  typealias Waiting = (request: Request, result: Promise<StorageError?>)

  struct State {
    var groups: [UInt64: GroupLog] = [:]
    var segments: [UInt64: SegmentFile] = [:]
    /// A file of the log that the last probe did not find.
    var missingFile: String?
    /// Asks a group to shorten its log.
    var ask: (@Sendable (UInt64, LogRequest) -> Void)?
    /// Takes the corruption that belongs to no group; until it is set, the newest is kept.
    var report: (@Sendable (StorageError) -> Void)?
    var findings: [StorageError] = []
    /// It is told of corrections, so that the same corruption counts as new if it returns.
    weak var scrubber: Scrubber?
    fileprivate var withWrites: [GroupLog] = []
    fileprivate var withMarks: [GroupLog] = []
    fileprivate var requests: [Waiting] = []
    fileprivate var isDraining = false
    fileprivate var rejection: StorageError?
  }

  /// The records of one sync, and who waits for it.
  struct Batch {
    var records: [GroupRecord] = []
    /// The log of each record's group.
    var logs: [GroupLog?] = []
    var size = 256
    var queues: [(log: GroupLog, completion: IOCompletion?)] = []
    var requests: [Waiting] = []
    var isProbe = false
    /// Whether it removes a replica, or asks for an erasure.
    var needsErasure = false

    mutating func add(_ record: LogRecord, of log: GroupLog?, size: Int = 512) {
      self.records.append((log?.group ?? 0, record))
      self.logs.append(log)
      self.size += size
    }
  }

  let directory: LockedDirectory
  let state = Guarded(State())
  let reading: WorkerThread
  /// Kept with the first failure of the disk, which ends all groups.
  let failure = Promise<StorageError>()
  /// `nil` before the log is read, and after a failure.
  let writer: Monitor<(log: LogWriter, compaction: Compaction)?>
  let writing: WorkerThread

  init(_ directory: LockedDirectory, configuration: FileStoreConfiguration) throws(StorageError) {
    let writer = Monitor<(log: LogWriter, compaction: Compaction)?>(nil)
    (self.directory, self.writer) = (directory, writer)
    let idle: WorkerThread.Job = { [failure] in
      _ = Self.attempt(writer, failure) { log, _ throws(StorageError) in try log.seal() }
    }
    self.writing = try WorkerThread(
      name: "raft-groups-log", whenIdle: configuration.sealDelay.map { ($0, idle) })
    self.reading = try WorkerThread(name: "raft-log-reads")
  }

  var disk: DiskLedger { self.directory.reserve.ledger }

  var shortage: StorageError? {
    guard self.disk.isLow else { return nil }
    return StorageError(.full, "the disk of \(self.directory.layout.root) is nearly full")
  }

  // MARK: Callers

  /// Queues a write of a group, or reports its rejection to the completion.
  @discardableResult
  func write(_ operation: LogOperation, to log: GroupLog, _ completion: IOCompletion? = nil)
    -> Durability
  {
    do throws(StorageError) {
      let mustWake = try self.state.withLock { (state) throws(StorageError) in
        if let rejection = state.rejection { throw rejection }
        if case .adopt(let cluster) = operation, let own = log.index.state.cluster,
          !own.admits(cluster)
        {
          throw StorageError(.foreign, "group \(log.group) belongs to cluster \(own)")
        }
        _ = try log.queue.add(operation, completion: completion)
        let listing: GroupLog.QueueRegistration = log.queue.isIdle ? .marks : .writes
        guard exchange(&log.listing, with: listing) != listing else { return false }
        guard listing == .writes else {
          state.withMarks.append(log)
          return false
        }
        state.withWrites.append(log)
        return !exchange(&state.isDraining, with: true)
      }
      if mustWake { _ = self.writing.submit { self.drain() } }
    } catch {
      completion?.failed(error)
    }
    return .pending
  }

  /// Waits until a request is durable.
  func perform(_ request: Request) async throws(StorageError) {
    if let error = try await self.submit(request).wait() { throw error }
  }

  func submit(_ request: Request) throws(StorageError) -> Promise<StorageError?> {
    let result = Promise<StorageError?>()
    let mustWake = try self.state.withLock { (state) throws(StorageError) in
      if let rejection = state.rejection { throw rejection }
      state.requests.append((request, result))
      return !exchange(&state.isDraining, with: true)
    }
    if mustWake { _ = self.writing.submit { self.drain() } }
    return result
  }

  /// Writes the rest, and ends the threads.
  func close() async {
    try? await self.perform(.probe)
    self.state.withLock { $0.rejection = $0.rejection ?? .storeClosed }
    _ = self.writing.submit {
      _ = Self.attempt(self.writer, self.failure) { log, _ throws(StorageError) in try log.close() }
    }
    await self.writing.stop()
    await self.reading.stop()
    // The groups refer to this log.
    self.state.withLock { $0 = State(rejection: $0.rejection) }
  }

  // MARK: The writer's thread

  /// Writes batches until nothing waits, and no segment is being emptied.
  private func drain() {
    var isCompacting = false
    while self.state.withLock({ state in
      state.isDraining =
        !state.withWrites.isEmpty || !state.requests.isEmpty
        || isCompacting && state.rejection == nil
      return state.isDraining
    }) {
      var batch = Batch()
      let isWritten = Self.attempt(self.writer, self.failure) {
        log, compaction throws(StorageError) in
        // Copies come first, since they show the groups as they are before the batch.
        try compaction.step(in: self, log) { batch.add($0, of: $1, size: $2) }
        self.take(into: &batch)
        try self.commit(batch, with: &log)
        for (_, completion) in exchange(&batch.queues, with: []) { completion?.flushed() }
        if batch.needsErasure { try compaction.requestErasure(&log) }
        for (request, _) in batch.requests {
          if case .examine(let number) = request, try !self.examine(number, &log) {
            try compaction.noteUnreadable(number, in: self, &log)
          }
          if case .repair(let group, let entries) = request { try self.fill(group, entries, &log) }
        }
        for (_, result) in exchange(&batch.requests, with: []) { result.fulfill(nil) }
        try compaction.finishStep(in: self, &log, isProbe: batch.isProbe)
        isCompacting = compaction.isUnderWay
      }
      if !isWritten { self.fail(batch) }
    }
  }

  private func take(into batch: inout Batch) {
    var taken: [(GroupLog, LogBatch)] = []
    self.state.withLock { state in
      var logs = exchange(&state.withWrites, with: [])
      batch.requests = exchange(&state.requests, with: [])
      for case (.flush(let log), _) in batch.requests { logs.append(log) }
      for case (.probe, _) in batch.requests {
        logs += exchange(&state.withMarks, with: [])
        batch.isProbe = true
      }
      for log in logs where exchange(&log.listing, with: .none) != .none {
        taken.append((log, log.queue.take()))
      }
      // A group is listed again with each mark after one of its writes.
      if state.withMarks.count > 2 * state.groups.count {
        var seen: Set<UInt64> = []
        state.withMarks.removeAll { $0.listing != .marks || !seen.insert($0.group).inserted }
      }
    }
    for (log, writes) in taken {
      var mark: LogOperation?
      for operation in writes.operations {
        guard case .note = operation else {
          batch.add(operation.record, of: log, size: operation.estimatedSize)
          continue
        }
        mark = operation
      }
      if let mark { batch.add(mark.record, of: log, size: 128) }
      batch.queues.append((log, writes.completion))
    }
    for (request, _) in batch.requests {
      if case .create(let log, let state) = request { batch.add(.replica(state), of: log) }
      if case .remove(let log) = request {
        batch.add(.replica(nil), of: log)
        batch.needsErasure = true
      }
      if case .erase = request { batch.needsErasure = true }
    }
  }

  func commit(_ batch: Batch, with writer: inout LogWriter) throws(StorageError) {
    if batch.isProbe {
      let missing = writer.missingFile
      self.state.withLock { $0.missingFile = missing }
      self.disk.requestTrial()
      try writer.checkFreeSpace()
      self.directory.measureDataIfDue()
      try writer.removeSurplus { self.state.withLock { $0.withWrites.isEmpty } }
      if batch.records.isEmpty { try self.probe() }
    }
    guard !batch.records.isEmpty else { return }
    let (segment, ranges) = try writer.commit(batch.records, estimatedSize: batch.size)
    let number = segment.header.number
    self.state.withLock { state in
      state.segments[number] = segment
      for (index, log) in batch.logs.enumerated() {
        guard let log else { continue }
        let (record, range) = (batch.records[index].record, ranges[index])
        log.index.apply(
          record, at: .init(segment: number, offset: range.lowerBound, size: range.count))
        log.usage = nil
        if case .replica(let stated) = record {
          state.groups[log.group] = stated == nil ? nil : log
        }
      }
      for (log, _) in batch.queues { _ = log.queue.markDurable(cacheSize: 0) }
    }
  }

  private func probe() throws(StorageError) {
    do throws(FileError) {
      let path = FilePath.joining(self.directory.layout.root, "PROBE")
      let file = try self.directory.fileSystem.waitingForDescriptors(false)
        .open(path, .createIfMissing)
      defer { file.close() }
      // A device rejects a short write to a bad block.
      try file.write([UInt8](repeating: 1, count: 4096), at: 0)
      try file.sync()
    } catch {
      guard error.code == .noSpace || error.operation == .open else { throw StorageError(error) }
    }
  }

  /// Fails the batch, and all that waits or comes later.
  private func fail(_ failed: Batch) {
    let error = self.failure.current ?? .storeClosed
    self.state.withLock { $0.rejection = error.latched }
    var rest = Batch()
    self.take(into: &rest)
    for batch in [failed, rest] {
      for (_, completion) in batch.queues { completion?.failed(error) }
      for (_, result) in batch.requests { result.fulfill(error) }
    }
  }

  /// Runs the body with the writer, which is gone after a failure.
  private static func attempt(
    _ writer: Monitor<(log: LogWriter, compaction: Compaction)?>, _ failure: Promise<StorageError>,
    _ body: (inout LogWriter, inout Compaction) throws(StorageError) -> Void
  ) -> Bool {
    writer.withLock { writer in
      guard var (log, compaction) = writer.take() else { return false }
      do throws(StorageError) {
        try body(&log, &compaction)
        writer = (log, compaction)
        return true
      } catch {
        failure.fulfill(log.cause(of: error))
        return false
      }
    }
  }
}
