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
  /// All timers before this stamp are held, as long as the state has this last number; so a search for the next
  /// timer need not pass millions that wait for room.
  private var searchStart: (stamp: Stamp, lastNumber: UInt64)?
  /// Those that have failed since the disks are full.
  private var withoutRoom: Set<Stamp> = []
  private var lastRelease: (count: Int, time: Instant)?
  private var backoff = Backoff(from: .seconds(1), upTo: .seconds(60))

  /// Releases the next timers if their pause is over, and returns whether it is.
  mutating func release(at now: Instant, atMost countMax: Int) -> Bool {
    guard let next, next <= now else { return false }
    var (rest, start) = self.retry ?? (self.stamps.sorted()[...], now)
    let last = self.lastRelease.flatMap { now - $0.time < .milliseconds(250) ? $0.count : nil }
    let count = last.map { min(2 * $0, countMax) } ?? 1
    self.stamps.subtract(rest.prefix(count))
    self.withoutRoom.subtract(rest.prefix(count))
    if let first = rest.first, let start = self.searchStart, first < start.stamp {
      self.searchStart = (first, start.lastNumber)
    }
    rest = rest.dropFirst(count)
    (self.retry, self.lastRelease) = ((rest, start), (count, now))
    return true
  }

  mutating func hold(_ failed: [Stamp]) { self.stamps.formUnion(failed) }

  /// A stamp before which all timers of the state are held.
  func searchStart(in state: ApplicationState) -> Stamp {
    guard let start = self.searchStart, start.lastNumber == state.lastNumber else {
      return Stamp(time: .epoch, number: 0)
    }
    return start.stamp
  }

  /// Notes that all timers before this stamp are held, in a state with this last number.
  mutating func noteHeld(before stamp: Stamp, lastNumber: UInt64) {
    self.searchStart = self.stamps.isEmpty ? nil : (stamp, lastNumber)
  }

  /// Whether some timers wait for room on the disks.
  var awaitsRoom: Bool { !self.withoutRoom.isEmpty }

  /// Holds timers until their next retry, or until the disks have room.
  mutating func holdUntilThereIsRoom(_ failed: [Stamp]) {
    self.hold(failed)
    self.withoutRoom.formUnion(failed)
  }

  /// Releases all timers that wait for room at once, so that no later timer overtakes them.
  mutating func noteRoom() {
    guard self.awaitsRoom else { return }
    self.stamps.subtract(self.withoutRoom)
    self.withoutRoom = []
    self.searchStart = nil
    if self.stamps.isEmpty { self = Self() }
  }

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
