import Raft
import RaftCollections

/// The attempts of side effects that one leadership is making.
struct Attempts: Sendable {
  typealias Due = (stamp: Stamp, effect: ApplicationState.SideEffect)

  let concurrency: Int
  /// The effects whose attempt has begun, and whose outcome is not in the state yet.
  var begun: Set<Stamp> = []
  /// Those of them that an earlier leader has begun.
  var inherited: Set<Stamp> = []
  var reports: [EffectReport] = []
  var isReporting = false
  private var startCount = 0
  private var running = (all: 0, retries: 0, suspects: 0)

  init(concurrency: Int) { self.concurrency = concurrency }

  /// The effects that can begin now, and when the next one is due if there is room for it.
  ///
  /// Retries leave a quarter of the room to first attempts. Every fourth of those is of the newest effect,
  /// which would otherwise wait for the timeouts of all that are meant for a silent receiver. Effects that
  /// were interrupted twice run one at a time, so that the one which ends its server stands alone.
  func due(in state: ApplicationState, at now: Timestamp) -> (effects: [Due], next: Timestamp?) {
    var (planned, due) = (self, [Due]())
    // While reports cannot enter the log, few further effects begin.
    guard self.reports.count < 256 else { return ([], nil) }
    var newest = state.attempts[..<state.retries.startIndex].reversed().makeIterator()
    for (attempt, stamp) in state.attempts where !planned.begun.contains(stamp) {
      if planned.startCount % 4 == 3, planned.running.all < self.concurrency, self.concurrency >= 4
      {
        while let last = newest.next()?.value, last != stamp, let effect = state.effects[last] {
          guard planned.begun.insert(last).inserted else { continue }
          planned.count(effect, 1)
          due.append((last, effect))
          break
        }
      }
      guard planned.running.all < self.concurrency, let effect = state.effects[stamp],
        effect.failures == 0 || planned.running.retries < self.concurrency - self.concurrency / 4
      else { break }
      guard attempt.time <= now else { return (due, attempt.time) }
      guard effect.interruptions < 2 || planned.running.suspects == 0 else { continue }
      planned.begun.insert(stamp)
      planned.count(effect, 1)
      due.append((stamp, effect))
    }
    return (due, nil)
  }

  /// What the next leader should know of this one's attempts.
  ///
  /// - Parameter isPlanned: Whether the leadership was given up, so that no attempt can have ended it.
  func lastReports(isPlanned: Bool) -> [EffectReport] {
    self.begun.subtracting(self.inherited).sorted().compactMap { stamp in
      self.reports.last { $0.effect == stamp }
        ?? (isPlanned ? EffectReport(stamp, failure: EffectReport.handover) : nil)
    }
  }

  /// Counts an attempt that begins (1) or ends (-1).
  mutating func count(_ effect: ApplicationState.SideEffect, _ change: Int) {
    self.running.all += change
    if change > 0 { self.startCount += 1 }
    if effect.failures > 0 { self.running.retries += change }
    if effect.interruptions >= 2 { self.running.suspects += change }
  }
}
