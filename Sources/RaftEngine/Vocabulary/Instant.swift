/// An instant on a node's own clock, which never goes back and runs while the machine sleeps.
///
/// Only differences between instants of one node are meaningful. A clock that stops during sleep
/// would make a leader trust a lease that has ended, so it must be one like `CLOCK_BOOTTIME`.
public struct Instant: Hashable, Comparable, Sendable {
  /// Nanoseconds since the clock's origin.
  public let nanoseconds: Int64

  /// Creates the instant this many nanoseconds after the clock's origin.
  public init(nanoseconds: Int64) {
    self.nanoseconds = nanoseconds
  }

  /// Orders instants chronologically.
  public static func < (left: Instant, right: Instant) -> Bool {
    left.nanoseconds < right.nanoseconds
  }

  /// The instant this many nanoseconds later, or earlier if negative, limited to the clock's range.
  public func advanced(byNanoseconds nanoseconds: Int64) -> Instant {
    let (sum, overflow) = self.nanoseconds.addingReportingOverflow(nanoseconds)
    return Instant(nanoseconds: overflow ? (nanoseconds > 0 ? .max : .min) : sum)
  }

  /// Nanoseconds from this instant to the other; negative if the other is earlier.
  public func nanoseconds(to other: Instant) -> Int64 {
    let (difference, overflow) = other.nanoseconds.subtractingReportingOverflow(self.nanoseconds)
    return overflow ? (other > self ? .max : .min) : difference
  }

  /// An instant that no clock reaches.
  public static let distantFuture = Instant(nanoseconds: .max)
}

extension Instant: CustomStringConvertible {
  /// Milliseconds since the clock's origin, as `12.5ms`.
  public var description: String { "\(Double(self.nanoseconds / 1000) / 1000)ms" }
}
