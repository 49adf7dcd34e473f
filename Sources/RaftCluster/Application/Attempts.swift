import Raft
import RaftCollections

/// The attempts of side effects that one leadership is making.
struct Attempts: Sendable {
  typealias Due = (stamp: Stamp, effect: ApplicationState.SideEffect)

  let concurrency: Int
  /// The effects whose attempt has begun, and whose outcome is not in the state yet.
  var begun: Set<Stamp> = []
  var reports: [EffectReport] = []
  var isReporting = false
  private var running = (all: 0, retries: 0, suspects: 0)

  init(concurrency: Int) { self.concurrency = concurrency }

  /// The effects that can begin now, and when the next one is due if there is room for it.
  ///
  /// Retries leave a quarter of the room to first attempts. Effects that may have ended a server run one
  /// at a time, so that they do not interrupt each other.
  func due(in state: ApplicationState, at now: Timestamp) -> (effects: [Due], next: Timestamp?) {
    var (planned, due) = (self, [Due]())
    // While reports cannot enter the log, few further effects begin.
    guard self.reports.count < 256 else { return ([], nil) }
    for (attempt, stamp) in state.attempts where !self.begun.contains(stamp) {
      guard planned.running.all < self.concurrency, let effect = state.effects[stamp],
        effect.failures == 0 || planned.running.retries < self.concurrency - self.concurrency / 4
      else { break }
      guard attempt.time <= now else { return (due, attempt.time) }
      guard effect.interruptions == 0 || planned.running.suspects == 0 else { continue }
      planned.count(effect, 1)
      due.append((stamp, effect))
    }
    return (due, nil)
  }

  /// Counts an attempt that begins (1) or ends (-1).
  mutating func count(_ effect: ApplicationState.SideEffect, _ change: Int) {
    self.running.all += change
    if effect.failures > 0 { self.running.retries += change }
    if effect.interruptions > 0 { self.running.suspects += change }
  }
}
