/// The number and the time of some calls that have ended.
package struct CallFigures: Sendable {
  package private(set) var count: Int = 0
  package private(set) var errorCount: Int = 0
  /// How many have reached the threshold of the ``CallMonitor``.
  package private(set) var slowCount: Int = 0
  package private(set) var nanoseconds: Int64 = 0
  /// The time of the longest one.
  package private(set) var nanosecondsMax: Int64 = -1
  /// The name of the longest one.
  package private(set) var longest: CallName = .command

  /// The figures of no call.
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

  /// The rank in a list that has the busiest last; under a test's clock only the counts differ.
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
/// Only a call moves it to the next interval, so an idle replica needs no timer.
struct CallTally {
  /// The number of the interval of `current`.
  private var interval: Int64 = 0
  private var current = CallFigures()
  /// Those of the interval just before it.
  private var previous = CallFigures()
  /// Those of all intervals before it.
  private var earlier = CallFigures()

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
