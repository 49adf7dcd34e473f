import Raft
import RaftCollections
import RaftConcurrency
import Synchronization

// Performs side effects at least once.
//
// The leader logs the start of each attempt, calls the handler, and logs a report of the outcome.
// An effect stays in the replicated state until a report ends it, so the next leader repeats any
// attempt that was not reported.
extension ApplicationRunner {
  /// The work for one round of the leader's loop.
  private struct Plan: Sendable {
    /// The attempts to start.
    var due: [Attempts.Attempt] = []
    /// Whether some side effects must be ended without an attempt.
    var hasDoomed: Bool = false
    /// When the next round is due even without a signal; `nil` to wait for a signal only.
    var next: Timestamp?
  }

  /// Performs side effects whenever this node leads, until it stops or the task is cancelled.
  ///
  /// - Parameters:
  ///   - returnsValues: Whether the handler may return anything but `nil`.
  ///   - isStopping: Whether the server is shutting down. It is evaluated when the task is
  ///     cancelled, and gives running attempts a grace period if it is `true`.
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
    let clock = self.node.clock
    let meter: CallMeter? = self.node.callMeter
    let draining = Promise<Void>()
    let ended = Promise<Void>()
    let handler = EffectHandler(
      timeout: timeout, threads: clock is SystemClock ? HandlerThreads() : nil,
      returnsValues: returnsValues
    ) { bytes, id, attempt in
      let effect = try bytes.decoded(as: Effect.self)
      let start: Instant = clock.now()
      var hasFailed: Bool = true
      defer {
        meter?.note(attemptOf: CallName(ofEffect: effect), since: start, hasFailed: hasFailed)
      }
      let value: (any Encodable & Sendable)? = try await ApplicationService.isInHandler.withValue(
        true
      ) {
        try await handler(effect, id, attempt)
      }
      hasFailed = false
      return value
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

  /// Waits until the node stops or the task is cancelled.
  private func waitForStop() async { for await _ in self.node.watch(\.failure) {} }

  /// Performs side effects for one leadership.
  ///
  /// Each round appends the waiting reports, plans attempts, confirms the leadership, logs the
  /// starts of the attempts, and runs their handlers. Reports that are left at the end go to the
  /// next leader.
  ///
  /// - Parameter draining: Is fulfilled at a shutdown. No attempt starts after that, and the method
  ///   returns once the running ones are reported.
  private func perform(
    of application: ApplicationService, _ concurrency: Int,
    as leadership: LeaderID, until draining: Promise<Void>, _ handler: EffectHandler
  ) async {
    let attempts = Guarded(Attempts(concurrency: concurrency))
    let clock = self.node.clock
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
        let signal = application.signal(for: .effectTask)
        let now = self.forwarding.now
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
        // Confirm the leadership first. A leader that is still replaying its log, or that has been
        // replaced, would repeat effects that are already done.
        var isConfirmed = clock.now() < confirmedUntil
        if !isConfirmed, await self.confirm(leadership, for: handler) {
          isConfirmed = true
          confirmedUntil = clock.now() + self.node.configuration.heartbeatInterval
        }
        if isConfirmed, plan.hasDoomed {
          attempts.withLock { attempts in application.read { attempts.dismiss(in: $0) } }
        }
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
    // At a shutdown, wait for the reports, because the server rejects writes once this has
    // returned.
    if draining.current != nil { await handover?.value }
  }

  /// Updates `attempts` from the replicated state, and chooses those that the ``AttemptGate``
  /// allows.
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
        if let closed, !isStopping, !state.holds.holdsAllEffects {
          plan.due = attempts.begin(in: state, except: closed)
        }
        // Poll while the gate is closed: nothing signals that it opens, or that an attempt has
        // become long.
        if demand != nil { plan.next = now + .milliseconds(250) }
        return drain?.isOverdue(for: attempts, at: now) == true ? .overdue : attempts.activity
      }
    }
    plan.next.lower(to: attempts.next)
    plan.hasDoomed = attempts.hasDoomed
    return plan
  }

  /// Waits as ``wait(for:until:)`` does, but under a test's clock in a separate task.
  ///
  /// A virtual clock would stop at each of these sleeps if they belonged to the application's task.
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

  /// Starts a task that sends the reports as ordinary writes, so that they reach whichever server
  /// leads.
  ///
  /// Errors are ignored, since the next leader treats an unreported attempt as interrupted.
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

  /// Logs the starts of the planned attempts, and returns which of them may run.
  ///
  /// If an attempt crashes this server, the next leader finds its start without a report, and
  /// counts it as a failure.
  ///
  /// - Returns: `admitted` has the effects that have not changed since they were planned, and whose
  ///   start is logged if the cluster logs starts. `withdrawn` has those whose start was logged but
  ///   must be undone, because a cancellation or a pause came in between.
  private func admit(
    _ due: [Attempts.Attempt], of application: ApplicationService, as leadership: LeaderID
  ) async -> (admitted: Set<Stamp>, withdrawn: Set<Stamp>) {
    func unchanged(isBegun: Bool) -> [Attempts.Attempt] {
      application.read { state in
        due.filter { attempt in
          guard let effect = state.effects[attempt.stamp], effect.phase == .tried,
            !state.holds.includes(effect)
          else { return false }
          return effect.failures == attempt.effect.failures && !state.unconfirmed.cancels(effect)
            && effect.isBegun == (isBegun || attempt.effect.isBegun)
        }
      }
    }
    // A new leader may have planned these attempts before it had applied its whole log.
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
      // If the leadership has ended, these starts may belong to the next leader, and must stay.
      if self.node.metrics.leadership == leadership { withdrawn = Set(begun) }
    }
    if admitted.isEmpty { await self.node.clock.sleep(for: Outbox.tick) }
    return (admitted, withdrawn)
  }

  /// Returns whether a majority confirms the leadership, and this node has applied all earlier
  /// entries.
  ///
  /// It also returns `false` while a member's release is too old to read the reports. Before it
  /// returns `false`, it sleeps for an election timeout.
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

  /// Appends the reports, and retries with backoff until that succeeds or the task is cancelled.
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

  /// Logs a warning for each applied failure that will be retried.
  ///
  /// Only the replicated state knows whether a failure was the last one allowed.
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
