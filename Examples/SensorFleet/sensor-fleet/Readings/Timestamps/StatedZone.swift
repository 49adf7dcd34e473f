/// A time zone as a cell states it: `+02:00`, `UTC`, `EDT` or `Europe/Paris`.
enum StatedZone: Equatable {
  /// The distances to UTC that the text can mean, in seconds.
  case offsets([Int])
  /// A zone with rules for summer and winter.
  case named(String)

  /// Recognizes a text that can hardly be anything but a zone; `nil` for all others.
  init?(_ text: String) {
    var cursor: TextCursor = TextCursor(text)
    if let hours = Self.abbreviations[text] {
      self = .offsets(hours.map { Int($0 * 3600) })
    } else if text == "Etc/UTC" || text == "Etc/GMT" {
      self = .offsets([0])
    } else if Self.areas.contains(where: text.hasPrefix) {
      self = .named(text)
    } else if let seconds = try? TimestampReader.offset(&cursor), cursor.isAtEnd,
      Self.isDistinct(offset: text), seconds.isMultiple(of: 900)
    {
      self = .offsets([seconds])
    } else {
      return nil
    }
  }

  /// Whether an offset cannot be taken for a number such as `-5` and `-1200`, or for the label `Z`.
  private static func isDistinct(offset text: String) -> Bool {
    text.count > 2 && text.first?.isLetter == true || text.contains(":")
      || text.count == 5 && text.dropFirst().first == "0"
  }

  private static let areas: [String] = [
    "Africa/", "America/", "Antarctica/", "Arctic/", "Asia/", "Atlantic/", "Australia/", "Canada/",
    "Etc/", "Europe/", "Indian/", "Pacific/", "US/",
  ]

  /// Common abbreviations, with the hours that each can mean.
  ///
  /// They only show that a time was read in a wrong zone; none is ever read by them. Those that are
  /// ordinary labels, too, such as `WEST` and `CAT`, are missing.
  private static let abbreviations: [String: [Double]] = [
    "HST": [-10], "AKST": [-9], "AKDT": [-8], "PST": [-8, 8], "PDT": [-7], "MST": [-7], "MDT": [-6],
    "CST": [-6, -5, 8], "CDT": [-5, -4], "EST": [-5, 10], "EDT": [-4, 11], "AST": [-4, 3],
    "ADT": [-3], "NST": [-3.5], "NDT": [-2.5], "BRT": [-3], "BST": [1, 6], "CET": [1], "CEST": [2],
    "MEZ": [1], "MESZ": [2], "EET": [2], "EEST": [3], "SAST": [2], "MSK": [3], "IST": [1, 2, 5.5],
    "PKT": [5], "ICT": [7], "WIB": [7], "HKT": [8], "SGT": [8], "AWST": [8], "JST": [9], "KST": [9],
    "ACST": [9.5], "ACDT": [10.5], "AEST": [10], "AEDT": [11], "NZST": [12], "NZDT": [13],
  ]
}
