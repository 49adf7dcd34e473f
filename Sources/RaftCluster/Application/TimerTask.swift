import Raft
import RaftCollections
import RaftConcurrency
import Synchronization

/// The leader's loop that logs each ``Confirmation`` and fires the timers that are due.
///
/// Timers must fire at the same log position on every replica, whatever their clocks say. So only
/// the leader watches the time, and it fires a timer by appending an entry that names it. Each
/// round first logs a confirmation if one is needed, so that the leader knows the timers of all
/// earlier writes. It then appends a batch of due timers, or sleeps until there is work. The task
/// exists only while its node leads and has such work.
///
/// Writes and reads wait for the timers that are already in the log. So ``TimerPace`` limits the
/// length of a batch, and ``TimerTurns`` limits the number of batches on a host. Timers that fail
/// wait in ``HeldTimers``.
///
/// Invariant: a timer's entry takes effect only if the timer is pending and due at that entry. So
/// an entry that is repeated, stale or early does nothing.
struct TimerTask<Machine: StateMachine> {
  private typealias Timers = [(key: Stamp, value: ApplicationState.Timer)]

  /// The ``lag`` at which the task turns on ``ApplicationState/checksOrder``, to allow larger
  /// batches.
  private static var lagMax: Int { 64 }
  /// After how many rounds in a row in which writes replace one due timer, new writes are held
  /// back.
  private static var overtakingsMax: Int { 16 }

  let runner: ApplicationRunner<Machine>
  let application: ApplicationService
  let clock: any NodeClock
  /// The timers that have failed, and wait for a retry.
  var held = HeldTimers()
  private var pace = TimerPace()
  /// On a host, the turn that the task has or waits for, and how long the commands in it took.
  private var turn: (number: UInt64, time: Duration?)?
  /// The cluster's time and the state's `lastNumber` when held timers were last released.
  ///
  /// It is reset to `nil` after a round that made no progress.
  private var lastRelease: (time: Timestamp, number: UInt64)?
  /// The last timer that was skipped because the backlog of effects is full, and when skipping
  /// began.
  ///
  /// While the backlog stays full, the search for timers starts after it.
  private(set) var waiting: (last: Stamp, since: Instant)?
  /// A time before which all commands are known to be applied; only timers due by then may fire.
  private(set) var settled = Timestamp.epoch
  /// The maximum number of timers in the next batch.
  ///
  /// It shrinks when timers of a batch neither fire nor fail, down to 1, which isolates a timer
  /// that the log rejects.
  private var batchCount: Int
  /// How many rounds in a row have found due timers with different due times.
  private var lag = 0
  /// Whether the timers that failed under earlier leaders have been added to ``held``.
  private var hasInherited = false
  /// The last single timer whose entry was rejected for lack of space, and how often in a row.
  private var rejections = (timer: Stamp?.none, count: 0)
  /// The writes that last replaced a due timer, and in how many rounds in a row that timer was
  /// replaced.
  private var overtakings = (by: ClosedRange<LogIndex>?.none, count: 0)
  /// For how many rounds writes were last held back; a longer hold makes the next one come later.
  private var gatedRounds = 0
  /// How many rounds in a row have fired timers at one instant of a test's clock; see
  /// ``isEndless()``.
  private var rounds = (count: 0, at: Timestamp.epoch)
  /// The delay after a round that made no progress.
  private var backoff = Backoff(from: Outbox.tick, upTo: .seconds(1))

  init(_ runner: ApplicationRunner<Machine>, _ application: ApplicationService) {
    self.runner = runner
    self.application = application
    self.clock = runner.node.clock
    self.batchCount = runner.batchCountMax
  }

  /// Runs rounds until the node stops leading, or has no timers and no unconfirmed commands left.
  mutating func run() async {
    defer {
      self.endTurn()
      self.application.timerDelay.noteNext(nil, at: .epoch, on: self.clock)
    }
    while case let signal = self.application.signal(for: .timerTask),
      let leadership = self.application.nextRound()
    {
      guard await self.runner.forwarding.waitForCheckedHistory(as: leadership) else {
        await self.clock.sleep(for: self.backoff.next())
        continue
      }
      let now = self.runner.forwarding.now
      let instant = self.clock.now()
      self.settled = min(self.settled, now)
      self.endPauses(at: instant)
      let room = self.application.effectRoom
      self.releaseHeldTimers(at: instant, time: now, room: room)
      // Timers that a restore holds are not late, and their hold ends with a signal.
      let isHeld: Bool = self.application.read(\.holds.isAfterRestore)
      let first: Timestamp? = isHeld ? nil : self.nextTimer(at: now, room: room)?.time
      let (isBehind, confirmed) = self.application.read {
        (self.application.isRecordBehind(in: $0), $0.confirmed)
      }
      if !isBehind { self.application.recordSchedule.reset() }
      let nextRecord =
        isBehind ? self.application.recordSchedule.deadline(at: instant, confirmed: confirmed) : nil
      let due = first.flatMap { $0 <= now ? $0 : nil }
      let isBarrier = due.map { $0 > self.settled } ?? false
      let needsRecord =
        isBarrier || self.application.hasUnconfirmedActions
        || nextRecord.map { due != nil || $0 <= instant } == true
      var isMoving = true
      if needsRecord { isMoving = await self.record(at: now, isBarrier: isBarrier, as: leadership) }
      if isMoving, due != nil {
        guard self.takeTurn(room: room) else {
          // Keep confirming while waiting for the turn, because events and effects depend on that.
          if !needsRecord { await self.runner.wait(for: signal, until: nil) }
          continue
        }
        isMoving = await self.fireDueTimers(as: leadership)
        if await self.noteOvertaking(as: leadership) { isMoving = true }
      }
      self.endTurn()
      self.held.endRound(at: self.clock.now())
      guard isMoving else {
        self.lastRelease = nil
        await self.clock.sleep(for: self.backoff.next())
        continue
      }
      self.backoff.reset()
      guard !needsRecord, due == nil else { continue }
      self.pace.pause()
      let pauses = [self.held.next, nextRecord].compactMap { $0.map { $0 - instant } }
      // Poll each second while the backlog or the disks are full, since no signal is certain to
      // come.
      let pauseMax: Duration = .seconds(room > 0 && !self.held.awaitsRoom ? 60 : 1)
      var time: Timestamp? = now + pauses.reduce(pauseMax, min)
      time.lower(to: first)
      await self.runner.wait(for: signal, until: time)
    }
  }

  /// Requests a turn from the host unless one is pending, and returns whether timers may fire now.
  private mutating func takeTurn(room: Int) -> Bool {
    guard let turns = self.runner.forwarding.shared?.timerTurns else { return true }
    let number: UInt64 =
      self.turn?.number ?? turns.request(for: self.application, named: self.firstName(room: room))
    self.turn = (number, nil)
    return turns.hasBegun(number)
  }

  /// Returns the name of the next timer's command; empty if there is none, or it cannot be decoded.
  private func firstName(room: Int) -> String {
    let command: [UInt8]? = self.application.read {
      self.candidates(in: $0, room: room).first { _ in true }?.value.command
    }
    return command.flatMap { try? self.application.buffer.name(of: PayloadReader($0)) } ?? ""
  }

  /// Ends or withdraws the task's turn on the host, if it has one.
  private mutating func endTurn() {
    guard let turn = self.turn.take() else { return }
    self.runner.forwarding.shared?.timerTurns?.end(turn.number, after: turn.time)
  }

  /// Lets held or skipped timers be tried again, if the reason for their wait may be gone.
  ///
  /// That is so after an operator removed a timer, when the disks have space again, and after a
  /// minute of waiting for the backlog of effects.
  private mutating func endPauses(at now: Instant) {
    if self.application.hasRemovedTimer.exchange(false, ordering: .relaxed) {
      self.held.resume(at: now)
    }
    if self.held.awaitsRoom, self.hasDiskRoom { self.held.noteRoom() }
    if let since = self.waiting?.since, since + .seconds(60) <= now { self.waiting = nil }
  }

  /// Releases more held timers, once all timers that were due at the last release have been tried.
  ///
  /// Held timers are older than the others, and so come first. A batch can end after one slow
  /// timer, so with a release in every round the others would never fire. Timers that were set
  /// since the last release do not delay the next one, even if their times are in the past, because
  /// there may be no end to them.
  private mutating func releaseHeldTimers(at now: Instant, time: Timestamp, room: Int) {
    guard self.held.next != nil else { return }
    // The clock may have been set back.
    self.lastRelease = self.lastRelease.map { (min($0.time, time), $0.number) }
    let next: (first: Stamp?, lastNumber: UInt64) = self.application.read {
      (self.candidates(in: $0, room: room).first { _ in true }?.key, $0.lastNumber)
    }
    if let first = next.first, let lastRelease, first.time <= lastRelease.time,
      first.number <= lastRelease.number
    {
      return
    }
    guard self.held.release(at: now, atMost: self.runner.batchCountMax) else { return }
    self.lastRelease = (time, next.lastNumber)
    // Restart the search. Otherwise the released timers would be skipped with those that wait for
    // the backlog, pile up there, and later all come first.
    self.waiting = nil
  }

  /// Logs a confirmation if the cluster uses them, advances ``settled``, and returns whether that
  /// worked.
  ///
  /// The writes in flight precede the confirmation in the log, so their timers are known
  /// afterwards.
  private mutating func record(at now: Timestamp, isBarrier: Bool, as leadership: LeaderID) async
    -> Bool
  {
    if self.application.isConfirming.load(ordering: .relaxed) {
      guard await self.runner.confirmActions(as: leadership, isBarrier: isBarrier) else {
        self.application.timerDelay.obstacle =
          self.hasDiskRoom
          ? "the leader cannot log what operations have asked for; its log output may say why"
          : ApplicationState.TimerFailure.noRoom
        return false
      }
    }
    self.settled = now
    if !exchange(&self.hasInherited, with: true) {
      // Do not hold timers that failed for lack of disk space. They keep their order, and fail
      // again if the disks are still full.
      let failed: [Stamp] = self.application.read { state in
        state.failingTimers.keys.filter { state.timers[$0]?.failure?.lacksRoom == false }
      }
      self.held.hold(failed)
    }
    return true
  }

  /// Chooses and fires one batch of due timers.
  ///
  /// - Returns: `false` if it made no progress, so that the task should back off.
  private mutating func fireDueTimers(as leadership: LeaderID) async -> Bool {
    let room = self.application.effectRoom
    let buffer = self.application.buffer
    let count = room > 0 ? min(room, self.batchCount) : self.batchCount
    let hasDiskRoom: Bool = self.hasDiskRoom
    if hasDiskRoom { self.held.noteRoom() }
    var due = self.application.chooseTimers { state in
      // An unconfirmed command may have set an earlier timer, so choose none that is due after it.
      var end = state.unconfirmed.earliestSuccessor
      end.lower(to: state.unconfirmed.causes.first?.time)
      let last = min(self.settled, end ?? self.settled)
      let due = self.candidates(in: state, room: room).lazy.prefix { $0.key.time <= last }
      return Array(due.filter { !state.unconfirmed.replaces($0.value, at: $0.key) }.prefix(count))
    }
    if room <= 0, let last = due.last?.key {
      due.removeAll { [application] timer in
        guard let name = try? buffer.name(of: PayloadReader(timer.value.command)),
          case .rejected = application.verdict(onTimersNamed: name)
        else { return false }
        return true
      }
      if due.isEmpty {
        self.waiting = (last, self.waiting?.since ?? self.clock.now())
        await Task.yield()
      }
    }
    guard let time = due.first?.key.time else { return true }
    if await self.runner.clarifyOutcomes(of: due.map(\.key), as: leadership) { return true }
    // Each timer can set an earlier one than the next in the batch. Unless replicas check the
    // order, a batch may therefore contain only timers with the same due time.
    let formerLag: Int = self.lag
    self.lag = due[due.count - 1].key.time > time ? self.lag + 1 : 0
    if self.lag > 0, self.runner.forwarding.runsCommandsOnEveryReplica,
      !self.application.read(\.checksOrder)
    {
      if self.lag < Self.lagMax {
        due.removeAll { $0.key.time > time }
      } else if await self.runner.allowsParts(self.application) {
        return await self.runner.log(inParts: .first, as: leadership)
      }
    }
    if due[0].value.outcome == nil, self.isEndless() {
      self.held.hold(due.map(\.key))
      return true
    }
    let tried = await self.fire(due, hasDiskRoom: hasDiskRoom, as: leadership)
    // The batch ended early for another reason, so checking the order would not have lengthened it.
    // Do not count this round as lag.
    if tried < due.count { self.lag = min(self.lag, formerLag) }
    // `isTooLarge` resets `settled` when a single timer is rejected. Continue at once in that case:
    // the next confirmation shows whether the log accepts anything.
    return self.noteOutcomes(of: due.prefix(tried)) || self.settled == .epoch
  }

  /// Returns whether writes have replaced a due timer since the last round.
  ///
  /// If that keeps happening, the timer would starve. So this closes the ``WriteGate``, and fires
  /// the due timers while new writes wait.
  private mutating func noteOvertaking(as leadership: LeaderID) async -> Bool {
    guard let writes = self.application.read({ $0.overtaken?.by }) else { return false }
    guard writes != self.overtakings.by else {
      // No further write has replaced this timer, so it waits for another reason. Stop tracking it,
      // so that it cannot hide a timer that does starve.
      self.application.forgetOvertakenTimer()
      return false
    }
    let isSameTimer = writes.lowerBound == self.overtakings.by?.lowerBound
    self.overtakings = (writes, isSameTimer ? self.overtakings.count + 1 : 1)
    if self.overtakings.count >= max(Self.overtakingsMax, 4 * self.gatedRounds) {
      self.application.writeGate.close()
      await self.fireBetweenWrites(as: leadership)
      self.application.forgetOvertakenTimer()
      self.application.writeGate.open()
    }
    return true
  }

  /// Fires the timers that are due once the writes in flight are applied, while new writes wait.
  ///
  /// It gives up after about two seconds, or after three rounds without progress.
  private mutating func fireBetweenWrites(as leadership: LeaderID) async {
    let deadline = self.clock.now() + .seconds(2)
    var last: Timestamp?
    var idleRounds = 0
    self.gatedRounds = 0
    // The first round only waits for the writes in flight, so the second fixes which timers must
    // fire.
    while idleRounds < 3, self.gatedRounds < 3 || self.clock.now() < deadline,
      await self.record(at: self.runner.forwarding.now, isBarrier: true, as: leadership)
    {
      if self.gatedRounds == 1 { last = self.settled }
      self.gatedRounds += 1
      if await !self.fireDueTimers(as: leadership) { idleRounds += 1 }
      let room = self.application.effectRoom
      let next = self.application.read {
        self.candidates(in: $0, room: room).first { _ in true }?.key.time
      }
      if let last, next.map({ $0 > last }) ?? true { return }
    }
  }

  /// Returns whether timers keep setting each other without any time passing, under a test's clock.
  ///
  /// A virtual clock stands still while there is work, so such a chain would hang the test. It is
  /// reported as a mistake of the application.
  private mutating func isEndless() -> Bool {
    guard self.application.buffer.isUnderTest, case let now = self.runner.forwarding.now else {
      return false
    }
    let (count, time) = self.rounds
    self.rounds = (time == now || count > 5000 ? count + 1 : 0, now)
    guard self.rounds.count > 5000 else { return false }
    self.application.mistakes.note(
      "timers have set each other 5000 times without any time in between")
    return true
  }

  /// Holds and logs the timers that have failed, and adapts ``batchCount``.
  ///
  /// - Returns: Whether any of the timers has failed or is no longer pending.
  private mutating func noteOutcomes(of timers: Timers.SubSequence) -> Bool {
    let (gone, failed) = self.application.read { state in
      let pending = timers.compactMap { due, before in state.timers[due].map { (due, before, $0) } }
      return (timers.count - pending.count, pending.filter { $1.failure !== $2.failure })
    }
    self.held.hold(failed.map(\.0))
    self.held.holdUntilThereIsRoom(failed.filter { $0.2.failure?.lacksRoom == true }.map(\.0))
    if let (due, _, timer) = failed.first {
      self.application.log(
        .error, "timers cannot fire",
        [
          "count": failed.count, "timer": timer.name ?? due.text,
          "reason": timer.failure?.reason ?? "",
        ])
    }
    let count = gone + failed.count
    self.batchCount = min(
      max(2 * (count < timers.count ? count : self.batchCount), 1), self.runner.batchCountMax)
    return count > 0
  }

  /// Appends entries for a prefix of the timers, and waits until they are applied or have failed.
  ///
  /// The prefix ends at a timer that needs another state machine version, or does not fit the
  /// ``TimerPace``. A timer that must not enter the log is marked as failed instead.
  ///
  /// - Returns: The length of the prefix, including the timers that failed.
  private mutating func fire(_ timers: Timers, hasDiskRoom: Bool, as leadership: LeaderID) async
    -> Int
  {
    let inForce = self.runner.node.metrics.machineVersion
    let fatal = self.fatalTimers()
    var batch: [Stamp] = []
    var version = 1
    var count = 0
    // If only the leader runs commands, the `WriteEvaluator` limits the batch's time and disk space
    // as it runs, so no estimate is needed here.
    let isPaced: Bool = self.runner.forwarding.runsCommandsOnEveryReplica
    var paced = TimerPace.Batch()
    let start: Instant = self.clock.now()
    for (due, timer) in timers {
      do throws(ClusterError) {
        let command: Machine.Command = try self.command(of: timer, fatal: fatal)
        if isPaced, !hasDiskRoom, !self.mayUseReserve(timer, command) {
          throw ClusterError(.storageFull, ApplicationState.TimerFailure.noRoom)
        }
        if isPaced, self.application.checksQueuesOfTimer(named: { commandName(of: command) }) {
          let passes: Bool? = await self.runner.forwarding.passesTrial(
            .init(commands: [command], timer: (due, timer), arrival: start),
            until: self.clock.deadline(in: Outbox.tick))
          // Without a copy for its trial, the timer waits for a later round.
          guard let passes else { break }
          guard passes else { throw ClusterError.fullBacklog }
        }
        let needed: Int = Machine.version(of: command)
        guard batch.isEmpty || max(needed, inForce) == max(version, inForce) else { break }
        if isPaced, !self.pace.add(due, named: commandName(of: command), to: &paced) { break }
        version = needed > inForce ? needed : 1
        batch.append(due)
      } catch {
        self.application.noteFailure(of: due, error.message)
      }
      count += 1
    }
    let envelopes = batch.map { WriteEnvelope(.timer($0)) }
    guard !batch.isEmpty else { return count }
    let stopwatch: TimerStopwatch = self.application.timerStopwatch
    stopwatch.start(on: self.clock)
    let error: ClusterError? = await self.runner.append(envelopes, version: version, as: leadership)
    let laps: [TimerStopwatch.Lap] = stopwatch.stop()
    self.pace.note(laps, of: paced)
    if !laps.isEmpty { self.turn?.time = laps.reduce(.zero) { $0 + $1.time } }
    // A leader whose migration fails rejects timers as if it did not lead, so report the real
    // reason.
    let migration: String? = self.runner.forwarding.pipeline?.store.status.schema.obstacle
    self.application.timerDelay.obstacle = error.map { migration ?? $0.message }
    guard let error else { return count }
    if error.kind == .unsupported || error.kind == .storageFull && self.isTooLarge(batch) {
      for due in batch { self.application.noteFailure(of: due, error.message) }
    }
    return count
  }

  /// Counts a rejection for lack of space, and returns whether the batch's only timer is to blame.
  ///
  /// A timer is blamed only if the disks have space, and it is rejected three times in a row
  /// although the log accepts the confirmations in between. One rejection suffices if it has
  /// already failed for another reason. Until a timer is blamed, all timers wait and keep their
  /// order.
  private mutating func isTooLarge(_ batch: [Stamp]) -> Bool {
    guard batch.count == 1, let due = batch.first, self.hasDiskRoom else { return false }
    self.rejections = (due, self.rejections.timer == due ? self.rejections.count + 1 : 1)
    self.settled = .epoch
    return self.rejections.count >= 3
      || self.application.read { $0.timers[due]?.failure?.lacksRoom == false }
  }
}
