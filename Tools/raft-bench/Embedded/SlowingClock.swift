import Raft
import Synchronization

/// A clock that runs at a quarter of real time until ``slowDown()``, and at a thousandth from then on.
///
/// A host needs its timers to create a group. Afterwards they would be counted with the writes, and the more
/// often, the slower the machine is.
final class SlowingClock: NodeClock {
  private let before = SlowClock(divisor: 4)
  private let after = SlowClock(divisor: 1000)
  /// What is added to the time of `after`, or `Int64.min` while `before` gives the time.
  private let offset = Atomic<Int64>(.min)

  func slowDown() {
    self.offset.store(
      self.before.now().nanoseconds - self.after.now().nanoseconds, ordering: .relaxed)
  }

  func now() -> Instant {
    let offset = self.offset.load(ordering: .relaxed)
    return offset == .min
      ? self.before.now() : Instant(nanoseconds: self.after.now().nanoseconds + offset)
  }

  func timestamp() -> Timestamp { self.before.timestamp() }

  func sleep(until deadline: Instant) async {
    if self.offset.load(ordering: .relaxed) == .min { await self.before.sleep(until: deadline) }
    let offset = self.offset.load(ordering: .relaxed)
    guard offset != .min else { return }
    await self.after.sleep(until: Instant(nanoseconds: deadline.nanoseconds - offset))
  }
}
