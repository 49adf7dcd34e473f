/// The date at the beginning of a text: in numbers, or with the name of the month.
struct ParsedDate {
  /// `nil` if it comes after the time, as in `Nov 21 07:30:00 2026`.
  var year: Int?
  let month: Int
  let day: Int

  private static let months = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
  ]
  private static let fullMonths = [
    "january", "february", "march", "april", "may", "june", "july", "august", "september",
    "october", "november", "december",
  ]
  private static let weekdays = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"]

  private typealias Number = (value: Int, count: Int)

  init(
    _ cursor: inout TextCursor, _ order: TimestampReader.DateOrder?
  ) throws(TimestampReader.Fault) {
    cursor.skip(" ")
    var word = cursor.letters()
    if !word.isEmpty, Self.weekdays.contains(String(word.prefix(3))),
      word.hasSuffix("day") || word.count <= 4
    {
      cursor.skip(" ,.")
      word = cursor.letters()
    }
    if !word.isEmpty {
      // Nov 21, 2026
      self.month = try Self.month(word)
      cursor.skip(" .-")
      guard let day = cursor.digits(), day.count <= 2 else { throw .unknown }
      self.day = day.value
      cursor.skip(" ,-")
      var ahead = cursor
      if let year = ahead.digits(), year.count == 4 {
        self.year = year.value
        cursor = ahead
      }
      return
    }
    guard let first = cursor.digits() else { throw .unknown }
    if first.count == 8 {
      (self.year, self.month, self.day) =
        (first.value / 10_000, first.value / 100 % 100, first.value % 100)
      return
    }
    let separator = cursor.take("-/.: ")
    cursor.skip(" ")
    let name = cursor.letters()
    if !name.isEmpty {
      // 21 Nov 2026, 21-Nov-26, 2026-Nov-21
      self.month = try Self.month(name)
      cursor.skip(" .,-/")
      guard let last = cursor.digits() else { throw .unknown }
      let isYearFirst = first.count == 4
      self.day = isYearFirst ? last.value : first.value
      self.year = isYearFirst ? first.value : try Self.year(last)
      return
    }
    guard let separator, let second = cursor.digits(), second.count <= 2,
      cursor.take(String(UnicodeScalar(separator))) != nil
    else { throw .unknown }
    cursor.skip(" ")
    // `07:30:00` is a time, and `7 30 25` is nothing.
    guard let third = cursor.digits(), first.count == 4 ? third.count <= 2 : first.count <= 2,
      first.count == 4 || separator != UInt8(ascii: ":"),
      first.count == 4 || third.count == 4 || separator != UInt8(ascii: " ")
    else { throw .unknown }
    (self.year, self.month, self.day) = try Self.ordered(
      first, second, third, order, isDotted: separator == UInt8(ascii: "."))
  }

  /// Puts three numbers in the order of year, month and day.
  private static func ordered(
    _ first: Number, _ second: Number, _ third: Number, _ order: TimestampReader.DateOrder?,
    isDotted: Bool
  ) throws(TimestampReader.Fault) -> (Int, Int, Int) {
    if first.count == 4 { return (first.value, second.value, third.value) }
    if third.count == 4 {
      switch order {
      case .dmy: return (third.value, second.value, first.value)
      case .mdy: return (third.value, first.value, second.value)
      case .ymd: throw .init(problem: "does not begin with the year, as the option date-order says")
      // Dates with dots begin with the day everywhere.
      case nil where isDotted || first.value > 12 || first.value == second.value:
        return (third.value, second.value, first.value)
      case nil where second.value > 12: return (third.value, first.value, second.value)
      case nil: break
      }
    } else if let order {
      switch order {
      case .dmy: return (try self.year(third), second.value, first.value)
      case .mdy: return (try self.year(third), first.value, second.value)
      case .ymd: return (try self.year(first), second.value, third.value)
      }
    }
    throw .init(
      problem: "can mean several days: the option date-order says which (dmy, mdy, or ymd)")
  }

  private static func year(_ number: Number) throws(TimestampReader.Fault) -> Int {
    switch number.count {
    case 4: return number.value
    case 2: return number.value + (number.value < 70 ? 2000 : 1900)
    default: throw .unknown
    }
  }

  private static func month(_ word: String) throws(TimestampReader.Fault) -> Int {
    guard
      let index = Self.fullMonths.firstIndex(of: word) ?? Self.months.firstIndex(of: word)
        ?? (word == "sept" ? 8 : nil)
    else { throw .unknown }
    return index + 1
  }
}
