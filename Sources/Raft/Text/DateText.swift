/// Converts between SQLite's texts for times and the seconds since 2001 that a `Date` holds.
///
/// The calendar is the Gregorian one for all years, as in SQLite.
package enum DateText {
  private static let epoch = Self.days(before: 2001) * 86_400
  /// From 1970 to 2001.
  private static let unixSeconds = 978_307_200

  /// The time in UTC, with as many digits as it takes to read back the same number.
  ///
  /// The texts sort as the times do. The result is `nil` outside the years 0 to 9999.
  package static func text(of seconds: Double) -> String? {
    guard let whole = Int(exactly: seconds.rounded(.down)),
      -Self.epoch..<Self.days(before: 10_000) * 86_400 - Self.epoch ~= whole,
      // SQLite's parser overflows on the hundreds of digits of a number next to 0.
      var fraction = DecimalText(seconds.description)?.fraction, fraction.count <= 100
    else { return nil }
    var (day, time) = (whole + Self.epoch).quotientAndRemainder(dividingBy: 86_400)
    var (year, month) = (day / 366, 1)
    while Self.days(before: year + 1) <= day { year += 1 }
    day -= Self.days(before: year)
    while case let length = Self.days(inMonth: month, of: year), day >= length {
      (day, month) = (day - length, month + 1)
    }
    if seconds < 0 { fraction = Self.complement(fraction) }
    // Three digits at least, as SQLite writes them.
    while 1...2 ~= fraction.count { fraction += "0" }
    func two(_ number: Int) -> String { number < 10 ? "0\(number)" : "\(number)" }
    return "\(two(year / 100))\(two(year % 100))-\(two(month))-\(two(day + 1)) "
      + "\(two(time / 3600)):\(two(time / 60 % 60)):\(two(time % 60))"
      + (fraction.isEmpty ? "" : ".\(fraction)")
  }

  /// The same with the nanoseconds, which a real number would round.
  package static func text(of time: Timestamp) -> String? {
    let (whole, nanoseconds) = time.nanoseconds.quotientAndRemainder(dividingBy: 1_000_000_000)
    var fraction = "\(1_000_000_000 + nanoseconds)".dropFirst()
    while fraction.count > 3, fraction.last == "0" { fraction.removeLast() }
    return Self.text(of: Double(Int(whole) - Self.unixSeconds)).map {
      nanoseconds == 0 ? $0 : "\($0).\(fraction)"
    }
  }

  /// Parses a date with an optional time and offset; `nil` also for a day that does not exist.
  package static func seconds(of text: String) -> Double? {
    guard let (whole, fraction) = Self.parts(of: text) else { return nil }
    guard !fraction.isEmpty else { return Double(whole) }
    // Adding the fraction would round twice.
    return Double(
      whole < 0 ? "-\(-whole - 1).\(Self.complement(fraction))" : "\(whole).\(fraction)")
  }

  /// The same to the nanosecond; `nil` also outside the range of the type.
  package static func timestamp(of text: String) -> Timestamp? {
    guard let (whole, fraction) = Self.parts(of: text), whole >= -Self.unixSeconds else {
      return nil
    }
    let digits = "\(whole + Self.unixSeconds)" + (fraction + "000000000").prefix(9)
    return UInt64(digits).map(Timestamp.init(nanoseconds:))
  }

  private static func parts(of text: String) -> (whole: Int, fraction: String)? {
    var rest = Array(text.utf8)[...]
    func skip(_ choices: String) -> Bool {
      guard let first = rest.first, choices.utf8.contains(first) else { return false }
      rest.removeFirst()
      return true
    }
    func digits(_ limit: Int) -> String {
      let found = rest.prefix(limit).prefix { 0x30...0x39 ~= $0 }
      rest.removeFirst(found.count)
      return String(decoding: found, as: UTF8.self)
    }
    func number(_ range: ClosedRange<Int>, width: Int = 2) -> Int? {
      let found = digits(width)
      return Int(found).flatMap { found.count == width && range ~= $0 ? $0 : nil }
    }
    guard let year = number(0...9999, width: 4), skip("-"), let month = number(1...12), skip("-"),
      let day = number(1...Self.days(inMonth: month, of: year))
    else { return nil }
    let days = (1..<month).reduce(day - 1) { $0 + Self.days(inMonth: $1, of: year) }
    var (whole, fraction) = ((Self.days(before: year) + days) * 86_400 - Self.epoch, "")
    if skip(" T") {
      guard let hour = number(0...23), skip(":"), let minute = number(0...59) else { return nil }
      whole += hour * 3600 + minute * 60
      if skip(":") {
        guard let second = number(0...59) else { return nil }
        whole += second
        if skip(".") {
          guard let found = DecimalText("." + digits(.max)) else { return nil }
          fraction = found.fraction
        }
      }
      _ = skip(" ")
      if let sign = skip("+") ? 1 : skip("-") ? -1 : nil {
        guard let hours = number(0...14) else { return nil }
        _ = skip(":")
        guard let minutes = number(0...59) else { return nil }
        whole -= sign * (hours * 3600 + minutes * 60)
      } else {
        _ = skip("Zz")
      }
    }
    return rest.isEmpty ? (whole, fraction) : nil
  }

  /// The digits of 1 minus a fraction whose last digit is not 0.
  private static func complement(_ fraction: String) -> String {
    var digits = fraction.utf8.map { 0x39 - $0 + 0x30 }
    if let last = digits.popLast() { digits.append(last + 1) }
    return String(decoding: digits, as: UTF8.self)
  }

  private static func days(before year: Int) -> Int {
    365 * year + (year + 3) / 4 - (year + 99) / 100 + (year + 399) / 400
  }

  private static func days(inMonth month: Int, of year: Int) -> Int {
    guard month == 2 else { return 30 + (month + month / 8) % 2 }
    return Self.days(before: year + 1) - Self.days(before: year) - 337
  }
}
