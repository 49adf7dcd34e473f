public import Raft
public import RaftFileStore
package import RaftFiles

/// The open directory of a server with peers, and the options with which that server starts.
@usableFromInline
package struct ServerStart: Sendable {
  @usableFromInline package let id: NodeID
  @usableFromInline let store: FileStore
  @usableFromInline private(set) var options: ServerOptions
  /// `nil` if the server is never rebuilt.
  @usableFromInline let directory: DataDirectory?

  /// Opens a directory of this computer.
  @usableFromInline
  init(
    _ id: NodeID?, _ address: String, _ path: String, peers: [String],
    _ configure: (inout ServerOptions) throws -> Void
  ) async throws {
    let options = try ServerOptions(address, path, peers: peers, configure)
    try await self.init(id, in: path, on: SystemFileSystem(), FileStoreConfiguration(), options)
  }

  /// Opens the directory; if it is corrupt and the other peers are a working majority, an empty one.
  package init(
    _ id: NodeID?, in path: String, on files: any FileSystem, _ settings: FileStoreConfiguration,
    _ options: ServerOptions
  ) async throws {
    let id = try id ?? FileStore.node(in: path, of: files) ?? options.nodeID()
    let directory = DataDirectory(path: path, files: files, clock: options.clock)
    var settings = settings
    // The identity file is read before the node can allow repairs.
    settings.correctsIdentity = options.repairsCorruption
    let (store, condition) = try await directory.open(of: id, for: options) {
      try await FileStore.open(
        directory: path, node: id, fileSystem: files, configuration: settings)
    } closing: {
      await $0.close()
    }
    (self.id, self.store, self.options) = (id, store, options)
    self.directory = try directory.mayBeReplaced(under: options) ? directory : nil
    // Otherwise the application's own rebuilder may have prepared the options.
    guard self.directory != nil else { return }
    self.options.adopt(condition, of: directory, logger: options.logger.of(id))
  }
}

extension DataDirectory {
  /// Opens the store of a server or a host, which cannot start again within its process, and so waits
  /// only briefly for a majority.
  func open<Store>(
    of node: NodeID, for options: ServerOptions, by open: () async throws -> Store,
    closing close: (Store) async -> Void
  ) async throws -> (store: Store, condition: Condition) {
    guard try self.mayBeReplaced(under: options) else { return (try await open(), .intact) }
    let logger = options.logger.of(node)
    func confirmMajority() async throws -> Bool {
      var check = MajorityCheck(
        self, options: options, host: Store.self == SharedStore.self ? node : nil)
      return try await check.wait(atMost: .seconds(15), logger: logger)
    }
    return try await self.open(
      logger: logger, confirmingMajority: confirmMajority, by: open, closing: close)
  }

  /// Whether a server that opens it may replace it by a copy from its peers.
  fileprivate func mayBeReplaced(under options: ServerOptions) throws -> Bool {
    let own = "\(try options.announcedAddress())".lowercased()
    return try options.repairsCorruption && self.files.resolve(self.path) != nil
      && options.peerAddresses().contains { $0 != own }
  }
}

extension ServerOptions {
  /// Keeps a server that is being rebuilt from bootstrapping a cluster, and from restoring a backup.
  mutating func adopt(
    _ condition: DataDirectory.Condition, of directory: DataDirectory, logger: NodeLogger
  ) {
    self.isRebuilding = condition == .rebuilding
    guard self.isRebuilding, let path = self.restore.take() else { return }
    let reason =
      "the server is being rebuilt: to restore, stop it and delete \(directory.marker ?? "")"
    logger.log(.warning, "backup is ignored", ["path": path, "reason": reason])
  }
}
