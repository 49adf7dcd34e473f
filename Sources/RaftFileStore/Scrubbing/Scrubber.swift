internal import Raft
internal import RaftCodec
internal import RaftConcurrency
internal import RaftFiles

/// Reads the complete segments and the newest snapshot again and again, slowly, to find corruption
/// while other nodes still have the data.
///
/// Has its own thread, which ends with ``stop()`` or with the last reference.
final class Scrubber: Sendable {
  private struct State {
    var isStopping = false
    var corruption: [StorageError] = []
    var reports: [@Sendable (StorageError) -> Void] = []
  }

  /// How many bytes are read at once.
  private static let chunkSize = 1 << 18
  /// The pause in nanoseconds after each round, even if there was nothing to read.
  private static let roundPause: Int64 = 100_000_000

  private let state: Monitor<State>
  private let thread: WorkerThread

  /// A complete segment, and where it ends.
  typealias Complete = (segment: SegmentFile, end: SegmentPosition)

  /// Starts reading.
  ///
  /// - Parameters:
  ///   - rate: How many bytes are read a second.
  ///   - next: Returns the first complete segment after this number.
  ///   - snapshot: Returns the newest snapshot.
  init(
    rate: Int, next: @escaping @Sendable (_ number: UInt64?) -> Complete?,
    snapshot: @escaping @Sendable () -> FileSnapshot?
  ) throws(StorageError) {
    let state = Monitor(State())
    self.state = state
    self.thread = try WorkerThread(name: "raft-log-scrub")
    _ = self.thread.submit {
      while Self.round(next, snapshot, rate: rate, state) {}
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
    _ next: (UInt64?) -> Complete?, _ snapshot: () -> FileSnapshot?, rate: Int,
    _ state: Monitor<State>
  ) -> Bool {
    func pause(for count: Int) throws(StorageError) {
      let time = Int64(Double(count) / Double(rate) * 1e9)
      if Self.mustStop(within: time, state) { throw .storeClosed }
    }
    var number: UInt64?
    while let (segment, end) = next(number) {
      number = segment.header.number
      let isGoingOn = Self.attempt(state) { () throws(StorageError) in
        _ = try Self.read(segment, through: end, before: pause)
      }
      guard isGoingOn else { return false }
    }
    if let snapshot = snapshot() {
      let isGoingOn = Self.attempt(state) { () throws(StorageError) in
        try snapshot.scrub(after: pause)
      }
      guard isGoingOn else { return false }
    }
    return !Self.mustStop(within: Self.roundPause, state)
  }

  /// Runs a read and notes the corruption it finds; `false` if the scrubber must stop.
  private static func attempt(
    _ state: Monitor<State>, _ body: () throws(StorageError) -> Void
  ) -> Bool {
    do throws(StorageError) {
      try body()
    } catch {
      if error.kind == .closed { return false }
      if error.kind == .corrupted { Self.note(error, state) }
    }
    return true
  }

  /// Reads one complete segment from the device; returns its size, or 0 if it was purged meanwhile.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.corrupted` if it is corrupt.
  static func read(
    _ segment: SegmentFile, through end: SegmentPosition,
    before read: (Int) throws(StorageError) -> Void = { (_) throws(StorageError) in }
  ) throws(StorageError) -> Int {
    do throws(FileError) {
      try segment.file().dropCache()
    } catch {
      if error.code == .notFound { return 0 }
      throw StorageError(error)
    }
    defer { segment.release() }
    var last = segment.header.previousLogID
    let verdict = try SegmentScan.run(
      segment, through: end, stretch: Self.chunkSize, before: read
    ) { (scanned) throws(CodecError) in
      if scanned.kind == .entries { last = try scanned.entryRun().lastLogID }
    }
    _ = try SegmentScan.end(of: segment, verdict, after: last)
    return end.offset
  }

  private static func note(_ corruption: StorageError, _ state: Monitor<State>) {
    let reports = state.withLock { state -> [@Sendable (StorageError) -> Void] in
      guard !state.corruption.contains(corruption) else { return [] }
      state.corruption.append(corruption)
      return state.reports
    }
    for report in reports { report(corruption) }
  }

  /// Waits up to `nanoseconds` for the request to stop; returns whether there was one.
  private static func mustStop(within nanoseconds: Int64, _ state: Monitor<State>) -> Bool {
    state.wait(atMost: nanoseconds) { $0.isStopping ? true : nil } ?? false
  }
}
