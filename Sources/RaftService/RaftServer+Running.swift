public import Raft
import RaftCluster
import RaftConcurrency
import RaftTCPTransport

extension RaftServer: ServiceResponder {
  /// Takes part in the cluster until the task is cancelled or ``shutdown()`` is called.
  ///
  /// A leader transfers its leadership first. When the method returns, the port and the stores are
  /// closed. May be called once; after ``shutdown()`` it returns at once. With the package trait
  /// `ServiceLifecycle`, a graceful shutdown of the service group ends it as well.
  ///
  /// - Throws: `NodeFailure` if the node stopped by itself.
  public func run() async throws(NodeFailure) {
    try await self.run(heedingSignals: false) { _ = await Promise<Void>().value() }
  }

  /// Takes part in the cluster until the process is asked to end by SIGTERM, or by Ctrl-C (SIGINT).
  ///
  /// A second signal ends the process at once. The task can be cancelled, too.
  ///
  /// - Throws: `NodeFailure` if the node stopped by itself.
  public func runUntilTerminated() async throws(NodeFailure) {
    try await self.run(heedingSignals: true) { _ = await Promise<Void>().value() }
  }

  /// Runs the server as ``run()`` does, together with the application's own work.
  ///
  /// The server also stops when the work ends. A shutdown has these steps:
  ///
  /// 1. ``readiness`` fails, and ``ServerOptions/shutdownDelay`` passes.
  /// 2. The work is cancelled, and has ``ServerOptions/drainTimeout`` to finish its requests.
  /// 3. Locks are released, and writes in flight end.
  /// 4. A leader transfers its leadership, and the node stops.
  ///
  /// The ``executor`` runs until the work has returned.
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
    let neverRan = self.lifecycle.phase.withLock { phase in
      defer { if phase == .created { phase = .closed } }
      return phase == .created
    }
    self.lifecycle.stopping.keep(())
    guard self.node.hosting == nil else { return await self.stopNode() }
    if neverRan {
      await self.stopNode()
      await self.close()
    } else if !Lifecycle.isInWork.get() {
      await self.lifecycle.stopped.wait()
    }
  }

  private func run(heedingSignals: Bool, throwing work: @escaping @Sendable () async throws -> Void)
    async throws
  {
    let failure = Promise<any Error>()
    try await self.run(heedingSignals: heedingSignals) {
      do { try await work() } catch { if !Task.isCancelled { failure.keep(error) } }
    }
    if let failure = failure.current { throw failure }
  }

  private func run(heedingSignals: Bool, _ work: @escaping @Sendable () async -> Void)
    async throws(NodeFailure)
  {
    let lifecycle = self.lifecycle
    let isNew = lifecycle.phase.withLock { phase in
      precondition(phase != .running, "a server can run only once: create a new one")
      defer { if phase == .created { phase = .running } }
      return phase == .created
    }
    guard isNew else { return }
    self.node.logEvents(to: self.options.logger)
    lifecycle.responder.withLock { $0 = self }
    // In tasks of their own, which the caller's cancellation does not reach before their turn.
    let (failure, drained) = (Promise<NodeFailure>(), Promise<Void>())
    let node = Task {
      do throws(NodeFailure) { try await self.transport.run(self.node) } catch {
        failure.keep(error)
      }
      lifecycle.stopping.keep(())
    }
    let maintenance = Task { await self.maintain(reportingTo: failure) }
    let application = Task {
      await Lifecycle.isInWork.withValue(true) { await work() }
      drained.keep(())
      lifecycle.stopping.keep(())
    }
    try await heedingGracefulShutdown {
      _ = await lifecycle.stopping.race {
        _ = await heedingSignals ? TerminationSignal.next() : Promise<Int32>().value()
      }
    }
    await Task { await self.drain(application, until: drained) }.value
    await node.value
    maintenance.cancel()
    _ = await (maintenance.value, application.value)
    await self.close()
    if let failure = failure.current { throw failure }
  }

  private func drain(_ application: Task<Void, Never>, until drained: Promise<Void>) async {
    self.lifecycle.stopping.keep(())
    let (clock, limit) = (self.node.clock, self.options.drainTimeout)
    if drained.current == nil, self.node.metrics.failure == nil {
      await clock.sleep(for: self.options.shutdownDelay)
    }
    application.cancel()
    if await drained.value(within: limit) == nil {
      self.logger.log(.warning, "application did not drain in time", ["timeout": limit])
    }
    self.lifecycle.releasing.keep(())
    let deadline = clock.now() + limit
    func wait(while isBusy: () -> Bool) async {
      while isBusy(), clock.now() < deadline, self.node.metrics.failure == nil {
        await clock.sleep(for: .milliseconds(5))
      }
    }
    await wait { self.lifecycle.holders.withLock { $0 > 0 } }
    self.forwarding.beginShutdown()
    await wait { !self.forwarding.isIdle }
    await self.stopNode()
  }

  private func stopNode() async {
    await self.node.shutdown()
    self.lifecycle.stopped.keep(())
  }

  /// Runs the library's own tasks beside the node.
  private func maintain(reportingTo failure: Promise<NodeFailure>) async {
    @Sendable func fail(_ error: StorageError) {
      failure.keep(.storage(error))
      self.lifecycle.stopping.keep(())
    }
    await withDiscardingTaskGroup { group in
      group.addTask(executorPreference: self.executor) { await self.forwarding.run() }
      group.addTask {
        do throws(StorageError) {
          await self.formation?.run(seed: try await self.seed(from: self.options.restore))
        } catch {
          if !Task.isCancelled { fail(error) }
        }
      }
      group.addTask {
        if let error = await self.corruption.value(), await self.becomesDispensable() {
          fail(error)
        }
      }
      group.addTask { await self.settleRelocation() }
      group.addTask { if let error = await self.formation?.nameConflict() { fail(error) } }
    }
  }

  func respond(to request: ServiceRequest) async throws -> [UInt8]? {
    if request.name.hasPrefix(ServiceRequest.operatorPrefix) {
      return try await self.respond(toOperator: request)
    }
    if let response = try await self.forwarding.respond(to: request) { return response }
    if request.name == Survey.call {
      return [UInt8](encoding: await self.respond(to: try request.body.decoded(as: Survey.self)))
    }
    if let response = try await self.formation?.respond(to: request) { return response }
    return try await self.administration.respond(to: request)
  }

  /// Waits until the other voters are a quorum, and has the leader take this server's vote.
  ///
  /// Otherwise several servers with corrupt data could give it up at once, and lose their majority.
  private func becomesDispensable() async -> Bool {
    let id = self.node.id
    // A removed server would come back with its empty directory.
    while await self.node.watch(\.server).contains(where: { server in
      server.removedAt == nil
        && server.effectiveMembership.membership.map { $0.isMember(id) && $0.isQuorum { $0 != id } }
          == true
    }) {
      if (try? await self.administration.perform(.demote(id), within: .seconds(1))) != nil {
        return true
      }
      await self.node.clock.sleep(for: .milliseconds(200))
      guard !Task.isCancelled, self.node.metrics.failure == nil else { break }
    }
    return false
  }

  private func settleRelocation() async {
    guard let relocation = self.options.relocation,
      (try? await relocation.settle(in: self.node)) != nil, self.node.metrics.failure == nil
    else { return }
    self.options.onRelocated()
    self.logger.log(
      .notice, "membership has the new addresses", ["servers": relocation.moves.count])
  }

  private func close() async {
    self.forwarding.close()
    await self.port.close()
    self.lifecycle.responder.withLock { $0 = nil }
    await self.transport.close()
    await self.node.finishLogs()
  }
}
