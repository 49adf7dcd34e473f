/// A day of the Gregorian calendar.
struct CalendarDay: Equatable, Sendable {
  let year: Int
  let month: Int
  let day: Int

  /// Creates a day; `nil` if the calendar has no such day.
  init?(_ year: Int, _ month: Int, _ day: Int) {
    guard (1...9999).contains(year), (1...12).contains(month),
      day >= 1, day <= Self.length(of: month, in: year)
    else { return nil }
    self.year = year
    self.month = month
    self.day = day
  }

  private static func length(of month: Int, in year: Int) -> Int {
    guard month == 2 else { return [4, 6, 9, 11].contains(month) ? 30 : 31 }
    return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 29 : 28
  }

  /// The number of days since 1970, which is negative before.
  var number: Int {
    // The year begins with March here, so that a leap day is its last.
    let shifted = self.month > 2 ? self.year : self.year - 1
    return 365 * shifted + shifted / 4 - shifted / 100 + shifted / 400
      + (153 * (self.month + (self.month > 2 ? -3 : 9)) + 2) / 5 + self.day - 719_469
  }
}

/// Formats timestamps for people.
enum TimestampText {
  /// How many digits follow the seconds.
  enum Fraction {
    case ifAny, always
  }

  /// The time as `2026-11-21T07:30:00Z`, with milliseconds if it has any, or always.
  static func of(_ milliseconds: Int64, fraction wanted: Fraction = .ifAny) -> String {
    let (days, rest) = milliseconds.quotientAndRemainder(dividingBy: 86_400_000)
    // A year has at most 366 days, so this year is not too late, and at most a few too early.
    var year = 1970 + Int(days) / 366
    while let next = CalendarDay(year + 1, 1, 1), next.number <= days { year += 1 }
    var month = 1
    while let next = CalendarDay(year, month + 1, 1), next.number <= days { month += 1 }
    let day = Int(days) - (CalendarDay(year, month, 1)?.number ?? 0) + 1
    func two(_ number: Int) -> String { number < 10 ? "0\(number)" : "\(number)" }
    let seconds = Int(rest) / 1000
    let clock = [seconds / 3600, seconds / 60 % 60, seconds % 60].map(two).joined(separator: ":")
    let isWhole = rest % 1000 == 0 && wanted == .ifAny
    let fraction = isWhole ? "" : "." + String(1000 + rest % 1000).dropFirst()
    return "\(year)-\(two(month))-\(two(day))T\(clock)\(fraction)Z"
  }
}
