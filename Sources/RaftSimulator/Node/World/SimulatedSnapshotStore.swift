import Raft
import RaftMemoryStore

/// A snapshot store over a simulated disk, for one run of a node.
///
/// A snapshot that was committed is durable; a crash before loses it as a whole.
final class SimulatedSnapshotStore: SnapshotStore, @unchecked Sendable {
  private let base: MemorySnapshotStore
  fileprivate unowned let server: NodeServer
  fileprivate var isClosed = false

  init(_ server: NodeServer) {
    self.server = server
    self.base = server.snapshots
    for snapshot in server.disk.content?.snapshots ?? [] { snapshot.isSetAside = false }
  }

  /// The power is gone.
  func crash() {
    self.isClosed = true
  }

  func latest() async throws(StorageError) -> (any StoredSnapshot)? {
    try await self.work()
    if let content = self.server.disk.content {
      return content.snapshotInUse.map {
        Stored(meta: $0.stored.meta, base: $0.stored, store: self, file: $0)
      }
    }
    guard let newest = try await self.base.latest() else { return nil }
    return Stored(meta: newest.meta, base: newest, store: self)
  }

  func begin(_ meta: SnapshotMeta) async throws(StorageError) -> any SnapshotWriter {
    try await self.work()
    return Writer(base: try await self.base.begin(meta), store: self)
  }

  func setAside(_ snapshot: any StoredSnapshot) async {
    if !self.isClosed { (snapshot as? Stored)?.file?.isSetAside = true }
  }

  /// Takes the time of a call, and rejects it if the power is gone.
  fileprivate func work() async throws(StorageError) {
    let world = self.server.world
    let latency = self.server.disk.latency
    if latency.upperBound > 0 { await world.sleep(for: world.draw(latency)) }
    await self.server.untilAwake()
    if self.isClosed { throw StorageError(.closed, "injected: the power is gone") }
  }

  private struct Stored: HashedSnapshot {
    let meta: SnapshotMeta
    let base: any StoredSnapshot
    let store: SimulatedSnapshotStore
    var file: CorruptibleDisk.Snapshot?

    func read() async throws(StorageError) -> any SnapshotReader {
      try await self.store.work()
      return Reader(base: try await self.base.read(), store: self.store, file: self.file)
    }
  }

  private final class Reader: SnapshotReader {
    let base: any SnapshotReader
    let store: SimulatedSnapshotStore
    let file: CorruptibleDisk.Snapshot?

    init(base: any SnapshotReader, store: SimulatedSnapshotStore, file: CorruptibleDisk.Snapshot?) {
      self.file = file
      self.base = base
      self.store = store
    }

    func next() async throws(StorageError) -> [UInt8]? {
      try await self.store.work()
      if self.file?.isCorrupt == true { throw CorruptibleDisk.error }
      return try await self.base.next()
    }
  }

  private final class Writer: SnapshotWriter {
    let base: any SnapshotWriter
    let store: SimulatedSnapshotStore

    init(base: any SnapshotWriter, store: SimulatedSnapshotStore) {
      self.base = base
      self.store = store
    }

    func write(_ bytes: [UInt8]) async throws(StorageError) {
      try await self.store.work()
      try await self.base.write(bytes)
    }

    func commit() async throws(StorageError) -> any StoredSnapshot {
      try await self.store.work()
      let server = self.store.server
      if server.disk.failsNextSnapshot {
        (server.disk.failsNextSnapshot, server.disk.hasBeenFull) = (false, true)
        throw StorageError(.full, "injected: no space is left")
      }
      let stored = try await self.base.commit()
      server.world.coverage.snapshotsBuilt += 1
      server.world.note(
        .input, server.id, "snapshot stored (through \(stored.meta.lastLogID))")
      return Stored(
        meta: stored.meta, base: stored, store: self.store, file: server.disk.content?.keep(stored))
    }

    func abandon() async {
      await self.base.abandon()
    }
  }
}
