/// The count and the total duration of a set of finished calls.
package struct CallFigures: Sendable {
  package private(set) var count: Int = 0
  package private(set) var errorCount: Int = 0
  /// How many of the calls took at least the ``CallMonitor``'s threshold for slow calls.
  package private(set) var slowCount: Int = 0
  package private(set) var nanoseconds: Int64 = 0
  /// The duration of the longest call; -1 if there was none.
  package private(set) var nanosecondsMax: Int64 = -1
  /// The name of the longest call.
  package private(set) var longest: CallName = .command

  /// Creates empty figures.
  init() {}

  /// The figures of one call, or of a batch of commands.
  @inline(__always)
  init(_ name: CallName, count: Int, nanoseconds: Int64, hasFailed: Bool, isSlow: Bool) {
    self.count = count
    self.errorCount = hasFailed ? 1 : 0
    self.slowCount = isSlow ? 1 : 0
    self.nanoseconds = nanoseconds
    self.nanosecondsMax = nanoseconds
    self.longest = name
  }

  /// The key for sorting by load: the total duration, and then the count.
  ///
  /// The count decides under a test's virtual clock, where calls take no time.
  package var load: (Int64, Int) { (self.nanoseconds, self.count) }

  @inline(__always)
  mutating func add(_ other: CallFigures) {
    self.count &+= other.count
    self.errorCount &+= other.errorCount
    self.slowCount &+= other.slowCount
    self.nanoseconds &+= other.nanoseconds
    guard other.nanosecondsMax > self.nanosecondsMax else { return }
    self.nanosecondsMax = other.nanosecondsMax
    self.longest = other.longest
  }
}

/// The figures of one name or one replica, both since the start and in the last two intervals.
///
/// It advances to the next interval only when a call is added, so an idle replica needs no timer.
struct CallTally {
  /// The number of the interval of `current`.
  private var interval: Int64 = 0
  private var current = CallFigures()
  /// The figures of the interval just before `current`.
  private var previous = CallFigures()
  /// The figures of all intervals before `current`, including `previous`.
  private var earlier = CallFigures()

  /// The figures since the start.
  var total: CallFigures {
    var total: CallFigures = self.earlier
    total.add(self.current)
    return total
  }

  /// The figures of this interval and of the one before it.
  func recent(in interval: Int64) -> CallFigures {
    var tally: CallTally = self
    if interval > tally.interval { tally.advance(to: interval) }
    tally.previous.add(tally.current)
    return tally.previous
  }

  @inline(__always)
  mutating func add(_ figures: CallFigures, in interval: Int64) {
    if interval > self.interval { self.advance(to: interval) }
    self.current.add(figures)
  }

  @inline(never)
  private mutating func advance(to interval: Int64) {
    self.earlier.add(self.current)
    self.previous = interval == self.interval + 1 ? self.current : CallFigures()
    self.current = CallFigures()
    self.interval = interval
  }
}
