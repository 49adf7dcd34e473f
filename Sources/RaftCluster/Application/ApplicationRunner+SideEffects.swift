import Raft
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
  private typealias Handler = @Sendable ([UInt8], _ id: String) async throws -> Void

  /// Performs side effects whenever this node leads, until it stops or the task is cancelled.
  ///
  /// - Parameter grace: How long running attempts may go on after the cancellation.
  package func performEffects<Effect: Decodable & Sendable>(
    concurrency: Int, timeout: Duration, grace: () -> Duration = { .zero },
    _ handler: @escaping @Sendable (Effect, _ id: String) async throws -> Void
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
    let task = Task(executorPreference: clock.taskExecutor) {
      await self.node.whileLeading { leadership in
        await self.perform(
          of: application, concurrency, timeout, as: leadership.leaderID, until: draining
        ) { bytes, id in
          let effect = try bytes.decoded(as: Effect.self)
          try await ApplicationService.isInHandler.withValue(true) { try await handler(effect, id) }
        }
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
    of application: ApplicationService, _ concurrency: Int, _ timeout: Duration,
    as leadership: LeaderID, until draining: Promise<Void>, _ handler: @escaping Handler
  ) async {
    let (attempts, clock) = (Guarded(Attempts(concurrency: concurrency)), self.node.clock)
    var confirmedUntil = clock.now()
    @Sendable func note(_ report: EffectReport) {
      attempts.withLock { $0.reports.append(report) }
      application.wake(.effectTask)
    }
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
        let (present, reports) = attempts.withLock { state in
          let reports = Array(state.reports.prefix(state.isReporting ? 0 : self.batchCountMax))
          state.reports.removeFirst(reports.count)
          state.isReporting = state.isReporting || !reports.isEmpty
          return (state, reports)
        }
        if !reports.isEmpty {
          group.addTask {
            await self.report(reports, to: application, as: leadership)
            attempts.withLock { state in
              guard !Task.isCancelled else {
                state.reports += reports
                return
              }
              state.begun.subtract(reports.map(\.effect))
              state.inherited.subtract(reports.map(\.effect))
              state.isReporting = false
            }
            application.wake(.effectTask)
          }
        }
        if draining.current != nil, present.begun.isEmpty { break }
        let (due, next) = application.read { present.due(in: $0, at: now) }
        guard !due.isEmpty, draining.current == nil else {
          await self.wait(for: signal, until: draining.current == nil ? next : nil)
          continue
        }
        // A leader that still replays its log, or that was replaced, would repeat effects.
        guard clock.now() < confirmedUntil else {
          if await self.confirm(leadership) {
            confirmedUntil = clock.now() + self.node.configuration.heartbeatInterval
          }
          continue
        }
        let admitted = await self.admit(due, of: application, as: leadership)
        for (stamp, effect) in admitted {
          attempts.withLock { state in
            state.begun.insert(stamp)
            if effect.isBegun { state.inherited.insert(stamp) } else { state.count(effect, 1) }
          }
          guard !effect.isBegun else {
            note(EffectReport(stamp, failure: EffectReport.interruption))
            continue
          }
          group.addTask {
            let failure = await Self.failure(within: timeout, on: clock) {
              try await handler(effect.bytes, application.id(of: stamp))
            } ifLate: {
              note(EffectReport(stamp, failure: nil))
            }
            attempts.withLock { $0.count(effect, -1) }
            if failure == nil || !Task.isCancelled { note(EffectReport(stamp, failure: failure)) }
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

  /// Sends reports through whichever server leads.
  private func handOver(_ reports: [EffectReport], isStopping: Bool) -> Task<Void, Never>? {
    guard !reports.isEmpty else { return nil }
    return Task(executorPreference: self.node.clock.taskExecutor) {
      await withDiscardingTaskGroup { group in
        for report in reports {
          group.addTask {
            let _: Bool? = try? await self.forwarding.write(
              WriteEnvelope(.report(report)), within: .seconds(isStopping ? 1 : 5))
          }
        }
      }
    }
  }

  /// Logs the beginning of the attempts, so that the next leader counts them as failures if one ends this
  /// server.
  ///
  /// Returns the effects without those for which that has not worked.
  private func admit(
    _ due: [Attempts.Due], of application: ApplicationService, as leadership: LeaderID
  ) async -> [Attempts.Due] {
    guard application.isConfirming.load(ordering: .relaxed) else { return due }
    let new = due.filter { !$0.effect.isBegun }.map(\.stamp)
    for start in stride(from: 0, to: new.count, by: self.batchCountMax) {
      let entries = new[start...].prefix(self.batchCountMax).map {
        WriteEnvelope(.application(.attempt($0)))
      }
      _ = await self.append(entries, as: leadership)
    }
    let missing = application.read { state in
      Set(new.filter { state.effects[$0]?.isBegun != true })
    }
    if !missing.isEmpty { await self.node.clock.sleep(for: Outbox.tick) }
    return due.filter { !missing.contains($0.stamp) }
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

  /// Runs an attempt; returns its error, or `nil` if it succeeds.
  ///
  /// It does not wait for a handler that ignores its cancellation, but `ifLate` is called if that succeeds.
  private static func failure(
    within timeout: Duration, on clock: any NodeClock,
    of attempt: @escaping @Sendable () async throws -> Void, ifLate: @escaping @Sendable () -> Void
  ) async -> String? {
    let outcome = Promise<String?>()
    let task = Task(executorPreference: clock is SystemClock ? handlerThreads : clock.taskExecutor)
    {
      // It may have waited for a thread beyond its time.
      guard outcome.current == nil else { return }
      do { try await attempt() } catch {
        return outcome.fulfill(String("\(error)".unicodeScalars.prefix(200)))
      }
      outcome.fulfill(nil)
      if outcome.current != .some(nil) { ifLate() }
    }
    if await outcome.value(within: timeout, on: clock) == nil {
      outcome.fulfill("the handler took more than \(timeout)")
      task.cancel()
    }
    return outcome.current ?? nil
  }

  /// Appends the reports, unless the leadership ends first.
  private func report(
    _ reports: [EffectReport], to application: ApplicationService, as leadership: LeaderID
  ) async {
    if let failed = reports.first(where: { $0.failure != nil }), !Task.isCancelled {
      application.log(
        .warning, "effect failed, and will be retried",
        [
          "id": application.id(of: failed.effect), "reason": failed.failure ?? "",
          "failing": max(application.counts.failing, reports.count { $0.failure != nil }),
        ])
    }
    let envelopes = reports.map {
      $0.failure == EffectReport.interruption
        ? WriteEnvelope(.application(.interruption($0.effect))) : WriteEnvelope(.report($0))
    }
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
    let effects = application.read(\.effects).sorted { $0.value.order < $1.value.order }
    return effects.prefix(max(count, 0)).map { stamp, effect in
      var reader = PayloadReader(effect.bytes)
      return PendingEffect(
        id: application.id(of: stamp), effect: try? reader.decode(Effect.self),
        failureCount: Int(effect.failures),
        lastFailure: effect.failures > 0 ? effect.lastFailure : nil)
    }
  }
}

/// Handlers have threads of their own, so they neither wait for the global pool nor delay the library.
private let handlerThreads = try? ThreadPool(named: "raft-effect", threadsMax: 64, idleMax: 4)
