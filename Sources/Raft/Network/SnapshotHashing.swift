import RaftCodec
import RaftConcurrency

// A snapshot crosses two stores and a network, each of which may be the application's. So the nodes
// themselves check that it arrives whole: the sender announces the XXH64 of the content, and the receiver
// commits it only if its own XXH64 agrees. No store needs to know this hash. `StoreHashes` has the
// exception for older servers.

/// A snapshot of one of the library's stores, whose description already has the XXH64 of its content.
package protocol HashedSnapshot: StoredSnapshot {}

extension RaftCore {
  /// The description of a snapshot for a peer; the snapshot of an application's store is read once to hash it.
  func announcement(of snapshot: any StoredSnapshot) async throws(StorageError) -> SnapshotMeta {
    if snapshot is any HashedSnapshot { return snapshot.meta }
    let thread = self.worker.backgroundThread(named: "raft-content", isUrgent: true)
    return try await onExecutor(thread) { () throws(StorageError) in
      var hash = ContentHash()
      let content: any SnapshotReader = try await self.read(snapshot)
      while let piece = try await content.next() {
        guard !Task.isCancelled else { throw StorageError(.closed, "the task was cancelled") }
        hash.update(with: piece)
      }
      var meta: SnapshotMeta = snapshot.meta
      guard hash.byteCount == meta.byteCount else {
        let error = StorageError(
          .corrupted,
          "the snapshot at \(meta.lastLogID) has \(hash.byteCount) bytes instead of \(meta.byteCount)"
        )
        self.repairer?.note(.snapshot(meta.lastLogID, error))
        throw error
      }
      meta.contentHash = hash.value
      return meta
    }
  }

  /// Begins to store a peer's snapshot; the writer commits only the content that was announced.
  func beginSnapshot(announcedAs announced: SnapshotMeta) async throws(StorageError)
    -> any SnapshotWriter
  {
    if await self.storeHashes.isChecked(by: self.snapshotStore, announcedAs: announced.contentHash)
    {
      return try await self.snapshotStore.begin(announced)
    }
    var meta: SnapshotMeta = announced
    // A store with a hash of its own would compare the two.
    meta.contentHash = 0
    let writer: any SnapshotWriter = try await self.snapshotStore.begin(meta)
    return CheckingWriter(writer) { [storeHashes] (content) throws(StorageError) in
      let hasRightHash: Bool = announced.contentHash == 0 || announced.contentHash == content.value
      if content.byteCount == announced.byteCount, hasRightHash { return }
      storeHashes.noteMismatch(announced: announced.contentHash)
      throw StorageError(
        .corrupted,
        """
        the snapshot at \(announced.lastLogID) has \(content.byteCount) bytes with hash \(content.value), \
        but its sender announced \(announced.byteCount) bytes with hash \(announced.contentHash): it was \
        changed in transit, or is corrupt at its source; it is sent again
        """)
    }
  }
}

/// Hashes the content on its way to a store, and checks it before the commit.
private final class CheckingWriter: SnapshotWriter {
  typealias Check = @Sendable (ContentHash) throws(StorageError) -> Void

  private let base: any SnapshotWriter
  private let check: Check
  private let hash = Monitor(ContentHash())

  init(_ base: any SnapshotWriter, check: @escaping Check) {
    self.base = base
    self.check = check
  }

  func write(_ bytes: [UInt8]) async throws(StorageError) {
    self.hash.withLock { $0.update(with: bytes) }
    try await self.base.write(bytes)
  }

  func commit() async throws(StorageError) -> any StoredSnapshot {
    try self.check(self.hash.withLock { $0 })
    return try await self.base.commit()
  }

  func abandon() async { await self.base.abandon() }
}
