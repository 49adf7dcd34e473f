package import Raft
package import RaftConcurrency

/// A snapshot store as an application may write it, which knows nothing of the nodes' hash.
package final class PlainSnapshotStore: SnapshotStore {
  package enum Hashing: CaseIterable, Sendable {
    /// It leaves the hash as it was given.
    case none
    /// It computes FNV-1a and compares that with an announced hash, as release 0.6.0 demanded.
    case own
  }

  private struct Snapshot: StoredSnapshot {
    let meta: SnapshotMeta
    let content: [UInt8]

    func read() -> any SnapshotReader { PieceReader(self.content) }
  }

  private final class Writer: SnapshotWriter {
    let announced: SnapshotMeta
    let store: PlainSnapshotStore
    let content = Guarded<[UInt8]>([])

    init(_ announced: SnapshotMeta, in store: PlainSnapshotStore) {
      self.announced = announced
      self.store = store
    }

    func write(_ bytes: [UInt8]) { self.content.withLock { $0 += bytes } }

    func abandon() {}

    func commit() throws(StorageError) -> any StoredSnapshot {
      if let failure = self.store.failure.withLock({ $0 }) { throw failure }
      let content: [UInt8] = self.content.withLock { $0 }
      var meta: SnapshotMeta = self.announced
      meta.byteCount = UInt64(content.count)
      if self.store.hashing == .own {
        meta.contentHash = PlainSnapshotStore.ownHash(of: content)
        try meta.requireContent(announcedBy: self.announced)
      }
      let snapshot = Snapshot(meta: meta, content: content)
      self.store.newest.withLock { newest in
        if newest.map({ $0.meta.lastLogID <= snapshot.meta.lastLogID }) ?? true {
          newest = snapshot
        }
      }
      return snapshot
    }
  }

  /// While it is set, every commit fails with it.
  package let failure = Guarded<StorageError?>(nil)
  private let hashing: Hashing
  private let newest = Guarded<Snapshot?>(nil)

  package init(hashing: Hashing) { self.hashing = hashing }

  package static func ownHash(of content: [UInt8]) -> UInt64 {
    content.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
  }

  package func latest() -> (any StoredSnapshot)? { self.newest.withLock { $0 } }

  package func begin(_ meta: SnapshotMeta) -> any SnapshotWriter { Writer(meta, in: self) }
}
