package import Raft
package import RaftConcurrency
import Synchronization

/// One replica: a node, and the services that let it take any request although it may not lead.
///
/// A `RaftServer` has one replica, and a `RaftHost` one for each of its groups. A replica has no sockets
/// or files, so it runs in the simulator too.
package final class ReplicaService<Machine: StateMachine>: Sendable {
  package let node: RaftNode<Machine>
  package let forwarding: Forwarding<Machine>
  package let application: ApplicationRunner<Machine>
  package let administration: Administration<Machine>
  /// `nil` for the replica of a group, whose members the host decides on.
  package let formation: Formation<Machine>?
  /// `nil` unless the application declares migrations.
  package let migrator: Migrator<Machine>?

  /// Set when the shutdown begins.
  package let stopping: Promise<Void>
  /// Set when the application's work is over, and locks must be released.
  package let releasing = Promise<Void>()
  /// Set when the node takes no more requests.
  package let stopped = Promise<Void>()
  /// Slow observers of a state in memory evaluate one at a time, so that writes and reads pass in between.
  package let observerTurns = Permits(1)
  /// Rejects the queries of the application and its clients while they overload the replica.
  package let queryGate: CallGate
  /// The same for those that read the machine after a confirmation, since a failover stalls only them.
  package let confirmedQueryGate: CallGate
  /// The number of calls that hold a lock, or wait for one.
  private let lockHolders = Guarded(0)

  /// Creates the replica of the node whose writes are forwarded, before that node runs.
  package init(
    _ forwarding: Forwarding<Machine>, formation: Formation<Machine>? = nil,
    on executor: (any TaskExecutor)? = nil
  ) {
    (self.node, self.forwarding, self.formation) = (forwarding.node, forwarding, formation)
    self.administration = Administration(
      forwarding.node, caller: forwarding.caller, peers: formation?.identity.peers ?? [],
      application: forwarding.application)
    self.application = ApplicationRunner(forwarding: forwarding)
    self.stopping = Promise()
    self.queryGate = CallGate(for: "queries", clock: forwarding.node.clock)
    self.confirmedQueryGate = CallGate(for: "queries", clock: forwarding.node.clock)
    self.migrator =
      forwarding.changeStore?.status.hasMigrations == true
      ? Migrator(forwarding, self.administration, until: self.stopping) : nil
    self.migrator?.start()
    self.application.start(on: executor)
    self.node.observeProblems {
      [outbox = forwarding.outbox, weak application = forwarding.application] in
      outbox.suspend($0.withholding(.requests)?.description)
      application?.suspendSubscribers($0.withholding(.subscribers)?.description)
    }
  }

  /// The handlers of a replica that has its own port.
  package var calls: ServiceTable {
    var table = Self.calls { _ in self }
    self.formation?.register(in: &table)
    return table
  }

  /// The handlers of the calls between replicas; all groups of a host share them.
  package static func calls(
    of replica: @escaping @Sendable (_ group: UInt64) throws -> ReplicaService
  ) -> ServiceTable {
    var table = ServiceTable()
    table.handle(Calls.write) { try await replica($0.group).forwarding.respond(to: $0) }
    table.handle(Calls.versions) { try replica($0.group).forwarding.versions.response }
    table.handle(Calls.extend) { try await replica($1.group).forwarding.respond(to: $0) }
    table.handle(Calls.repair) { try await replica($0.group).node.respond(toRepair: $0.body) }
    table.handle(Calls.skip) { try replica($1.group).administration.respond(to: $0) }
    table.handle(Calls.space) { id, request in
      let node = try replica(request.group).node
      guard node.id == id else { throw ClusterError(.unavailable, "this is not server \(id)") }
      return node.availableMachineBytes
    }
    for call in [Calls.manage, Calls.manageMember] {
      table.handle(call) { try await replica($1.group).administration.respond(to: $0) }
    }
    return table
  }

  /// Names the lasting cause of a timeout, if the replica knows one.
  package func explained(_ error: ClusterError) -> ClusterError {
    // A node that has stopped says so in the error itself.
    let problems = self.node.problems.filter { $0.kind != .failed }
    guard error.kind == .unavailable || error.kind == .outcomeUnknown,
      let cause = problems.withholding(.requests)?.description ?? self.formation?.waitReason
        ?? problems.first?.description ?? self.migrator?.schema.obstacle
    else { return error }
    return ClusterError(error.kind, cause)
  }

  /// Why the replica cannot serve; `nil` if it is ready.
  package func notReadyReason(needsLeader: Bool = true) async -> String? {
    if self.stopping.current != nil, self.node.metrics.failure == nil {
      return "the server is shutting down"
    }
    return await self.node.notReadyReason(self.formation, needsLeader: needsLeader)
  }

  /// Runs the migrations again, after the SQL of a correction; an application may run them itself instead.
  package func migrate(after correction: String?, within limit: Duration) async throws(ClusterError)
  {
    guard
      let migrator = self.migrator
        ?? Migrator(self.forwarding, self.administration, until: self.stopping)
    else { throw ClusterError(.unsupported, "\(Machine.self) keeps no state in SQLite") }
    try await migrator.migrate(after: correction, within: limit)
  }

  /// Runs a body that takes a lock, in such a way that a shutdown cancels it and waits for it.
  package func holdingLock<Value: Sendable>(
    _ body: @escaping @Sendable (_ owner: String) async throws -> Value
  ) async throws -> Value {
    try await self.forwarding.requireLocks()
    self.lockHolders.withLock { $0 += 1 }
    defer { self.lockHolders.withLock { $0 -= 1 } }
    let interruption = Interruption()
    return try await withThrowingTaskGroup(of: Value?.self) { group in
      group.addTask { try await interruption.run { try await body("node \(self.node.id)") } }
      group.addTask(executorPreference: self.node.clock.taskExecutor) {
        _ = await self.releasing.value()
        interruption.interrupt()
        return nil
      }
      for try await value in group {
        group.cancelAll()
        if let value { return value }
      }
      throw CancellationError()
    }
  }

  // MARK: Stopping

  /// Releases the locks of these replicas, then rejects new writes and waits for those in flight.
  ///
  /// Locks come first, since releasing one is a write. The waits end early when `shouldWait` is false.
  package static func drain(_ replicas: [ReplicaService], while shouldWait: () -> Bool) async {
    func wait(while isBusy: (ReplicaService) -> Bool) async {
      while shouldWait(), let busy = replicas.first(where: isBusy) {
        await busy.node.clock.sleep(for: .milliseconds(5))
      }
    }
    for replica in replicas {
      replica.stopping.fulfill(())
      replica.releasing.fulfill(())
    }
    await wait { $0.lockHolders.withLock { $0 > 0 } }
    for replica in replicas { replica.forwarding.beginShutdown() }
    await wait { !$0.forwarding.isIdle }
    // A replica that has yet to apply the last commands may do so with the next build. Their record
    // and their digest keep it from adding actions, or from reaching another state unnoticed.
    let open = Guarded(0)
    for replica in replicas where shouldWait() {
      guard replica.forwarding.application != nil || replica.node.stateCheck?.isDue == true,
        let leadership = replica.node.metrics.leadership
      else { continue }
      open.withLock { $0 += 1 }
      Task(executorPreference: replica.node.clock.taskExecutor) {
        defer { open.withLock { $0 -= 1 } }
        guard await replica.forwarding.waitForCheckedHistory(as: leadership) else { return }
        await replica.application.confirmActions(as: leadership)
        await replica.forwarding.logDigest()
      }
    }
    await wait { replica in
      open.withLock { $0 > 0 }
        || replica.forwarding.application?.isLoggingParts.load(ordering: .relaxed) == true
    }
  }

  /// Whether no attempt of a side effect is running.
  package var isWithoutAttempts: Bool { self.forwarding.application?.attemptGate.isIdle ?? true }

  /// Whether housekeeping may move the leadership now; ask again soon if not, as ``AttemptGate`` explains.
  package func prepareHandover() -> Bool {
    self.forwarding.application?.attemptGate.closeForHousekeeping() ?? true
  }

  /// Lets attempts of side effects begin again, since the leadership stays.
  package func abandonHandover() {
    self.forwarding.application?.attemptGate.reopen(after: .housekeeping)
  }

  /// Stops the node; a leader transfers its leadership first.
  package func stop() async {
    self.stopping.fulfill(())
    await self.node.shutdown()
    self.stopped.fulfill(())
  }

  /// Fails all writes and cancels all holders of locks; call it when the node has stopped.
  package func close() {
    self.forwarding.close()
    for step in [self.stopping, self.releasing, self.stopped] { step.fulfill(()) }
  }
}
