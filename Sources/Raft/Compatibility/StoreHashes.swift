import RaftConcurrency

/// Lets snapshots pass to and from servers of release 0.6.0 and earlier whose stores have a hash of their own.
///
/// Those servers announce and expect their store's hash instead of XXH64, and no message says so. The first
/// transfer between such a server and a newer one therefore fails, and the second uses the store's hash.
/// Content is never taken on the evidence of one transfer whose hash was wrong.
final class StoreHashes: Sendable {
  /// The hashes of the last snapshot that arrived with another XXH64 than was announced.
  private let mismatch = Guarded<(announced: UInt64, computed: UInt64)?>(nil)
  /// The peers whose stores have rejected the XXH64 of the last snapshot.
  private let peers = Guarded<Set<NodeID>>([])

  // MARK: Receiving

  func noteMismatch(announced: UInt64, computed: UInt64) {
    self.mismatch.withLock { $0 = (announced, computed) }
  }

  /// The XXH64 of the last transfer, if that failed with the same announced hash.
  ///
  /// Content that arrives alike twice was not changed on its way. The store then checks the announced hash.
  func takeEarlierHash(announcedAs hash: UInt64) -> UInt64? {
    guard let mismatch = self.mismatch.withLock({ $0.take() }), mismatch.announced == hash else {
      return nil
    }
    return mismatch.computed
  }

  // MARK: Sending

  /// Notes a failed transfer, if its error is that of `SnapshotMeta.requireContent(announcedBy:)`.
  func noteFailure(_ error: any Error, of peer: NodeID) {
    guard case TransportError.remote(let reason) = error,
      reason.contains(" were announced: it was changed in transit")
    else { return }
    self.peers.withLock { _ = $0.insert(peer) }
  }

  /// Whether this transfer announces the hash of the store; the next one tries XXH64 again.
  func announcesStoreHash(to peer: NodeID) -> Bool {
    self.peers.withLock { $0.remove(peer) != nil }
  }
}
