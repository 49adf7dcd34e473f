#if SQLite
public import Raft

extension SQL.StringInterpolation {
  /// Adds a time in UTC as a text such as `2026-05-09 06:13:20.250`, which compares with `datetime('now')`.
  ///
  /// It has all its digits, and decodes as a `Timestamp` or a `Date`.
  public mutating func appendInterpolation(date time: Timestamp?) {
    self.appendInterpolation(time.flatMap(DateText.text))
  }
}

// A bare `Timestamp` must not compile. It would be a number, which is less than any of SQLite's texts for
// times, so a comparison of the two would silently have the same result for all rows.
//
// These overloads cannot be unavailable, because the compiler would then choose the one for any `Encodable`.
// Instead, `_const` makes the call an error, and the deprecation says what to write.
extension SQL.StringInterpolation {
  /// Does not compile: write `\(date: time)` or `\(time.nanoseconds)`.
  @available(
    *, deprecated,
    message:
      "write \\(date: time) for a text that compares with datetime(), or \\(time.nanoseconds) for an integer"
  )
  @_disfavoredOverload
  public mutating func appendInterpolation(_ time: _const Timestamp) {
    self.appendInterpolation(date: time)
  }

  /// Does not compile: write `\(date: time)` or `\(time?.nanoseconds)`.
  @available(
    *, deprecated,
    message:
      "write \\(date: time) for a text that compares with datetime(), or \\(time?.nanoseconds) for an integer"
  )
  @_disfavoredOverload
  public mutating func appendInterpolation(_ time: _const Timestamp?) {
    self.appendInterpolation(date: time)
  }
}
#endif
