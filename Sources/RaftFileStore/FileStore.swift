public import Raft
internal import RaftConcurrency
public import RaftFiles

/// A node's log, vote and snapshots in one directory.
///
/// ```swift
/// let store = try await FileStore.open(directory: "/var/lib/fleet/raft", node: 1)
/// // hand store.log and store.snapshots to the node, which closes them
/// ```
///
/// The directory belongs to one node and one process at a time. Writes that the log has reported as
/// durable survive a power cut at any time. An unfinished write at the end is cut off at the next
/// start; any other corruption is an error with kind `StorageError.Kind.corrupted`, unless a server
/// repairs it.
public final class FileStore: Sendable {
  /// The path of the directory.
  public let directory: String
  /// The incarnation of the data in the directory.
  public let incarnation: Incarnation
  /// The node's log and vote.
  public let log: FileLogStore
  /// The node's snapshots.
  public let snapshots: FileSnapshotStore

  private init(_ directory: LockedDirectory, configuration: FileStoreConfiguration)
    throws(StorageError)
  {
    self.directory = directory.layout.root
    self.incarnation = directory.identity.incarnation
    let catalog = Monitor(SnapshotCatalog())
    self.log = try FileLogStore(directory, beside: catalog, configuration: configuration)
    self.snapshots = FileSnapshotStore(
      directory, catalog: catalog, snapshotCount: configuration.snapshotCount)
  }

  /// Opens a directory, or creates it and its parents.
  ///
  /// - Parameters:
  ///   - directory: The path of the directory. All files in it belong to the store.
  ///   - node: The node whose data the directory holds.
  ///   - cluster: The cluster that the data must belong to, if it belongs to one; `nil` for any.
  ///   - fileSystem: The file system of the directory; the machine's own unless set.
  ///   - configuration: The store's settings.
  /// - Throws: `StorageError` with kind `StorageError.Kind.locked` if another process, or another
  ///   store of this one, has the directory open; `StorageError.Kind.foreign` if the data belongs
  ///   to another node or cluster, or a newer version wrote it; `StorageError.Kind.corrupted` if
  ///   the identity file is corrupt or missing.
  public static func open(
    directory: String, node: NodeID, cluster: ClusterID? = nil,
    fileSystem: any FileSystem = SystemFileSystem(),
    configuration: FileStoreConfiguration = FileStoreConfiguration()
  ) async throws(StorageError) -> FileStore {
    let dir = try await LockedDirectory.open(
      directory, node: node, cluster: cluster, fileSystem: fileSystem,
      configuration: configuration)
    let store = try FileStore(dir, configuration: configuration)
    do throws(StorageError) {
      try await store.snapshots.prepare()
    } catch {
      // Release the directory, so that it can be opened again.
      await store.close()
      throw error
    }
    return store
  }

  /// Closes log and snapshots, like ``FileLogStore/close()``.
  public func close() async {
    await self.log.close()
  }
}
