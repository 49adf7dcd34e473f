import Raft
import RaftCollections
import RaftConcurrency
import Synchronization

// The leader performs side effects, and reports the outcomes to the log. An effect stays in the
// replicated state until such a report removes it, so the next leader repeats what was not reported.
extension ApplicationRunner {
  /// What the leader does next.
  private struct Plan: Sendable {
    var due: [Attempts.Attempt] = []
    var hasDoomed: Bool = false
    /// When it must look again, even without a signal.
    var next: Timestamp?
  }

  /// Performs side effects whenever this node leads, until it stops or the task is cancelled.
  ///
  /// - Parameters:
  ///   - returnsValues: Whether the handler may return anything but `nil`.
  ///   - isStopping: Is evaluated at the cancellation, and lets running attempts go on for a while.
  package func performEffects<Effect: Decodable & Sendable>(
    concurrency: Int, timeout: Duration, returnsValues: Bool, isStopping: @autoclosure () -> Bool,
    _ handler:
      @escaping @Sendable (Effect, _ id: String, _ attempt: Int) async throws ->
      (any Encodable & Sendable)?
  ) async throws(ClusterError) {
    guard self.node.configuration.role == .replica else { return await self.waitForStop() }
    let application = try self.requireApplication()
    guard concurrency > 0, timeout > .zero, !application.setPerforming(true) else {
      throw ClusterError(
        .invalid,
        "call performEffects once for each server, with a positive concurrency and timeout")
    }
    defer { _ = application.setPerforming(false) }
    let (clock, draining, ended) = (self.node.clock, Promise<Void>(), Promise<Void>())
    let handler = EffectHandler(
      timeout: timeout, threads: clock is SystemClock ? HandlerThreads() : nil,
      returnsValues: returnsValues
    ) { bytes, id, attempt in
      let effect = try bytes.decoded(as: Effect.self)
      return try await ApplicationService.isInHandler.withValue(true) {
        try await handler(effect, id, attempt)
      }
    }
    let task = Task(executorPreference: clock.taskExecutor) {
      await self.node.whileLeading { leadership in
        await self.perform(
          of: application, concurrency, as: leadership.leaderID, until: draining, handler)
        if draining.current != nil { ended.fulfill(()) }
      }
      ended.fulfill(())
    }
    let grace: Duration = application.limits.attemptGrace
    if await ended.value() == nil, isStopping(), grace > .zero {
      draining.fulfill(())
      application.wake(.effectTask)
      if self.node.metrics.leadership != nil {
        await Task(executorPreference: clock.taskExecutor) {
          _ = await ended.value(within: grace, on: clock)
        }.value
      }
    }
    task.cancel()
    await task.value
  }

  private func waitForStop() async { for await _ in self.node.watch(\.failure) {} }

  private func perform(
    of application: ApplicationService, _ concurrency: Int,
    as leadership: LeaderID, until draining: Promise<Void>, _ handler: EffectHandler
  ) async {
    let (attempts, clock) = (Guarded(Attempts(concurrency: concurrency)), self.node.clock)
    var confirmedUntil = clock.now()
    @Sendable func change(_ body: (inout Attempts) -> Void) {
      attempts.withLock(body)
      application.wake(.effectTask)
    }
    defer {
      application.stopFollowingEffects()
      application.attemptGate.reset()
    }
    var drain: Drain?
    let isTransferring = Guarded(false)
    await withDiscardingTaskGroup { group in
      defer { group.cancelAll() }
      group.addTask {
        for await target in self.node.watch(\.transferTarget)
        where target != nil || self.node.metrics.leadership == leadership {
          isTransferring.withLock { $0 = target != nil }
        }
      }
      while !Task.isCancelled {
        let (signal, now) = (application.signal(for: .effectTask), self.forwarding.now)
        let reports = attempts.withLock { $0.takeReports(atMost: self.batchCountMax) }
        if !reports.isEmpty {
          group.addTask {
            await self.report(reports, to: application, as: leadership)
            change { state in
              guard !Task.isCancelled else {
                state.reports += reports
                return
              }
              for report in reports { state.finish(report.effect) }
              state.isReporting = false
            }
          }
        }
        let wasHolding: Bool = drain?.holdsAttempts == true
        let plan: Plan = attempts.withLock {
          self.plan(&$0, &drain, of: application, at: now, isStopping: draining.current != nil)
        }
        if drain?.holdsAttempts == true, !wasHolding {
          application.log(
            .notice, "effects wait",
            ["reason": "the leadership is to move, and long attempts have left no gap for that"])
        }
        let due: [Attempts.Attempt] = plan.due
        if draining.current != nil, application.attemptGate.isIdle { break }
        guard !due.isEmpty || plan.hasDoomed else {
          await self.waitAsLibrary(for: signal, until: draining.current == nil ? plan.next : nil)
          continue
        }
        // A leader that still replays its log, or that was replaced, would repeat effects.
        var isConfirmed = clock.now() < confirmedUntil
        if !isConfirmed, await self.confirm(leadership, for: handler) {
          (isConfirmed, confirmedUntil) = (
            true, clock.now() + self.node.configuration.heartbeatInterval
          )
        }
        if isConfirmed, plan.hasDoomed { self.dismiss(in: attempts, of: application) }
        guard !due.isEmpty else { continue }
        let (admitted, withdrawn): (Set<Stamp>, Set<Stamp>) =
          isConfirmed ? await self.admit(due, of: application, as: leadership) : ([], [])
        for attempt in due {
          guard admitted.contains(attempt.stamp), !attempt.effect.isBegun else {
            attempts.withLock { state in
              state.end(attempt)
              state.release(attempt)
              if admitted.contains(attempt.stamp) {
                state.reports.append(
                  EffectReport(attempt.stamp, failure: EffectReport.interruption))
              } else if withdrawn.contains(attempt.stamp) {
                state.reports.append(EffectReport(attempt.stamp, failure: EffectReport.handover))
              } else {
                state.finish(attempt.stamp)
              }
            }
            continue
          }
          group.addTask {
            let start = clock.now()
            let report = await self.run(attempt, of: application, handler) { lateReport in
              change {
                $0.release(attempt)
                if let lateReport { $0.reports.append(lateReport) }
              }
            }
            change {
              $0.end(attempt, after: clock.now() - start)
              if attempt.result.current == .cancelled { return $0.finish(attempt.stamp) }
              if report.failure == nil || !Task.isCancelled { $0.reports.append(report) }
            }
          }
        }
      }
    }
    guard application.isConfirming.load(ordering: .relaxed) else { return }
    let isPlanned = isTransferring.withLock { $0 } || self.node.metrics.leadership == leadership
    let handover = self.handOver(
      attempts.withLock { $0.lastReports(isPlanned: isPlanned) },
      isStopping: draining.current != nil)
    // The server takes no more writes once its work has ended.
    if draining.current != nil { await handover?.value }
  }

  /// Follows the state, and begins the attempts that the ``AttemptGate`` lets pass.
  private func plan(
    _ attempts: inout Attempts, _ drain: inout Drain?, of application: ApplicationService,
    at now: Timestamp, isStopping: Bool
  ) -> Plan {
    var plan = Plan()
    application.followEffects { changed, state in
      attempts.update(changed, in: state, at: now)
      application.attemptGate.pass { demand in
        drain =
          demand == .housekeeping
          ? drain ?? Drain(at: now, grace: application.limits.attemptGrace) : nil
        let closed: Set<Attempts.Key>? =
          demand == nil ? [] : drain?.closedQueues(beside: attempts.begun.values, at: now)
        if let closed, !isStopping { plan.due = attempts.begin(in: state, except: closed) }
        // Nothing signals that the gate opens, or that an attempt has become long.
        if demand != nil { plan.next = now + .milliseconds(250) }
        return drain?.isOverdue(for: attempts, at: now) == true ? .overdue : attempts.activity
      }
    }
    plan.next.lower(to: attempts.next)
    plan.hasDoomed = attempts.hasDoomed
    return plan
  }

  private func dismiss(in attempts: Guarded<Attempts>, of application: ApplicationService) {
    let reports: [EffectReport] = attempts.withLock { attempts in
      application.read { attempts.dismiss(in: $0) }
    }
    // The state takes the removal of an effect for a success, and logs nothing.
    for report in reports where report.failure == nil {
      let queue: String? = application.read { $0.effects[report.effect]?.options?.queue }
      application.log(
        EffectLosses(
          last: report.effect, queue: queue, failure: EffectReport.fullQueue, count: 1,
          droppedCount: 1))
    }
  }

  /// The clock of a test would stop at each of the sleeps if they belonged to the application's task.
  private func waitAsLibrary(for signal: Promise<Void>, until time: Timestamp?) async {
    guard time != nil, let executor = self.node.clock.applicationExecutor else {
      return await self.wait(for: signal, until: time)
    }
    let task = Task.detached(executorPreference: executor) {
      await self.wait(for: signal, until: time)
    }
    await withTaskCancellationHandler {
      await task.value
    } onCancel: {
      task.cancel()
    }
  }

  /// Sends reports through whichever server leads.
  private func handOver(_ reports: [EffectReport], isStopping: Bool) -> Task<Void, Never>? {
    guard !reports.isEmpty else { return nil }
    return Task(executorPreference: self.node.clock.taskExecutor) {
      await withDiscardingTaskGroup { group in
        for report in reports {
          group.addTask {
            let _: Bool? = try? await self.forwarding.write(
              report.envelope, within: .seconds(isStopping ? 1 : 5))
          }
        }
      }
    }
  }

  /// Logs the beginning of the attempts, so that the next leader counts them as failures if one ends this
  /// server.
  ///
  /// - Returns: The effects for which that has worked, and that are as they were planned; and those whose beginning
  ///   must be taken back, since a cancellation has come in between.
  private func admit(
    _ due: [Attempts.Attempt], of application: ApplicationService, as leadership: LeaderID
  ) async -> (admitted: Set<Stamp>, withdrawn: Set<Stamp>) {
    func unchanged(isBegun: Bool) -> [Attempts.Attempt] {
      application.read { state in
        due.filter { attempt in
          guard let effect = state.effects[attempt.stamp], effect.phase == .tried else {
            return false
          }
          return effect.failures == attempt.effect.failures && !state.unconfirmed.cancels(effect)
            && effect.isBegun == (isBegun || attempt.effect.isBegun)
        }
      }
    }
    // A new leader has planned before it had applied all of its log.
    var admitted = Set(unchanged(isBegun: false).map(\.stamp))
    var withdrawn: Set<Stamp> = []
    if application.isConfirming.load(ordering: .relaxed) {
      let new = due.filter { admitted.contains($0.stamp) && !$0.effect.isBegun }
      for start in stride(from: 0, to: new.count, by: self.batchCountMax) {
        let entries = new[start...].prefix(self.batchCountMax).map {
          WriteEnvelope(.application(.attempt($0.stamp)))
        }
        _ = await self.append(entries, as: leadership)
      }
      admitted.formIntersection(unchanged(isBegun: true).map(\.stamp))
      let begun: [Stamp] = application.read { state in
        new.map(\.stamp).filter { !admitted.contains($0) && state.effects[$0]?.isBegun == true }
      }
      // Otherwise they may be those of a successor.
      if self.node.metrics.leadership == leadership { withdrawn = Set(begun) }
    }
    if admitted.isEmpty { await self.node.clock.sleep(for: Outbox.tick) }
    return (admitted, withdrawn)
  }

  /// Whether a majority confirms the leadership, and this node has applied all earlier entries.
  ///
  /// Beside an older release it is `false`, since no outcome could be reported.
  private func confirm(_ leadership: LeaderID, for handler: EffectHandler) async -> Bool {
    var obstacle: String? = await self.forwarding.olderReleaseError()?.message
    if obstacle == nil, handler.returnsValues,
      case let older = await self.forwarding.versions.members(preventing: .effectOutcomes),
      !older.isEmpty
    {
      obstacle =
        "performEffects(returning:) needs this release of the library on the nodes \(older)"
    }
    if let obstacle {
      self.forwarding.keys?.warnOnce(
        "effects are not performed", "reason", obstacle, in: self.forwarding.application?.name)
    }
    let read: Void? = try? await self.node.read(.linearizable, retryingFor: .zero) { _ in }
    if obstacle == nil, read != nil, self.node.metrics.leadership == leadership { return true }
    await self.node.clock.sleep(for: self.node.configuration.electionTimeoutMax)
    return false
  }

  /// Appends the reports, unless the leadership ends first.
  private func report(
    _ reports: [EffectReport], to application: ApplicationService, as leadership: LeaderID
  ) async {
    let envelopes = reports.map(\.envelope)
    var backoff = Backoff(from: Outbox.tick, upTo: .seconds(1))
    while !Task.isCancelled {
      guard await self.append(envelopes, as: leadership) != nil else {
        return self.logRetries(after: reports, of: application)
      }
      await self.node.clock.sleep(for: backoff.next())
    }
  }

  /// Logs the failures among applied reports; only the state knows which of them were the last.
  private func logRetries(after reports: [EffectReport], of application: ApplicationService) {
    for report in reports {
      guard let failure = report.failure, failure != EffectReport.handover,
        let effect = application.read({ $0.effects[report.effect] }), effect.phase == .tried
      else { continue }
      var fields: [String: Any] = [
        "id": application.id(of: report.effect), "reason": failure,
        "failing": application.counts.failing,
      ]
      fields["queue"] = effect.options?.queue
      application.log(.warning, "effect failed, and will be retried", fields)
    }
  }
}
