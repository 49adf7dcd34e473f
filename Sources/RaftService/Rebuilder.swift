public import Raft
import RaftConcurrency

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
  private let directory: DataDirectory
  private let logger: NodeLogger
  private let state: Guarded<State>

  private struct State {
    var options: ServerOptions?
    var waitReason: String?
    var hasStaleMarker: Bool
  }

  /// Creates a rebuilder for the directory of a file store.
  public init(directory: String, logger: NodeLogger = .standardError()) {
    self.directory = DataDirectory(path: directory)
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
  public var isRebuilding: Bool { self.directory.condition == .rebuilding }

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
        self.state.withLock { $0.hasStaleMarker = false }
        try self.directory.setAside(logger: self.logger)
      }
    }
  }

  private func isMendedByStart(_ error: StorageError) -> Bool {
    error.isOfDatabase && self.state.withLock { $0.options?.repairsCorruption == true }
  }

  /// Returns `false` if the task is cancelled first.
  private func waitForMajority(asking further: (@Sendable () async -> [String])?) async throws
    -> Bool
  {
    var check = MajorityCheck(self.directory, options: self.state.withLock { $0.options })
    defer { self.state.withLock { $0.waitReason = nil } }
    return try await check.wait(asking: further, logger: self.logger) { reason in
      self.state.withLock { $0.waitReason = reason }
    }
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
    options.adopt(self.directory.condition, of: self.directory, logger: self.logger)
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
    await self.directory.rejoin(logger: self.logger, by: join)
  }
}
