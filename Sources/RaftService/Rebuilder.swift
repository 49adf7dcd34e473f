public import Raft
import RaftConcurrency
import RaftFileStore
import RaftFiles

/// Replaces the corrupt file store of a server with a copy from the cluster, without an operator.
///
/// ```swift
/// let rebuilder = Rebuilder(directory: "data")
/// rebuilder.prepare(&options)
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
/// A server with peers that opens its directory itself needs none: it does the same at its next start.
///
/// The new data is another incarnation, which counts for no quorum until it has caught up. So the server
/// keeps its data, and waits, until the other voters of its cluster confirm that they are a working
/// majority. The corrupt data then moves to `DIR.damaged-1`, or to `DIR/damaged-1` if the directory
/// cannot be renamed. If the majority is lost, ``Salvage`` takes what is intact.
public struct Rebuilder: Sendable {
  private let directory: CorruptDirectory
  private let logger: NodeLogger
  private let state: Guarded<State>
  /// The host, if the directory has its shared log.
  var host: NodeID?

  private struct State {
    var options: ServerOptions?
    var waitReason: String?
    var hasStaleMarker: Bool
  }

  /// Creates a rebuilder for the directory of a file store.
  public init(directory: String, logger: NodeLogger = .standardError()) {
    self.directory = CorruptDirectory(path: directory)
    self.logger = logger
    self.state = Guarded(State(hasStaleMarker: self.directory.hasStaleMarker))
  }

  /// Why the server waits with its corrupt data, and what to do; `nil` unless it waits.
  ///
  /// Meanwhile a readiness probe should fail with this text, and a liveness probe should pass.
  public var obstacle: String? { self.state.withLock { $0.waitReason } }

  /// Whether the server still has to rejoin its cluster, also after a restart of the process.
  ///
  /// Such a server must not bootstrap: it would start a second cluster.
  public var isRebuilding: Bool { self.directory.isBeingRebuilt }

  /// Opens the store and serves; whenever the store or the node finds corruption, waits for a majority
  /// of the others, moves the data aside and starts again.
  ///
  /// - Parameters:
  ///   - open: Opens the store in the directory, and no other.
  ///   - serve: Runs a server with a new machine in its initial state.
  /// - Throws: Any other error of the two; the corruption if three rebuilds in a row ended with
  ///   corruption before the server rejoined; `StorageError` if the data cannot be moved. A
  ///   cancellation ends the wait with the corruption.
  public func run<Store>(open: () async throws -> Store, serve: (Store) async throws -> Void)
    async throws
  {
    try await self.run(open: open, serve: serve) { try await $0(nil) }
  }

  /// Waits for a majority; the function, if any, finds further raft addresses of the cluster.
  package typealias Wait = @Sendable ((@Sendable () async -> [String])?) async throws -> Void

  /// The same for a program that has more to do during the wait, which `waiting` must call.
  package func run<Store>(
    open: () async throws -> Store, serve: (Store) async throws -> Void,
    waiting: (@escaping Wait) async throws -> Void
  ) async throws {
    var (attempts, restarts) = (0, 0)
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
        if isOpen, restarts < 3, self.isMendedByStart(cause) {
          restarts += 1
          self.logger.log(.error, "starting again after corruption", ["reason": cause])
          continue
        }
        self.logger.log(.error, "rebuilding after corruption", ["reason": cause])
        try await waiting { [error] in
          guard try await self.waitForMajority(asking: $0) else { throw error }
        }
        try self.setAside()
      }
    }
  }

  /// Opens the store of a server that cannot start again within its process, and so waits only briefly.
  ///
  /// Without a majority, corruption that the former process has noted is given another chance of a repair.
  func openReplacingCorruption<Store>(
    for options: inout ServerOptions, by open: () async throws -> Store,
    closing close: (Store) async -> Void
  ) async throws -> Store {
    func replace(after cause: StorageError) async throws -> Bool {
      // A bad disk must not fill up with copies.
      if case let copies = self.directory.setAsidePaths, copies.count >= 3 {
        let reason =
          "three copies of corrupt data exist: check the disk, and delete them to allow a rebuild"
        self.logger.log(.error, "corrupt data stays", ["reason": reason, "copy": copies[0]])
        return false
      }
      self.logger.log(.error, "rebuilding after corruption", ["reason": cause])
      guard try await self.waitForMajority(asking: nil, until: .now + .seconds(15)) else {
        return false
      }
      try self.setAside()
      return true
    }
    let stops = options.stopsOnCorruption
    self.prepare(&options)
    defer {
      self.prepare(&options)
      (options.stopsOnCorruption, options.rebuilder) = (stops, self)
    }
    do {
      let store = try await open()
      guard let cause = self.directory.takeNote() else { return store }
      await close(store)
      _ = try await replace(after: cause)
    } catch let error as StorageError where error.kind == .corrupted {
      guard try await replace(after: error) else { throw error }
    }
    return try await open()
  }

  /// Lets the next start replace the data if corruption has stopped the server.
  func note(_ failure: NodeFailure) {
    guard case .storage(let error) = failure, error.kind == .corrupted,
      !self.isMendedByStart(error)
    else { return }
    self.directory.note(error)
  }

  /// Records that the server needs nothing more in order to rejoin.
  func end() { self.directory.endRebuilding() }

  private func isMendedByStart(_ error: StorageError) -> Bool {
    error.isOfDatabase && self.state.withLock { $0.options?.repairsCorruption == true }
  }

  private func setAside() throws {
    self.state.withLock { $0.hasStaleMarker = false }
    let path = try self.directory.setAside()
    self.logger.log(.warning, "corrupt data moved aside", ["directory": path])
  }

  /// Returns `false` if the task is cancelled or the time is over first.
  private func waitForMajority(
    asking further: (@Sendable () async -> [String])?, until end: ContinuousClock.Instant? = nil
  ) async throws -> Bool {
    var check = MajorityCheck(
      directory: self.directory.path, options: self.state.withLock { $0.options })
    check.host = self.host
    var lock: (any FileLock)?
    defer {
      lock?.release()
      self.state.withLock { $0.waitReason = nil }
    }
    while !Task.isCancelled, end.map({ $0 > .now }) ?? true {
      switch try await check.run(asking: further?()) {
      case .confirmed: return true
      case .impossible:
        let reason =
          "the other servers cannot be asked: call Rebuilder.prepare before the store opens"
        self.logger.log(.warning, "majority is not confirmed", ["reason": reason])
        return true
      case .unconfirmed(let reason):
        // No recovery may begin while this process can still move the data.
        lock = lock ?? (try? self.directory.lock())
        self.report(reason)
      }
      await SystemTimers.sleep(for: .milliseconds(500))
    }
    return false
  }

  private func report(_ reason: String) {
    let waitReason = """
      the data in \(self.directory.path) is corrupt, and stays until the other voters are a working \
      majority (\(reason)): start them with their data. If the majority is lost for good, stop all \
      servers, and either begin an unsafe recovery with 'raftctl recover --id ID --data \
      \(self.directory.path)', or empty all directories and restore a backup
      """
    guard self.state.withLock({ exchange(&$0.waitReason, with: waitReason) }) != waitReason,
      !Task.isCancelled
    else { return }
    self.logger.log(.error, "waiting for a majority", ["reason": waitReason])
  }

  /// Prepares the options of a server; call it before the store is opened, at each start.
  ///
  /// The rebuilder then knows the peers and certificates with which it asks for a majority. The server
  /// stops on corruption, and while it is being rebuilt it only joins a cluster: it neither bootstraps
  /// one nor restores a backup. Deleting its directory ends that.
  public func prepare(_ options: inout ServerOptions) {
    let isStale = self.state.withLock { state in
      state.options = options
      return exchange(&state.hasStaleMarker, with: false)
    }
    // Only a server without peers needs the marker in order to rejoin.
    if isStale, !options.peers.isEmpty || options.restore != nil { self.directory.endRebuilding() }
    options.stopsOnCorruption = true
    options.isRebuilding = self.isRebuilding
    guard let marker = self.directory.marker, let path = options.restore.take() else { return }
    let reason = "the server is being rebuilt: to restore, stop it and delete \(marker)"
    self.logger.log(.warning, "backup is ignored", ["path": path, "reason": reason])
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
        self.end()
        return self.logger.log(.notice, "rebuilt, and a voter again")
      } catch {
        if "\(error)" != reason, !Task.isCancelled {
          reason = "\(error)"
          self.logger.log(.warning, "rejoining failed", ["reason": reason])
        }
      }
      await SystemTimers.sleep(for: .seconds(1))
    }
  }
}
