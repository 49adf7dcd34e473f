import Raft
import RaftCluster
import RaftCollections
import RaftConcurrency
import RaftFileStore

/// Starts, restarts and deletes the replicas of a host, and owns the `ReplicaRecord` of each.
///
/// Several parties act on a replica at the same time: the registry assigns and removes it, a
/// failure stops it, a timer restarts it, and an operator may recover it. Starting and stopping
/// take time, and two replicas of one group must never use the same files.
///
/// Requests to start or stop are therefore *directives*, which are carried out one at a time for
/// each group. While one runs, only the newest further directive is kept, since it describes the
/// latest desired state. Groups are independent, so a replica that is slow to stop delays no other.
/// A failed replica is restarted with exponential backoff if that can help; see `ReplicaRetry`.
///
/// Until `close()` discards them, records change only in `change(_:_:)`, under one lock. That
/// method also maintains the set of records that need attention, and wakes the tasks that wait for
/// a change. A name maps to at most one replica, and a withheld replica takes no requests.
final class ReplicaSupervisor<Machine: StateMachine>: Sendable {
  typealias Record = ReplicaRecord<Machine>
  typealias Replica = GroupReplica<Machine>

  private enum Stage {
    /// Hooks can still be added.
    case created
    /// The host runs its replicas.
    case running
    /// The host is shutting down, and directives are ignored.
    case stopping
  }

  private struct State {
    var stage = Stage.created
    var hooks = ReplicaHooks<Machine>()
    /// The number of running hook tasks, for which a shutdown waits.
    var hookCount = 0
    /// The records, by group number.
    var records: [UInt64: Record] = [:]
    /// For each name, the number of the group whose replica takes the requests.
    var numbers: [String: UInt64] = [:]
    /// The groups whose records need attention, so that periodic tasks need not search for them.
    var flagged: Set<UInt64> = []
    /// The tasks that wait for the next change of a name's record; the key `nil` stands for any
    /// record.
    var watchers: [String?: [Promise<Void>]] = [:]

    /// Routes the requests for a replica's name to it, and returns the hooks that the caller must
    /// run.
    mutating func admit(_ replica: Replica) -> ReplicaHooks<Machine> {
      // Keep the higher number: while a replica restarts, its name may have passed to a newer
      // group.
      self.numbers[replica.name] = max(self.numbers[replica.name] ?? 0, replica.log.group)
      if !self.hooks.isEmpty { self.hookCount += 1 }
      return self.hooks
    }

    /// Stops routing requests to a replica, unless its name already belongs to another group.
    mutating func withdraw(_ replica: Replica) {
      if self.numbers[replica.name] == replica.log.group { self.numbers[replica.name] = nil }
    }
  }

  /// How long a restarted replica must run before its failures are forgotten.
  private static var retryResetInterval: Duration { .seconds(10) }
  /// How long a restart waits for the previous state machine to be released, before the host fails.
  private static var releaseTimeout: Duration { .seconds(60) }

  let factory: ReplicaFactory<Machine>
  let withheld: WithheldReplicas
  private let store: SharedStore
  /// Fulfilled with the reason if the host cannot continue.
  private let failure: Promise<StorageError>
  private let state = Guarded(State())

  init(_ factory: ReplicaFactory<Machine>, _ store: SharedStore, failure: Promise<StorageError>) {
    self.factory = factory
    self.store = store
    self.failure = failure
    self.withheld = WithheldReplicas(in: store.path, factory.options)
  }

  private var id: NodeID { self.factory.registry.member.id }
  private var clock: any NodeClock { self.factory.clock }
  private var logger: NodeLogger { self.factory.registry.logger }
  private var isStopping: Bool { self.state.withLock { $0.stage == .stopping } }

  // MARK: Reading

  /// The record of the group with this number.
  subscript(number: UInt64) -> Record? { self.state.withLock { $0.records[number] } }

  /// The record of the replica that takes the requests for a name.
  subscript(name: String) -> Record? {
    self.state.withLock { state in state.numbers[name].flatMap { state.records[$0] } }
  }

  var records: [UInt64: Record] { self.state.withLock { $0.records } }
  /// All replicas, including those that have stopped or are withheld.
  var all: [Replica] { self.state.withLock { $0.records.values.compactMap(\.replica) } }

  /// The replicas that take requests.
  var running: [(name: String, server: RaftServer<Machine>)] {
    self.state.withLock { state in
      state.numbers.compactMap { name, number in
        state.records[number]?.replica?.server.map { (name, $0) }
      }
    }
  }

  /// The records that need attention from a periodic task, in the order of their group numbers.
  var flagged: [(number: UInt64, record: Record)] {
    self.state.withLock { state in
      state.flagged.sorted().compactMap { number in state.records[number].map { (number, $0) } }
    }
  }

  /// Runs `body` with a promise that is fulfilled at the next change for `name`, or for any name if
  /// that is `nil`.
  ///
  /// The promise is registered before `body` runs, so a change between a check and a wait is not
  /// missed.
  func watching<Value, Failure>(
    _ name: String?, _ body: (Promise<Void>) async throws(Failure) -> Value
  ) async throws(Failure) -> Value {
    let change = Promise<Void>()
    self.state.withLock { $0.watchers[name, default: []].append(change) }
    defer {
      self.state.withLock { state in
        state.watchers[name]?.removeAll { $0 === change }
        if state.watchers[name]?.isEmpty == true { state.watchers[name] = nil }
      }
    }
    return try await body(change)
  }

  /// Wakes all watchers, after a change that concerns no single record, such as one of the
  /// registry.
  func wakeWatchers() {
    let watchers = self.state.withLock { exchange(&$0.watchers, with: [:]) }
    for watcher in watchers.values.joined() { watcher.fulfill(()) }
  }

  /// Waits until `condition` holds, the deadline passes or the task is cancelled, and returns
  /// whether it holds.
  @discardableResult
  private func wait(until deadline: Deadline? = nil, for condition: () -> Bool) async -> Bool {
    while !Task.isCancelled, deadline?.isOver != true {
      let holds = await self.watching(nil) { change in
        guard !condition() else { return true }
        _ = await change.value(within: deadline?.remaining ?? .seconds(3600), on: self.clock)
        return false
      }
      if holds { return true }
    }
    return condition()
  }

  /// Changes the record of a group under the lock, and wakes its watchers.
  ///
  /// A missing record is created for `body`, and one that is empty afterwards is removed.
  @discardableResult
  private func change<Value>(_ number: UInt64, _ body: (inout Record, inout State) -> Value)
    -> Value
  {
    let (value, watchers) = self.state.withLock { state in
      var record = state.records[number] ?? Record()
      let former = record.replica?.name
      let value = body(&record, &state)
      record.check()
      state.records[number] = record.isEmpty ? nil : record
      if record.needsAttention {
        state.flagged.insert(number)
      } else {
        state.flagged.remove(number)
      }
      let names = [nil, record.replica?.name ?? former]
      return (value, names.flatMap { state.watchers.removeValue(forKey: $0) ?? [] })
    }
    for watcher in watchers { watcher.fulfill(()) }
    return value
  }

  // MARK: What the host finds out

  /// Records the state machine version that the registry requires of a group, even before its
  /// replica starts.
  func require(version: Int?, of number: UInt64) {
    self.change(number) { record, _ in record.requiredVersion = version }
  }

  /// Returns the groups that are still below their required version, and clears the requirement of
  /// the others.
  func unraised() -> [(number: UInt64, version: Int, node: RaftNode<Machine>?)] {
    self.flagged.compactMap { number, record in
      guard let version = record.requiredVersion else { return nil }
      guard record.node?.metrics.machineVersion ?? 1 >= version else {
        return (number, version, record.node)
      }
      self.change(number) { record, _ in
        if record.requiredVersion == version { record.requiredVersion = nil }
      }
      return nil
    }
  }

  /// Records that a replica may lead as its group's only voter, unless it has stopped or restarted
  /// meanwhile.
  func noteConfirmed(_ replica: Replica) {
    self.change(replica.log.group) { record, _ in
      if record.replica?.ended === replica.ended, replica.failure == nil {
        record.isUnconfirmed = false
      }
    }
  }

  /// Records that the group's leader has found this incarnation of the replica to be current.
  func noteCurrent(_ number: UInt64, as incarnation: Incarnation) {
    self.change(number) { record, _ in
      if record.replica?.log.identity?.incarnation == incarnation { record.isKnownCurrent = true }
    }
  }

  /// Clears the error of a replica's preparation after an operator has corrected it, so that a
  /// repeated correction is rejected.
  func forgetPreparationError(of server: RaftServer<Machine>) {
    guard let number = server.node.hosting?.group else { return }
    self.change(number) { record, _ in
      if record.isPreparing(server) { record.phase = .preparing(error: nil) }
    }
  }

  /// Marks a replica for replacement because its files have been missing for too long.
  func noteLostFiles(of number: UInt64) {
    self.change(number) { record, _ in record.hasLostFiles = record.replica != nil }
  }

  /// Records whether the replacement of a replica waits for a majority, and returns whether that
  /// has changed.
  @discardableResult
  func noteReplacement(of number: UInt64, waits: Bool) -> Bool {
    self.change(number) { record, _ in exchange(&record.isKnownToWait, with: waits) != waits }
  }

  /// Returns whether a replica is the incarnation that the registry has assigned.
  ///
  /// If corruption has destroyed its incarnation, it is assumed to be the first one that it is
  /// compared with. That incarnation may have voted, so it must not be created again empty.
  func replica(_ replica: Replica, is assignment: GroupRegistry.ReplicaAssignment) -> Bool {
    if let known = replica.log.identity?.incarnation { return known == assignment.incarnation }
    return self.change(replica.log.group) { record, _ in
      record.assumedIncarnation = record.assumedIncarnation ?? assignment.incarnation
      return record.assumedIncarnation == assignment.incarnation
    }
  }

  // MARK: Starting

  /// Adds a hook, which is allowed only before the host runs.
  func addHook(_ add: (inout ReplicaHooks<Machine>) -> Void) {
    self.state.withLock { state in
      precondition(state.stage == .created, "add the hooks of replicas before the host runs")
      add(&state.hooks)
    }
  }

  /// Starts the stored replicas.
  ///
  /// - Parameters:
  ///   - unknown: The groups that the registry may never have known. Their replicas stay stopped,
  ///     since they could be mistaken for members of new groups with the same numbers.
  ///   - areUnconfirmed: Whether replicas that are their group's only voter must wait for
  ///     ``noteConfirmed(_:)`` before they lead.
  func open(except unknown: Set<UInt64>, areUnconfirmed: Bool) async {
    self.state.withLock { $0.stage = .running }
    let logs = self.store.groups
    await self.withheld.load(for: logs.map(\.group))
    for log in logs {
      self.change(log.group) { record, _ in
        record.isUnconfirmed = areUnconfirmed
        guard unknown.contains(log.group) else { return }
        record.replica = Replica(log: log, server: nil)
        record.replica?.ended.fulfill(.shutdown)
        record.noteStopped()
      }
    }
    await logs.filter { !unknown.contains($0.group) }.forEach(atOnce: 64) {
      if !Task.isCancelled { await self.start($0) }
    }
  }

  /// Creates and starts the replica for a log, and puts it into service unless it is withheld.
  private func start(_ log: GroupLog) async {
    let server: RaftServer<Machine>
    do {
      server = try self.factory.makeServer(on: log, supervision: self.supervision(of: log.group))
    } catch {
      return self.end(
        Replica(log: log, server: nil),
        (error as? StorageError).map(NodeFailure.storage) ?? .stateMachine("\(error)"))
    }
    let replica = Replica(log: log, server: server)
    let number = log.group
    let isWithheld: Bool = self.withheld.contains(number)
    let hooks = self.change(number) { record, state in
      record.replica = replica
      record.phase = state.hooks.preparations.isEmpty ? .running : .preparing(error: nil)
      server.forwarding.requireVersion(record.requiredVersion ?? 1)
      return isWithheld ? ReplicaHooks() : state.admit(replica)
    }
    if self.state.withLock({ !$0.hooks.preparations.isEmpty }),
      let store = server.forwarding.changeStore
    {
      store.observeStatus { [weak self, weak server] in
        if let server { self?.prepareAgainIfReplaced(server, number) }
      }
    }
    await server.node.hosting?.start { self.end(replica, $0) }
    if !hooks.isEmpty { self.run(hooks, for: server, named: replica.name, number) }
  }

  /// Puts a withheld replica into service and starts its hooks; it does nothing for any other
  /// replica.
  private func release(_ number: UInt64) async {
    guard await self.withheld.remove(number), let replica = self[number]?.replica,
      let server = replica.server
    else { return }
    let hooks: ReplicaHooks<Machine> = self.change(number) { _, state in
      replica.failure == nil ? state.admit(replica) : ReplicaHooks()
    }
    if !hooks.isEmpty { self.run(hooks, for: server, named: replica.name, number) }
  }

  /// Runs hooks in a new task, and records the outcome of the preparations.
  ///
  /// The caller must already have incremented `hookCount`.
  private func run(
    _ hooks: ReplicaHooks<Machine>, for server: RaftServer<Machine>, named name: String,
    _ number: UInt64
  ) {
    Task.detached(executorPreference: self.clock.taskExecutor) {
      await hooks.run(for: server, named: name) { error in
        self.change(number) { record, _ in
          if record.isPreparing(server) { record.phase = .preparing(error: "\(error)") }
        }
      } finish: { count in
        self.change(number) { record, _ in
          guard record.isPreparing(server) else { return true }
          guard count == server.forwarding.changeStore?.status.replacementCount else {
            return false
          }
          record.phase = .running
          record.preparedCount = count
          return true
        }
      }
      self.change(number) { _, state in state.hookCount -= 1 }
    }
  }

  /// Runs the preparations again if an import or a snapshot has replaced the state, which may have
  /// undone them.
  private func prepareAgainIfReplaced(_ server: RaftServer<Machine>, _ number: UInt64) {
    let work = self.change(number) { record, state -> (ReplicaHooks<Machine>, String)? in
      guard let replica = record.replica, replica.server === server, record.phase == .running,
        record.preparedCount != server.forwarding.changeStore?.status.replacementCount
      else { return nil }
      record.phase = .preparing(error: nil)
      state.hookCount += 1
      return (ReplicaHooks(preparations: state.hooks.preparations, isRepeated: true), replica.name)
    }
    if let (hooks, name) = work { self.run(hooks, for: server, named: name, number) }
  }

  /// Returns the supervision that keeps an unconfirmed sole voter out of elections, or `nil` if the
  /// replica is confirmed.
  private func supervision(of number: UInt64) -> Supervision? {
    guard self[number]?.isUnconfirmed == true else { return nil }
    var supervision = Supervision(refillsRolledBackPeers: true) { _, _ in nil }
    supervision.needsConfirmation = { [weak self, id = self.id] logged, _ in
      self?.change(number) { record, _ in
        if logged.membership?.voters != [id] { record.isUnconfirmed = false }
        return record.isUnconfirmed
      } ?? false
    }
    return supervision
  }

  /// Records that a replica has stopped or could not start, takes it out of service, and plans its
  /// retry.
  private func end(_ replica: Replica, _ failure: NodeFailure) {
    replica.server?.replica.close()
    let number = replica.log.group
    let now = self.clock.now()
    let isFailure = failure != .shutdown && !self.store.hasFailed
    // Announce the failure before the replica counts as ended. From then on, a deletion or restart
    // may withdraw the announcement.
    if isFailure { self.factory.heartbeats.note(number, hasFailed: true) }
    let hasRun = replica.server?.node.identity != nil
    let voters = replica.server?.node.voterIDs ?? []
    let others = self.factory.nodes.present.filter { $0 != self.id }
    let awaitsPeers = voters.count > 1 && !Redundancy(of: voters, where: others.contains).works()
    let retry = self.change(number) { record, state in
      state.withdraw(replica)
      replica.ended.fulfill(failure)
      record.replica = replica
      record.retry = ReplicaRetry(
        after: failure, hasRun: hasRun, repairs: self.factory.options.server.repairsCorruption,
        awaitsPeers: awaitsPeers, previous: record.retry, at: now)
      if record.phase != .removing { record.noteStopped() }
      return record.retry
    }
    guard isFailure, retry?.count ?? 1 == 1 else { return }
    let isRetried: Bool = retry != nil && !self.isStopping && self[number]?.phase != .removing
    self.logger.log(
      .error, "replica stopped", ["group": replica.name, "reason": failure, "retried": isRetried])
  }

  // MARK: Directives

  /// Carries out a directive, or queues it if the group is busy.
  ///
  /// A queued directive replaces any earlier queued one, except that a retry is dropped if the
  /// group is busy.
  ///
  /// The call returns at once if the group is busy. Otherwise it waits for the work, but for at
  /// most 250 ms if the replica already exists, since stopping one can be slow.
  func submit(_ directive: Record.Directive, for number: UInt64) async {
    let (wasBusy, exists) = self.change(number) { record, _ in
      if case .retry = directive, record.isBusy {} else { record.next = directive }
      return (exchange(&record.isBusy, with: true), record.replica != nil)
    }
    guard !wasBusy else { return }
    let done = self.work(on: number)
    _ = await exists ? done.value(within: .milliseconds(250), on: self.clock) : done.value()
  }

  /// Waits until a group has no directive left, or the task is cancelled.
  func finishDirectives(for number: UInt64) async {
    await self.wait { self[number]?.isBusy != true }
  }

  /// Starts a task that carries out a group's directives until none is left.
  ///
  /// The caller must have marked the group as busy.
  ///
  /// - Returns: A promise that is fulfilled when the group is idle again.
  private func work(on number: UInt64) -> Promise<Void> {
    let done = Promise<Void>()
    Task(executorPreference: self.clock.taskExecutor) {
      while let next = self.change(
        number,
        { record, _ in
          record.isBusy = record.next != nil
          return record.next.take()
        })
      {
        if !self.isStopping { await self.execute(next, for: number) }
      }
      done.fulfill(())
    }
    return done
  }

  private func execute(_ directive: Record.Directive, for number: UInt64) async {
    switch directive {
    case .follow(let entry): await self.follow(entry.group, named: entry.name, entry.isWithheld)
    case .delete: await self.delete(number)
    case .setAside(let copy): await self.delete(number, after: copy)
    case .retry: await self.restart(number)
    }
  }

  /// Creates, releases, recreates or deletes the local replica so that it matches the registry's
  /// record.
  private func follow(_ group: GroupRegistry.Group, named name: String, _ isWithheld: Bool) async {
    let number = group.number
    guard
      let assignment = (group.assignments + group.leaving).first(where: { $0.server == self.id })
    else { return await self.delete(number) }
    if let replica = self[number]?.replica,
      group.isBeingRemoved || !self.replica(replica, is: assignment)
    {
      await self.delete(number)
    }
    guard !group.isBeingRemoved else {
      if self[number]?.replica == nil { self.factory.reportDeletion(of: assignment, in: name) }
      return
    }
    if !isWithheld { await self.release(number) }
    if self[number]?.replica == nil {
      if isWithheld, (try? await self.withheld.insert(number)) == nil { return }
      // An error is a failure of the whole store, which ends the host.
      guard
        let log = try? await self.store.create(
          number, named: name, incarnation: assignment.incarnation)
      else { return }
      await self.start(log)
    }
    self.factory.scheduleBootstrap(of: group, at: assignment, by: self[number]?.node)
  }

  /// Stops a replica and deletes its data, after giving the archiver a chance to save a leader's
  /// last entries.
  ///
  /// - Parameter copy: Saves the data once the replica has stopped. If it returns `false`, nothing
  ///   is deleted.
  private func delete(_ number: UInt64, after copy: ((Replica) async -> Bool)? = nil) async {
    guard let replica = self[number]?.replica else { return }
    defer { self.factory.nodes.markers?.remove(number) }
    self.change(number) { record, state in
      record.phase = .removing
      state.withdraw(replica)
    }
    if let archiver = self.factory.registry.backups?.archiver, copy == nil,
      let server = replica.server,
      let last = ArchivedReplica(server, number: number, name: replica.name, isEnding: true),
      last.isLeader, !self.withheld.contains(number)
    {
      _ = await self.factory.registry.replica.stopping.race { await archiver.finishLog(of: last) }
    }
    await replica.stop()
    guard await copy?(replica) != false, (try? await self.store.remove(replica.log)) != nil else {
      return self.change(number) { record, _ in record.noteStopped() }
    }
    await self.withheld.remove(number)
    if copy == nil { self.logger.log(.notice, "replica deleted", ["group": replica.name]) }
    self.factory.heartbeats.note(number, hasFailed: false)
    self.change(number) { record, _ in record.noteDeleted() }
  }

  /// Stops a replica, lets `body` make it the only voter, and starts it again.
  ///
  /// Directives for the group wait meanwhile. The replica is restarted even if `body` throws.
  func recover(
    _ number: UInt64, until deadline: Deadline,
    by body: @escaping @Sendable (GroupLog) async throws -> Void
  ) async throws {
    let isOwn = await self.wait(until: deadline) {
      self[number]?.isBusy != true
        && !self.change(number) { record, _ in exchange(&record.isBusy, with: true) }
    }
    guard isOwn else { throw ClusterError(.unavailable, "timeout: the replica is busy") }
    // A cancellation must not leave the replica stopped.
    let task = Task(executorPreference: self.clock.taskExecutor) {
      defer { _ = self.work(on: number) }
      guard !self.isStopping, let replica = self[number]?.replica else {
        throw ClusterError(.unavailable, "the replica has stopped")
      }
      await replica.stop()
      var failure: (any Error)?
      do {
        replica.log.reopen()
        try await body(replica.log)
        self.change(number) { record, _ in record.isUnconfirmed = false }
      } catch {
        failure = error
        await replica.log.close()
      }
      replica.log.reopen()
      await self.start(replica.log)
      if let failure { throw failure }
    }
    try await self.clock.attending { try await task.value }
  }

  // MARK: Retrying

  /// Restarts failed replicas when their retries are due, until the task is cancelled.
  ///
  /// Many failures are temporary, such as a shortage of file descriptors, memory, disk space or
  /// threads. This loop also removes leftover files from the store.
  func retryReplicas() async {
    var cleaned = self.clock.now()
    while !Task.isCancelled {
      await self.clock.sleep(for: .milliseconds(250))
      let now = self.clock.now()
      let due = self.flagged.filter { $0.record.retry?.due ?? .distantFuture <= now }.map(\.number)
      await due.forEach(atOnce: 16) { if !Task.isCancelled { await self.submit(.retry, for: $0) } }
      guard cleaned + .seconds(5) <= now else { continue }
      await self.store.removeLeftovers()
      cleaned = self.clock.now()
    }
  }

  /// Restarts a failed replica whose retry is due, or ends the retries of one that works again.
  private func restart(_ number: UInt64) async {
    let now = self.clock.now()
    guard let record = self[number], let replica = record.replica, let retry = record.retry,
      retry.due <= now, let (name, incarnation) = replica.log.identity
    else { return }
    guard let failure = replica.failure else {
      if retry.due + Self.retryResetInterval <= now { self.endRetries(of: replica) }
      return
    }
    // Wait until the previous state machine is released, since two must not use the same files.
    guard record.node?.hosting?.hasReleasedMachine ?? true else {
      guard retry.due + Self.releaseTimeout <= now else { return }
      let reason = "the machine of '\(name)' hangs since its replica stopped (\(failure))"
      return self.failure.fulfill(StorageError(.application, "\(reason): restart the server"))
    }
    replica.log.reopen()
    self.change(number) { record, _ in record.isKnownCurrent = false }
    self.factory.heartbeats.note(number, hasFailed: false)
    await self.start(replica.log)
    // Wake the replica: a follower starts quiescent, and its leader no longer contacts it.
    self.factory.nodes.wake([number])
    await self.factory.resumeBootstrap(of: name, number, as: incarnation, by: self[number]?.node)
  }

  /// Clears the failure history of a restarted replica once it has a leader and has applied all
  /// committed entries.
  private func endRetries(of replica: Replica) {
    guard let metrics = replica.server?.node.metrics, metrics.leader != nil,
      metrics.applied.nextIndex >= metrics.committed.nextIndex,
      let retry = self.change(
        replica.log.group,
        { record, _ in
          replica.failure == nil ? record.retry.take() : nil
        })
    else { return }
    self.logger.log(
      .notice, "replica works again", ["group": replica.name, "failures": retry.count])
  }

  // MARK: Stopping

  /// Prepares a shutdown by ending hooks, locks and writes, and then stopping the leaders so that
  /// they hand over.
  func drain() async {
    self.state.withLock { $0.stage = .stopping }
    await self.wait { !self.records.values.contains(where: \.isBusy) }
    let options = self.factory.options
    let services = self.all.compactMap { $0.server?.replica }
    let deadline = self.clock.deadline(in: options.server.drainTimeout)
    // Hooks end first, since they still write, for example the outcomes of effects.
    for service in services {
      service.stopping.fulfill(())
      service.releasing.fulfill(())
    }
    await self.wait(until: deadline) { self.state.withLock { $0.hookCount == 0 } }
    let rest = deadline.allowing(.seconds(1))
    await ReplicaService.drain(services) { !rest.isOver && self.failure.current == nil }
    await self.factory.registry.backups?.archiver?.archiveLastEntries(before: rest)
    let snapshots: Deadline = self.clock.deadline(in: options.server.drainTimeout)
    for service in services where self.failure.current == nil {
      service.node.storeSnapshotAtStop(before: snapshots)
    }
    // A hook that ignores its cancellation must not cost the groups their handover.
    let handover = deadline.allowing(options.configuration.electionTimeoutMax)
    let leaders = services.filter { $0.node.hosting?.isLeader == true }
    await leaders.forEach(atOnce: 256) { if !handover.isOver { await $0.stop() } }
  }

  /// Stops the replicas that remain after ``drain()``, and discards all records.
  func close() async {
    await self.all.forEach(atOnce: 1024) { await $0.stop() }
    self.state.withLock { state in
      state.records = [:]
      state.numbers = [:]
      state.flagged = []
    }
    self.wakeWatchers()
  }
}
