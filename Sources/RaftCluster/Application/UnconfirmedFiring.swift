import Raft
import RaftCollections

/// A timer that has fired at this replica, and of which the leader's record is still to come.
///
/// An operation is undone if its actions cannot be encoded, and its timer then stays pending. A build that corrects the
/// coding finishes that timer instead, beside the former build or in a replay of its log. The record has no actions for
/// that entry, so they would be lost. The replica therefore keeps the timer until the ``Confirmation``, and sets it
/// again if the leader has not finished it.
struct UnconfirmedFiring: Sendable {
  let index: LogIndex
  let due: Stamp
  let timer: ApplicationState.Timer
  /// The side effect that the timer completes.
  let effect: SideEffect?
}

extension ApplicationState {
  /// Keeps a pending timer that the entry with this index is about to finish.
  mutating func keepTimer(_ due: Stamp, firedBy index: LogIndex) {
    guard self.confirmed != nil, let timer = self.timers[due] else { return }
    let effect: SideEffect? = timer.completedEffect.flatMap { self.pending[$0] }
    self.firings.append(UnconfirmedFiring(index: index, due: due, timer: timer, effect: effect))
  }

  /// Sets the timers again that have fired here, but not in the leader's record.
  mutating func restoreTimers(missingFrom confirmation: Confirmation) {
    guard !self.firings.isEmpty else { return }
    let recorded = Set<LogIndex>(confirmation.causes.lazy.map(\.index))
    var missing: [UnconfirmedFiring] = []
    while let firing = self.firings.first, firing.index <= confirmation.through {
      _ = self.firings.removeFirst()
      if !recorded.contains(firing.index) { missing.append(firing) }
    }
    // A recurring timer returns to the earliest of its runs.
    for firing in missing.reversed() {
      self.add(firing.timer, at: firing.due)
      if let effect = firing.timer.completedEffect { self.pending[effect] = firing.effect }
    }
    if self.firings.isEmpty { self.firings = Deque() }
  }
}
