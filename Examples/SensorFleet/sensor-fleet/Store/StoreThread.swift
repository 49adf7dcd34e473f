import Raft
import RaftCommandLine
import RaftConcurrency
import RaftFiles
import SensorFleetModel

/// The only thread that uses the store of a server's shards.
///
/// It does its jobs in order. Their records go to the disk while the next jobs run, so concurrent
/// requests share a sync; a second thread merges old records.
final class StoreThread: Sendable {
  /// A job; the function that it returns is called when everything written so far is durable.
  typealias Job = @Sendable (ShardStore) throws(StoreError) -> (@Sendable () -> Void)?

  /// What only the thread itself uses.
  private final class ThreadState: @unchecked Sendable {
    let store: ShardStore
    /// The entries of the log before this one are on the disk.
    var durable: UInt64
    /// Callers who wait until entries are on the disk.
    var waiting: [Caller] = []
    var isMerging = false
    var hasFailed = false

    init(_ store: ShardStore) {
      self.store = store
      self.durable = store.logEnd
    }
  }

  /// How long nothing is merged after records could not be.
  private static let mergingPause: Duration = .seconds(60)

  private struct Caller {
    /// The entry before which all must be on the disk.
    let end: UInt64
    let complete: @Sendable () -> Void
    let drop: @Sendable () -> Void
  }

  /// Why the thread ended; empty if it was asked to.
  let ending = Promise<String>()
  /// Counters of the files' writes and syncs.
  let tally = Guarded(ShardStore.Tally())
  private let threadState: ThreadState
  private let worker: WorkerThread
  private let merger: WorkerThread
  private let reader: WorkerThread

  /// Opens the store in a directory, and starts its threads.
  ///
  /// - Parameters:
  ///   - recentBytes: How many bytes of records wait until they are merged into blocks.
  ///   - logger: Receives the corruption that scrubbing finds in the log.
  ///   - isFilled: Whether the disk shall count as full, for tests of faults.
  static func open(
    _ directory: String, of server: ServerID, _ files: any FileSystem = SystemFileSystem(),
    recentBytes: Int = 32 << 20, logger: NodeLogger = .standardError(),
    isFilled: @escaping @Sendable () -> Bool = { false }
  ) async throws(Failure) -> StoreThread {
    do {
      let store = try await ShardStore.open(directory, of: server, files, isFilled: isFilled)
      store.recentBytesMax = recentBytes
      store.log.reportCorruption(to: logger)
      return try StoreThread(
        store,
        worker: WorkerThread(named: "fleet-store"), merger: WorkerThread(named: "fleet-merges"),
        reader: WorkerThread(named: "fleet-reads"))
    } catch {
      throw Failure(.failed, Self.reason(error))
    }
  }

  private init(
    _ store: sending ShardStore, worker: WorkerThread, merger: WorkerThread, reader: WorkerThread
  ) {
    self.threadState = ThreadState(store)
    self.worker = worker
    self.merger = merger
    self.reader = reader
    self.threadState.store.whenDurable = { [weak self] end, error in
      guard let self else { return }
      _ = self.worker.submit { self.settle(before: end, error) }
    }
  }

  private static func reason(_ error: any Error) -> String { "the store failed: \(error)" }

  /// Adds a job.
  ///
  /// - Parameter drop: Called if the thread ends before everything that the job wrote is durable.
  ///   Whoever waits for the job must be notified there, or waits for ever.
  func submit(_ job: @escaping Job, orElse drop: @escaping @Sendable () -> Void = {}) {
    if !self.worker.submit({ self.carryOut(job, orElse: drop) }) { drop() }
  }

  /// Runs a body that reads blocks, beside the jobs.
  ///
  /// - Returns: An error only if what was written cannot be read; `nil` if the store has ended, or ends
  ///   because a block is corrupt, or if the client has gone.
  func read<Value: Sendable>(
    _ body: @escaping @Sendable () throws(StoreError) -> Value
  ) async -> Result<Value, StoreError>? {
    let result = await self.reader.result { Result { () throws(StoreError) in try body() } }
    guard case .failure(let error)? = result, !error.isOwnMistake else { return result }
    _ = self.worker.submit { self.fail(error) }
    return nil
  }

  /// Ends the thread after all earlier jobs.
  func end() async {
    await withCheckedContinuation { continuation in
      if !self.worker.submit({ continuation.resume() }) { continuation.resume() }
    }
    await self.merger.stop()
    await self.reader.stop()
    await self.threadState.store.close()
    await self.worker.stop()
    for caller in self.threadState.waiting { caller.drop() }
    self.ending.fulfill("")
  }

  // MARK: On the thread

  private func carryOut(_ job: Job, orElse drop: @escaping @Sendable () -> Void) {
    guard !self.threadState.hasFailed else { return drop() }
    self.threadState.store.lookForRoom()
    do throws(StoreError) {
      let complete = try job(self.threadState.store)
      self.beginMerging()
      self.report()
      guard let complete else { return }
      // What a job found in memory may be on its way to the disk.
      let end = self.threadState.store.logEnd
      if end <= self.threadState.durable {
        complete()
      } else {
        self.threadState.waiting.append(Caller(end: end, complete: complete, drop: drop))
      }
    } catch {
      drop()
      self.fail(error)
    }
  }

  private func settle(before end: UInt64, _ error: StorageError?) {
    if let error { return self.fail(.log(error)) }
    self.threadState.store.tally.syncs += 1
    self.threadState.durable = max(self.threadState.durable, end)
    let count = self.threadState.waiting.prefix { $0.end <= self.threadState.durable }.count
    let done = self.threadState.waiting[..<count]
    self.threadState.waiting.removeFirst(count)
    self.report()
    for caller in done { caller.complete() }
  }

  /// A failed sync is final: no later write is reported as stored.
  private func fail(_ error: StoreError) {
    self.threadState.hasFailed = true
    let waiting = self.threadState.waiting
    self.threadState.waiting = []
    for caller in waiting { caller.drop() }
    self.ending.fulfill(Self.reason(error))
  }

  private func report() {
    var tally = self.threadState.store.tally
    tally.isBacklogged = self.threadState.store.isBacklogged
    self.tally.withLock { $0 = tally }
  }

  // MARK: Merging

  private func beginMerging() {
    guard !self.threadState.isMerging,
      let round = self.threadState.store.nextMergingRound(durable: self.threadState.durable)
    else { return }
    self.threadState.isMerging = self.merger.submit {
      let result = Result { () throws(StoreError) in try round.run() }
      _ = self.worker.submit { self.endMerging(result, of: round) }
    }
  }

  private func endMerging(
    _ result: Result<[StoredBlock]?, StoreError>, of round: ShardStore.MergingRound
  ) {
    self.threadState.isMerging = false
    do throws(StoreError) {
      self.threadState.store.tally.fault = ""
      try self.threadState.store.install(
        try result.get(), of: round, durable: self.threadState.durable)
    } catch {
      guard error.isOwnMistake else { return self.fail(error) }
      // The log keeps what is not merged.
      self.threadState.store.tally.fault = error.description
      self.threadState.store.nextLook = SteadyClock.now + Self.mergingPause
    }
  }
}
