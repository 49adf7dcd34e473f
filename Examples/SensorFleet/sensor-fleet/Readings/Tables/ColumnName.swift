/// The name of a column, and what stands in brackets behind it, as in `Temperature (°C)`.
struct ColumnName: Equatable {
  /// All of it.
  let text: String
  /// The name without brackets.
  let name: String
  /// What is in the brackets: a unit, mostly.
  let note: String?

  init(_ cell: String) {
    let text = cell.withPlainSpaces
    self.text = text
    let ends: [Character: Character] = [")": "(", "]": "[", "\u{FF09}": "\u{FF08}"]
    guard let last = text.last, let opening = ends[last],
      let start = text.lastIndex(of: opening), start != text.startIndex
    else {
      self.name = text
      self.note = nil
      return
    }
    self.name = String(text[..<start]).withPlainSpaces
    self.note = String(text[text.index(after: start)...].dropLast())
  }

  /// The name in small letters and with plain spaces, as the lists below have it.
  var common: String {
    let words = self.name.lowercased().split(maxSplits: Reading.nameMax) { " _-./".contains($0) }
    return words.joined(separator: " ")
  }

  /// Whether the column says what a row measured, as `metric` or `value_type` do.
  var namesQuantity: Bool {
    let words = self.common.split(separator: " ").map(String.init)
    guard words.count == 2, ["type", "name", "id", "code"].contains(words[1]) else {
      return Self.quantities.contains(self.common)
    }
    return Self.quantities.contains(words[0]) || Self.values.contains(words[0])
  }

  /// Whether the column has times.
  var hasTimes: Bool {
    let name = self.time.name
    return Self.times.contains(name) || Self.dates.contains(name)
  }

  // Names that programs and people give to these columns.

  static let devices: Set<String> = [
    "device", "device id", "device name", "deviceid", "devicename", "sensor", "sensor id",
    "sensor name", "sensorid", "entity id", "station", "station id", "series", "node id", "host",
    "dev eui", "deveui", "ger\u{E4}t", "appareil", "dispositivo",
  ]
  static let times: Set<String> = [
    "time", "timestamp", "ts", "datetime", "date time", "date and time", "last changed",
    "last updated", "created at", "recorded at", "measured at",
    "horodate", "horodatage", "zeitstempel", "zeitpunkt", "fecha hora", "date heure",
  ]
  static let dates: Set<String> = ["date", "datum", "fecha"]
  static let clocks: Set<String> = ["time", "time of day", "uhrzeit", "zeit", "heure", "hora"]
  /// The parts of a time that has a column for each, from the year to the second.
  static let timeParts: [Set<String>] = [
    ["year", "yy", "yyyy", "yr"], ["month", "mm", "mo"], ["day", "dd", "dy"], ["hour", "hh", "hr"],
    ["minute", "min", "mm", "mn"], ["second", "sec", "ss"],
  ]
  /// In a long table, the column that says what a row measured.
  static let quantities: Set<String> = [
    "name", "field", "metric", "parameter", "measurement", "variable", "quantity", "key",
    "attribute", "characteristic",
  ]
  static let values: Set<String> = ["value", "val", "reading", "wert", "valeur", "valor"]
  /// Columns of InfluxDB's tables that are no measured values.
  static let influxColumns: Set<String> = [
    "", "result", "table", "_start", "_stop", "_measurement",
  ]
}

extension [ColumnName] {
  /// The indexes of the columns that an option names, separated by commas; `nil` if one is missing.
  func indices(of option: String) -> [Int]? {
    func index(of name: some StringProtocol) -> Int? {
      self.firstIndex { $0.text == name || $0.name == name }
        ?? self.firstIndex { $0.text.lowercased() == name.lowercased() }
    }
    // A name may have a comma, too.
    if let index = index(of: option) { return [index] }
    let indices = option.split(separator: ",").map { index(of: $0) }
    return indices.isEmpty || indices.contains(nil) ? nil : indices.compactMap(\.self)
  }

  /// The same for an option whose columns must exist; empty if it is not given.
  func required(_ option: String?) throws(FieldError) -> [Int] {
    guard let option else { return [] }
    guard let indices = self.indices(of: option) else {
      throw FieldError(
        option, "there is no such column among \(self.map(\.text).joined(separator: ", "))")
    }
    return indices
  }
}
