public import Raft
import RaftCluster
import RaftConcurrency

extension RaftServer {
  /// Takes part in the cluster until the task is cancelled or ``shutdown()`` is called.
  ///
  /// A leader transfers its leadership first. When the method returns, the port and the stores are
  /// closed. May be called once; after ``shutdown()`` it returns at once. With the package trait
  /// `ServiceLifecycle`, a graceful shutdown of the service group ends it as well.
  ///
  /// The replica of a group is run by its ``RaftHost``. There, this method and its variants wait until
  /// the replica stops. A cancellation, a signal or an error of the work ends only the wait.
  ///
  /// - Throws: `NodeFailure` if the node stopped by itself.
  public func run() async throws(NodeFailure) {
    try await self.run(heedingSignals: false, workFailure: Promise(), Self.idle)
  }

  /// Takes part in the cluster until the process is asked to end by SIGTERM, or by Ctrl-C (SIGINT).
  ///
  /// A second signal ends the process at once, unless that is process 1 of a container, which therefore
  /// needs an init such as `tini`. The task can be cancelled, too.
  ///
  /// - Throws: `NodeFailure` if the node stopped by itself.
  public func runUntilTerminated() async throws(NodeFailure) {
    try await self.run(heedingSignals: true, workFailure: Promise(), Self.idle)
  }

  /// Runs the server as ``run()`` does, together with the application's own work.
  ///
  /// The server also stops when the work ends. A shutdown has these steps:
  ///
  /// 1. ``readiness`` fails, and ``ServerOptions/shutdownDelay`` passes.
  /// 2. The work is cancelled, and has ``ServerOptions/drainTimeout`` to finish its requests.
  /// 3. Locks are released, and writes in flight end.
  /// 4. A leader transfers its leadership, and the node stops.
  /// 5. A state in memory is stored in a snapshot, which may take another `drainTimeout`.
  ///
  /// The ``executor`` runs until the work has returned, but for at most another `drainTimeout`.
  ///
  /// - Throws: `NodeFailure` if the node stopped by itself; the work's error, unless it was cancelled.
  public func run(alongside work: @escaping @Sendable () async throws -> Void) async throws {
    try await self.run(heedingSignals: false, throwing: work)
  }

  /// Runs the server and the work as ``run(alongside:)`` does, until SIGTERM or SIGINT.
  public func runUntilTerminated(alongside work: @escaping @Sendable () async throws -> Void)
    async throws
  {
    try await self.run(heedingSignals: true, throwing: work)
  }

  /// Shuts the server down in order, and waits until it takes no requests any more; ``run()`` then
  /// returns.
  ///
  /// Called by the server's own work, it does not wait. It closes the stores and the port of a server
  /// that never ran. The replica of a group stays stopped until its host starts again.
  public func shutdown() async {
    guard case .standalone = self.role else { return await self.replica.stop() }
    guard await !self.closeIfNeverRan() else { return }
    self.replica.stopping.fulfill(())
    if !Lifecycle.isInWork.get() { await self.replica.stopped.wait() }
  }

  /// Closes the stores and the port if the server has never run, and returns whether it did so.
  func closeIfNeverRan() async -> Bool {
    guard case .standalone(let lifecycle) = self.role, lifecycle.begin(.closed) == .created else {
      return false
    }
    await self.replica.stop()
    await self.close(lifecycle)
    return true
  }

  /// The work of a server that runs without any: it waits until it is cancelled.
  @Sendable private static func idle() async { _ = await Promise<Void>().value() }

  /// Runs the server with the application's work, and rethrows the work's error.
  private func run(heedingSignals: Bool, throwing work: @escaping @Sendable () async throws -> Void)
    async throws
  {
    let failure = Promise<any Error>()
    try await self.run(heedingSignals: heedingSignals, workFailure: failure) {
      do {
        // A registry's work is its host, which is library code and stays on the library's executor.
        if self.isRegistry {
          try await work()
        } else {
          try await self.node.clock.asApplication(work)
        }
      } catch {
        if !Task.isCancelled { failure.fulfill(error) }
      }
    }
    if let failure = failure.current { throw failure }
  }

  /// Runs a standalone server, or waits for the replica of a group, which its host runs.
  private func run(
    heedingSignals: Bool, workFailure: Promise<any Error>,
    _ work: @escaping @Sendable () async -> Void
  ) async throws(NodeFailure) {
    try await self.node.clock.asLibrary { () throws(NodeFailure) in
      if case .standalone(let lifecycle) = self.role {
        try await self.run(lifecycle, heedingSignals: heedingSignals, work)
      } else {
        try await self.accompanyReplica(heedingSignals: heedingSignals, workFailure, work)
      }
    }
  }

  /// Runs the work beside a group's replica, until the replica stops, the work fails or the caller
  /// ends.
  private func accompanyReplica(
    heedingSignals: Bool, _ workFailure: Promise<any Error>,
    _ work: @escaping @Sendable () async -> Void
  ) async throws(NodeFailure) {
    let application = Task(executorPreference: self.node.clock.taskExecutor) { await work() }
    _ = await workFailure.race { await self.waitForShutdown(heedingSignals: heedingSignals) }
    application.cancel()
    await application.value
    if self.replica.stopping.current != nil { _ = await self.replica.stopped.value() }
    if let failure = self.node.metrics.failure, failure != .shutdown { throw failure }
  }

  /// Runs a standalone server: starts its node, maintenance and work, and later stops them in
  /// order.
  private func run(
    _ lifecycle: Lifecycle, heedingSignals: Bool, _ work: @escaping @Sendable () async -> Void
  ) async throws(NodeFailure) {
    let phase = lifecycle.begin(.running)
    precondition(phase != .running, "a server can run only once: create a new one")
    guard phase == .created else { return }
    self.node.logEvents(to: self.options.logger)
    if !self.isRegistry { self.serveClients(by: ClientFrontend(at: self, for: .single(self))) }
    lifecycle.calls.withLock { $0 = self.calls }
    // Use unstructured tasks, so that the caller's cancellation cannot stop them out of order.
    let failure = Promise<NodeFailure>()
    let drained = Promise<Void>()
    let node = Task(executorPreference: self.node.clock.taskExecutor) {
      do throws(NodeFailure) { try await self.node.run(on: self.executor) } catch {
        failure.fulfill(error)
      }
      self.replica.stopping.fulfill(())
    }
    let maintenance = Task(executorPreference: self.node.clock.taskExecutor) {
      await self.maintain(reportingTo: failure)
    }
    let application = Task(executorPreference: self.node.clock.taskExecutor) {
      await Lifecycle.isInWork.withValue(true) { await work() }
      drained.fulfill(())
      self.replica.stopping.fulfill(())
    }
    await self.waitForShutdown(heedingSignals: heedingSignals)
    await Task(executorPreference: self.node.clock.taskExecutor) {
      await self.stop(application, until: drained)
    }.value
    // The last snapshot and work that ignores its cancellation share this time.
    let end: Deadline = self.node.clock.deadline(in: self.options.drainTimeout)
    await node.value
    maintenance.cancel()
    await maintenance.value
    // Wait only a limited time for work that ignores its cancellation. The exception is a registry,
    // whose work is the host and must still close its store.
    if drained.current == nil, !self.isRegistry {
      _ = await Task(executorPreference: self.node.clock.taskExecutor) {
        await drained.value(within: max(end.remaining, .zero), on: self.node.clock)
      }.value
    } else {
      await application.value
    }
    await self.close(lifecycle)
    guard let failure = failure.current else { return }
    lifecycle.directory?.note(failure)
    throw failure
  }

  /// Returns when the replica begins to stop, the task is cancelled, or the process is asked to end.
  private func waitForShutdown(heedingSignals: Bool) async {
    try? await withGracefulShutdown {
      _ = await self.replica.stopping.race {
        _ = await heedingSignals ? TerminationSignal.next() : Promise<Int32>().value()
      }
    }
  }

  /// Ends the application's work, then drains and stops the replica.
  private func stop(_ application: Task<Void, Never>, until drained: Promise<Void>) async {
    self.replica.stopping.fulfill(())
    self.shared.stopping.fulfill(())
    let clock = self.node.clock
    let limit = self.options.drainTimeout
    if drained.current == nil, self.node.metrics.failure == nil {
      await clock.sleep(for: self.options.shutdownDelay)
    }
    // Write the summaries now, while the groups of a host still exist to log them.
    self.shared.logThrottle.writeSummaries(endsAll: true)
    application.cancel()
    if await drained.value(within: limit, on: clock) == nil {
      self.logger.log(.warning, "application did not drain in time", ["timeout": limit])
    }
    let deadline = clock.deadline(in: limit)
    await ReplicaService.drain([self.replica]) {
      !deadline.isOver && self.node.metrics.failure == nil
    }
    // A host has already archived its last entries, before it stopped its groups.
    if !self.isRegistry, self.node.metrics.failure == nil {
      await self.backups?.archiver?.archiveLastEntries(before: deadline)
    }
    if self.node.metrics.failure == nil {
      self.node.storeSnapshotAtStop(before: clock.deadline(in: limit))
    }
    await self.replica.stop()
    await self.backups?.archiver?.finishUploads(before: deadline, self.logger)
  }

  /// Runs the library's background tasks beside the node; a fatal error is reported and stops the
  /// server.
  private func maintain(reportingTo failure: Promise<NodeFailure>) async {
    @Sendable func fail(_ error: StorageError) {
      failure.fulfill(.storage(error))
      self.replica.stopping.fulfill(())
    }
    await withDiscardingTaskGroup { group in
      group.addTask(executorPreference: self.executor) { await self.forwarding.run() }
      group.addTask {
        do throws(StorageError) {
          await self.formation?.run(
            seed: try await self.seedAtStart(), formerBackups: await self.formerBackupsAtStart())
        } catch {
          if !Task.isCancelled { fail(error) }
        }
      }
      group.addTask {
        if let error = await self.corruption.value(), await self.waitUntilOthersHaveQuorum() {
          fail(error)
        }
      }
      group.addTask { await self.settleRelocation() }
      if self.forwarding.changeStore != nil {
        group.addTask { await LogEraser.run(on: self.node.clock) { [self] } }
      }
      group.addTask {
        await self.directory?.rejoin(logger: self.logger) { try await self.waitUntilReady() }
      }
      group.addTask {
        var watch = LossWatch()
        while !Task.isCancelled {
          self.checkCertificate()
          self.shared.calls.reportRunningCalls()
          self.shared.logThrottle.writeSummaries()
          if let error = await watch.check(self.node.checkFiles(), at: self) { return fail(error) }
          await self.node.clock.sleep(for: .seconds(1))
        }
      }
      if let policy = self.options.deadVoters {
        group.addTask {
          await self.formation?.removeDeadVoters(by: policy) { id in
            guard self.isRegistry else { return nil }
            guard let host = self.host else { return "the host is not running" }
            return await host.obstacle(toRemoving: id)
          }
        }
      }
      // A host places the leader of its registry together with those of its groups.
      if !self.isRegistry {
        group.addTask { await self.formation?.returnLeadership(of: self.replica) }
      }
      group.addTask { await self.backups?.run(on: self) }
      group.addTask { await self.backups?.archiver?.run(on: self) }
      group.addTask { if let error = await self.formation?.nameConflict() { fail(error) } }
    }
  }

  /// Waits until the other voters form a quorum, and then has the leader demote this server.
  ///
  /// A server with corrupt data must do this before it gives that data up. Otherwise several such
  /// servers could give up theirs at once, and the cluster would lose its majority.
  ///
  /// - Returns: `false` if the wait ended without a demotion.
  private func waitUntilOthersHaveQuorum() async -> Bool {
    let id = self.node.id
    // A removed server must not give up its data, since it would rejoin with an empty directory.
    while await self.node.watch(\.server).contains(where: { server in
      server.removedAt == nil
        && server.effectiveMembership.membership.map { $0.isMember(id) && $0.isQuorum { $0 != id } }
          == true
    }) {
      if (try? await self.replica.administration.perform(.demote(id), within: .seconds(1))) != nil {
        return true
      }
      await self.node.clock.sleep(for: .milliseconds(200))
      guard !Task.isCancelled, self.node.metrics.failure == nil else { break }
    }
    return false
  }

  /// Waits until the membership has the addresses of ``ServerOptions/relocation``, and reports
  /// that.
  private func settleRelocation() async {
    guard let relocation = self.options.relocation,
      (try? await relocation.settle(in: self.node)) != nil, self.node.metrics.failure == nil
    else { return }
    self.options.onRelocated()
    self.logger.log(
      .notice, "membership has the new addresses", ["servers": relocation.moves.count])
  }

  /// Fails the remaining writes, and closes the port and the node's logs.
  private func close(_ lifecycle: Lifecycle) async {
    self.replica.close()
    await self.transport.close()
    lifecycle.calls.withLock { $0 = nil }
    self.serveClients(by: nil)
    await self.node.finishLogs()
  }
}
