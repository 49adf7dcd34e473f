#if SQLite
import Raft
import RaftConcurrency

/// Keeps the pages of small changes in memory while batches follow each other closely and nobody queries.
///
/// A page that many batches change then reaches the write-ahead log once. A crash loses nothing by that,
/// since the Raft log has all entries after the last sync. A query first flushes the buffer, on its own
/// thread, and so does a timer after the last batch. So while the buffer has pages, the write-ahead log may
/// be used only through it. Close it before that log.
final class PageBuffer: PageSource, @unchecked Sendable {
  /// The page of the applied position, which ends a transaction.
  typealias Commit = (statePage: Page, state: PageState)

  /// Changed pages in memory, over those of the log.
  private final class Overlay: PageTarget {
    unowned let log: WriteAheadLog
    var pages: [Int: Page] = [:]

    init(_ log: WriteAheadLog) { self.log = log }

    func read(_ number: Int, into page: Page) throws(StorageError) {
      guard let kept = self.pages[number] else { return try self.log.read(number, into: page) }
      page.start.copyMemory(from: kept.start, byteCount: Page.size)
    }

    func write(_ page: Page, as number: Int) {
      let kept = self.pages[number] ?? Page()
      kept.start.copyMemory(from: page.start, byteCount: Page.size)
      self.pages[number] = kept
    }
  }

  /// Batches that are further apart are written at once.
  private static let pause = Duration.milliseconds(50)
  /// A change with more pages is written at once.
  static let changePagesMax = 256
  private static let pagesMax = 1024
  /// How far a reader in another process can be behind.
  private static let ageMax = Duration.seconds(1)

  /// Stops the node when a flush fails; set before the first batch.
  var onFailure: @Sendable (StorageError) -> Void = { _ in }
  /// Has the threads of a host, which flush in place of a new one; set before the first batch.
  var budget: DatabaseBudget?
  /// When the timer ends, if there is one; it has its own lock, since the other is held during disk writes.
  private let timerEnd = Guarded<ContinuousClock.Instant?>(nil)
  /// Guards the other properties, and the log while there are pages.
  private let lock = Monitor(())
  private let overlay: Overlay
  /// Set while there are pages: what makes them a whole state, and when they must be written.
  private var pending: (commit: Commit, due: ContinuousClock.Instant)?
  private var lastBatch: ContinuousClock.Instant?
  private var lastQuery: ContinuousClock.Instant?
  /// The pages in the log after the last flush.
  private var logPages = 0
  private var failure: StorageError?

  init(_ log: WriteAheadLog) { self.overlay = Overlay(log) }

  private var isFull: Bool { self.overlay.pages.count >= Self.pagesMax }

  // MARK: For whoever has the machine

  func read(_ number: Int, into page: Page) throws(StorageError) {
    try self.locked { try self.overlay.read(number, into: page) }
  }

  func knownHash(of number: Int) -> UInt64? {
    try? self.locked {
      self.overlay.pages[number] == nil ? self.overlay.log.knownHash(of: number) : nil
    }
  }

  /// Lets the body change pages in memory; returns `false`, without calling it, if that does not pay.
  func change(_ body: (any PageTarget) throws -> Commit) throws(StorageError) -> Bool {
    try self.locked {
      let now = ContinuousClock.now
      let isBusy = self.lastBatch.map { now - $0 < Self.pause } ?? false
      let isQueried = self.lastQuery.map { now - $0 < Self.pause * 2 } ?? false
      guard isBusy, !isQueried, !self.isFull, !self.overlay.log.isInTransaction else {
        return false
      }
      let commit = try body(self.overlay)
      self.pending = (commit, self.pending?.due ?? now + Self.ageMax)
      return true
    }
  }

  /// Ends a batch in memory; returns `false` if the caller must commit it, after the pages in the log.
  ///
  /// - Parameters:
  ///   - logPagesMax: The length of the log at which the caller has to make a checkpoint.
  ///   - affordable: How many pages the disk has room for between two checkpoints. No more wait in
  ///     memory, since the measurements of the disk do not include them.
  func hold(_ commit: Commit, below logPagesMax: Int, affordable: Int) throws(StorageError) -> Bool
  {
    try self.locked {
      let now = ContinuousClock.now
      self.lastBatch = now
      guard let due = self.pending?.due else { return false }
      self.pending?.commit = commit
      let hasRoom: Bool = !self.isFull && self.overlay.pages.count < affordable
      guard now < due, hasRoom, self.logPages < logPagesMax else {
        try self.write()
        return false
      }
      if self.timerEnd.withLock({ exchange(&$0, with: now + Self.pause) }) == nil {
        Task.detached(executorPreference: TaskThreads.library) { await self.flushAfterPause() }
      }
      return true
    }
  }

  /// Waits for a running flush, and drops the pages.
  func close() {
    self.lock.withLock { _ in (self.failure, self.overlay.pages) = (.storeClosed, [:]) }
  }

  // MARK: For any thread

  /// Commits the pages to the write-ahead log.
  ///
  /// - Parameter isForQuery: Whether further pages should go there at once, since queries may follow.
  func flush(isForQuery: Bool = false) throws(StorageError) {
    do throws(StorageError) {
      try self.locked {
        if isForQuery { self.lastQuery = .now }
        try self.write()
      }
    } catch {
      if error != .storeClosed { self.onFailure(error) }
      throw error
    }
  }

  /// Lets other processes see the last batches of a burst.
  private func flushAfterPause() async {
    while let time = self.timerDeadline() { await SystemTimers.sleep(for: time - .now) }
    let job: WorkerThread.Job = { try? self.flush() }
    if let threads = try? self.budget?.queryThreads() { return threads.submit(job) }
    if (try? WorkerThread(named: "raft-flush"))?.submit(job) != true { job() }
  }

  /// When the burst counts as over; `nil` if it is, which ends the timer.
  private func timerDeadline() -> ContinuousClock.Instant? {
    self.timerEnd.withLock { end in
      end = end.flatMap { $0 > .now ? $0 : nil }
      return end
    }
  }

  private func write() throws(StorageError) {
    guard let (statePage, state) = self.pending.take()?.commit else { return }
    let (log, pages) = (self.overlay.log, exchange(&self.overlay.pages, with: [:]))
    for (number, page) in pages.sorted(by: { $0.key < $1.key }) { try log.write(page, as: number) }
    self.logPages = try log.commit(statePage, of: state)
  }

  /// An error is final, since it may leave the pages in no whole state.
  private func locked<Value: Sendable>(_ body: () throws -> Value) throws(StorageError) -> Value {
    try self.lock.withLock { (_) throws(StorageError) in
      if let failure { throw failure }
      do throws(StorageError) { return try onDisk(body) } catch {
        self.failure = error
        throw error
      }
    }
  }
}
#endif
