import Raft
import RaftCollections

extension ApplicationState.TimerFailure {
  /// The failure reason of a timer that cannot fire because the disks are full.
  static let noRoom: String =
    "it waits for room on the disks of the leader and a majority: free some space, or delete data"

  /// Whether the timer failed because the disks are full.
  var lacksRoom: Bool { self.reason == Self.noRoom }
}

extension ApplicationService {
  /// The numbers of pending timers and side effects, and how many of each have failed.
  ///
  /// `failing` counts the side effects that are being retried or have been given up.
  package var counts: (timers: Int, failingTimers: Int, effects: Int, failing: Int) {
    self.read {
      (
        $0.timers.count, $0.failingTimers.count, $0.effects.count,
        $0.pending.retryCount + $0.pending.givenUp.count + $0.pending.keptCount
      )
    }
  }

  /// What keeps side effects or timers from being carried out; `nil` if nothing does.
  package var holds: HoldSummary? { self.read { HoldSummary($0.holds) } }

  /// The numbers of timers and side effects that there will be once all actions are confirmed.
  package var eventualCounts: (timers: Int, effects: Int) {
    var state = self.read { $0 }
    for cause in state.unconfirmed.causes { state.apply(cause) }
    return (state.timers.count, state.effects.count)
  }

  /// A message about the earliest failed timer, with the reason; `nil` if none has failed.
  package var timerFailure: String? {
    self.read { state in
      guard let due = state.failingTimers.first?.key, let timer = state.timers[due] else {
        return nil
      }
      return "\(self.subject(timer, at: due)) has failed: \(timer.failure?.reason ?? "")"
    }
  }

  /// A message that says why the next timer is late although it has not failed.
  ///
  /// It is `nil` if that timer is not late, and on followers.
  package var timerWait: String? {
    guard let due = self.timerDelay.lateTimer, let timer = self.read({ $0.timers[due] }),
      timer.failure == nil
    else { return nil }
    let reason: String = self.timerDelay.obstacle ?? "the leader is busy with other work"
    return "\(self.subject(timer, at: due)) is late: \(reason)"
  }

  /// Names a timer and its operation, as the subject of a status message.
  private func subject(_ timer: ApplicationState.Timer, at due: Stamp) -> String {
    let name: String = timer.name.map { " '\($0.prefix(100))'" } ?? ""
    let operation: String? = try? self.buffer.name(of: PayloadReader(timer.command))
    return "the timer \(due.text)\(name)" + (operation.map { " of the operation '\($0)'" } ?? "")
  }

  /// A summary of the state that is equal on replicas that agree, so that tests can compare them.
  package var summary: String {
    self.read { state in
      let stamps = Array(state.timers.keys) + Array(state.attempts.keys)
      let hash = stamps.reduce(UInt64(0)) { ($0 &* 31 &+ $1.time.nanoseconds) &* 31 &+ $1.number }
      return "\(state.timers.count) timers, \(state.effects.count) effects (\(hash)), "
        + "events through \(state.events.last), and actions of \(state.unconfirmed.causes.count) commands that the leader has not logged"
    }
  }
}
