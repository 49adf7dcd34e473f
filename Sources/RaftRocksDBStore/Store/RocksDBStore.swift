#if RocksDB
public import Raft
internal import RaftConcurrency
internal import RaftFiles

/// A node's log, vote and snapshots, and its state machine's rows, in one RocksDB database.
///
/// ```swift
/// let store = try await RocksDBStore.open(directory: "/var/lib/fleet/raft", node: 1)
/// // hand store.log and store.snapshots to the node, which closes them
/// ```
///
/// The directory belongs to one node and one process at a time. Writes that the log reports as
/// durable are synced by RocksDB. An unfinished write at the end of RocksDB's own log is cut off at
/// the next start; any other corruption that the checksums of RocksDB or of this store detect is an
/// error with kind `StorageError.Kind.corrupted`.
///
/// The type exists if the package is built with the trait `RocksDB`, which needs the system's
/// RocksDB library.
public final class RocksDBStore: Sendable {
  /// The path of the directory.
  public let directory: String
  /// The incarnation of the data in the directory.
  public let incarnation: Incarnation
  /// The node's log and vote.
  public let log: RocksDBLogStore
  /// The node's snapshots.
  public let snapshots: RocksDBSnapshotStore
  /// The table for the node's state machine.
  public let machine: RocksDBMachineTable

  /// How many synced writes the database has had since it was created.
  package var syncedWriteCount: UInt64 { self.database.syncedWriteCount }
  private let database: Database

  private init(
    _ opened: StoreOpening.Opened, _ opening: StoreOpening, writing: WorkerThread,
    snapshots: WorkerThread
  ) throws(StorageError) {
    let configuration = opening.configuration
    self.directory = opening.directory.path
    self.database = opened.database
    self.incarnation = opened.identity.incarnation
    self.snapshots = RocksDBSnapshotStore(
      opened.database, thread: snapshots, snapshotCount: configuration.snapshotCount)
    self.machine = RocksDBMachineTable(opened.database, thread: snapshots)
    self.log = try RocksDBLogStore(
      opened.database, incarnation: opened.identity.incarnation,
      tailSize: configuration.tailSize, writing: writing
    ) {
      await snapshots.stop()
      opened.lock.release()
    }
  }

  /// Opens a directory, or creates it and its parents.
  ///
  /// - Parameters:
  ///   - directory: The path of the directory. All files in it belong to the store.
  ///   - node: The node whose data the directory holds.
  ///   - cluster: The cluster that the data must belong to, if it belongs to one; `nil` for any.
  ///   - configuration: The store's settings.
  /// - Throws: `StorageError` with kind `StorageError.Kind.locked` if another process, or another
  ///   store of this one, has the directory open; `StorageError.Kind.foreign` if the data belongs
  ///   to another node or cluster or to another kind of store, or a newer version wrote it;
  ///   `StorageError.Kind.corrupted` if it is corrupt.
  public static func open(
    directory: String, node: NodeID, cluster: ClusterID? = nil,
    configuration: RocksDBStoreConfiguration = RocksDBStoreConfiguration()
  ) async throws(StorageError) -> RocksDBStore {
    let opening = StoreOpening(
      directory: StoreDirectory(directory), node: node, cluster: cluster,
      configuration: configuration)
    let writing = try WorkerThread(name: "raft-rocks-log")
    let snapshots = try WorkerThread(name: "raft-rocks-snap")
    let opened = try await writing.run { () throws(StorageError) in
      try opening.open()
    }
    let store = try RocksDBStore(opened, opening, writing: writing, snapshots: snapshots)
    do throws(StorageError) {
      try await store.snapshots.prepare()
    } catch {
      await store.close()
      throw error
    }
    return store
  }

  /// Closes log, snapshots and machine table, like closing the log.
  public func close() async {
    await self.log.close()
  }
}
#endif
