/// Parses timestamps as people and programs write them; ambiguous ones are rejected.
struct TimestampReader: Equatable, Sendable {
  /// What a plain number counts.
  enum Unit: String, CaseIterable, Sendable {
    case s, ms, us, ns
    /// Days, as spreadsheets count them.
    case excel
  }

  /// The order of day, month and year in dates such as 03/04/25.
  enum DateOrder: String, CaseIterable, Sendable {
    case dmy, mdy, ymd
  }

  /// Why a text is not a timestamp.
  struct Fault: Error {
    let problem: String

    static let unknown = Fault(
      problem: "is not a time; expected is one such as 2026-11-21T07:30:00Z, or a number since 1970"
    )
    static let noDay = Fault(problem: "names a day that the calendar does not have")
    static let noTime = Fault(problem: "names a time that the day does not have")
    static let expired = Fault(problem: "is older than the fleet keeps readings")
  }

  /// The unit of plain numbers; `nil` to infer it from their size.
  var unit: Unit?
  /// With the unit `s`, how many seconds a number counts: 60 for minutes.
  var secondsInUnit: Int64 = 1
  /// The order of numbers in dates; `nil` to infer it from each date.
  var order: DateOrder?
  /// The zone of times without an offset; `nil` for UTC.
  var zone: LocalZone?
  /// Whether small numbers are milliseconds, as in the bounds of a query; else they are rejected,
  /// since they are as likely seconds, days, or the time since a device was started.
  var allowsEarly = false
  /// Times before this one are rejected, since their readings would be forgotten at once.
  var expiry = Int64.min

  init() {}

  /// The time in milliseconds since 1970.
  ///
  /// - Throws: ``FieldError`` for this field if the text is no time, or has several meanings.
  func milliseconds(_ text: String, of field: String) throws(FieldError) -> Int64 {
    try self.time(text, of: field).milliseconds
  }

  /// The time, with what the milliseconds do not show.
  ///
  /// - Throws: ``FieldError`` for this field if the text is no time, or has several meanings.
  func time(_ text: String, of field: String) throws(FieldError) -> ReadingTime {
    let plain = text.withPlainSigns
    do throws(Fault) {
      let time =
        if let number = try self.number(plain) { number } else { try self.written(plain) }
      guard time.milliseconds >= self.expiry else { throw .expired }
      return time
    } catch {
      throw FieldError(field, "'\(text)' \(error.problem)")
    }
  }

  // MARK: Numbers

  /// Reads a plain number; `nil` if the text is none.
  private func number(_ text: String) throws(Fault) -> ReadingTime? {
    var isWhole = true
    for byte in text.utf8 where !(48...57).contains(byte) {
      // Dates are common, and have such characters.
      guard byte != 0x20, byte != UInt8(ascii: "/"), byte != UInt8(ascii: ":") else { return nil }
      isWhole = false
    }
    guard isWhole else { return try self.fractional(text) }
    guard !text.isEmpty else { return nil }
    guard let whole = Int64(text) else { throw Fault(problem: "is too large for a time") }
    if self.unit == nil, let date = try self.digitsOfDate(text) { return date }
    return try self.time(of: whole, fraction: 0)
  }

  /// The time of a plain number with so many digits; `nil` if only its text can decide.
  func time(_ number: Int64, digits: Int) -> ReadingTime? {
    let isEpoch =
      digits == 10 ? number < 1_970_000_000 : digits == 13 || digits == 16 || digits > 17
    guard self.unit != nil || isEpoch else { return nil }
    guard let time = try? self.time(of: number, fraction: 0) else { return nil }
    return time.milliseconds < self.expiry ? nil : time
  }

  /// Reads a number with a fraction; `nil` if the text is none.
  private func fractional(_ text: String) throws(Fault) -> ReadingTime? {
    let parts = text.split(maxSplits: 1, omittingEmptySubsequences: false) { ".,".contains($0) }
    let isPlain = parts.allSatisfy { part in
      !part.isEmpty && part.utf8.allSatisfy { (48...57).contains($0) }
    }
    guard isPlain, parts.count == 2 else {
      guard let number = Double(text), number.isFinite else { return nil }
      throw Fault(
        problem: number < 0
          ? "lies before 1970" : "is not a plain number: all its digits are needed")
    }
    guard let whole = Int64(parts[0]), let fraction = Double("0.\(parts[1])") else {
      throw Fault(problem: "is too large for a time")
    }
    if self.unit == nil, let date = try self.digitsOfDate(String(parts[0])) {
      guard fraction == 0 || parts[0].count == 14 else { throw .unknown }
      return date.adding(fraction * 1000)
    }
    return try self.time(of: whole, fraction: fraction)
  }

  /// The time that is this number of units after 1970, or after the first day of spreadsheets.
  private func time(of whole: Int64, fraction: Double) throws(Fault) -> ReadingTime {
    var unit = self.unit
    if unit == nil { unit = try self.likelyUnit(of: whole) }
    switch unit ?? .ms {
    case .s:
      guard whole < (1 << 40) / self.secondsInUnit else {
        throw Fault(problem: "is too large for seconds")
      }
      let unit: Int64 = 1000 * self.secondsInUnit
      return ReadingTime(milliseconds: whole * unit).adding(fraction * Double(unit))
    case .ms: return ReadingTime(milliseconds: whole, excess: Int32(fraction * 1_000_000))
    case .us:
      return ReadingTime(milliseconds: whole / 1000)
        .adding((Double(whole % 1000) + fraction) / 1000)
    case .ns:
      return ReadingTime(milliseconds: whole / 1_000_000)
        .adding(Double(whole % 1_000_000) / 1_000_000)
    case .excel:
      guard whole < 3_000_000 else { throw Fault(problem: "is too large for days") }
      // Day 25,569 is the first one of 1970.
      let midnight: ReadingTime = ReadingTime(milliseconds: (whole - 25_569) * 86_400_000)
      var time: ReadingTime = midnight.adding(fraction * 86_400_000)
      let offset: Int = try self.offset(at: Int(time.milliseconds / 1000))
      time.milliseconds -= Int64(offset) * 1000
      time.assumedOffset = offset
      return time
    }
  }

  /// The unit in which the number is a time from 1973 or 2001 on until the year 2286.
  private func likelyUnit(of number: Int64) throws(Fault) -> Unit {
    switch number {
    case 1_000_000_000..<10_000_000_000: return .s
    case 100_000_000_000..<100_000_000_000_000: return .ms
    case 100_000_000_000_000..<100_000_000_000_000_000: return .us
    case 100_000_000_000_000_000...: return .ns
    default:
      if self.allowsEarly { return .ms }
      throw Fault(
        problem: "has no certain unit: the option time-unit says it (s, ms, us, ns, or excel)")
    }
  }

  /// Reads a date and time without separators, such as `202611210730`; `nil` for other numbers.
  private func digitsOfDate(_ text: String) throws(Fault) -> ReadingTime? {
    let count = text.utf8.count
    guard [8, 10, 12, 14, 15, 17].contains(count) else { return nil }
    func time(_ order: DateOrder, yearDigits: Int) -> ReadingTime? {
      var rest = text[...]
      func take(_ digits: Int) -> Substring {
        defer { rest = rest.dropFirst(digits) }
        return rest.prefix(digits)
      }
      let date =
        order == .ymd
        ? [take(yearDigits), take(2), take(2)] : [take(2), take(2), take(yearDigits)]
      let clock = take(6) + (rest.isEmpty ? "" : "." + rest)
      var reader = self
      reader.order = order
      let time = try? reader.written("\(date.joined(separator: "-"))T\(clock)")
      return time.flatMap { $0.milliseconds < 4_102_444_800_000 ? $0 : nil }
    }
    // Ten digits are the seconds of our time, so only a year from 1970 on makes them a date.
    let isShort = count == 12 || count == 15
    if count != 10, let order = self.order {
      if count != 15, let time = time(order, yearDigits: 4) { return time }
      if isShort, let time = time(order, yearDigits: 2) { return time }
    }
    let ambiguous = Fault(
      problem: "can be a date or a count since 1970: the option date-order or time-unit says which")
    if count != 15, let time = time(.ymd, yearDigits: 4) {
      guard count != 10 || Int64(text) ?? 0 > (WallClock.now + Reading.futureMax) / 1000 else {
        throw ambiguous
      }
      return time
    }
    guard count != 10, !self.allowsEarly else { return nil }
    if count == 8, text.hasPrefix("19") || text.hasPrefix("20") { return try self.written(text) }
    let isDate = DateOrder.allCases.contains { order in
      count != 15 && time(order, yearDigits: 4) != nil
        || isShort && time(order, yearDigits: 2) != nil
    }
    // A corrupt date is no count, either.
    if isDate || count != 15 && (1970..<2100).contains(Int(text.prefix(4)) ?? 0) { throw ambiguous }
    return nil
  }

  // MARK: Dates and times

  private func written(_ text: String) throws(Fault) -> ReadingTime {
    var cursor = TextCursor(text)
    var date = try ParsedDate(&cursor, self.order)
    cursor.skip(" ,_")
    _ = cursor.take("Tt")
    var clock = ParsedTimeOfDay()
    if cursor.isAtDigit { clock = try ParsedTimeOfDay(&cursor) }
    cursor.skip(" ")
    let offset = cursor.isAtEnd || cursor.isAtDigit ? nil : try Self.offset(&cursor)
    cursor.skip(" ")
    if date.year == nil { date.year = cursor.digits().flatMap { $0.count == 4 ? $0.value : nil } }
    // Some programs add the name of the zone to its offset.
    if offset != nil, cursor.take("([") != nil { cursor.skipAll() }
    guard cursor.isAtEnd, let year = date.year else { throw .unknown }
    guard let day = CalendarDay(year, date.month, date.day) else { throw .noDay }
    guard year >= 1970 else { throw Fault(problem: "lies before 1970") }
    let local = day.number * 86_400 + clock.seconds
    let assumed: Int? = offset == nil ? try self.offset(at: local) : nil
    let seconds: Int = local - (offset ?? assumed ?? 0)
    return ReadingTime(milliseconds: Int64(seconds) * 1000, assumedOffset: assumed)
      .adding(clock.milliseconds)
  }

  /// The seconds by which the zone is ahead of UTC at a local time, in seconds since 1970.
  private func offset(at local: Int) throws(Fault) -> Int {
    let times = (self.zone ?? .utc).times(of: local)
    guard times.count == 1 else {
      throw Fault(
        problem: times.isEmpty
          ? "is an hour that clocks skipped on that day"
          : "is an hour that clocks showed twice on that day: only an offset such as +01:00 tells "
            + "which is meant")
    }
    return local - times[0]
  }

  /// Reads a distance to UTC in seconds: `Z`, `UTC`, `+01:00`, `-0500`, `+1`, `GMT+1`.
  static func offset(_ cursor: inout TextCursor) throws(Fault) -> Int {
    cursor.skip(" ")
    let word = cursor.letters()
    guard ["", "z", "utc", "gmt", "ut"].contains(word) else {
      throw Fault(
        problem: "has a time zone of several meanings, '\(word)': an offset such as +01:00 is clear"
      )
    }
    guard let sign = cursor.take("+-") else {
      guard !word.isEmpty else { throw .unknown }
      return 0
    }
    guard let first = cursor.digits() else { throw .unknown }
    var (hours, minutes) = (first.value, 0)
    if first.count == 4 {
      (hours, minutes) = (first.value / 100, first.value % 100)
    } else if cursor.take(":") != nil {
      guard let second = cursor.digits(), second.count == 2 else { throw .unknown }
      minutes = second.value
    }
    guard first.count != 3, first.count <= 4, hours <= 14, minutes < 60 else { throw .unknown }
    return (hours * 3600 + minutes * 60) * (sign == UInt8(ascii: "-") ? -1 : 1)
  }
}
