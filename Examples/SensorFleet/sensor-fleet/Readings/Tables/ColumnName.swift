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

  // Names that programs and people give to these columns.

  static let devices: Set<String> = [
    "device", "device id", "device name", "deviceid", "devicename", "sensor", "sensor id",
    "sensor name", "sensorid", "entity id", "station", "station id", "series", "node id", "host",
    "dev eui", "deveui", "ger\u{E4}t", "appareil", "dispositivo",
  ]
  static let moments: Set<String> = [
    "time", "timestamp", "ts", "datetime", "date time", "date and time", "last changed",
    "last updated", "created at", "recorded at", "measured at",
    "horodate", "horodatage", "zeitstempel", "zeitpunkt", "fecha hora", "date heure",
  ]
  static let dates: Set<String> = ["date", "datum", "fecha"]
  static let clocks: Set<String> = ["time", "time of day", "uhrzeit", "zeit", "heure", "hora"]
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
