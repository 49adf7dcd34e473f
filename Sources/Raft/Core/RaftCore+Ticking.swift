import RaftConcurrency
import Synchronization

extension RaftCore {
  /// Sends the core `.elapsed` when its deadline has passed, and has the disk measured each second.
  ///
  /// Deadlines shorter than the tick interval get a timer of their own.
  func tick() async {
    var (nextMeasurement, wasTight) = (self.clock.now(), false)
    while !Task.isCancelled {
      let now = self.clock.now()
      if nextMeasurement <= now {
        nextMeasurement = now + .seconds(1)
        self.measureSpace()
        // A lone leader has no other reason for a turn.
        if exchange(&wasTight, with: self.disk.isTight) || wasTight { self.post(.watched) }
      }
      let deadline = Instant(nanoseconds: self.deadline.load(ordering: .relaxed))
      if deadline <= now {
        // The core's next turn sets a new deadline.
        self.setDeadline(.distantFuture)
        self.post(.input(.elapsed))
      }
      let next = Instant(nanoseconds: self.deadline.load(ordering: .relaxed))
      await self.sleep(until: min(next, now.advanced(byNanoseconds: self.tickInterval)))
    }
  }

  /// Sends the core `.elapsed` after some nanoseconds; `false` if its executor has no timers.
  func postElapsed(after nanoseconds: Int64) -> Bool {
    guard let timer = self.setup.withLock({ $0.timer }) else { return false }
    timer.run(after: max(0, nanoseconds)) { self.post(.input(.elapsed)) }
    return true
  }

  /// Waits until this time, or until the task is cancelled; for the tasks of the core.
  func sleep(until deadline: Instant) async {
    guard let timer = self.setup.withLock({ $0.timer }) else {
      return await self.clock.sleep(until: deadline)
    }
    let nanoseconds = self.clock.now().nanoseconds(to: deadline)
    if nanoseconds > 0 { await timer.sleep(nanoseconds: nanoseconds) }
  }
}
