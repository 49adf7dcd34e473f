import Raft

/// The timers that have failed, which the leader skips until it retries them.
///
/// A failed timer stays pending, and is older than the other due timers. If the leader tried it in
/// every round, it would hold up other timers and writes. So failed timers are held here, and
/// retried together after an exponential backoff, which keeps their order once the cause is gone.
///
/// A retry releases the timers in batches. The batch size starts at 1, and doubles only while the
/// rounds are fast. This state is local to the leader's ``TimerTask``.
struct HeldTimers {
  /// The timers that are currently held.
  private(set) var stamps: Set<Stamp> = []
  /// When the next retry is due; `nil` if none is scheduled.
  private(set) var next: Instant?
  /// The timers that the current retry has not released yet, and when that retry began.
  private var retry: (rest: ArraySlice<Stamp>, start: Instant)?
  /// A cached stamp before which all timers are held, valid while the state's `lastNumber` is
  /// unchanged.
  ///
  /// It spares the search for the next timer from scanning millions that wait for disk space.
  private var searchStart: (stamp: Stamp, lastNumber: UInt64)?
  /// The held timers that failed because the disks are full.
  private var withoutRoom: Set<Stamp> = []
  /// The size and the time of the last released batch.
  private var lastRelease: (count: Int, time: Instant)?
  private var backoff = Backoff(from: .seconds(1), upTo: .seconds(60))

  /// Releases the next batch of timers if a retry is due, and returns whether one is.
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
    self.retry = (rest, start)
    self.lastRelease = (count, now)
    return true
  }

  /// Holds timers until their next retry.
  mutating func hold(_ failed: [Stamp]) { self.stamps.formUnion(failed) }

  /// Returns a stamp before which all timers are held, so that a search can begin there.
  func searchStart(in state: ApplicationState) -> Stamp {
    guard let start = self.searchStart, start.lastNumber == state.lastNumber else {
      return Stamp(time: .epoch, number: 0)
    }
    return start.stamp
  }

  /// Records that all timers before this stamp are held, in a state with this `lastNumber`.
  mutating func noteHeld(before stamp: Stamp, lastNumber: UInt64) {
    self.searchStart = self.stamps.isEmpty ? nil : (stamp, lastNumber)
  }

  /// Whether some timers wait for disk space.
  var awaitsRoom: Bool { !self.withoutRoom.isEmpty }

  /// Holds timers until their next retry, or until the disks have space, whichever comes first.
  mutating func holdUntilThereIsRoom(_ failed: [Stamp]) {
    self.hold(failed)
    self.withoutRoom.formUnion(failed)
  }

  /// Releases all timers that wait for disk space at once, so that no later timer overtakes them.
  mutating func noteRoom() {
    guard self.awaitsRoom else { return }
    self.stamps.subtract(self.withoutRoom)
    self.withoutRoom = []
    self.searchStart = nil
    if self.stamps.isEmpty { self = Self() }
  }

  /// Schedules the next retry, unless one is already scheduled or still has timers to release.
  ///
  /// The delay is at least ten times the duration of the last retry, up to ten minutes, so that
  /// slow failures take a small share of the leader's time.
  mutating func endRound(at now: Instant) {
    guard self.next == nil || self.retry?.rest.isEmpty == true else { return }
    let duration = self.retry.take().map { now - $0.start } ?? .zero
    guard !self.stamps.isEmpty else {
      self = Self()
      return
    }
    self.next = now + max(self.backoff.next(), min(duration * 10, .seconds(600)))
  }

  /// Makes a scheduled retry due now.
  mutating func resume(at now: Instant) { if self.next != nil { self.next = now } }
}
