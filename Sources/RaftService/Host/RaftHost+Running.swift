import Raft
import RaftCluster
import RaftConcurrency
import RaftFileStore

extension RaftHost {
  /// Runs the groups and the application's work, as ``RaftServer/run(alongside:)`` does for one
  /// group.
  ///
  /// At a shutdown, the leaderships of all groups are transferred first. A group that fails stops
  /// alone.
  ///
  /// - Throws: `NodeFailure` if the disk or the registry failed; the work's error, unless it was
  ///   cancelled.
  public func run(alongside work: (@Sendable () async throws -> Void)? = nil) async throws {
    try await self.run(work) { try await self.registry.run(alongside: $0) }
  }

  /// Runs the groups and the work until SIGTERM or SIGINT.
  public func runUntilTerminated(alongside work: (@Sendable () async throws -> Void)? = nil)
    async throws
  {
    try await self.run(work) { try await self.registry.runUntilTerminated(alongside: $0) }
  }

  /// Shuts the server down in order; see ``RaftServer/shutdown()``.
  public func shutdown() async {
    if await self.registry.closeIfNeverRan() { return await self.close() }
    await self.registry.shutdown()
  }

  private func run(
    _ work: (@Sendable () async throws -> Void)?,
    with server: (@escaping @Sendable () async throws -> Void) async throws -> Void
  ) async throws {
    try await server { try await self.serve(work) }
    if let failure = self.failure.current { throw NodeFailure.storage(failure) }
  }

  /// Runs the host's background tasks and the application's work, and then shuts the replicas down
  /// in order.
  private func serve(_ work: (@Sendable () async throws -> Void)?) async throws {
    self.serveCalls()
    self.store.observe { [nodes] group, request in
      switch request {
      case .snapshot: nodes.node(of: group)?.buildSnapshot()
      case .purge: nodes.node(of: group)?.purgeKeptEntries()
      }
    } corruption: { [logger, repairs = self.registry.shared.repairs] in
      logger.log(.error, "corruption found", ["reason": $0])
      if $0.isRestored { repairs.note("a block", by: "restored from its own disk") }
    }
    // These are unstructured tasks, so that cancelling the work does not stop them out of order.
    let steward = Task(executorPreference: self.clock.taskExecutor) {
      await self.registry.waitWhileHeld()
      await self.openReplicas()
      await withDiscardingTaskGroup { group in
        // Start the timeout for leaderless groups now, instead of at the first readiness probe.
        group.addTask { try? await self.waitUntilReady(within: .seconds(600)) }
        group.addTask { await self.followRegistry() }
        group.addTask { await self.confirmReplicas() }
        group.addTask { await self.restoreAtStart() }
        group.addTask { await self.discardAbandonedSuccessors() }
        group.addTask { await self.replicas.retryReplicas() }
        group.addTask { await self.checkFiles() }
        group.addTask {
          await LogEraser.run(on: self.clock) { self.replicas.all.compactMap(\.server) }
        }
        group.addTask { await self.followRival() }
        group.addTask { await self.placeReplicas() }
        group.addTask { await self.balance() }
        group.addTask { await self.updateProfiles() }
        group.addTask { await self.raiseGroups() }
      }
    }
    let watch = Task(executorPreference: self.clock.taskExecutor) {
      await withDiscardingTaskGroup { group in
        group.addTask { await self.watchServers() }
        group.addTask { await self.health.probe() }
        // Keep running if files are only missing: this process may have the last copies of its
        // groups.
        if let error = await self.store.failure(), error.kind != .missing {
          self.failure.fulfill(error)
        }
      }
    }
    let ended = Promise<Void>()
    let stop = Task(executorPreference: self.clock.taskExecutor) {
      // Work that outlasts `drainTimeout` does not hold up the groups.
      _ = await ended.race { await self.registry.replica.releasing.value() }
      steward.cancel()
      await steward.value
      await self.stopReplicas()
      watch.cancel()
      await watch.value
      await ended.wait()
      await self.close()
    }
    let result = await self.failure.race {
      await Result {
        guard let work else { return await Promise<Void>().value() ?? () }
        try await self.clock.asApplication(work)
      }
    }
    ended.fulfill(())
    await stop.value
    try result?.get()
  }

  /// Keeps the connections and the host heartbeats in line with the registry's members.
  private func watchServers() async {
    guard await self.opened.value() != nil else { return }
    await withDiscardingTaskGroup { group in
      group.addTask {
        for await logged in self.registry.node.watch(\.effectiveMembership) {
          self.network.connect(to: logged.membership?.members ?? [])
          self.heartbeats.watch(logged.membership?.members ?? [])
        }
      }
      var known = self.nodes.present
      var wasShort = false
      var deadlines: [NodeID: Instant] = [:]
      while !Task.isCancelled {
        await self.clock.sleep(for: self.heartbeats.interval * 2)
        self.heartbeats.publish()
        guard !self.health.state.withLock({ $0.isStopping }) else { continue }
        let present = self.nodes.present
        for id in known where !present.contains(id) {
          let reason = id == self.member.id ? "the disk has stalled" : "it does not respond"
          self.logger.log(.warning, "server is absent", ["server": id, "reason": reason])
        }
        deadlines = self.resetAbsentServers(at: deadlines)
        for id in present where !known.contains(id) {
          self.logger.log(.info, "server is present", ["server": id])
        }
        known = present
        let shortage = self.store.shortage
        guard exchange(&wasShort, with: shortage != nil) != wasShort else { continue }
        if let shortage {
          self.logger.log(.warning, "storage is unhealthy", ["reason": shortage])
        } else {
          self.logger.log(.notice, "storage is healthy again")
        }
      }
    }
    self.heartbeats.watch([])
  }

  /// Resets the connections to each server that has stayed absent past its deadline, once per
  /// absence.
  ///
  /// That fails the requests that wait for it.
  ///
  /// - Returns: The deadlines to pass to the next call.
  private func resetAbsentServers(at deadlines: [NodeID: Instant]) -> [NodeID: Instant] {
    let now = self.clock.now()
    let present = self.nodes.present
    var next: [NodeID: Instant] = [:]
    for id in self.servers.map(\.id) where !present.contains(id) {
      let deadline = deadlines[id] ?? now + self.options.configuration.electionTimeoutMax * 2
      next[id] = deadline <= now ? .distantFuture : deadline
      if deadline <= now { self.network.reset(id) }
    }
    return next
  }

  private func stopReplicas() async {
    self.health.state.withLock { $0.isStopping = true }
    await self.replicas.drain()
    self.health.state.withLock { $0.isOpen = false }
    await self.replicas.close()
  }

  private func close() async {
    self.network.close()
    self.registry.host = nil
    self.registry.serveClients(by: nil)
    await self.store.close()
  }
}

extension Result<Void, any Error> {
  fileprivate init(catching body: () async throws -> Void) async {
    do { self = .success(try await body()) } catch { self = .failure(error) }
  }
}

extension Array where Element: Sendable {
  /// Runs `body` for all elements, with at most `count` running concurrently.
  package func forEach(atOnce count: Int, _ body: @escaping @Sendable (Element) async -> Void) async
  {
    await withTaskGroup(of: Void.self) { group in
      for (index, element) in self.enumerated() {
        if index >= count { await group.next() }
        group.addTask { await body(element) }
      }
    }
  }
}
