import RaftConcurrency

/// Lets snapshots pass to and from servers of release 0.6.0 and earlier whose stores have a hash of their own.
///
/// Those servers announce and expect their store's hash instead of XXH64, and no message says so. The first
/// transfer between such a server and a newer one therefore fails, and the second uses the store's hash.
/// Every transfer is checked with one of the two: by the node with XXH64, or by the store with its own.
final class StoreHashes: Sendable {
  /// The hash that was announced for the last snapshot, if that arrived with another XXH64.
  private let mismatch = Guarded<UInt64?>(nil)
  /// The peers that have rejected the last snapshot, which was announced with its XXH64.
  private let peers = Guarded<Set<NodeID>>([])

  // MARK: Receiving

  func noteMismatch(announced: UInt64) {
    self.mismatch.withLock { $0 = announced }
  }

  /// Whether the store checks this transfer instead of the node; the next one tries XXH64 again.
  func isChecked(by store: any SnapshotStore, announcedAs hash: UInt64) async -> Bool {
    guard hash != 0, self.mismatch.withLock({ $0.take() }) == hash,
      let newest = try? await store.latest(), newest.hasHashOfItsStore
    else { return false }
    return await Self.rejectsCopy(of: newest, in: store)
  }

  /// Whether a store compares hashes, which is tried with a copy of its snapshot under a wrong one.
  ///
  /// A store that compares nothing commits the copy, which has the same position and content.
  private static func rejectsCopy(of snapshot: any StoredSnapshot, in store: any SnapshotStore)
    async
    -> Bool
  {
    var meta: SnapshotMeta = snapshot.meta
    meta.contentHash = ~meta.contentHash | 1
    guard let writer = try? await store.begin(meta) else { return false }
    var isWritten: Bool = false
    do throws(StorageError) {
      let content: any SnapshotReader = try await snapshot.read()
      while let piece = try await content.next() { try await writer.write(piece) }
      isWritten = true
      _ = try await writer.commit()
      return false
    } catch {
      await writer.abandon()
      return isWritten && error.kind == .corrupted
    }
  }

  // MARK: Sending

  /// Notes a failed transfer, if its error is that of `SnapshotMeta.requireContent(announcedBy:)`.
  ///
  /// After any other error, a change of the hash would only hide the real reason.
  func noteFailure(_ error: any Error, of peer: NodeID) {
    guard case TransportError.remote(let reason) = error,
      reason.contains(" were announced: it was changed in transit")
    else { return }
    self.peers.withLock { _ = $0.insert(peer) }
  }

  /// Whether this transfer announces the hash of the store; the next one tries XXH64 again.
  func announcesStoreHash(of snapshot: any StoredSnapshot, to peer: NodeID) -> Bool {
    self.peers.withLock { $0.remove(peer) != nil } && snapshot.hasHashOfItsStore
  }
}

extension StoredSnapshot {
  /// Whether an application's store has computed a hash for this snapshot.
  fileprivate var hasHashOfItsStore: Bool {
    !(self is any HashedSnapshot) && self.meta.contentHash != 0
  }
}
