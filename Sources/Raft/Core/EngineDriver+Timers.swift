extension EngineDriver {
  /// Sets the ticker's deadline, and starts a separate timer if it is due before the next tick.
  mutating func setDeadline() {
    let deadline = min(self.engine.deadlineNow(), self.reads.deadline)
    guard !self.isHosted else { return self.reportTurnToHost(until: deadline) }
    self.core.setDeadline(deadline)
    guard deadline < self.now.advanced(byNanoseconds: self.core.tickInterval),
      deadline < self.alarm || self.alarm <= self.now
    else { return }
    self.alarm = deadline
    let core = self.core
    guard !core.postElapsed(after: self.now.nanoseconds(to: deadline)) else { return }
    self.spawn {
      await core.sleep(until: deadline)
      core.post(.input(.elapsed))
    }
  }
}
