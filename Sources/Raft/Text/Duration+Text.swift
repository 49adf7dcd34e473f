extension Duration {
  private static let units: [(names: [Substring], seconds: Double)] = [
    (["ms", "millisecond", "milliseconds"], 0.001), (["s", "sec", "secs", "second", "seconds"], 1),
    (["m", "min", "mins", "minute", "minutes"], 60), (["h", "hr", "hrs", "hour", "hours"], 3600),
    (["d", "day", "days"], 86_400), (["w", "week", "weeks"], 604_800),
  ]

  /// Reads numbers with their units, such as `5s`, `1h30m` or `1.5 hours`, up to a century.
  package init?(spelled text: some StringProtocol) {
    var (rest, seconds) = (text.lowercased().drop(while: \.isWhitespace), 0.0)
    func take(while matches: (Character) -> Bool) -> Substring {
      let word = rest.prefix(while: matches)
      rest = rest.dropFirst(word.count).drop(while: \.isWhitespace)
      return word
    }
    repeat {
      let (number, name) = (take { "0123456789.".contains($0) }, take(while: \.isLetter))
      guard let count = Double(number),
        let unit = Self.units.first(where: { $0.names.contains(name) })
      else { return nil }
      seconds += count * unit.seconds
    } while !rest.isEmpty
    guard seconds < 3.2e9 else { return nil }
    self = .microseconds(Int64((seconds * 1e6).rounded()))
  }
}
