import Raft

/// The timers that have failed, which the leader passes over until it tries them again.
///
/// They are retried together, so that they keep their order when the cause is gone. Each round takes
/// only as many as fail quickly, so that they hold up neither other timers nor writes.
struct HeldTimers {
  private(set) var stamps: Set<Stamp> = []
  /// When the next retry is due; `nil` if no timer is held.
  private(set) var next: Instant?
  /// The timers that the present retry has yet to release, and when it began.
  private var retry: (rest: ArraySlice<Stamp>, start: Instant)?
  private var lastRelease: (count: Int, time: Instant)?
  private var backoff = Backoff(from: .seconds(1), upTo: .seconds(60))

  /// Releases the next timers if their pause is over, and returns whether it is.
  mutating func release(at now: Instant, atMost countMax: Int) -> Bool {
    guard let next, next <= now else { return false }
    var (rest, start) = self.retry ?? (self.stamps.sorted()[...], now)
    let last = self.lastRelease.flatMap { now - $0.time < .milliseconds(250) ? $0.count : nil }
    let count = last.map { min(2 * $0, countMax) } ?? 1
    self.stamps.subtract(rest.prefix(count))
    rest = rest.dropFirst(count)
    (self.retry, self.lastRelease) = ((rest, start), (count, now))
    return true
  }

  mutating func hold(_ failed: [Stamp]) { self.stamps.formUnion(failed) }

  /// Begins the pause, which is long after a retry that has taken long.
  mutating func endRound(at now: Instant) {
    guard self.next == nil || self.retry?.rest.isEmpty == true else { return }
    let duration = self.retry.take().map { now - $0.start } ?? .zero
    guard !self.stamps.isEmpty else {
      self = Self()
      return
    }
    self.next = now + max(self.backoff.next(), min(duration * 10, .seconds(600)))
  }

  /// Ends the pause.
  mutating func resume(at now: Instant) { if self.next != nil { self.next = now } }
}
