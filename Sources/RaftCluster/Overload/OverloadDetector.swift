import Raft

/// Decides when a queue of calls is overloaded, and which new calls it then rejects.
///
/// If calls arrive faster than they end, each waits longer than the one before, until all time out
/// and the work is done for callers who have left. A limit by count cannot prevent that, since a
/// call may take a microsecond or a second. A limit by age would mistake a failover, a slow disk,
/// one slow call or one large batch for an overload.
///
/// What sets an overload apart is that the queue keeps growing although calls end. The detector
/// therefore works in *periods*, which last until a call has ended, and at least ``periodMin``. A
/// stall is thus one period, however long. The queue has *grown* if it is longer than at its last
/// growth by more than a period's work. After three growths, a call is rejected if it would wait
/// for a third of its time limit at the recent pace. While calls are being rejected, a second is
/// too long already, so that the queue is short when the overload ends. The pace is then an average
/// over some seconds, since calls that end in batches would make single periods seem very fast.
///
/// Callers that wait for each response before their next call fill the queue once, and are never
/// rejected. The detector forgets its evidence whenever the queue is short, or has settled
/// at a wait of less than a second.
struct OverloadDetector: Sendable {
  /// The length of a queue, and how many calls it has served since it was created.
  typealias Counts = (waiting: Int, served: Int)

  private static var periodMin: Duration { .milliseconds(100) }
  private static var growthsMax: Int { 3 }
  /// The longest wait of a call that is admitted while others are rejected.
  private static var waitMax: Duration { .seconds(1) }
  /// A queue has settled if it has not grown for this long.
  private static var settlingTime: Duration { .seconds(3) }
  /// So many periods' work is always admitted, since a call may need that long without any queue.
  private static var periodsAdmitted: Int { 3 }

  /// Rejections do not begin while the queue is shorter.
  var lengthMin: Int = 0

  private var periodStart = Instant(nanoseconds: .min / 2)
  private var servedBeforePeriod: Int = 0
  /// How many calls the last two periods have served.
  private var periodCount: Int = 0
  private var previousCount: Int = 0
  /// The calls and the time of the periods since the queue was short; older ones weigh less.
  private var average: (count: Double, seconds: Double) = (0, 0)
  /// The calls per second of the last two periods; the faster one counts, as the other may have stalled.
  private var rates: (last: Double, previous: Double) = (0, 0)
  private var growthCount: Int = 0
  private var lengthAtGrowth: Int = 0
  private var lastGrowth = Instant(nanoseconds: .min / 2)
  /// Until when the last rejection counts as recent.
  private var sheddingEnd = Instant(nanoseconds: .min)

  /// Returns whether a new call may join the queue.
  ///
  /// - Parameters:
  ///   - limit: The time limit of the call.
  ///   - now: The time of its arrival.
  ///   - counts: Returns the state of the queue without that call; it is seldom needed.
  @inline(__always)
  mutating func admits(within limit: Duration, at now: Instant, counts: () -> Counts) -> Bool {
    guard self.growthCount >= Self.growthsMax || now >= self.periodStart + Self.periodMin else {
      return true
    }
    return self.examine(counts(), limit, at: now)
  }

  /// Whether a call has been rejected within the last second.
  func isShedding(at now: Instant) -> Bool { now < self.sheddingEnd }

  @inline(never)
  private mutating func examine(_ counts: Counts, _ limit: Duration, at now: Instant) -> Bool {
    if now >= self.periodStart + Self.periodMin,
      counts.served > self.servedBeforePeriod || counts.waiting == 0
    {
      self.endPeriod(counts, at: now)
    }
    guard self.growthCount >= Self.growthsMax else { return true }
    var rate: Double = max(self.rates.last, self.rates.previous)
    var wait: Duration = limit / 3
    var periodCount: Int = self.periodCount
    if self.isShedding(at: now) {
      rate = self.average.count / self.average.seconds
      wait = min(wait, Self.waitMax)
      periodCount = min(periodCount, self.previousCount)
    } else if counts.waiting < self.lengthMin {
      return true
    }
    guard Double(counts.waiting) >= rate * (wait / .seconds(1)),
      counts.waiting >= Self.periodsAdmitted * max(periodCount, 1)
    else { return true }
    self.sheddingEnd = now + Self.waitMax
    return false
  }

  private mutating func endPeriod(_ counts: Counts, at now: Instant) {
    self.previousCount = self.periodCount
    self.periodCount = counts.served - self.servedBeforePeriod
    let seconds: Double = (now - self.periodStart) / .seconds(1)
    self.rates = (Double(self.periodCount) / seconds, self.rates.last)
    // A long period may have been idle, and must soon be forgotten too.
    let span: Double = min(seconds, 5)
    let weight: Double = 1 / (1 + span / 2)
    self.average.count = self.average.count * weight + self.rates.last * span
    self.average.seconds = self.average.seconds * weight + span
    self.periodStart = now
    self.servedBeforePeriod = counts.served
    if counts.waiting <= 2 * self.periodCount, now >= self.sheddingEnd {
      self.growthCount = 0
      self.lengthAtGrowth = 0
      self.average = (0, 0)
    } else if counts.waiting > self.lengthAtGrowth + self.periodCount {
      self.growthCount += 1
      self.lengthAtGrowth = counts.waiting
      self.lastGrowth = now
    } else if now >= max(self.lastGrowth + Self.settlingTime, self.sheddingEnd),
      Double(counts.waiting) < self.rates.last * (Self.waitMax / .seconds(1))
    {
      self.growthCount = 0
    }
  }
}

extension ClusterError {
  /// The error of a call that an ``OverloadDetector`` rejects.
  static func busy(with calls: String) -> ClusterError {
    ClusterError(.overloaded, "\(calls) arrive faster than they can be served", cause: .busy)
  }
}
