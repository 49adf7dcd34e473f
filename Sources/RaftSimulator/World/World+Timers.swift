import RaftCollections
import RaftEngine

/// Each node's next deadline, by its own clock.
extension World {
  func timerIsDue(_ node: SimulatedNode) throws(Finding) {
    node.timer = nil
    let instant = node.clock.instant(at: self.now)
    guard node.cachedStatus.deadline <= instant else { return self.setTimer(node) }
    try self.step(node, .elapsed)
    guard node.cachedStatus.deadline > instant else {
      throw Finding(.soundCommands, "the timer stays due: \(node.summary)")
    }
  }

  func setTimer(_ node: SimulatedNode) {
    let due = node.cachedStatus.deadline
    guard due != .distantFuture, node.timer.map({ due < $0 }) ?? true else { return }
    node.timer = due
    let time = max(node.clock.worldTime(at: due), self.now)
    self.eventQueue.add(.timer(node.id, run: node.run, due: due), at: time)
  }
}
