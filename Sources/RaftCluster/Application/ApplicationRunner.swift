package import Raft
import RaftCollections
import RaftConcurrency

/// Fires the timers of a ``RaftApplication``, performs its side effects, and serves its events.
///
/// The leader fires timers by entries that name them. Every replica then checks that the timer is
/// pending and due, so an entry that is repeated, late or early does nothing.
package struct ApplicationRunner<Machine: StateMachine>: Sendable {
  let forwarding: Forwarding<Machine>

  var node: RaftNode<Machine> { self.forwarding.node }

  /// Lets the replica fire timers whenever it leads; call it before the node runs.
  func start(on executor: (any TaskExecutor)?) {
    self.forwarding.application?.fireTimers.withLock {
      $0 = { [weak forwarding = self.forwarding] in
        guard let forwarding, let application = forwarding.application else { return nil }
        return Task.detached(executorPreference: executor) {
          await Self(forwarding: forwarding).fireTimers(of: application)
        }
      }
    }
  }

  func requireApplication() throws(ClusterError) -> ApplicationService {
    guard let application = self.forwarding.application else {
      throw ClusterError(.unsupported, "\(Machine.self) is no RaftApplication")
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
    var batch = ForwardedBatch(leadership: leadership, origin: 0, number: 0, oldest: 0)
    batch.version = version
    for envelope in envelopes {
      var writer = PayloadWriter()
      envelope.write(to: &writer)
      batch.envelopes.append(writer.bytes[...])
    }
    return await self.forwarding.append(batch)
  }

  /// Fires timers while this node leads and has any.
  private func fireTimers(of application: ApplicationService) async {
    let clock = self.node.clock
    // These cannot fire for now, and must not hold up the others.
    var held: (timers: Set<Stamp>, until: Instant) = ([], clock.now())
    var backoff = Backoff(from: Outbox.tick, upTo: .seconds(1))
    while case let signal = application.signal(for: .timerTask),
      let leadership = application.nextRound()
    {
      if held.until <= clock.now() { held = ([], clock.now() + .seconds(60)) }
      let now = self.forwarding.now
      let (due, next) = application.read { state in
        let timers = state.timers.lazy.filter { !held.timers.contains($0.key) }
        return (
          Array(timers.prefix { $0.key.time <= now }.prefix(self.batchCountMax)),
          timers.first?.key.time
        )
      }
      guard !due.isEmpty else {
        await self.wait(for: signal, until: next ?? now + .seconds(60))
        continue
      }
      // Timers wait like other commands while the backlog of effects is full.
      if case let room = application.effectRoom, room > 0 {
        let timers = Array(due.prefix(room))
        held.timers.formUnion(await self.fire(timers, of: application, as: leadership))
      }
      let isStuck = application.read { state in due.allSatisfy { state.timers[$0.key] != nil } }
      if isStuck { await clock.sleep(for: backoff.next()) } else { backoff.reset() }
    }
  }

  /// Appends an entry for each timer, and returns those that this cluster cannot apply now.
  private func fire(
    _ timers: [(key: Stamp, value: ApplicationState.Timer)], of application: ApplicationService,
    as leadership: LeaderID
  ) async -> [Stamp] {
    var (versions, held, reason) = (SortedMap<Int, [Stamp]>(), [Stamp](), "")
    let inForce = self.node.metrics.machineVersion
    for (due, timer) in timers {
      do {
        // Every replica would pause at a command that it cannot decode.
        let reader = PayloadReader(timer.command).rejectingUnknownFields(of: Machine.self)
        let version = Machine.version(of: try Machine.decode(reader))
        versions[version > inForce ? version : 1, default: []].append(due)
      } catch {
        held.append(due)
        reason = "the command of '\(timer.id ?? due.text)' cannot be decoded: \(error)"
      }
    }
    for (version, timers) in versions {
      let envelopes = timers.map { WriteEnvelope(timer: $0) }
      guard let error = await self.append(envelopes, version: version, as: leadership),
        error.kind == .unsupported
      else { continue }
      held += timers
      reason = error.message
    }
    if !held.isEmpty {
      application.log(.error, "timers cannot fire", ["count": held.count, "reason": reason])
    }
    return held
  }
}
