/// What readings do not say themselves, or say in words of their own.
struct ReadingOptions: Equatable, Sendable {
  /// The device of all readings that name none.
  var device: String?
  /// The column with the device; `nil` if its name is a common one.
  var deviceColumn: String?
  /// The column with the time, or those with date and time separated by a comma; `nil` if their
  /// names are common ones.
  var timeColumn: String?
  /// The column that says what a row measured; `nil` if its name is a common one, or there is none.
  var nameColumn: String?
  /// Numbers that stand for a missing value.
  var missing: Set<Double> = []
  /// Columns that are no values.
  var skipped: Set<String> = []
  /// Whether each column with numbers is a value, also if another one could name it.
  var isWide = false
  /// The encoding; `nil` for UTF-8 and UTF-16.
  var encoding: String?
  /// The mark between whole and fraction of numbers; `nil` to infer it from the numbers.
  var decimalMark: NumberReader.DecimalMark?
  /// How times are understood.
  var times = TimestampReader()

  init() {}

  /// Parses options.
  ///
  /// - Parameter value: The text of an option of this name; `nil` if it is not given.
  /// - Throws: ``FieldError`` for the first invalid one.
  init(_ value: (String) -> String?) throws(FieldError) {
    self.device = value("device")
    if let device = self.device { try Reading.check(name: device, of: "device") }
    self.deviceColumn = value("device-column")
    self.timeColumn = value("time-column")
    self.nameColumn = value("name-column")
    for text in value("missing")?.split(separator: ",") ?? [] {
      guard let number = Double(text) else {
        throw FieldError("missing", "'\(text)' is not a number")
      }
      self.missing.insert(number)
    }
    if let names = value("skip") {
      self.skipped = Set([names] + names.split(separator: ",").map(String.init))
    }
    self.encoding = value("encoding")
    self.decimalMark = try Self.choice("decimal", value)
    self.times = try TimestampReader(value)
  }

  /// Parses an option that is one of several words.
  static func choice<Choice: RawRepresentable & CaseIterable>(
    _ name: String, _ value: (String) -> String?
  ) throws(FieldError) -> Choice? where Choice.RawValue == String {
    guard let text = value(name) else { return nil }
    guard let choice = Choice(rawValue: text) else {
      let words = Choice.allCases.map(\.rawValue).joined(separator: ", ")
      throw FieldError(name, "it must be one of \(words), not '\(text)'")
    }
    return choice
  }
}

extension TimestampReader {
  /// Parses the options `time-unit`, `date-order` and `time-zone`.
  ///
  /// - Throws: ``FieldError`` for the first invalid one.
  init(_ value: (String) -> String?) throws(FieldError) {
    self.unit = try ReadingOptions.choice("time-unit", value)
    self.order = try ReadingOptions.choice("date-order", value)
    self.zone = try value("time-zone").map { text throws(FieldError) in
      try LocalZone(text, of: "time-zone")
    }
  }
}
