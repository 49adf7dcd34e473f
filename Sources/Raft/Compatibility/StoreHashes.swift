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
  ///
  /// A store without a hash would take any content. The node begins each other snapshot with the hash 0, so
  /// any other value in the newest one shows that the store computes a hash. Such a store also compares it.
  func isChecked(by store: any SnapshotStore, announcedAs hash: UInt64) async -> Bool {
    guard hash != 0, self.mismatch.withLock({ $0.take() }) == hash else { return false }
    return (try? await store.latest())?.hasHashOfItsStore ?? false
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
