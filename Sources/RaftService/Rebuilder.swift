public import Raft

/// Replaces the corrupt file store of a server with a copy from the cluster, without an operator.
///
/// ```swift
/// let rebuilder = Rebuilder(directory: "data")
/// options.stopsOnCorruption = true
/// try await rebuilder.run {
///   try await FileStore.open(directory: "data", node: 3)
/// } serve: { store in
///   let server = try await RaftServer(
///     id: 3, machine: Counter(), logStore: store.log, snapshotStore: store.snapshots, options: options)
///   async let _ = rebuilder.rejoin { try await askLeaderToAddVoter(server.member) }
///   try await server.runUntilTerminated()
/// }
/// ```
///
/// The new data is another incarnation, which counts for no quorum until it has caught up. The other
/// voters must therefore form a majority. The corrupt data is kept in `DIR.damaged-1`, or in
/// `DIR/damaged-1` if the directory cannot be renamed.
public struct Rebuilder: Sendable {
  private let directory: CorruptDirectory
  private let logger: NodeLogger

  /// Creates a rebuilder for the directory of a file store.
  public init(directory: String, logger: NodeLogger = .standardError()) {
    var path = directory
    while path.count > 1, path.hasSuffix("/") { path.removeLast() }
    self.directory = CorruptDirectory(path: path)
    self.logger = logger
  }

  /// Whether the server still has to rejoin its cluster, also after a restart of the process.
  ///
  /// Such a server must not bootstrap: it would start a second cluster.
  public var isRebuilding: Bool { self.directory.isBeingRebuilt }

  /// Opens the store and serves; whenever the store or the node finds corruption, moves the data
  /// aside and starts again.
  ///
  /// - Parameters:
  ///   - open: Opens the store in the directory, and no other.
  ///   - serve: Runs a server with a new machine in its initial state.
  /// - Throws: Any other error of the two; the corruption if three rebuilds in a row ended with
  ///   corruption before the server rejoined; `StorageError` if the data cannot be moved.
  public func run<Store>(open: () async throws -> Store, serve: (Store) async throws -> Void)
    async throws
  {
    var attempts = 0
    while true {
      var isOpen = false
      do {
        let store = try await open()
        isOpen = true
        return try await serve(store)
      } catch {
        var cause = isOpen ? nil : error as? StorageError
        if case NodeFailure.storage(let stored) = error { cause = stored }
        attempts = self.isRebuilding ? attempts + 1 : 1
        guard let cause, cause.kind == .corrupted, attempts <= 3, !Task.isCancelled else {
          throw error
        }
        self.logger.log(.error, "rebuilding after corruption", ["reason": cause])
        let path = try self.directory.setAside()
        self.logger.log(.warning, "corrupt data moved aside", ["directory": path])
      }
    }
  }

  /// Prepares the options of a server with ``ServerOptions/peers``; call it before each start.
  ///
  /// The server then stops on corruption, and while it is being rebuilt it only joins a cluster: it
  /// neither bootstraps one nor restores a backup.
  public func prepare(_ options: inout ServerOptions) {
    options.stopsOnCorruption = true
    options.isRebuilding = self.isRebuilding
    if options.isRebuilding { options.restore = nil }
  }

  /// If a server with ``ServerOptions/peers`` is being rebuilt, waits until it has rejoined by itself.
  public func rejoin<Machine>(_ server: RaftServer<Machine>) async {
    await self.rejoin { try await server.waitUntilReady() }
  }

  /// If the server is being rebuilt, retries `join` every second until it succeeds or the task is
  /// cancelled.
  ///
  /// - Parameter join: Makes the leader call `addVoter` with this server's ``RaftServer/member``.
  public func rejoin(by join: () async throws -> Void) async {
    var reason = ""
    while self.isRebuilding, !Task.isCancelled {
      do {
        try await join()
        self.directory.endRebuilding()
        return self.logger.log(.notice, "rebuilt, and a voter again")
      } catch {
        if "\(error)" != reason, !Task.isCancelled {
          reason = "\(error)"
          self.logger.log(.warning, "rejoining failed", ["reason": reason])
        }
      }
      try? await ContinuousClock().sleep(for: .seconds(1))
    }
  }
}
