package import Raft
import RaftConcurrency
import Synchronization

/// Fires the timers of a ``RaftApplication``, performs its side effects, and serves its events.
///
/// On the leader, a ``TimerTask`` fires the timers and logs each ``Confirmation``.
package struct ApplicationRunner<Machine: StateMachine>: Sendable {
  let forwarding: Forwarding<Machine>

  var node: RaftNode<Machine> { self.forwarding.node }

  /// Lets the replica fire timers whenever it leads; call it before the node runs.
  func start(on executor: (any TaskExecutor)?) {
    self.forwarding.application?.fireTimers.replace { [weak forwarding = self.forwarding] in
      guard let forwarding, let application = forwarding.application else { return nil }
      return Task.detached(executorPreference: executor) {
        var task = TimerTask(Self(forwarding: forwarding), application)
        await task.run()
      }
    }
  }

  func requireApplication() throws(ClusterError) -> ApplicationService {
    guard let application = self.forwarding.application else {
      throw ClusterError(.unsupported, "\(Machine.self) is not a RaftApplication")
    }
    guard self.node.configuration.role == .replica else {
      throw ClusterError(.unsupported, "a witness has no state")
    }
    return application
  }

  /// How many timers or reports are appended together; on SQLite, they share one entry.
  var batchCountMax: Int { min(max(self.node.entryBytesMax / 2048, 1), 512) }

  /// Waits for the signal or until this time, but for a minute at most, since clocks can be set.
  func wait(for signal: Promise<Void>, until time: Timestamp?) async {
    guard let time else { return await signal.value() ?? () }
    let clock = self.node.clock
    // A quiescent leader learns only from its peers that all clocks were set forward, and it does not
    // record the time of a log that is ahead of them.
    if time + .seconds(1) < clock.timestamp() || self.node.isLogAhead { self.node.hosting?.wake() }
    let isGuess = self.node.clusterTime == nil
    let deadline = clock.deadline(in: min(time - self.forwarding.now, .seconds(60)))
    _ = await signal.race {
      // A new leader goes by its own clock, which may be slow, only until it has compared the others.
      let first = isGuess && self.node.hosting?.isQuiescent != true ? Outbox.tick : .seconds(60)
      var backoff = Backoff(from: first, upTo: .seconds(60))
      repeat {
        await backoff.wait(until: deadline)
      } while !Task.isCancelled && !deadline.isOver && self.node.clusterTime == nil
    }
  }

  /// Appends envelopes that have no writer, and waits until they are applied or given up.
  func append(_ envelopes: [WriteEnvelope], version: Int = 1, as leadership: LeaderID) async
    -> ClusterError?
  {
    if let error = await self.forwarding.olderReleaseError() { return error }
    if let error = await self.forwarding.beginConfirming(as: leadership) { return error }
    return await self.forwarding.propose(
      ForwardedBatch(envelopes, version: version, as: leadership))
  }

  /// Logs what the applied commands have asked for, and waits until that is applied.
  ///
  /// - Parameter isBarrier: Whether it appends an entry even if there is nothing to log.
  /// - Returns: Whether it has logged anything.
  @discardableResult
  func confirmActions(as leadership: LeaderID, isBarrier: Bool = false) async -> Bool {
    // It is read first, so that the state has the actions of that command.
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

  /// Logs which of these completions belong to effects that were cancelled before any attempt.
  ///
  /// The state calls the result of each cancelled effect unknown, since only a replica that has followed the
  /// effect from its beginning knows better; see ``SideEffect/Standing``.
  ///
  /// - Returns: Whether there are any; the timers must then be chosen again.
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

  private var partBytes: Int { min(self.node.entryBytesMax / 2, 1 << 20) }

  /// Whether the log may get parts; the first one ends the rollback to release 0.5.0.
  func allowsParts(_ application: ApplicationService) async -> Bool {
    if application.read(\.checksOrder) { return true }
    return await self.forwarding.versions.isLackedByNone(.confirmationParts)
  }

  /// Returns `false` at once while another task does so, since only its offset ties a part to the others.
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

  private func log(_ entry: ApplicationEntry, as leadership: LeaderID) async -> Bool {
    await self.forwarding.propose(
      ForwardedBatch([WriteEnvelope(.application(entry))], as: leadership))
      == nil
  }
}
