#if RocksDB
internal import Raft
internal import RaftCodec
internal import RaftConcurrency

/// A complete snapshot in the database.
///
/// Its rows are removed when it is superseded and the last reference to it is released.
final class RocksDBSnapshot: HashedSnapshot {
  let meta: SnapshotMeta
  let number: UInt64
  private let pieceCount: UInt64
  private let database: Database
  private let thread: WorkerThread
  private let isSuperseded = Guarded(false)

  init(
    _ description: SnapshotDescriptionRow, number: UInt64, in database: Database,
    thread: WorkerThread
  ) {
    self.meta = description.meta
    self.number = number
    self.pieceCount = description.pieceCount
    self.database = database
    self.thread = thread
  }

  deinit {
    guard self.isSuperseded.withLock({ $0 }) else { return }
    let (database, number) = (self.database, self.number)
    // If this fails, the next opening removes the rows.
    _ = self.thread.submit { try? database.write(.buffered) { $0.removeSnapshot(number) } }
  }

  /// Marks the snapshot as superseded.
  func supersede() {
    self.isSuperseded.withLock { $0 = true }
  }

  func read() async throws(StorageError) -> any SnapshotReader { Reader(self) }

  /// Reads the content, and checks each piece and, at the end, the whole.
  private final class Reader: SnapshotReader {
    private struct Progress: Sendable {
      var next: UInt64 = 0
      var byteCount: UInt64 = 0
      var hash = ContentHash()
    }

    private let snapshot: RocksDBSnapshot
    private let progress = Monitor(Progress())

    init(_ snapshot: RocksDBSnapshot) {
      self.snapshot = snapshot
    }

    func next() async throws(StorageError) -> [UInt8]? {
      let (snapshot, progress) = (self.snapshot, self.progress)
      return try await snapshot.thread.run { () throws(StorageError) in
        try progress.withLock { (progress) throws(StorageError) in
          try Self.next(of: snapshot, &progress)
        }
      }
    }

    private static func next(
      of snapshot: RocksDBSnapshot, _ progress: inout Progress
    ) throws(StorageError) -> [UInt8]? {
      let meta = snapshot.meta
      guard progress.next < snapshot.pieceCount else {
        guard progress.byteCount == meta.byteCount, progress.hash.value == meta.contentHash else {
          throw .corrupt(
            snapshot.database.directory,
            "the snapshot at \(meta.lastLogID) has \(progress.byteCount) bytes with hash "
              + "\(progress.hash.value), and should have \(meta.byteCount) with \(meta.contentHash)"
          )
        }
        return nil
      }
      let key = SnapshotRow.piece(progress.next, of: snapshot.number)
      guard let piece = try snapshot.database.value(of: key, in: .snapshots) else {
        throw .corrupt(
          snapshot.database.directory,
          "piece \(progress.next) of the snapshot at \(meta.lastLogID) is missing")
      }
      progress.next += 1
      progress.byteCount += UInt64(piece.count)
      progress.hash.update(with: piece)
      return piece
    }
  }
}
#endif
