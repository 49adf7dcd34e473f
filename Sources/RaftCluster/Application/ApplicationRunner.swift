package import Raft
import RaftConcurrency
import Synchronization

/// Fires the timers of a ``RaftApplication``, performs its side effects, and serves its events.
///
/// The ``ApplicationState`` only records what is due. This type does the work that needs a clock or
/// the outside world, and has no state of its own. On the leader, a ``TimerTask`` fires the timers
/// and logs each ``Confirmation``, and `performEffects` calls the application's handler. Reading
/// events and the operators' requests work on any replica.
///
/// Invariant: timers and side effects change in the replicated state only through log entries. So a
/// new leader continues from its own copy of that state, and repeats whatever its predecessor did
/// not log.
package struct ApplicationRunner<Machine: StateMachine>: Sendable {
  let forwarding: Forwarding<Machine>

  var node: RaftNode<Machine> { self.forwarding.node }

  /// Arranges for a ``TimerTask`` to start whenever the leader needs one; call it before the node
  /// runs.
  func start(on executor: (any TaskExecutor)?) {
    self.forwarding.application?.fireTimers.replace { [weak forwarding = self.forwarding] in
      guard let forwarding, let application = forwarding.application else { return nil }
      return Task.detached(executorPreference: executor) {
        var task = TimerTask(Self(forwarding: forwarding), application)
        await task.run()
      }
    }
  }

  /// Returns the application's service; throws for a witness, or if the state machine has none.
  func requireApplication() throws(ClusterError) -> ApplicationService {
    guard let application = self.forwarding.application else {
      throw ClusterError(.unsupported, "\(Machine.self) is not a RaftApplication")
    }
    guard self.node.configuration.role == .replica else {
      throw ClusterError(.unsupported, "a witness has no state")
    }
    return application
  }

  /// The maximum number of timers or reports in one append.
  ///
  /// On SQLite they share one log entry, so the number depends on the size limit of entries.
  var batchCountMax: Int { min(max(self.node.entryBytesMax / 2048, 1), 512) }

  /// Waits until the signal is fulfilled or the cluster's time reaches `time`.
  ///
  /// A wait for a time ends after a minute at most, because clocks can be adjusted. Callers must
  /// therefore check the time again.
  func wait(for signal: Promise<Void>, until time: Timestamp?) async {
    guard let time else { return await signal.value() ?? () }
    let clock = self.node.clock
    // Wake a quiescent group in two cases. If the time is overdue, all clocks may have been set
    // forward, which the leader learns only from its peers. If the log is ahead of the clocks, a
    // quiescent leader does not record the log's time.
    if time + .seconds(1) < clock.timestamp() || self.node.isLogAhead { self.node.hosting?.wake() }
    let isGuess = self.node.clusterTime == nil
    let deadline = clock.deadline(in: min(time - self.forwarding.now, .seconds(60)))
    _ = await signal.race {
      // A new leader uses its own clock, which may be slow, until it has compared those of the
      // other members. Poll for that, and return early once the cluster's time is known.
      let first = isGuess && self.node.hosting?.isQuiescent != true ? Outbox.tick : .seconds(60)
      var backoff = Backoff(from: first, upTo: .seconds(60))
      repeat {
        await backoff.wait(until: deadline)
      } while !Task.isCancelled && !deadline.isOver && self.node.clusterTime == nil
    }
  }

  /// Appends envelopes that no writer waits for, and waits until they are applied or have failed.
  ///
  /// - Returns: The error, or `nil` on success.
  func append(_ envelopes: [WriteEnvelope], version: Int = 1, as leadership: LeaderID) async
    -> ClusterError?
  {
    if let error = await self.forwarding.olderReleaseError() { return error }
    if let error = await self.forwarding.beginConfirming(as: leadership) { return error }
    return await self.forwarding.propose(
      ForwardedBatch(envelopes, version: version, as: leadership))
  }

  /// Logs a ``Confirmation`` of the applied commands' actions, and waits until it is applied.
  ///
  /// Call it only after ``Forwarding/waitForCheckedHistory(as:)``.
  ///
  /// - Parameter isBarrier: Whether to append an entry even if there is nothing to confirm. Once
  ///   that entry is applied, so are all writes before it.
  /// - Returns: Whether a confirmation was logged and applied.
  @discardableResult
  func confirmActions(as leadership: LeaderID, isBarrier: Bool = false) async -> Bool {
    // Read the last command's index before the state, so that the state includes its actions.
    guard let application = self.forwarding.application,
      case let last = application.beginRecord(at: self.node.clock.now()),
      var confirmation = application.read({
        $0.confirmation(through: last, bytesMax: self.partBytes)
      }) ?? (isBarrier ? .first : nil)
    else { return false }
    if let feature = confirmation.causes.map(\.feature).max(), feature >= .effectOptions,
      case let older = await self.forwarding.versions.members(preventing: feature),
      !older.isEmpty
    {
      self.forwarding.keys?.warnOnce(
        "timers, events and effects wait", "reason",
        "an operation uses options that need this release of the library on the nodes \(older)",
        in: application.name)
      return false
    }
    if confirmation.causes.first?.byteCount ?? 0 > self.node.entryBytesMax / 2 {
      if await self.allowsParts(application) {
        return await self.log(inParts: confirmation, as: leadership)
      }
      confirmation = confirmation.hashed
    }
    return await self.log(.confirmation(confirmation), as: leadership)
      && application.read { $0.confirmed ?? 0 >= confirmation.through }
  }

  /// Logs which of these timers complete side effects that were cancelled before any attempt.
  ///
  /// The replicated state marks the result of every cancelled effect as unknown. Only a replica
  /// that has followed the effect since its request knows better; see ``SideEffect/Standing``.
  ///
  /// - Returns: Whether there were any. The caller must then choose its timers again.
  func clarifyOutcomes(of timers: [Stamp], as leadership: LeaderID) async -> Bool {
    let known: [Stamp] =
      self.forwarding.application?.read { timers.filter($0.knowsUnattempted) } ?? []
    guard !known.isEmpty else { return false }
    let entries: [WriteEnvelope] = known.map { WriteEnvelope(.application(.unattempted($0))) }
    if await self.append(entries, as: leadership) != nil {
      await self.node.clock.sleep(for: Outbox.tick * 10)
    }
    return true
  }

  /// The size limit for one ``ConfirmationPart``, and for a confirmation of several commands.
  private var partBytes: Int { min(self.node.entryBytesMax / 2, 1 << 20) }

  /// Returns whether confirmations may be logged in parts, which release 0.5.0 cannot read.
  ///
  /// The first part in the log makes a rollback to that release impossible.
  func allowsParts(_ application: ApplicationService) async -> Bool {
    if application.read(\.checksOrder) { return true }
    return await self.forwarding.versions.isLackedByNone(.confirmationParts)
  }

  /// Logs a confirmation in parts, and returns whether it was applied.
  ///
  /// It returns `false` at once if another task is logging parts. Parts are matched only by their
  /// offsets, so those of two confirmations must not interleave.
  func log(inParts confirmation: Confirmation, as leadership: LeaderID) async -> Bool {
    guard let application = self.forwarding.application,
      !application.isLoggingParts.exchange(true, ordering: .acquiring)
    else { return false }
    defer { application.isLoggingParts.store(false, ordering: .releasing) }
    for part in confirmation.parts(ofAtMost: self.partBytes) {
      guard await self.log(.part(part), as: leadership) else { return false }
    }
    return application.read { $0.checksOrder && $0.confirmed ?? 0 >= confirmation.through }
  }

  /// Appends one entry, and returns whether it was applied.
  private func log(_ entry: ApplicationEntry, as leadership: LeaderID) async -> Bool {
    await self.forwarding.propose(
      ForwardedBatch([WriteEnvelope(.application(entry))], as: leadership))
      == nil
  }
}
