import RaftConcurrency
import Synchronization

/// Receives one offered snapshot into the store, in a task of its own.
///
/// It gives up if no piece arrives for too long, or if the whole transfer takes too long, so that a
/// sender that stalls does not block other snapshots.
final class SnapshotReception: Sendable {
  private let offer: SnapshotRequest
  private let core: RaftCore
  private let start: Instant
  /// When the last piece arrived.
  private let received: Atomic<Int64>
  private let receivedBytes: Atomic<UInt64> = Atomic(0)

  init(of offer: SnapshotRequest, by core: RaftCore) {
    self.offer = offer
    self.core = core
    self.start = core.clock.now()
    self.received = Atomic(self.start.nanoseconds)
  }

  /// How far the transfer has come.
  var progress: SnapshotProgress {
    SnapshotProgress(
      byteCount: self.receivedBytes.load(ordering: .relaxed),
      totalByteCount: self.offer.snapshot.byteCount,
      elapsed: .nanoseconds(self.core.clock.now().nanoseconds - self.start.nanoseconds))
  }

  /// Receives the snapshot, and calls `report` once with the result.
  func run(report: @Sendable (Result<any StoredSnapshot, StorageError>) -> Void) async {
    self.core.reception.withLock { $0 = self }
    await withTaskGroup(of: Result<any StoredSnapshot, StorageError>.self) { group in
      group.addTask { await self.receive() }
      group.addTask { .failure(await self.stall()) }
      let first: Result<any StoredSnapshot, StorageError>? = await group.next()
      self.core.reception.withLock { if $0 === self { $0 = nil } }
      if let first { report(first) }
      group.cancelAll()
    }
  }

  /// Waits until the transfer has exceeded a time limit, and returns the reason.
  private func stall() async -> StorageError {
    let configuration = self.core.configuration
    // A database can be of any size.
    let end =
      self.core.worker.durability == nil
      ? self.start.advanced(byNanoseconds: configuration.snapshotTimeout.nanoseconds)
      : .distantFuture
    while !Task.isCancelled {
      let now = self.core.clock.now()
      let pause = Instant(nanoseconds: self.received.load(ordering: .relaxed))
        .advanced(byNanoseconds: configuration.snapshotPauseMax.nanoseconds)
      guard now < min(pause, end) else {
        return StorageError(
          .io,
          now < end
            ? "no piece of the snapshot arrived for \(configuration.snapshotPauseMax)"
            : "the snapshot did not arrive within \(configuration.snapshotTimeout)")
      }
      await self.core.clock.sleep(until: min(pause, end))
    }
    return Self.ended
  }

  private static let ended = StorageError(.closed, "the reception of the snapshot was given up")

  private func receive() async -> Result<any StoredSnapshot, StorageError> {
    do throws(StorageError) {
      let writer = try await self.core.beginSnapshot(announcedAs: self.offer.snapshot)
      do throws(StorageError) {
        try await self.copyContent(to: writer)
        return .success(try await writer.commit())
      } catch {
        await writer.abandon()
        throw error
      }
    } catch {
      return .failure(error)
    }
  }

  private func copyContent(to writer: any SnapshotWriter) async throws(StorageError) {
    let announced = self.offer.snapshot.byteCount
    var byteCount: UInt64 = 0
    while let piece = try await self.offer.content.next() {
      guard !Task.isCancelled else { throw Self.ended }
      self.received.store(self.core.clock.now().nanoseconds, ordering: .relaxed)
      byteCount += UInt64(piece.count)
      guard byteCount <= announced else { break }
      try await writer.write(piece)
      self.receivedBytes.store(byteCount, ordering: .relaxed)
    }
    guard !Task.isCancelled else { throw Self.ended }
    guard byteCount == announced else {
      throw StorageError(
        .corrupted,
        "the snapshot has \(byteCount > announced ? "more" : "only \(byteCount)") bytes, "
          + "\(announced) were announced")
    }
  }
}
