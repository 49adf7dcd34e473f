package import Raft
import RaftCollections
import RaftConcurrency
import Synchronization

/// Fires the timers of a ``RaftApplication``, performs its side effects, and serves its events.
///
/// The leader fires timers by entries that name them. Every replica then checks that the timer is
/// pending and due, so an entry that is repeated, late or early does nothing. The same task logs each
/// ``Confirmation``.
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
    return await self.forwarding.append(ForwardedBatch(envelopes, version: version, as: leadership))
  }

  /// Logs what the applied commands have asked for; returns whether there was anything to log.
  @discardableResult
  func confirmActions(as leadership: LeaderID) async -> Bool {
    // It is read first, so that the state has the actions of that command.
    guard let application = self.forwarding.application,
      case let last = LogIndex(application.lastCommand.load(ordering: .acquiring)),
      let confirmation = application.read({
        $0.confirmation(through: last, bytesMax: self.node.entryBytesMax / 2)
      })
    else { return false }
    let batch = ForwardedBatch([WriteEnvelope(entry: .confirmation(confirmation))], as: leadership)
    _ = await self.forwarding.propose(batch)
    return application.read { $0.confirmed ?? 0 >= confirmation.through }
  }

  /// Confirms actions and fires timers while this node leads and has any.
  private func fireTimers(of application: ApplicationService) async {
    let clock = self.node.clock
    // These cannot fire for now, and must not hold up the others.
    var held: (timers: Set<Stamp>, until: Instant) = ([], clock.now())
    // The timers through this one wait for room in the backlog of effects.
    var waiting = Stamp(time: .epoch, number: 0)
    var rounds = (count: 0, at: Timestamp.epoch)
    var backoff = Backoff(from: Outbox.tick, upTo: .seconds(1))
    while case let signal = application.signal(for: .timerTask),
      let leadership = application.nextRound()
    {
      let needsConfirmation = application.hasUnconfirmedActions
      if needsConfirmation, await !self.confirmActions(as: leadership) {
        await clock.sleep(for: backoff.next())
        continue
      }
      if held.until <= clock.now()
        || application.hasRemovedTimer.exchange(false, ordering: .relaxed)
      {
        (held, waiting) = (([], clock.now() + .seconds(60)), Stamp(time: .epoch, number: 0))
      }
      let (now, room) = (self.forwarding.now, application.effectRoom)
      var (due, next) = application.read { state in
        let timers = state.timers.elements(
          from: room > 0 ? Stamp(time: .epoch, number: 0) : waiting
        )
        .lazy.filter { !held.timers.contains($0.key) && (room > 0 || $0.key > waiting) }
        let count = room > 0 ? min(room, self.batchCountMax) : self.batchCountMax
        return (Array(timers.prefix { $0.key.time <= now }.prefix(count)), timers.first?.key.time)
      }
      guard !due.isEmpty else {
        backoff.reset()
        if needsConfirmation { continue }
        let latest = now + .seconds(room > 0 ? 60 : 1)
        await self.wait(for: signal, until: room > 0 ? next ?? latest : min(next ?? latest, latest))
        continue
      }
      if room <= 0 {
        let (buffer, last) = (application.buffer, due[due.count - 1].key)
        due.removeAll {
          (try? buffer.asksForEffects(buffer.name(of: PayloadReader($0.value.command)))) == true
        }
        guard !due.isEmpty else {
          waiting = last
          await Task.yield()
          continue
        }
      }
      // The time of a test stands still while there is work.
      if application.buffer.isUnderTest {
        rounds = rounds.at == now || rounds.count > 5000 ? (rounds.count + 1, now) : (0, now)
        if rounds.count > 5000 {
          application.noteMistake(
            "timers have set each other 5000 times without any time in between")
          held.timers.formUnion(due.map(\.key))
          continue
        }
      }
      held.timers.formUnion(await self.fire(due, of: application, as: leadership))
      let isStuck = application.read { state in due.allSatisfy { state.timers[$0.key] != nil } }
      if isStuck { await clock.sleep(for: backoff.next()) } else { backoff.reset() }
    }
  }

  /// The pending timers that have ended this server twice, by the names of their commands.
  ///
  /// Other timers with such a command are likely to do the same, and wait too.
  private func fatalTimers(of application: ApplicationService) -> [String: Stamp] {
    guard let marker = self.forwarding.applier.marker, marker.holdsCommands else {
      return [:]
    }
    var fatal: [String: Stamp] = [:]
    let now = self.forwarding.now
    for (due, timer) in application.read(\.timers).lazy.prefix(while: { $0.key.time <= now }) {
      guard let name = try? application.buffer.name(of: PayloadReader(timer.command)) else {
        continue
      }
      if marker.holds(command: due.number, named: name) { fatal[name] = due }
    }
    return fatal
  }

  /// Appends an entry for each timer, and returns those that this cluster cannot apply now.
  private func fire(
    _ timers: [(key: Stamp, value: ApplicationState.Timer)], of application: ApplicationService,
    as leadership: LeaderID
  ) async -> [Stamp] {
    var (versions, held, reason) = (SortedMap<Int, [Stamp]>(), [Stamp](), "")
    let inForce = self.node.metrics.machineVersion
    let fatal = self.fatalTimers(of: application)
    for (due, timer) in timers {
      do {
        // Every replica would pause at a command that it cannot decode.
        let reader = PayloadReader(timer.command).rejectingUnknownFields(of: Machine.self)
        let command = try Machine.decode(reader)
        if !fatal.isEmpty, case let name = commandName(of: command), let first = fatal[name] {
          held.append(due)
          reason =
            "the operation '\(name)' of a timer has ended this server twice: restart it with a build that "
            + "handles it, or run 'raftctl skip \(first.text) ADDR'"
          continue
        }
        let version = Machine.version(of: command)
        versions[version > inForce ? version : 1, default: []].append(due)
      } catch {
        held.append(due)
        reason =
          "the command of the timer \(due.text)\(timer.id.map { " '\($0)'" } ?? "") cannot be decoded: \(error)"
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
