package import Raft
import RaftConcurrency
package import RaftCoordination
import RaftSessions
import Synchronization

/// Takes writes at any replica, and gets each into the log exactly once.
///
/// The ``Outbox`` decides what is sent, and the leader's ``BatchLedger`` drops repeated batches. The
/// writer gets the response that its own server's machine returns.
package final class Forwarding<Machine: StateMachine>: Sendable {
  /// `nil` in the simulator, whose keys have the limit of a million and expire only by writes.
  package let keys: KeyService?
  /// The groups of a host share those of its registry.
  package let versions: PeerVersions
  let node: RaftNode<Machine>
  let caller: any ServiceCaller
  let keyLifetime: UInt64
  /// By how much a write with a key may be late; clients retry for half of the key's lifetime.
  let keyMargin: Duration
  package let coder = ResponseCoder<Machine.Response>.make(for: Machine.self)
  let hasWarned = Atomic(false)
  let versionMin = Atomic(1)
  /// The newest version of the machine under which this server has asked the older members again.
  let surveyedVersion: Atomic<Int> = Atomic(1)
  /// The task that removes expired keys; there is none without keys.
  let sweeper = Guarded<(task: Task<Void, Never>?, isClosed: Bool)>((nil, false))
  let comparer = Guarded(Comparer())
  let outbox: Outbox
  let applier: EnvelopeApplier
  /// `nil` unless the machine has changes.
  let pipeline: ChangePipeline<Machine>?
  /// `nil` unless the machine is a ``RaftApplication``.
  package let application: ApplicationService?
  /// `nil` unless operations can be tried on a copy of the state.
  let trial: ActionTrial<Machine>?
  let ledger = Guarded(BatchLedger())
  private let executor: (any TaskExecutor)?
  /// `nil` unless the replica belongs to a host.
  let shared: SharedForwarding?

  /// Lets the outbox and the node call their owner without a reference cycle.
  private final class Sender: WriteSource, @unchecked Sendable {
    /// Set once, before the first write.
    weak var forwarding: Forwarding?

    func takeBatches(as leadership: LeaderID?, _ propose: (PreparedEntries, UInt64) -> WriteError?)
    {
      guard let forwarding else { return }
      if let leadership, forwarding.isReadyToAppend {
        while let batch = forwarding.outbox.nextBatch(for: leadership) {
          if let error = propose(batch.entries, batch.number) { self.reject(batch.number, error) }
        }
      }
      // The core takes nothing while the outbox has a leadership that is not its own.
      if let known = forwarding.outbox.dueLeadership,
        known != leadership || !forwarding.isReadyToAppend
      {
        forwarding.startSender()
      }
    }

    func reject(_ number: UInt64, _ error: WriteError) {
      guard let forwarding, error != .outcomeUnknown else { return }
      forwarding.finishBatch(number, raising: forwarding.pendingVersion, ClusterError(error))
    }
  }

  /// Creates it before the node runs; the seed must differ between all servers and starts.
  ///
  /// The core of a leader takes the batches itself. Each other batch is sent by a task on the
  /// executor, so an idle replica needs no task.
  package init(
    _ node: RaftNode<Machine>, caller: any ServiceCaller, on executor: (any TaskExecutor)? = nil,
    seed: UInt64 = .random(in: .min ... .max), keyLifetime: Duration = .seconds(600),
    keys: KeyService? = nil, isStateInMemory: Bool = false,
    limits: ApplicationLimits = ApplicationLimits(), shared: SharedForwarding? = nil
  ) {
    (self.node, self.caller, self.keys, self.shared) = (node, caller, keys, shared)
    self.versions = keys?.versions ?? PeerVersions(node, caller: caller)
    self.keyLifetime = UInt64(clamping: keyLifetime.nanoseconds)
    let keyMargin: Duration =
      keyLifetime > .zero ? max(keyLifetime / 4, .seconds(1)) : .seconds(600)
    self.keyMargin = keyMargin
    let sender = Sender()
    self.outbox = Outbox(
      origin: seed, clock: node.clock, bytesMax: node.configuration.pendingBytesMax,
      host: node.hosting?.host
    ) { sender.forwarding?.sendWrites(to: $0, isFull: $1) }
    self.executor = executor
    self.application = (Machine.self as? any RaftApplication.Type).map {
      ApplicationService($0, for: node, limits: limits)
    }
    self.trial = ActionTrial(on: node.clock)
    // Weak, since the service holds the node, which holds the applier.
    self.applier = EnvelopeApplier(
      self.outbox, application: self.application, holder: node.machineHolder
    ) {
      [coder, weak keys] in Self.encode($0, coder, keys)
    }
    self.pipeline = node.takeChangeStore().map { [applier] in
      ChangePipeline(node, $0, applier, keyMargin: keyMargin, on: executor)
    }
    sender.forwarding = self
    self.applier.announceCommit = node.announceCommit
    if keys != nil { self.applier.onKeys = { [weak self] in self?.startSweeping() } }
    if self.application != nil { self.outbox.requireState() }
    if self.pipeline != nil {
      self.application?.buffer.obstacle.replace { [weak self] in self?.obstacle(to: $0) }
    }
    self.application?.isLeader.replace { [weak self] in self?.node.isLeader == true }
    self.applier.logUndoNotice = { [weak self] in self?.logUndoNotice() ?? false }
    node.checkState(
      onCommands: { [weak self] in self?.startComparing() },
      logDigest: { [weak self] in await self?.logDigest() })
    node.handleEnvelopes(with: self.applier, from: sender)
    if isStateInMemory { self.outbox.allowState() }
    if node.configuration.role == .witness { self.close("a witness takes no writes") }
    node.hosting?.observe { [weak self] vote, pause in
      guard let pause else { return self?.follow(vote) ?? () }
      self?.outbox.close("\(pause)")
      self?.pipeline?.close()
      self?.application?.close("\(pause)")
      self?.stopComparing()
    }
  }

  /// Lets each further write put at least this version of the state machine into force.
  package func requireVersion(_ version: Int) { self.versionMin.max(version, ordering: .relaxed) }

  /// `nil` unless the machine has changes.
  package var changeStore: (any ChangeStore)? { self.pipeline?.store }

  /// Whether no write waits.
  var isIdle: Bool { self.outbox.isEmpty }

  /// Rejects further writes.
  func beginShutdown() { self.outbox.reject("this server is shutting down") }

  /// Fails all present and future writes.
  func close() { self.close(self.node.stopReason) }

  private func close(_ reason: String) {
    self.outbox.close(reason)
    self.pipeline?.close()
    self.application?.close(reason)
    self.stopSweeping(isClosed: true)
    self.stopComparing()
  }

  /// Follows the node's leader until the node stops or the task is cancelled.
  ///
  /// A hosted node needs no such task, since it reports its changes to an observer.
  package func run() async {
    guard self.node.configuration.role != .witness else { return }
    await withDiscardingTaskGroup { group in
      group.addTask {
        for await case let pause? in self.node.watch(\.pause) { self.close("\(pause)") }
      }
      group.addTask { await self.versions.run(beside: self.node) }
      if self.application != nil { group.addTask { await self.watchVersion() } }
      for await vote in self.node.watch(\.vote) { self.follow(vote) }
      self.close()
      group.cancelAll()
    }
  }

  private func follow(_ vote: Vote) {
    self.noteVersion()
    self.outbox.setLeadership(vote.isCommitted ? vote.leader : nil)
    self.pipeline?.noteLeadershipChange()
    let leadership: LeaderID? =
      vote.isCommitted && vote.leader.node == self.node.id ? vote.leader : nil
    self.application?.lead(leadership)
    self.compare(as: leadership)
  }

  // MARK: Writers

  /// Whether older releases would apply a command of this version otherwise than this one does.
  ///
  /// An existing machine becomes a ``RaftApplication`` with a new version, which they do not have.
  func mayHaveActions(under version: Int) -> Bool {
    self.application != nil && max(version, self.node.metrics.machineVersion) >= Machine.version
  }

  /// The error for members that are known to have a library without timers, events and effects.
  func olderReleaseError() async -> ClusterError? {
    let members = await self.versions.members(lacking: .actions)
    guard !members.isEmpty else { return nil }
    return ClusterError(
      .unsupported,
      "a RaftApplication needs this release of the library on all members: upgrade or remove "
        + members.map { "node \($0)" }.joined(separator: ", ")
        + "; for a rolling upgrade, raise the machine's version and use Step only under that version"
    )
  }

  /// The cluster's time if this node knows it, or else that of its own clock.
  package var now: Timestamp { self.node.clusterTime ?? self.node.clock.timestamp() }

  /// A client of the locks and the configuration that are replicated beside the machine.
  package var coordination: CoordinationClient {
    var client = CoordinationClient(clock: self.node.clock) { command, limit throws(SessionError) in
      do throws(ClusterError) {
        return try await self.write(WriteEnvelope(.coordination(command)), within: limit)
      } catch {
        throw error.mayHaveTakenEffect ? .outcomeUnknown(error.message) : .notWritten(error.message)
      }
    } read: { query in
      try await self.node.read(query.consistency, retryingFor: .seconds(10)) { _ in
        self.applier.coordination.answer(query)
      }
    }
    client.replica = LocalReplica(self.node, self.applier.signals)
    if self.pipeline != nil {
      client.extend = { await self.extend($0, claim: $1, by: $2, within: $3) }
    }
    return client
  }

  /// Whether this server has applied a write with this key, which has not expired by the log's time.
  package func hasAppliedKey(key: String) async -> Bool {
    let record = try? await self.node.inspect { _ in
      self.applier.state.keys.record(of: key, at: self.applier.time)
    }
    return record != nil
  }

  /// Waits until the node has started, and throws if it can never hold a lock.
  func requireLocks() async throws(ClusterError) {
    // Unlike a request to the node, this wait ends when the task is cancelled.
    while await self.node.mustRepairFirst, !Task.isCancelled {
      await self.node.clock.sleep(for: .milliseconds(100))
    }
    try await self.node.waitForStart()
    guard self.node.configuration.role == .replica else {
      throw ClusterError(.unsupported, "a witness holds no locks")
    }
    guard self.outbox.allowsState else { throw .durableMachine }
  }

  // MARK: Sending

  /// Whether a batch needs no preparation before it enters this node's log.
  private var isReadyToAppend: Bool {
    self.pipeline == nil && self.node.allowsEnvelopes
      && (self.application == nil
        || self.versions.isKnownToAll(.actions) && !self.mayBeginConfirming && !self.mayBeginUndoing
          && self.application?.writeGate.isOpen == true)
  }

  private func sendWrites(to leadership: LeaderID, isFull: Bool) {
    guard leadership.node == self.node.id, self.isReadyToAppend else { return self.startSender() }
    self.shareRecord(as: leadership)
    self.node.offerWrites(isFull: isFull)
  }

  private func startSender() {
    // Commands that run on the leader may be slow, and a reply waits for them.
    if let shared, self.pipeline == nil {
      return shared.add { [weak self] in self?.takeSharedBatch() }
    }
    Task.detached(executorPreference: self.executor) { [weak self] in
      await self?.deliver(self?.takeBatch())
    }
  }

  /// Takes the batch that is due.
  ///
  /// The writer does not take it, so that it includes the writes that arrive until a task runs.
  private func takeBatch() -> ForwardedBatch? {
    let batch = self.outbox.nextBatch()
    if batch != nil { self.outbox.wakeIfNeeded() }
    return batch
  }

  /// Returns the batch that is due if it can share a call, and otherwise delivers it.
  private func takeSharedBatch() -> SharedForwarding.Batch? {
    let taken = self.takeBatch()
    guard let batch = taken, batch.leadership.node != self.node.id,
      batch.envelopes.bytes.count <= SharedForwarding.batchBytesMax,
      self.application == nil || self.versions.isKnownToAll(.actions),
      let group = self.node.hosting?.group, let (leader, body) = self.request(for: batch)
    else {
      Task.detached(executorPreference: self.executor) { await self.deliver(taken) }
      return nil
    }
    let version = self.pendingVersion
    return .init(leader: leader, part: .init(group: group, bytes: body)) { outcome in
      var isFirst = true
      switch outcome {
      case .success(.accepted): return self.finishBatch(batch.number, raising: version, nil)
      case .success(.rejected(let error)):
        return self.finishBatch(batch.number, raising: version, error)
      case .success(.notLeading): isFirst = false
      case .failure(let error): isFirst = !ClusterError(error, "").mayHaveTakenEffect
      case nil: break
      }
      Task.detached(executorPreference: self.executor) { [isFirst] in
        let rejection = await self.send(body, of: batch.number, to: leader, isFirst: isFirst)
        self.finishBatch(batch.number, raising: version, rejection)
      }
    }
  }

  /// Appends or sends a batch; without one, it waits until one is due.
  private func deliver(_ batch: ForwardedBatch?) async {
    if let batch {
      let version = self.pendingVersion
      let rejection =
        await batch.leadership.node == self.node.id ? self.append(batch) : self.send(batch)
      self.finishBatch(batch.number, raising: version, rejection)
    } else if let due = self.outbox.takeFlushDeadline() {
      await self.outbox.waitForFlushTimer(at: due)
    }
  }

  private func finishBatch(_ number: UInt64, raising version: Int?, _ rejection: ClusterError?) {
    // All hosts support the required version, but the leader may not have heard that from each yet.
    self.outbox.finishBatch(
      number, rejection: rejection, retryingUpTo: rejection?.kind == .unsupported ? version : nil)
  }

  /// The version that is required, but not in force yet.
  ///
  /// It is not inlined, since a copy of the metrics would cost the sending task another allocation.
  @inline(never)
  private var pendingVersion: Int? {
    let required = self.versionMin.load(ordering: .relaxed)
    return required > 1 && self.node.metrics.machineVersion < required ? required : nil
  }

  /// The leader, and the body of the call to it; `nil` if its address is unknown.
  @inline(never)
  private func request(for batch: ForwardedBatch) -> (leader: Member, body: [UInt8])? {
    let (metrics, leader) = (self.node.metrics, batch.leadership.node)
    // A leader that removes itself is only in the committed membership.
    let member =
      metrics.effectiveMembership.membership?.member(leader)
      ?? metrics.committedMembership.membership?.member(leader)
    var batch = batch
    (batch.cluster, batch.sender) = (metrics.cluster ?? batch.cluster, self.node.id)
    if !self.versions.isKnownToLack(.timeLimits) {
      // The wall clock is read first, so that a pause of the process can only shorten the limit.
      let time: Timestamp = self.node.clock.timestamp()
      let remaining: Duration = max(batch.deadline - self.node.clock.now(), .zero)
      batch.timeLimit = .init(sentAt: time, nanoseconds: UInt64(remaining.nanoseconds))
    }
    return member.map { ($0, batch.bytes) }
  }

  private func send(_ batch: ForwardedBatch) async -> ClusterError? {
    // An older leader would not check this.
    if self.mayHaveActions(under: batch.version), let error = await self.olderReleaseError() {
      return error
    }
    guard let (leader, body) = self.request(for: batch) else {
      return ClusterError(.unavailable, "the address of the leader is not known yet")
    }
    return await self.send(body, of: batch.number, to: leader, isFirst: true)
  }

  /// Sends a batch until the leader replies; returns the reason if it never enters the log.
  ///
  /// - Parameter isFirst: Whether no earlier attempt can have been delivered.
  private func send(_ body: [UInt8], of number: UInt64, to member: Member, isFirst: Bool) async
    -> ClusterError?
  {
    let (leader, address) = (member.id, member.address)
    var body: [UInt8] = body
    var (isFirst, waitReason) = (isFirst, "")
    // Batches and their retries share the connection, so retries must not crowd out the rest.
    var timeout = 2 + min(body.count >> 15, 8) + body.count >> 20
    let timeoutMax = 4 * timeout
    repeat {
      do throws(TransportError) {
        let reply = try await self.caller.call(
          Calls.write, body, at: address, member: leader,
          within: self.node.configuration.appendTimeout * timeout)
        switch ForwardedBatch.Reply(reply) {
        case .accepted: return nil
        case .rejected(let error): return error
        case .notLeading: waitReason = "node \(leader) no longer leads"
        }
      } catch .remote(let reason) where reason.contains(ForwardedBatch.notAnEnvelope.message) {
        // The leader has been rolled back to release 0.7.0, which cannot read the time limit.
        body = ForwardedBatch.removingTimeLimit(from: body)
        await self.versions.askAll()
      } catch {
        waitReason = "the leader, node \(leader): \(error)"
        if isFirst, case let failure = ClusterError(error, waitReason), !failure.mayHaveTakenEffect
        {
          return failure.kind == .unsupported ? .olderRelease([leader]) : failure
        }
        if case .timedOut = error { timeout = min(2 * timeout, timeoutMax) }
      }
      isFirst = false
      self.node.hosting?.wake()
      await self.node.clock.sleep(for: Outbox.tick)
    } while !Task.isCancelled && self.outbox.shouldResend(number, after: waitReason)
    return nil
  }
}

extension RaftNode {
  /// Why requests fail after the node has stopped.
  package var stopReason: String {
    self.hosting == nil
      ? "this server has stopped"
      : "this replica has stopped, for example because its group was moved or removed"
  }
}
