// Nothing here traps, since a trap in `apply` would end every replica at each start. All overloads
// are disfavored, so that a program's own declarations of them win.
extension Timestamp {
  /// Makes a time from seconds since 1970, such as `Date.timeIntervalSince1970`.
  ///
  /// Negative numbers and NaN give ``epoch``, and times after the year 2554 the latest timestamp.
  @_disfavoredOverload
  public init(secondsSince1970 seconds: Double) {
    let seconds = seconds > 0 ? min(seconds, Double(Self.secondsMax)) : 0
    let whole = seconds.rounded(.down)
    let fraction = ((seconds - whole) * 1e9).rounded()
    self.init(nanoseconds: UInt64(clamping: Int128(whole) * 1_000_000_000 + Int128(fraction)))
  }

  /// Seconds since 1970, for `Date(timeIntervalSince1970:)`; precise to less than a microsecond.
  @_disfavoredOverload
  public var secondsSince1970: Double {
    let (whole, fraction) = self.nanoseconds.quotientAndRemainder(dividingBy: 1_000_000_000)
    return Double(whole) + Double(fraction) / 1e9
  }

  /// The time that much later, to the nearest nanosecond, limited to the years 1970 to 2554.
  @_disfavoredOverload
  public static func + (time: Timestamp, duration: Duration) -> Timestamp {
    Timestamp(nanoseconds: UInt64(clamping: Int128(time.nanoseconds) + Self.nanoseconds(duration)))
  }

  /// The time that much earlier, to the nearest nanosecond, limited to the years 1970 to 2554.
  @_disfavoredOverload
  public static func - (time: Timestamp, duration: Duration) -> Timestamp {
    Timestamp(nanoseconds: UInt64(clamping: Int128(time.nanoseconds) - Self.nanoseconds(duration)))
  }

  /// The duration from the second time to the first; negative if the first is earlier.
  @_disfavoredOverload
  public static func - (end: Timestamp, start: Timestamp) -> Duration {
    .nanoseconds(end.nanoseconds) - .nanoseconds(start.nanoseconds)
  }

  /// Makes a time later, within the limits of `+`.
  @_disfavoredOverload
  public static func += (time: inout Timestamp, duration: Duration) { time = time + duration }

  /// Makes a time earlier, within the limits of `-`.
  @_disfavoredOverload
  public static func -= (time: inout Timestamp, duration: Duration) { time = time - duration }

  /// More seconds than lie between any two timestamps.
  private static let secondsMax: Int64 = 1 << 35

  private static func nanoseconds(_ duration: Duration) -> Int128 {
    // `components` traps for the longest durations.
    let (seconds, attoseconds) =
      min(max(duration, .seconds(-Self.secondsMax)), .seconds(Self.secondsMax)).components
    let rounded = (attoseconds + attoseconds.signum() * 500_000_000) / 1_000_000_000
    return Int128(seconds) * 1_000_000_000 + Int128(rounded)
  }
}
