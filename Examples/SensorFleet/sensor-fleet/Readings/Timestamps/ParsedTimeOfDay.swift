/// The time of day at the beginning of a text: `07:30`, `7:30:00.5 PM`, `073000`, `07-30-00`.
struct ParsedTimeOfDay {
  /// Since midnight.
  private(set) var seconds = 0
  /// The part of a second.
  private(set) var milliseconds: Double = 0

  /// Midnight.
  init() {}

  init(_ cursor: inout TextCursor) throws(TimestampReader.Fault) {
    guard let first = cursor.digits() else { throw .unknown }
    var parts = [first.value]
    switch first.count {
    case 1, 2:
      if let separator = Self.separator(&cursor) {
        repeat {
          guard let part = cursor.digits(), part.count == 2 else { throw .unknown }
          parts.append(part.value)
        } while parts.count < 3 && cursor.take(separator) != nil
      }
    case 4: parts = [first.value / 100, first.value % 100]
    case 6: parts = [first.value / 10_000, first.value / 100 % 100, first.value % 100]
    default: throw .unknown
    }
    if parts.count == 3, cursor.take(".,") != nil {
      guard let fraction = cursor.digits() else { throw .unknown }
      let scale = (0..<fraction.count).reduce(1.0) { scale, _ in scale * 10 }
      self.milliseconds = Double(fraction.value) / scale * 1000
    }
    parts[0] = try Self.hour(parts[0], &cursor)
    parts += Array(repeating: 0, count: 3 - parts.count)
    // A day may end with 24:00, or with a leap second.
    let isEnd = parts == [24, 0, 0] && self.milliseconds < 0.5 || parts[1...] == [59, 60]
    guard parts[0] < 24 || isEnd, parts[0] <= 24, parts[1] < 60, parts[2] < 60 || isEnd else {
      throw .noTime
    }
    self.seconds = parts[0] * 3600 + parts[1] * 60 + parts[2]
  }

  /// Passes what stands between hour and minute; a dash is one only if another follows, since
  /// `07-05:00` is an hour with an offset.
  private static func separator(_ cursor: inout TextCursor) -> String? {
    if let byte = cursor.take(":.h") {
      return byte == UInt8(ascii: "h") ? ":" : "\(UnicodeScalar(byte))"
    }
    var ahead = cursor
    guard ahead.take("-") != nil, ahead.digits()?.count == 2, ahead.take("-") != nil,
      ahead.digits()?.count == 2
    else { return nil }
    return cursor.take("-").map { "\(UnicodeScalar($0))" }
  }

  /// Turns an hour before `AM` or `PM` into one of 24.
  private static func hour(
    _ hour: Int, _ cursor: inout TextCursor
  ) throws(TimestampReader.Fault) -> Int {
    var ahead = cursor
    ahead.skip(" ")
    let first = ahead.letters()
    let word = ahead.take(".") == nil ? first : first + ahead.letters()
    guard ["am", "pm"].contains(word) else { return hour }
    ahead.skip(".")
    cursor = ahead
    guard (1...12).contains(hour) else { throw .noTime }
    return hour % 12 + (word == "pm" ? 12 : 0)
  }
}
