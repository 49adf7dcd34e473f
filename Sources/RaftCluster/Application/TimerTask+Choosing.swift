import Raft
import RaftCollections

// Says which timers may fire.
extension TimerTask {
  /// Whether the disks of the leader and of a majority take more data.
  var hasDiskRoom: Bool { self.runner.node.room.forGrowth > 0 }

  /// The timers that may fire, in their order.
  ///
  /// - Parameter room: That in the backlog of effects.
  func candidates(in state: ApplicationState, room: Int)
    -> some Sequence<(key: Stamp, value: ApplicationState.Timer)>
  {
    let held: Set<Stamp> = self.held.stamps
    let last: Stamp? = room > 0 ? nil : self.waiting?.last
    let start: Stamp = self.held.searchStart(in: state)
    return state.timers.elements(from: max(start, last ?? start)).lazy
      .filter { !held.contains($0.key) && $0.key != last }
  }

  /// Returns the first of the candidates, and lets the ``TimerDelay`` know which timer should fire next.
  mutating func nextTimer(at time: Timestamp, room: Int) -> Stamp? {
    func first(in state: ApplicationState, room: Int) -> Stamp? {
      self.candidates(in: state, room: room).first { _ in true }?.key
    }
    // The oldest one is no candidate if it waits for the backlog of effects.
    let (oldest, next, lastNumber): (Stamp?, Stamp?, UInt64) = self.application.read { state in
      let oldest: Stamp? = first(in: state, room: 1)
      return (oldest, room > 0 ? oldest : first(in: state, room: room), state.lastNumber)
    }
    // A completion or the next run of a timer may get no new number, but is not due before this.
    let settled = Stamp(time: self.settled, number: 0)
    self.held.noteHeld(before: min(oldest ?? settled, settled), lastNumber: lastNumber)
    let delay: TimerDelay = self.application.timerDelay
    delay.noteNext(oldest, at: time, on: self.clock)
    if oldest != next {
      delay.obstacle = "the backlog of effects is full, and it asks for more; see 'raftctl effects'"
    }
    return next
  }
}
