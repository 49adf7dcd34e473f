import Raft
import RaftCollections
import RaftConcurrency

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
  fileprivate func id(of effect: Stamp) -> String {
    (self.name.map { "\($0)/" } ?? "") + effect.text
  }
}

// The leader performs side effects, and reports the outcomes to the log. An effect stays in the
// replicated state until such a report removes it, so the next leader repeats what was not reported.
extension ApplicationRunner {
  /// What one leadership is doing.
  private struct Attempts {
    /// The effects whose attempt has begun and is not in the state yet.
    var begun: Set<Stamp> = []
    var runningCount = 0
    var reports: [EffectReport] = []
    var isReporting = false
  }

  /// Performs side effects whenever this node leads, until it stops or the task is cancelled.
  package func performEffects<Effect: Decodable & Sendable>(
    concurrency: Int, timeout: Duration,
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
    let clock = self.node.clock
    await self.node.whileLeading { leadership in
      await self.perform(of: application, concurrency, as: leadership.leaderID) { bytes, id in
        await Self.failure(within: timeout, on: clock) {
          var reader = PayloadReader(bytes)
          let effect = try reader.decode(Effect.self)
          try await ApplicationService.isInHandler.withValue(true) { try await handler(effect, id) }
        }
      }
    }
  }

  private func waitForStop() async { for await _ in self.node.watch(\.failure) {} }

  private func perform(
    of application: ApplicationService, _ concurrency: Int, as leadership: LeaderID,
    attempt: @escaping @Sendable ([UInt8], _ id: String) async -> String?
  ) async {
    let (attempts, clock) = (Guarded(Attempts()), self.node.clock)
    var confirmedUntil = clock.now()
    await withDiscardingTaskGroup { group in
      while !Task.isCancelled {
        let (signal, now) = (application.signal(for: .effectTask), self.forwarding.now)
        // While reports cannot enter the log, few further effects begin.
        let (begun, room, reports) = attempts.withLock { state in
          let reports = Array(state.reports.prefix(state.isReporting ? 0 : self.batchCountMax))
          state.reports.removeFirst(reports.count)
          state.isReporting = state.isReporting || !reports.isEmpty
          let room = state.reports.count < 256 ? concurrency - state.runningCount : 0
          return (state.begun, room, reports)
        }
        if !reports.isEmpty {
          group.addTask {
            await self.report(reports, to: application, as: leadership)
            attempts.withLock { state in
              state.begun.subtract(reports.map(\.effect))
              state.isReporting = false
            }
            application.wake(.effectTask)
          }
        }
        let (due, next) = application.read { state in
          let waiting = state.attempts.lazy.filter { !begun.contains($0.value) }
          let due = waiting.prefix { $0.key.time <= now }.prefix(room)
          let effects = due.map { ($0.value, state.effects[$0.value]?.bytes ?? []) }
          return (Array(effects), room > 0 ? waiting.first?.key.time : nil)
        }
        guard !due.isEmpty else {
          await self.wait(for: signal, until: next)
          continue
        }
        // A leader that still replays its log, or that was replaced, would repeat effects.
        guard clock.now() < confirmedUntil else {
          if await self.confirm(leadership) {
            confirmedUntil = clock.now() + self.node.configuration.heartbeatInterval
          }
          continue
        }
        attempts.withLock { state in
          state.begun.formUnion(due.map(\.0))
          state.runningCount += due.count
        }
        for (effect, bytes) in due {
          group.addTask {
            let failure = await attempt(bytes, application.id(of: effect))
            attempts.withLock { state in
              state.runningCount -= 1
              state.reports.append(EffectReport(effect, failure: failure))
            }
            application.wake(.effectTask)
          }
        }
      }
    }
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
  private static func failure(
    within timeout: Duration, on clock: any NodeClock,
    of attempt: @escaping @Sendable () async throws -> Void
  ) async -> String? {
    await withTaskGroup(of: String?.self) { group in
      group.addTask {
        do { try await attempt() } catch { return String("\(error)".unicodeScalars.prefix(200)) }
        return nil
      }
      group.addTask {
        await clock.sleep(for: timeout)
        return "the handler took more than \(timeout)"
      }
      let first = await group.next() ?? nil
      group.cancelAll()
      // A handler that succeeds late has still succeeded.
      return await group.next() == .some(nil) ? nil : first
    }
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
    let envelopes = reports.map { WriteEnvelope(report: $0) }
    var backoff = Backoff(from: Outbox.tick, upTo: .seconds(1))
    while !Task.isCancelled, await self.append(envelopes, as: leadership) != nil {
      await self.node.clock.sleep(for: backoff.next())
    }
  }

  /// The oldest pending side effects, after all writes that any server has acknowledged.
  package func pendingEffects<Effect: Decodable>(limit count: Int, within limit: Duration)
    async throws(ClusterError) -> [PendingEffect<Effect>]
  {
    let application = try self.requireApplication()
    try await self.node.read(.linearizable, retryingFor: limit) { _ in }
    return application.read { Array($0.effects.prefix(max(count, 0))) }.map { stamp, effect in
      var reader = PayloadReader(effect.bytes)
      return PendingEffect(
        id: application.id(of: stamp), effect: try? reader.decode(Effect.self),
        failureCount: Int(effect.failures),
        lastFailure: effect.failures > 0 ? effect.lastFailure : nil)
    }
  }

  /// Removes a side effect; returns whether it was pending.
  package func removeEffect(_ id: String, within limit: Duration) async throws(ClusterError) -> Bool
  {
    let application = try self.requireApplication()
    guard let stamp = id.split(separator: "/").last.flatMap(Stamp.init(text:)),
      application.id(of: stamp) == id
    else { return false }
    if let error = await self.forwarding.olderReleaseError() { throw error }
    let envelope = WriteEnvelope(report: EffectReport(stamp, failure: nil))
    return try await self.forwarding.write(envelope, within: limit)
  }
}
