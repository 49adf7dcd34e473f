/// The columns that together give the time of a row.
struct TimeColumns: Equatable, Sendable {
  /// Their indexes: of one column, of date and time of day, or of year, month, day and so on.
  let indices: [Int]
  /// How their cells are understood; the head may say more than the options.
  private(set) var times: TimestampReader
  /// The columns that may say in which zone the time of a row is.
  private var zones: [ZoneColumn] = []

  /// Finds the columns; `nil` if the row has none, and so is no head.
  ///
  /// - Throws: ``FieldError`` if several columns may be meant, or the head names an unclear zone.
  init?(_ columns: [ColumnName], _ options: ReadingOptions) throws(FieldError) {
    self.times = options.times
    if let option = options.timeColumn {
      guard let indices = columns.indices(of: option) else { return nil }
      self.indices = indices
    } else {
      func all(_ names: Set<String>) -> [Int] {
        columns.indices.filter { names.contains(columns[$0].time.name) }
      }
      let dates = all(ColumnName.dates)
      let clocks = all(ColumnName.clocks)
      let times = all(ColumnName.times)
      let parts = all(ColumnName.timeParts[0]).first.map { year in
        zip(columns.indices[year...], ColumnName.timeParts).prefix {
          $1.contains(columns[$0].common)
        }
      }
      if let parts, parts.count >= 3, (dates + clocks + times).isEmpty {
        self.indices = parts.map(\.0)
      } else if let exact = columns.firstIndex(where: { $0.text == "time" }), dates.isEmpty {
        self.indices = [exact]
      } else if dates.count == 1, clocks.count == 1 {
        self.indices = dates + clocks
      } else {
        let candidates = times.isEmpty ? dates.isEmpty ? clocks : dates : times
        guard candidates.count <= 1 else {
          let names = candidates.map { columns[$0].text }.joined(separator: ", ")
          throw FieldError("time", "several columns may have it: \(names); time-column names it")
        }
        guard let index = candidates.first else { return nil }
        self.indices = [index]
      }
    }
    for index in self.indices { try self.regard(columns[index]) }
    self.zones = ZoneColumn.all(in: columns, beside: self.indices, options)
  }

  /// Takes the unit or the zone from the name of a column, unless an option says it.
  private mutating func regard(_ column: ColumnName) throws(FieldError) {
    if self.times.unit == nil { self.times.unit = column.time.unit }
    guard self.times.zone == nil, let note = column.time.zone else { return }
    guard let zone = try? LocalZone(note, of: "time"), case .offset = zone else {
      throw FieldError(
        column.text, "the zone '\(note)' has several meanings: time-zone names it, as in +01:00")
    }
    self.times.zone = zone
  }

  /// The time of a row.
  ///
  /// - Throws: ``FieldError`` if it has none, or states another zone than its time was read in.
  func time(_ cells: [String], of field: String) throws(FieldError) -> ReadingTime {
    let time: ReadingTime = try self.writtenTime(cells, of: field)
    guard let offset = time.assumedOffset else { return time }
    for zone in self.zones where zone.index < cells.count {
      try zone.check(cells[zone.index], agreesWith: offset, of: self.times.zone)
    }
    return time
  }

  private func writtenTime(_ cells: [String], of field: String) throws(FieldError) -> ReadingTime {
    guard self.indices.count > 1 else {
      return try self.times.time(cells[self.indices[0]], of: field)
    }
    let parts = self.indices.compactMap { UInt16(cells[$0].withPlainSigns) }
    if parts.count >= 3, parts.count == self.indices.count {
      let two = (parts + [0, 0, 0]).map { $0 < 10 ? "0\($0)" : "\($0)" }
      var times = self.times
      times.order = times.order ?? .ymd
      return try times.time(
        two[..<3].joined(separator: "-") + " " + two[3..<6].joined(separator: ":"), of: field)
    }
    var date = cells[self.indices[0]].withPlainSigns
    let clock = self.indices.dropFirst().map { cells[$0].withPlainSigns }.joined(separator: " ")
    if let days = Double(date), date.utf8.count < 8 {
      // The date is a number of days, and the time can be a part of one.
      if let part = Double(clock) {
        return try self.times.time(part < 1 ? "\(days + part)" : clock, of: field)
      }
      var times = self.times
      times.zone = nil
      date = String(TimestampText.of(try times.milliseconds(date, of: field)).prefix(10))
    }
    let text = "\(date) \(clock)"
    do throws(FieldError) {
      return try self.times.time(text, of: field)
    } catch {
      // The last column may have the date, too.
      guard let time = try? self.times.time(clock, of: field) else { throw error }
      return time
    }
  }

  /// Whether these cells can be a time, even an unclear one; titles and units cannot.
  func canBeTime(_ cells: [String]) -> Bool {
    self.indices.allSatisfy { index in
      index < cells.count && cells[index].utf8.contains { (48...57).contains($0) }
    }
  }
}

extension ColumnName {
  /// The name of a column with times, apart from a unit or a zone in it, as in `timestamp_ms`.
  var time: (name: String, unit: TimestampReader.Unit?, zone: String?) {
    var words = self.common.split(separator: " ").map(String.init)
    let notes = (words.count > 1 ? [words[words.count - 1]] : []) + (self.note.map { [$0] } ?? [])
    for note in notes {
      let unit = Self.units[note.lowercased()]
      let isZone =
        note.lowercased().hasPrefix("utc") || note.hasPrefix("+") || note.hasPrefix("-")
        || note.lowercased().contains("local")
        || (3...4).contains(note.count) && note == self.note && note.allSatisfy(\.isUppercase)
      guard unit != nil || isZone else { continue }
      if note == words.last { words.removeLast() }
      return (words.joined(separator: " "), unit, isZone ? note : nil)
    }
    return (self.common, nil, nil)
  }

  private static let units: [String: TimestampReader.Unit] = [
    "s": .s, "sec": .s, "seconds": .s, "unix": .s, "ms": .ms, "milliseconds": .ms, "us": .us,
    "microseconds": .us, "ns": .ns, "nanoseconds": .ns,
  ]
}
