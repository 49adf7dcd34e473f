import RaftCommandLine

/// Says how a table is understood, and what would be stored.
struct TrialReport {
  private let head: [String]
  private var devices = NameIndex()
  private var first: Reading?
  private var earliest = Int64.max
  private var latest = Int64.min
  /// How many readings would be stored.
  private(set) var count = 0

  /// How many devices are counted; a table may have any number.
  private static let devicesMax = 100_000

  init(_ file: any ReadingsFile) {
    self.head = file.summary
  }

  mutating func take(_ readings: [Reading]) {
    self.first = self.first ?? readings.first
    self.count += readings.count
    for reading in readings {
      self.earliest = min(self.earliest, reading.time)
      self.latest = max(self.latest, reading.time)
      if self.devices.count < Self.devicesMax { _ = self.devices.index(of: reading.device) }
    }
  }

  var text: String {
    var lines = self.head
    if let first = self.first {
      let values = first.values.map { "\($0.name) = \($0.value)" }.joined(separator: ", ")
      lines.append("first reading: \(first.device) at \(TimestampText.of(first.time)): \(values)")
      let more = self.devices.count < Self.devicesMax ? "" : " or more"
      lines.append(
        "\(counted(self.count, "reading")) of \(counted(self.devices.count, "device"))\(more), from "
          + "\(TimestampText.of(self.earliest)) to \(TimestampText.of(self.latest))")
    }
    return lines.joined(separator: "\n") + "\nnothing is stored: this is a dry run\n"
  }
}
