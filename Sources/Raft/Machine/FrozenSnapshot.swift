import RaftCodec
import RaftConcurrency

/// A snapshot of a durable machine that is not stored: each reader serializes the frozen state
/// again.
final class FrozenSnapshot: HashedSnapshot {
  /// The newest one that is still in use.
  struct Shared {
    weak var snapshot: FrozenSnapshot?
  }

  /// Passes content to a function.
  fileprivate final class Relay: SnapshotWriter {
    private let take: @Sendable ([UInt8]) async throws(StorageError) -> Void

    init(to take: @escaping @Sendable ([UInt8]) async throws(StorageError) -> Void) {
      self.take = take
    }

    func write(_ bytes: [UInt8]) async throws(StorageError) { try await self.take(bytes) }
    func commit() throws(StorageError) -> any StoredSnapshot { throw .storeClosed }
    func abandon() {}
  }

  /// Reads the pieces from a task that runs a few pieces ahead; releasing the reader ends that
  /// task.
  private final class Reader: SnapshotReader {
    private let pieces = AsyncStream.makeStream(of: Result<[UInt8]?, StorageError>.self)
    private let room = AsyncStream.makeStream(of: Void.self)
    /// Retains the frozen state, which other transfers can share, while it is read.
    private let snapshot: FrozenSnapshot

    init(_ snapshot: FrozenSnapshot) {
      self.snapshot = snapshot
      let (pieces, room) = (self.pieces.continuation, self.room.stream)
      for _ in 0..<4 { self.room.continuation.yield() }
      Task(executorPreference: snapshot.thread) { [frozen = snapshot.frozen] in
        do throws(StorageError) {
          try await FrozenSnapshot.write(frozen) { (bytes) throws(StorageError) in
            guard await room.first(where: { true }) != nil else { throw .storeClosed }
            pieces.yield(.success(bytes))
          }
          pieces.yield(.success(nil))
        } catch {
          pieces.yield(.failure(error))
        }
      }
    }

    deinit { self.room.continuation.finish() }

    func next() async throws(StorageError) -> [UInt8]? {
      guard let result = await self.pieces.stream.first(where: { _ in true }) else {
        throw StorageError(.closed, "the task was cancelled")
      }
      guard case .success(let piece?) = result else {
        // Further calls get the same end.
        self.pieces.continuation.yield(result)
        return try result.get()
      }
      self.room.continuation.yield()
      return piece
    }
  }

  let meta: SnapshotMeta
  private let frozen: MachineWorker.Frozen
  private let thread: (any TaskExecutor)?

  /// Serializes the state once to compute its length and hash, which a transfer sends first.
  init(_ frozen: MachineWorker.Frozen, on thread: (any TaskExecutor)?) async throws(StorageError) {
    let hash = Monitor(ContentHash())
    try await onExecutor(thread) { () throws(StorageError) in
      try await Self.write(frozen) { bytes in hash.withLock { $0.update(with: bytes) } }
    }
    var meta = frozen.meta
    (meta.byteCount, meta.contentHash) = hash.withLock { ($0.byteCount, $0.value) }
    (self.meta, self.frozen, self.thread) = (meta, frozen, thread)
  }

  func read() -> any SnapshotReader { Reader(self) }

  private static func write(
    _ frozen: MachineWorker.Frozen,
    to take: @escaping @Sendable ([UInt8]) async throws(StorageError) -> Void
  ) async throws(StorageError) {
    do { try await frozen.write(to: Relay(to: take)) } catch {
      throw error as? StorageError ?? StorageError(.application, "\(error)")
    }
  }
}

extension FrozenState {
  /// Writes the state to nowhere, so that a database reads and checks all of its pages.
  package func verify() async throws {
    try await self.write(to: SnapshotSink(FrozenSnapshot.Relay { _ in }))
  }
}

extension RaftCore {
  /// Freezes a durable machine at its current position; any corruption found stops the node.
  func frozenSnapshot() async throws(StorageError) -> FrozenSnapshot {
    let worker = self.worker
    // Freezing would do the rest of that work at once, while queries wait.
    let (store, end) = (
      worker.durability?.store as? any SleepingStore, self.clock.now() + .seconds(30)
    )
    while let store, !Task.isCancelled, self.clock.now() < end,
      try await self.withMachine({ store.isWritingLargeChange })
    {
      await self.clock.sleep(for: .milliseconds(50))
    }
    let result = try await self.withMachine { () -> Result<MachineWorker.Frozen, StorageError> in
      guard let meta = worker.workerState.position.snapshotMeta else {
        return .failure(StorageError(.missing, "this server has not applied its log yet"))
      }
      do { return .success(try await worker.freeze(as: meta)) } catch {
        return .failure(error as? StorageError ?? StorageError(.application, "\(error)"))
      }
    }
    do {
      return try await FrozenSnapshot(
        result.get(), on: worker.backgroundThread(named: "raft-content", isUrgent: true))
    } catch {
      if error.kind == .corrupted { self.post(.stop(.storage(error))) }
      throw error
    }
  }

  /// A frozen state for a peer; an earlier one is reused if the log still has the entries after it.
  func sharedSnapshot() async throws(StorageError) -> FrozenSnapshot {
    if let shared = self.shared.withLock({ $0.snapshot }),
      !self.worker.isSuperseded(shared.meta.lastLogID)
    {
      return shared
    }
    let snapshot = try await self.frozenSnapshot()
    self.shared.withLock { $0.snapshot = snapshot }
    return snapshot
  }
}
