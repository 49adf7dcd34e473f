#if RocksDB
package import Raft
internal import RaftCodec
internal import RaftFiles

/// Locks a directory, then creates the database in it or checks the existing one; blocks.
struct StoreOpening: Sendable {
  /// The result.
  struct Opened: Sendable {
    let lock: any FileLock
    let database: Database
    let identity: StoreIdentity
  }

  let directory: StoreDirectory
  let node: NodeID
  let cluster: ClusterID?
  let configuration: RocksDBStoreConfiguration

  /// Locks the directory and opens its database; completes a new one.
  func open() throws(StorageError) -> Opened {
    let lock = try self.directory.claim()
    let condition = try self.directory.prepare()
    let database = try Database(openedAt: self.directory.path, condition, self.configuration)
    let identity: StoreIdentity
    switch condition {
    case .new:
      identity = StoreIdentity(
        node: self.node,
        incarnation: self.configuration.newIncarnation ?? Incarnation(.random(in: .min ... .max)))
      try database.write(.synced) { rows in rows.put(.identity) { identity.write(to: &$0) } }
      try self.directory.finish()
    case .made:
      identity = try self.recognise(database)
    }
    return Opened(lock: lock, database: database, identity: identity)
  }

  private func recognise(_ database: Database) throws(StorageError) -> StoreIdentity {
    let path = self.directory.path
    guard let found = try database.state(.identity, StoreIdentity.init(from:)) else {
      throw .corrupt(path, "it does not say which node it belongs to")
    }
    guard found.node == self.node else {
      throw StorageError(
        .foreign,
        "\(path) holds the data of node \(found.node), not of node \(self.node): correct the "
          + "directory or the node ID")
    }
    let own = try database.state(.cluster) { (reader) throws(CodecError) in
      try reader.readClusterID()
    }
    // Either may have gone through a recovery that the other one does not know.
    if let own, let cluster = self.cluster, !cluster.admits(own), !own.admits(cluster) {
      throw StorageError(
        .foreign,
        "\(path) holds data of cluster \(own), not of \(cluster): correct the directory or the "
          + "cluster, or give the node a new directory")
    }
    return found
  }
}

extension RocksDBStore {
  /// The node whose data is in a directory; `nil` if that cannot be read; blocks.
  package static func node(in directory: String) -> NodeID? {
    guard let names = try? SystemFileSystem().names(in: directory), names.contains("CURRENT"),
      !names.contains("unfinished"), let lock = try? StoreDirectory(directory).claim()
    else { return nil }
    defer { lock.release() }
    let database = try? Database(openedAt: directory, .made, RocksDBStoreConfiguration())
    defer { database?.close() }
    return try? database?.state(.identity, StoreIdentity.init(from:))?.node
  }
}
#endif
