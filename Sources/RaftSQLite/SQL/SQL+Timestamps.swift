#if SQLite
public import Raft

// A bare `Timestamp` is bound as its nanoseconds, and stored data relies on that. But any number is less than
// any of SQLite's texts for times, so a comparison of the two silently has the same result for all rows.
extension SQL.StringInterpolation {
  /// Adds a time in UTC as a text such as `2026-05-09 06:13:20.250`, which compares with `datetime('now')`.
  ///
  /// It has all its digits, and decodes as a `Timestamp` or a `Date`.
  public mutating func appendInterpolation(date time: Timestamp?) {
    self.appendInterpolation(time.flatMap(DateText.text))
  }

  /// Adds the nanoseconds since 1970.
  @available(
    *, deprecated,
    message:
      "write \\(date: time) for a text that compares with datetime(), or \\(time.nanoseconds) for the integer that this binds"
  )
  @_disfavoredOverload
  public mutating func appendInterpolation(_ time: Timestamp) { self.appendEncoded(time) }

  /// Adds the nanoseconds since 1970, or `NULL`.
  @available(
    *, deprecated,
    message:
      "write \\(date: time) for a text that compares with datetime(), or \\(time?.nanoseconds) for the integer that this binds"
  )
  @_disfavoredOverload
  public mutating func appendInterpolation(_ time: Timestamp?) {
    if let time { self.appendEncoded(time) } else { self.appendInterpolation(SQLValue.null) }
  }

  private mutating func appendEncoded(_ value: some Encodable) { self.appendInterpolation(value) }
}
#endif
