internal import Raft
internal import RaftCodec
internal import RaftConcurrency
internal import RaftFiles

/// Reads the segments and the newest snapshot again and again, slowly, to find corruption while
/// other nodes still have the data.
///
/// The segment that is being written is read only if repairs are allowed. Reading drops it from the
/// system's cache, which slows the next writes. So while it is intact, each read waits as long as a
/// full segment takes to scrub. A log that grows faster completes the segment before that.
///
/// Has its own thread, which ends with ``stop()`` or with the last reference.
final class Scrubber: Sendable {
  /// A file that is read.
  enum Subject: Hashable {
    case segment(UInt64)
    case snapshot(group: UInt64, LogID)
  }

  /// Takes corruption in each round that meets it.
  typealias Repair = @Sendable (Subject, StorageError, _ isNew: Bool) -> Void

  /// The snapshots of a group.
  struct Catalog {
    var group: UInt64 = 0
    let catalog: Monitor<SnapshotCatalog>
    /// Where to open them, if the catalog keeps their files closed.
    var directory: LockedDirectory?
  }

  private struct State {
    var isStopping = false
    var found: [(subject: Subject, error: StorageError)] = []
    var repair: Repair?
    /// What `repair` has been given, and whether the current round has met it.
    var passed: [StorageError: Bool] = [:]
    var reports: [@Sendable (StorageError) -> Void] = []
    /// The seconds between two reads of the segment that is being written.
    let interval: Double
    /// That segment, and the seconds of pauses since it was first seen or last read.
    var current: (number: UInt64, waited: Double) = (0, 0)

    var corruption: [StorageError] { self.found.map(\.error) }

    /// Whether to read the segment that is being written now.
    mutating func beginRead(ofCurrent number: UInt64) -> Bool {
      if self.current.number != number { self.current = (number, 0) }
      // A round that does not meet an error drops it.
      let isCorrupt = self.found.contains { $0.subject == .segment(number) }
      guard self.repair != nil, isCorrupt || self.current.waited >= self.interval else {
        return false
      }
      self.current.waited = 0
      return true
    }
  }

  /// How many bytes are read at once.
  private static let chunkSize = 1 << 18
  /// The pause in nanoseconds after each round, even if there was nothing to read.
  private static let roundPause: Int64 = 100_000_000

  private let state: Monitor<State>
  private let thread: WorkerThread

  /// Starts reading.
  ///
  /// - Parameters:
  ///   - rate: How many bytes are read a second.
  ///   - segmentSize: The size of a full segment.
  ///   - next: Returns the first segment after this number.
  ///   - catalogs: Returns the catalogs whose newest snapshots are read.
  ///   - isKnown: Whether the corrupt body of this record, in this segment, needs no report.
  init(
    rate: Int, segmentSize: Int, next: @escaping @Sendable (_ number: UInt64?) -> SyncedSegment?,
    catalogs: @escaping @Sendable () -> [Catalog],
    isKnown: @escaping @Sendable (RecordHeader, UInt64) -> Bool = { _, _ in false }
  ) throws(StorageError) {
    let state = Monitor(State(interval: Double(segmentSize) / Double(rate)))
    self.state = state
    self.thread = try WorkerThread(name: "raft-log-scrub")
    _ = self.thread.submit {
      while Self.round(next, catalogs, isKnown, rate: rate, state) {}
    }
  }

  deinit {
    self.requestStop()
  }

  /// The corruption errors found so far, without duplicates.
  var corruption: [StorageError] { self.state.withLock { $0.corruption } }

  /// Calls the closure for each corruption error, including those found earlier.
  func report(to body: @escaping @Sendable (StorageError) -> Void) {
    let known = self.state.withLock { state in
      state.reports.append(body)
      return state.corruption
    }
    for corruption in known { body(corruption) }
  }

  /// Passes corruption to the closure too; from now on, errors are dropped when their cause is gone.
  func allowRepairs(_ repair: @escaping Repair) { self.state.withLock { $0.repair = repair } }

  /// Drops the errors of a repaired segment.
  func forget(_ number: UInt64) {
    self.state.withLock { $0.found.removeAll { $0.subject == .segment(number) } }
  }

  /// Ends the thread, and returns when it has ended.
  func stop() async {
    self.requestStop()
    await self.thread.stop()
  }

  private func requestStop() {
    self.state.withLock { $0.isStopping = true }
    self.state.wake()
  }

  /// Reads everything once; `false` if the scrubber must stop.
  private static func round(
    _ next: (UInt64?) -> SyncedSegment?, _ catalogs: () -> [Catalog],
    _ isKnown: (RecordHeader, UInt64) -> Bool, rate: Int,
    _ state: Monitor<State>
  ) -> Bool {
    func pause(for count: Int) throws(StorageError) {
      let time = Int64(Double(count) / Double(rate) * 1e9)
      if Self.mustStop(within: time, state) { throw .storeClosed }
    }
    // An open file keeps its space, and a read can take hours.
    let removed = StorageError(.missing, "the file was removed")
    var previous: UInt64?
    while let segment = next(previous) {
      let number = segment.file.header.number
      previous = number
      guard segment.isComplete || state.withLock({ $0.beginRead(ofCurrent: number) }) else { break }
      let isGoingOn = Self.attempt(.segment(number), state) { () throws(StorageError) in
        _ = try Self.read(segment, skipping: { isKnown($0, number) }) {
          (count) throws(StorageError) in
          try pause(for: count)
          if segment.file.fileSystem.lacks(segment.file.path) { throw removed }
        }
      }
      guard isGoingOn else { return false }
    }
    let sources = catalogs()
    for source in sources {
      guard let snapshot = source.catalog.withLock({ $0.list.snapshots.last }) else { continue }
      func goOn(after count: Int) throws(StorageError) {
        try pause(for: count)
        let isKept = source.catalog.withLock { catalog in
          !catalog.isRemoved && catalog.list.snapshots.contains { $0.path == snapshot.path }
        }
        guard isKept else { throw removed }
      }
      let isGoingOn = Self.attempt(.snapshot(group: source.group, snapshot.meta.lastLogID), state) {
        () throws(StorageError) in
        guard let directory = source.directory else { return try snapshot.scrub(after: goOn) }
        // Many small snapshots must not keep an idle host busy.
        try pause(for: Self.chunkSize)
        try FileSnapshot(openedAt: snapshot.path, in: directory).scrub(after: goOn)
      }
      guard isGoingOn else { return false }
    }
    state.withLock { state in
      state.found = state.found.filter { state.passed[$0.error] != false }
      state.passed = state.passed.filter(\.value).mapValues { _ in false }
    }
    // Looking at a group costs time even if it has no snapshot.
    return !Self.mustStop(within: max(Self.roundPause, Int64(sources.count) * 2_000_000), state)
  }

  /// Runs a read and notes the corruption it finds; `false` if the scrubber must stop.
  private static func attempt(
    _ subject: Subject, _ state: Monitor<State>, _ body: () throws(StorageError) -> Void
  ) -> Bool {
    do throws(StorageError) {
      try body()
    } catch {
      if error.kind == .closed { return false }
      if error.kind == .corrupted { Self.note(error, in: subject, state) }
    }
    return true
  }

  /// Reads one segment from the device; returns its size, or 0 if it was purged meanwhile.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.corrupted` if it is corrupt.
  static func read(
    _ synced: SyncedSegment,
    skipping: (RecordHeader) -> Bool = { _ in false },
    before read: (Int) throws(StorageError) -> Void = { (_) throws(StorageError) in }
  ) throws(StorageError) -> Int {
    let (segment, end) = (synced.file, synced.end)
    do throws(FileError) {
      try segment.file().dropCache()
    } catch {
      if error.code == .notFound { return 0 }
      throw StorageError(error)
    }
    // The writer needs the file that it has opened for writing.
    defer { if synced.isComplete { segment.release() } }
    var last = segment.header.previousLogID
    let verdict = try SegmentScan.run(
      segment, through: end, stretch: Self.chunkSize, skipping: skipping, before: read
    ) { (scanned) throws(CodecError) in
      if scanned.kind == .entries { last = try scanned.entryRun().lastLogID }
    }
    if !synced.isComplete, case .damaged(let position, let reason, _) = verdict {
      throw .corrupt(segment.path, "the synced records are corrupt from \(position) on (\(reason))")
    }
    _ = try SegmentScan.end(of: segment, verdict, after: last)
    guard try segment.hasIntactHeader() else {
      throw .corrupt(segment.path, "its header has changed")
    }
    return end.offset
  }

  private static func note(_ error: StorageError, in subject: Subject, _ state: Monitor<State>) {
    let repair = state.withLock { $0.repair }
    let corruption = repair == nil ? error : error.withoutRebuilding
    let (reports, isNew) = state.withLock { state -> ([@Sendable (StorageError) -> Void], Bool) in
      let known = state.corruption.first { $0 == error || $0 == corruption }
      let isNew =
        repair != nil && state.passed.updateValue(true, forKey: known ?? corruption) == nil
      guard known == nil else { return ([], isNew) }
      state.found.append((subject, corruption))
      return (state.reports, true)
    }
    for report in reports { report(corruption) }
    repair?(subject, corruption, isNew)
  }

  /// Waits up to `nanoseconds` for the request to stop; returns whether there was one.
  private static func mustStop(within nanoseconds: Int64, _ state: Monitor<State>) -> Bool {
    state.withLock { $0.current.waited += Double(nanoseconds) / 1e9 }
    return state.wait(atMost: nanoseconds) { $0.isStopping ? true : nil } ?? false
  }
}
