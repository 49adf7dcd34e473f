package import Raft
import RaftConcurrency

/// Has the leader run this build's migrations when the replica's state lacks them.
///
/// The leader may have an older build, so the command carries the migrations. No result depends on this
/// type: the store runs them itself before a command of this build, and rejects queries without them. A replica
/// whose migration has failed avoids leading, so that an older build goes on serving the state.
package final class Migrator<Machine: StateMachine>: Sendable {
  private struct State {
    var isRunning = false
    /// How many calls want the leadership here, although a migration has failed.
    var leadingCount = 0
    var reported: ReplicaProblem?
    /// Kept at the next change of the store's status.
    var change: Promise<Void>?
    /// How many queries wait for the migrations.
    var waitingCount = 0
  }

  private let forwarding: Forwarding<Machine>
  private let administration: Administration<Machine>
  private let store: any ChangeStore
  private let stopping: Promise<Void>
  private let state = Guarded(State())

  private var node: RaftNode<Machine> { self.forwarding.node }
  package var schema: ChangeStatus.Schema { self.store.status.schema }

  /// `nil` unless the machine has changes.
  init?(
    _ forwarding: Forwarding<Machine>, _ administration: Administration<Machine>,
    until stopping: Promise<Void>
  ) {
    guard let store = forwarding.changeStore else { return nil }
    (self.forwarding, self.administration) = (forwarding, administration)
    (self.store, self.stopping) = (store, stopping)
  }

  /// Begins to follow the store; call it before the node runs.
  ///
  /// A task exists only while there is work.
  func start() { self.store.observeStatus { [weak self] in self?.update() } }

  private func update(_ body: (inout State) -> Void = { _ in }) {
    let (change, begins) = self.state.withLock { state in
      body(&state)
      let schema = self.schema
      var problem: ReplicaProblem?
      if case .failed = schema, state.leadingCount == 0 {
        problem = schema.obstacle.map { ReplicaProblem(.migrationFailed, $0) }
      }
      if exchange(&state.reported, with: problem) != problem {
        if let problem { self.node.report(problem) } else { self.node.resolve(.migrationFailed) }
      }
      let isDue = schema.obstacle != nil && self.stopping.current == nil
      return (state.change.take(), isDue && !exchange(&state.isRunning, with: true))
    }
    change?.fulfill(())
    guard begins else { return }
    Task.detached(executorPreference: self.node.clock.taskExecutor) {
      _ = await self.stopping.race { await self.run() }
      self.update { $0.isRunning = false }
    }
  }

  private func run() async {
    let clock = self.node.clock
    var (failures, retries) = (
      Backoff(from: .seconds(1), upTo: .seconds(30)), Backoff(upTo: .seconds(1))
    )
    // Once the server stops, nothing below suspends, so the cancellation might never arrive.
    while self.stopping.current == nil, case let before = self.store.status,
      before.schema.obstacle != nil
    {
      var (pause, start) = (retries.next(), clock.now())
      do throws(ClusterError) {
        try await self.migrate(after: nil, within: .seconds(3600)) { start = clock.now() }
      } catch {
        if error.kind == .storageFull || !error.isTransient && error.kind != .unsupported {
          if self.store.status.replacementCount == before.replacementCount {
            self.store.note(.failed(error.message))
          }
          // Writes wait for each attempt, so these must take only a small share of the time.
          let least = error.kind == .storageFull ? pause : failures.next()
          pause = max(least, min((clock.now() - start) * 10, .seconds(3600)))
        }
      }
      await self.wait(until: clock.deadline(in: pause)) {
        $0.schema == .current || $0.replacementCount != before.replacementCount
      }
    }
  }

  private func wait(until deadline: Deadline, for isDone: (ChangeStatus) -> Bool) async {
    while !Task.isCancelled, !deadline.isOver, self.stopping.current == nil {
      let change = self.state.withLock { state in
        let change = state.change ?? Promise()
        state.change = change
        return change
      }
      guard !isDone(self.store.status) else { return }
      _ = await change.value(within: deadline.remaining, on: deadline.clock)
    }
  }

  /// Waits until the state has this build's migrations, and asks for them if it is unused.
  package func awaitSchema(until deadline: Deadline) async throws(ClusterError) {
    self.state.withLock { $0.waitingCount += 1 }
    defer { self.state.withLock { $0.waitingCount -= 1 } }
    await self.wait(until: deadline) { status in
      if status.schema == .unused { self.store.note(.outdated) }
      self.forwarding.shared?.migrations.hurry(self)
      return status.schema != .unused && status.schema != .outdated
    }
    guard case let schema = self.schema, schema != .current else { return }
    throw ClusterError(.unavailable, schema.obstacle ?? "timeout: the database is not in use yet")
  }

  /// Runs the body while a failed migration does not keep this replica from leading.
  package func allowingLeadership<Value>(_ body: () async throws(ClusterError) -> Value)
    async throws(ClusterError) -> Value
  {
    self.update { $0.leadingCount += 1 }
    defer { self.update { $0.leadingCount -= 1 } }
    return try await body()
  }

  /// Makes one attempt; the SQL of a correction takes effect only together with the migrations.
  ///
  /// - Parameter digest: That of a comparison whose differences an operator has accepted.
  /// - Throws: An error of the kind `invalid` if the SQL or a migration has failed.
  package func migrate(
    after correction: String?, accepting digest: String? = nil, within limit: Duration,
    willWrite: () -> Void = {}
  ) async throws(ClusterError) {
    let isCorrection: Bool = correction != nil || digest != nil
    guard
      let command = self.store.migrationCommand(after: correction, accepting: digest)
        as? Machine.Command
    else {
      throw ClusterError(.unsupported, "\(Machine.self) is not the machine of a SQLiteApplication")
    }
    let (node, store, deadline) = (self.node, self.store, self.node.clock.deadline(in: limit))
    // After a start, the log may have what the state lacks.
    let (schema, isNew) = try await node.read(.linearizable, retryingFor: limit) { _ in
      (store.status.schema, store.status.isUnused)
    }
    guard schema != .current || isCorrection else { return }
    let turns = !isCorrection && !isNew ? self.forwarding.shared?.migrations : nil
    let isAwaited = self.state.withLock { $0.waitingCount > 0 }
    let turn = await turns?.begin(for: self, isUrgent: isAwaited, on: node.clock)
    defer { turn?.fulfill(()) }
    guard self.schema != .current || isCorrection else { return }
    willWrite()
    let response = try await self.write(
      command, needing: digest == nil ? .migrations : .migrationRepairs, until: deadline)
    do { _ = try (response as? any OperationResponse)?.operationResult() } catch {
      throw ClusterError(.invalid, "\("\(error)".prefix(1000))")
    }
    _ = try? await node.read(.local, retryingFor: .seconds(10)) { _ in store.checkMigrations() }
  }

  private func write(
    _ command: Machine.Command, needing feature: PeerVersions.Feature, until deadline: Deadline
  )
    async throws(ClusterError)
    -> Machine.Response
  {
    let older = await self.forwarding.versions.members(lacking: feature)
    if let leader = self.node.metrics.leader, leader != self.node.id, !older.contains(leader) {
      do { return try await self.forwarding.write(command, within: deadline.remaining) } catch {
        // The leader may have returned to an older release since it was asked.
        guard error.kind == .unsupported else { throw error }
      }
    }
    return try await self.allowingLeadership { () throws(ClusterError) in
      if let leader = self.node.metrics.leader, leader != self.node.id {
        try await self.takeOver(from: leader)
      }
      return try await self.forwarding.write(command, within: deadline.remaining)
    }
  }

  /// An older release does not know the command; writes wait for each attempt, so a failure counts as the migration's.
  private func takeOver(from leader: NodeID) async throws(ClusterError) {
    let (id, metrics) = (self.node.id, self.node.metrics)
    var reason = metrics.problems.filter { $0.kind != .migrationFailed }.withholding(.leading)?
      .description
    if metrics.effectiveMembership.membership?.isVoter(id) != true { reason = "it is not a voter" }
    do {
      guard reason != nil else {
        return try await self.administration.perform(
          .transfer(to: id, from: leader), within: .seconds(3))
      }
    } catch {
      reason = error.message
    }
    throw ClusterError(
      .invalid,
      "the leader runs an older release, and this server cannot take over (\(reason ?? "")): upgrade another voter"
    )
  }
}
