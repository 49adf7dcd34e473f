import Raft
import RaftCollections
import RaftConcurrency
import Synchronization

/// Logs each ``Confirmation`` and fires the timers, while its node leads and has such work.
///
/// It fires timers by entries that name them. Every replica then checks that the timer is pending and
/// due, so an entry that is repeated, late or early does nothing. Callers wait for the timers that are in the
/// log, so ``TimerPace`` limits the length of a batch, and ``TimerTurns`` the number of batches on a host.
struct TimerTask<Machine: StateMachine> {
  private typealias Timers = [(key: Stamp, value: ApplicationState.Timer)]

  /// So many rounds in a row that leave due timers behind make it begin ``ApplicationState/checksOrder``.
  private static var lagMax: Int { 64 }
  /// New writes wait after so many rounds in a row in which writes have overtaken one timer.
  private static var overtakingsMax: Int { 16 }

  let runner: ApplicationRunner<Machine>
  let application: ApplicationService
  let clock: any NodeClock
  var held = HeldTimers()
  private var pace = TimerPace()
  /// On a host: the turn that it has or waits for, and how long the commands in it have taken.
  private var turn: (number: UInt64, time: Duration?)?
  /// The time and the newest number of a timer when held timers were last released; `nil` after a round in which
  /// no timer could fire.
  private var lastRelease: (time: Timestamp, number: UInt64)?
  /// The timers through this one wait for room in the backlog of effects, and since when.
  private(set) var waiting: (last: Stamp, since: Instant)?
  /// All commands from before this time are applied.
  private(set) var settled = Timestamp.epoch
  /// It falls when timers get in each other's way, down to the one that the log rejects.
  private var batchCount: Int
  /// How many rounds in a row have found due timers with different times.
  private var lag = 0
  /// Whether it holds the timers that have failed under earlier leaders.
  private var hasInherited = false
  private var rejections = (timer: Stamp?.none, count: 0)
  private var overtakings = (by: ClosedRange<LogIndex>?.none, count: 0)
  /// For how many rounds the writes have last waited.
  private var gatedRounds = 0
  private var rounds = (count: 0, at: Timestamp.epoch)
  private var backoff = Backoff(from: Outbox.tick, upTo: .seconds(1))

  init(_ runner: ApplicationRunner<Machine>, _ application: ApplicationService) {
    (self.runner, self.application, self.clock) = (runner, application, runner.node.clock)
    self.batchCount = runner.batchCountMax
  }

  mutating func run() async {
    defer {
      self.endTurn()
      self.application.timerDelay.noteNext(nil, at: .epoch, on: self.clock)
    }
    while case let signal = self.application.signal(for: .timerTask),
      let leadership = self.application.nextRound()
    {
      let (now, instant) = (self.runner.forwarding.now, self.clock.now())
      self.settled = min(self.settled, now)
      self.endPauses(at: instant)
      let room = self.application.effectRoom
      self.releaseHeldTimers(at: instant, time: now, room: room)
      let first: Timestamp? = self.nextTimer(at: now, room: room)?.time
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
          // It goes on confirming meanwhile, since events and effects wait for that.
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
      // Nothing signals that there is room again.
      let pauseMax: Duration = .seconds(room > 0 && !self.held.awaitsRoom ? 60 : 1)
      var time: Timestamp? = now + pauses.reduce(pauseMax, min)
      time.lower(to: first)
      await self.runner.wait(for: signal, until: time)
    }
  }

  /// Asks the host for a turn unless it has done so, and returns whether timers may fire.
  private mutating func takeTurn(room: Int) -> Bool {
    guard let turns = self.runner.forwarding.shared?.timerTurns else { return true }
    let number: UInt64 =
      self.turn?.number ?? turns.request(for: self.application, named: self.firstName(room: room))
    self.turn = (number, nil)
    return turns.hasBegun(number)
  }

  /// The name of the command of the next timer; empty if there is none.
  private func firstName(room: Int) -> String {
    let command: [UInt8]? = self.application.read {
      self.candidates(in: $0, room: room).first { _ in true }?.value.command
    }
    return command.flatMap { try? self.application.buffer.name(of: PayloadReader($0)) } ?? ""
  }

  private mutating func endTurn() {
    guard let turn = self.turn.take() else { return }
    self.runner.forwarding.shared?.timerTurns?.end(turn.number, after: turn.time)
  }

  private mutating func endPauses(at now: Instant) {
    if self.application.hasRemovedTimer.exchange(false, ordering: .relaxed) {
      self.held.resume(at: now)
    }
    if self.held.awaitsRoom, self.hasDiskRoom { self.held.noteRoom() }
    if let since = self.waiting?.since, since + .seconds(60) <= now { self.waiting = nil }
  }

  /// Releases further held timers, once all timers that were due at the last release have had their turn.
  ///
  /// Held timers are older than the others, and so come first. A batch can end after one slow timer, so
  /// with a release in each round the others would never fire. Timers that were set since then do not count,
  /// even if their times are in the past, since there may be no end of them.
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
    // The released timers would otherwise pile up among those that wait for room, and all come first later.
    self.waiting = nil
  }

  /// Logs a confirmation; writes that are in flight come before it, with the timers that they set.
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
      // Those that have lacked room keep their order, and fail again if they still lack it.
      let failed: [Stamp] = self.application.read { state in
        state.failingTimers.keys.filter { state.timers[$0]?.failure?.lacksRoom == false }
      }
      self.held.hold(failed)
    }
    return true
  }

  /// Returns `false` if it has to pause before it tries again.
  private mutating func fireDueTimers(as leadership: LeaderID) async -> Bool {
    let (room, buffer) = (self.application.effectRoom, self.application.buffer)
    let count = room > 0 ? min(room, self.batchCount) : self.batchCount
    let hasDiskRoom: Bool = self.hasDiskRoom
    if hasDiskRoom { self.held.noteRoom() }
    var due = self.application.chooseTimers { state in
      // A command that is not confirmed yet may have set an earlier timer.
      var end = state.unconfirmed.earliestSuccessor
      end.lower(to: state.unconfirmed.causes.first?.time)
      let last = min(self.settled, end ?? self.settled)
      let due = self.candidates(in: state, room: room).lazy.prefix { $0.key.time <= last }
      return Array(due.filter { !state.unconfirmed.replaces($0.value, at: $0.key) }.prefix(count))
    }
    if room <= 0, let last = due.last?.key {
      due.removeAll { [application] timer in
        let name: String? = try? buffer.name(of: PayloadReader(timer.value.command))
        return name.map(application.asksForEffects) ?? false
      }
      if due.isEmpty {
        self.waiting = (last, self.waiting?.since ?? self.clock.now())
        await Task.yield()
      }
    }
    guard let time = due.first?.key.time else { return true }
    if await self.runner.clarifyOutcomes(of: due.map(\.key), as: leadership) { return true }
    // Unless their order is checked, only timers of one instant go together, since each can set another.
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
    // Checking the order would not lengthen a batch that ends within one instant, so that is no lag.
    if tried < due.count { self.lag = min(self.lag, formerLag) }
    // After the rejection of one timer, the next confirmation shows whether to pause.
    return self.noteOutcomes(of: due.prefix(tried)) || self.settled == .epoch
  }

  /// Returns whether writes have replaced a due timer in this round, and holds them back if that goes on.
  private mutating func noteOvertaking(as leadership: LeaderID) async -> Bool {
    guard let writes = self.application.read({ $0.overtaken?.by }) else { return false }
    guard writes != self.overtakings.by else {
      // It waits for another reason, and must not hide one that starves.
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

  /// Fires the timers that are due once the writes in flight are applied, for about two seconds at most.
  private mutating func fireBetweenWrites(as leadership: LeaderID) async {
    let deadline = self.clock.now() + .seconds(2)
    var (last, idleRounds) = (Timestamp?.none, 0)
    self.gatedRounds = 0
    // The first round only follows the writes in flight.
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

  /// The time of a test stands still while there is work.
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

  /// Holds the timers that have failed; returns whether any has fired or failed.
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

  /// Appends an entry for each of the first timers that need one version and fit the ``TimerPace``.
  ///
  /// - Returns: How many it has tried.
  private mutating func fire(_ timers: Timers, hasDiskRoom: Bool, as leadership: LeaderID) async
    -> Int
  {
    let (inForce, fatal) = (self.runner.node.metrics.machineVersion, self.fatalTimers())
    var (batch, version, count) = ([Stamp](), 1, 0)
    // Where only the leader runs the commands, the `WriteEvaluator` ends the batch while it runs, and sees what fits.
    let isPaced: Bool = self.runner.forwarding.runsCommandsOnEveryReplica
    var paced = TimerPace.Batch()
    for (due, timer) in timers {
      do throws(ClusterError) {
        let command: Machine.Command = try self.command(of: timer, fatal: fatal)
        if isPaced, !hasDiskRoom, !self.mayUseReserve(timer, command) {
          throw ClusterError(.storageFull, ApplicationState.TimerFailure.noRoom)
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
    // A leader whose migration fails rejects its timers as if it did not lead.
    let migration: String? = self.runner.forwarding.pipeline?.store.status.schema.obstacle
    self.application.timerDelay.obstacle = error.map { migration ?? $0.message }
    guard let error else { return count }
    if error.kind == .unsupported || error.kind == .storageFull && self.isTooLarge(batch) {
      for due in batch { self.application.noteFailure(of: due, error.message) }
    }
    return count
  }

  /// Notes that an entry was rejected although the disks have room; returns whether a single timer is the cause.
  ///
  /// Otherwise all timers wait, and keep their order. So a timer counts as failed only if it is rejected
  /// three times in a row, although the log takes the confirmations in between.
  private mutating func isTooLarge(_ batch: [Stamp]) -> Bool {
    guard batch.count == 1, let due = batch.first, self.hasDiskRoom else { return false }
    self.rejections = (due, self.rejections.timer == due ? self.rejections.count + 1 : 1)
    self.settled = .epoch
    return self.rejections.count >= 3
      || self.application.read { $0.timers[due]?.failure?.lacksRoom == false }
  }
}
