import RaftConcurrency
import Synchronization

extension RaftCore {
  /// Sends the core `.elapsed` whenever its deadline has passed, and measures the disk each second.
  ///
  /// Deadlines shorter than the tick interval get a timer of their own.
  func tick() async {
    var nextMeasurement = self.clock.now()
    var wasTight = false
    while !Task.isCancelled {
      let now = self.clock.now()
      if nextMeasurement <= now {
        nextMeasurement = now + .seconds(1)
        self.measureSpace()
        // A single node receives no messages, so wake the core to react to low disk space.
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

  /// Sends the core `.elapsed` after this many nanoseconds; `false` if its executor has no timers.
  func postElapsed(after nanoseconds: Int64) -> Bool {
    guard let timer = self.setup.withLock({ $0.timer }) else { return false }
    timer.run(after: max(0, nanoseconds)) { self.post(.input(.elapsed)) }
    return true
  }

  /// Suspends one of the core's tasks until the deadline, or until the task is cancelled.
  func sleep(until deadline: Instant) async {
    guard let timer = self.setup.withLock({ $0.timer }) else {
      return await self.clock.sleep(until: deadline)
    }
    let nanoseconds = self.clock.now().nanoseconds(to: deadline)
    if nanoseconds > 0 { await timer.sleep(nanoseconds: nanoseconds) }
  }
}
