public import Raft
import RaftCollections
import RaftConcurrency
import Synchronization

/// A side effect that is not performed yet.
public struct PendingEffect<Effect: Sendable>: Sendable {
  /// The ID that its handler gets.
  public let id: String
  /// The effect; `nil` if this build cannot decode it.
  public let effect: Effect?
  /// How many attempts have failed.
  public let failureCount: Int
  /// The error of the last of them; `nil` if none has failed.
  public let lastFailure: String?
  /// The name that its operation has given it.
  public let name: String?
  /// The name of its queue.
  public let queue: String?
  /// When its pause ends; `nil` before the first failure, and if no attempt follows.
  public let nextAttempt: Timestamp?
  /// Whether it has ended: it is given up and waits for an operator, or its completion is about to be applied.
  public let hasEnded: Bool
}

extension ApplicationService {
  /// The ID of a side effect, which differs between the groups of a host.
  func id(of effect: Stamp) -> String { (self.name.map { "\($0)/" } ?? "") + effect.text }

  /// `nil` unless the text could be the ID of one of its side effects.
  func stamp(ofEffect id: String) -> Stamp? {
    id.split(separator: "/").last.flatMap(Stamp.init(text:)).flatMap {
      self.id(of: $0) == id ? $0 : nil
    }
  }
}

// The leader performs side effects, and reports the outcomes to the log. An effect stays in the
// replicated state until such a report removes it, so the next leader repeats what was not reported.
extension ApplicationRunner {
  private struct Handler {
    let timeout: Duration
    /// `nil` if handlers run on the executor of the clock.
    let threads: HandlerThreads?
    let call: @Sendable ([UInt8], _ id: String, _ attempt: Int) async throws -> Void
  }

  /// Performs side effects whenever this node leads, until it stops or the task is cancelled.
  ///
  /// - Parameter grace: How long running attempts may go on after the cancellation.
  package func performEffects<Effect: Decodable & Sendable>(
    concurrency: Int, timeout: Duration, grace: () -> Duration = { .zero },
    _ handler: @escaping @Sendable (Effect, _ id: String, _ attempt: Int) async throws -> Void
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
    let handler = Handler(
      timeout: timeout, threads: clock is SystemClock ? HandlerThreads() : nil
    ) { bytes, id, attempt in
      let effect = try bytes.decoded(as: Effect.self)
      try await ApplicationService.isInHandler.withValue(true) {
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
    if await ended.value() == nil, case let grace = grace(), grace > .zero {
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
    as leadership: LeaderID, until draining: Promise<Void>, _ handler: Handler
  ) async {
    let (attempts, clock) = (Guarded(Attempts(concurrency: concurrency)), self.node.clock)
    var confirmedUntil = clock.now()
    @Sendable func change(_ body: (inout Attempts) -> Void) {
      attempts.withLock(body)
      application.wake(.effectTask)
    }
    defer { application.stopFollowingEffects() }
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
        let reports = attempts.withLock { state in
          let reports = Array(state.reports.prefix(state.isReporting ? 0 : self.batchCountMax))
          state.reports.removeFirst(reports.count)
          state.isReporting = state.isReporting || !reports.isEmpty
          return reports
        }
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
        var due: [Attempts.Attempt] = []
        let (isIdle, next) = attempts.withLock { attempts in
          application.followEffects { changed, state in
            attempts.update(changed, in: state, at: now)
            if draining.current == nil { due = attempts.begin(in: state) }
          }
          return (attempts.begun.isEmpty, attempts.next)
        }
        if draining.current != nil, isIdle { break }
        guard !due.isEmpty else {
          await self.waitAsLibrary(for: signal, until: draining.current == nil ? next : nil)
          continue
        }
        // A leader that still replays its log, or that was replaced, would repeat effects.
        var isConfirmed = clock.now() < confirmedUntil
        if !isConfirmed, await self.confirm(leadership) {
          (isConfirmed, confirmedUntil) = (
            true, clock.now() + self.node.configuration.heartbeatInterval
          )
        }
        let admitted = isConfirmed ? await self.admit(due, of: application, as: leadership) : []
        for attempt in due {
          guard admitted.contains(attempt.stamp), !attempt.effect.isBegun else {
            attempts.withLock { state in
              state.end(attempt)
              state.release(attempt)
              guard admitted.contains(attempt.stamp) else { return state.finish(attempt.stamp) }
              state.reports.append(EffectReport(attempt.stamp, failure: EffectReport.interruption))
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
  /// Returns the effects for which that has worked, and that are as they were planned.
  private func admit(
    _ due: [Attempts.Attempt], of application: ApplicationService, as leadership: LeaderID
  ) async -> Set<Stamp> {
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
    if application.isConfirming.load(ordering: .relaxed) {
      let new = due.filter { admitted.contains($0.stamp) && !$0.effect.isBegun }
      for start in stride(from: 0, to: new.count, by: self.batchCountMax) {
        let entries = new[start...].prefix(self.batchCountMax).map {
          WriteEnvelope(.application(.attempt($0.stamp)))
        }
        _ = await self.append(entries, as: leadership)
      }
      admitted.formIntersection(unchanged(isBegun: true).map(\.stamp))
    }
    if admitted.isEmpty { await self.node.clock.sleep(for: Outbox.tick) }
    return admitted
  }

  /// Whether a majority confirms the leadership, and this node has applied all earlier entries.
  ///
  /// Beside an older release it is `false`, since no outcome could be reported.
  private func confirm(_ leadership: LeaderID) async -> Bool {
    let obstacle = await self.forwarding.olderReleaseError()
    if let obstacle {
      self.forwarding.keys?.warnOnce("effects are not performed", "reason", obstacle.message)
    }
    let read: Void? = try? await self.node.read(.linearizable, retryingFor: .zero) { _ in }
    if obstacle == nil, read != nil, self.node.metrics.leadership == leadership { return true }
    await self.node.clock.sleep(for: self.node.configuration.electionTimeoutMax)
    return false
  }

  /// Runs an attempt, and returns its report.
  ///
  /// - Parameter onReturn: Is called when the handler has returned, for which this does not wait after a timeout or
  ///   a cancellation; with a further report if it has then succeeded.
  private func run(
    _ attempt: Attempts.Attempt, of application: ApplicationService, _ handler: Handler,
    onReturn: @escaping @Sendable (EffectReport?) -> Void
  ) async -> EffectReport {
    let (result, number) = (attempt.result, attempt.effect.failures + 1)
    let success = EffectReport(attempt.stamp, failure: nil)
    let executor: AttemptExecutor? = handler.threads.map(AttemptExecutor.init)
    let task = Task(executorPreference: executor ?? self.node.clock.taskExecutor) {
      // The effect may have been cancelled, or the leadership lost, while the task waited for a thread.
      guard result.current == nil else { return onReturn(nil) }
      executor?.begin()
      do {
        try await handler.call(attempt.effect.bytes, application.id(of: attempt.stamp), Int(number))
      } catch {
        let failure = error as? EffectFailure
        result.fulfill(
          .failure(failure ?? EffectFailure(description: "\(error)", sequel: .usualPause)))
        return onReturn(nil)
      }
      result.fulfill(.success)
      onReturn(result.current == .timeout ? success : nil)
    }
    var rest: Duration = handler.timeout
    while await result.value(within: rest, on: self.node.clock) == nil {
      guard !Task.isCancelled, let used = executor?.usedTime, used < handler.timeout else {
        result.fulfill(.timeout)
        break
      }
      // The time may stand still just before its end, which must not keep this loop busy.
      rest = max(handler.timeout - used, Outbox.tick)
    }
    var failure = EffectFailure(
      description: "the handler took more than \(handler.timeout)", sequel: .usualPause)
    switch result.current {
    case .success: return success
    case .failure(let thrown): failure = thrown
    case .timeout, .cancelled, nil: task.cancel()
    }
    let chosen: Duration? = failure.pause(insteadOf: attempt.effect.pause(isInterruption: false))
    let givesUp: Bool = failure.sequel == .givingUp
    var hasVerdict = attempt.effect.options != nil
    // Beside release 0.5.0 it is an ordinary failure.
    if !hasVerdict, chosen != nil || givesUp {
      hasVerdict = await self.forwarding.versions.membersLackingOptions().isEmpty
    }
    let pause = chosen.flatMap { min(max($0, .milliseconds(10)), .intervalMax).asInterval }
    return EffectReport(
      attempt.stamp, failure: String(failure.description.unicodeScalars.prefix(200)),
      verdict: hasVerdict
        ? .init(attempt: number, pause: pause ?? 0, givesUp: givesUp) : nil)
  }

  /// Appends the reports, unless the leadership ends first.
  private func report(
    _ reports: [EffectReport], to application: ApplicationService, as leadership: LeaderID
  ) async {
    if let failed = reports.first(where: { $0.failure != nil && $0.verdict?.givesUp != true }),
      !Task.isCancelled
    {
      application.log(
        .warning, "effect failed, and will be retried",
        [
          "id": application.id(of: failed.effect), "reason": failed.failure ?? "",
          "failing": max(application.counts.failing, reports.count { $0.failure != nil }),
        ])
    }
    let envelopes = reports.map(\.envelope)
    var backoff = Backoff(from: Outbox.tick, upTo: .seconds(1))
    while !Task.isCancelled, await self.append(envelopes, as: leadership) != nil {
      await self.node.clock.sleep(for: backoff.next())
    }
  }

  /// The oldest pending side effects, after all writes that any server has acknowledged.
  package func pendingEffects<Effect: Decodable>(limit count: Int, within limit: Duration)
    async throws(ClusterError) -> [PendingEffect<Effect>]
  {
    let application = try await self.current(within: limit)
    return application.read(\.pending).oldestFirst.prefix(max(count, 0)).map { stamp, effect in
      var reader = PayloadReader(effect.bytes)
      return PendingEffect(
        id: application.id(of: stamp), effect: try? reader.decode(Effect.self),
        failureCount: Int(effect.failures),
        lastFailure: effect.shownFailure, name: effect.options?.name, queue: effect.options?.queue,
        nextAttempt: effect.shownNextAttempt, hasEnded: effect.phase != .tried)
    }
  }
}
