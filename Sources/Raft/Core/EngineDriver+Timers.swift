extension EngineDriver {
  /// Sets the deadline of the ticker, and a timer if the deadline is shorter than the tick
  /// interval.
  mutating func setDeadline() {
    let deadline = min(self.engine.deadlineNow(), self.reads.deadline)
    guard !self.isHosted else { return self.settleWithHost(until: deadline) }
    self.core.setDeadline(deadline)
    guard deadline < self.now.advanced(byNanoseconds: self.core.tickInterval),
      deadline < self.alarm || self.alarm <= self.now
    else { return }
    self.alarm = deadline
    let core = self.core
    self.spawn {
      await core.sleep(until: deadline)
      core.post(.input(.elapsed))
    }
  }
}
