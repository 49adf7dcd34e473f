import Raft
import RaftFileStore
import RaftMemoryStore
import RaftPlatform
import RaftServing
import RaftSessions

#if RocksDB
import RaftRocksDBStore
#endif

/// The stores of a server for log and snapshots, and the state machine that belongs to them.
struct NodeStores: Sendable {
  let log: any LogStore
  let snapshots: any SnapshotStore
  let machine: KVReplica

  private init(
    log: any LogStore, snapshots: any SnapshotStore, machine: KVReplica = KVReplica()
  ) {
    self.log = log
    self.snapshots = snapshots
    self.machine = machine
  }

  /// Opens the data directory, or creates stores in memory.
  init(_ options: ServeOptions) async throws(StorageError) {
    guard let data = options.data else {
      self.init(log: MemoryLogStore(), snapshots: MemorySnapshotStore())
      return
    }
    if let found = Self.kind(of: data), found != options.store,
      (found, options.store) != (.file, .sqlite)
    {
      throw StorageError(
        .foreign,
        "it holds a \(found.rawValue) store: serve it with --store \(found.rawValue), or name "
          + "another directory")
    }
    self = try await Self.open(data, of: options.id, as: options.store, files: options.files)
  }

  /// The kind of store in a directory; `nil` if there is none.
  static func kind(of directory: String) -> ServeOptions.Store? {
    // All kinds have a file IDENTITY.
    if access("\(directory)/state.sqlite", F_OK) == 0 { return .sqlite }
    if access("\(directory)/CURRENT", F_OK) == 0 { return .rocksdb }
    return access("\(directory)/log", F_OK) == 0 ? .file : nil
  }

  /// Opens a store of this kind.
  static func open(
    _ directory: String, of id: NodeID, as kind: ServeOptions.Store,
    files: FileStoreConfiguration = FileStoreConfiguration()
  ) async throws(StorageError) -> NodeStores {
    guard kind == .rocksdb else {
      let machine = kind == .sqlite ? try Self.sqlite(in: directory) : KVReplica()
      let store = try await FileStore.open(
        directory: directory, node: id, configuration: files)
      return NodeStores(log: store.log, snapshots: store.snapshots, machine: machine)
    }
    #if RocksDB
    let store = try await RocksDBStore.open(directory: directory, node: id)
    return NodeStores(
      log: store.log, snapshots: store.snapshots, machine: KVReplica(keptIn: store.machine))
    #else
    throw .missingTrait("RocksDB", library: "librocksdb-dev", of: "raft-kv")
    #endif
  }

  /// A map in a database in this directory.
  static func sqlite(in directory: String) throws(StorageError) -> KVReplica {
    #if SQLite
    KVReplica(in: SessionMachine(SQLiteMap(in: directory)))
    #else
    throw .missingTrait("SQLite", library: "libsqlite3-dev", of: "raft-kv")
    #endif
  }
}
