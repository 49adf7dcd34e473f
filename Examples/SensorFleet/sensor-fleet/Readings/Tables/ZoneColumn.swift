/// A column that may have the time zone of each row.
///
/// A local time is read in UTC, or in the zone that an option names. If its row states another zone,
/// the reading would be stored hours early or late, so the row is rejected.
struct ZoneColumn: Equatable, Sendable {
  let index: Int
  private let name: String
  /// Whether the name says that it has zones; otherwise only a ``StatedZone`` counts as one.
  private let isCertain: Bool

  /// Finds the columns that are named like zones, and the one behind the time.
  ///
  /// - Parameters:
  ///   - columns: All columns.
  ///   - times: The indexes of those with the time.
  ///   - options: What the table does not say.
  static func all(
    in columns: [ColumnName], beside times: [Int], _ options: ReadingOptions
  ) -> [ZoneColumn] {
    // Beside a column such as `time_utc`, a zone only says where the device is.
    guard !times.contains(where: { Self.statesZone(columns[$0]) }) else { return [] }
    let named: [Int] = [options.deviceColumn, options.nameColumn].flatMap { option in
      option.flatMap(columns.indices(of:)) ?? []
    }
    return columns.indices.compactMap { index in
      let column: ColumnName = columns[index]
      guard !times.contains(index), !options.skipped.contains(column.text),
        !options.skipped.contains(column.name)
      else { return nil }
      let common: String = column.common
      let words: [Substring] = common.split(separator: " ")
      if Self.nameZones(words), !Self.isAxis(common, among: columns) {
        return ZoneColumn(index: index, name: column.text, isCertain: true)
      }
      guard times.contains(index - 1) || words.contains(where: Self.vagueWords.contains),
        !named.contains(index), !ColumnName.devices.contains(common), !column.namesQuantity
      else { return nil }
      return ZoneColumn(index: index, name: column.text, isCertain: false)
    }
  }

  /// Checks that the cell does not contradict the zone in which the time of its row was read.
  ///
  /// - Parameters:
  ///   - cell: The cell of this column.
  ///   - offset: The seconds by which the time was taken to be ahead of UTC.
  ///   - zone: The zone that an option gave; `nil` for the default.
  /// - Throws: ``FieldError`` if it does, or may.
  func check(_ cell: String, agreesWith offset: Int, of zone: LocalZone?) throws(FieldError) {
    let text: String = cell.withPlainSigns
    let agrees: Bool =
      switch StatedZone(text) {
      case .offsets(let offsets): offsets.contains(offset)
      case .named(let name): zone == .named(name)
      case nil: !self.isCertain || Self.canMean(text, offset, isGiven: zone != nil)
      }
    guard !agrees else { return }
    let problem: String =
      zone == nil
      ? "is a time zone, but the time would be read as UTC: the option time-zone names the zone, "
        + "as in America/New_York or -04:00"
      : "is another time zone than the option time-zone names: ingest each zone on its own"
    throw FieldError(
      self.name.isEmpty ? "column \(self.index + 1)" : self.name,
      "'\(cell)' \(problem); skip ignores the column")
  }

  /// Whether a cell that is no ``StatedZone`` can stand for this offset in a column of zones.
  private static func canMean(_ text: String, _ offset: Int, isGiven: Bool) -> Bool {
    guard !Self.blanks.contains(text.lowercased()) else { return true }
    var cursor: TextCursor = TextCursor(text)
    if (try? TimestampReader.offset(&cursor)) == offset, cursor.isAtEnd { return true }
    guard let number = Double(text.replacing(",", with: ".")) else {
      // Only the user knows what a word such as `Eastern` means.
      return isGiven
    }
    // Hours, seconds, or minutes, which JavaScript counts in the other direction.
    return [number * 3600, number, number * 60, number * -60].contains(Double(offset))
  }

  /// Whether the name of a column with times says in which zone they are.
  private static func statesZone(_ column: ColumnName) -> Bool {
    if let zone = column.time.zone, case .offsets? = StatedZone(zone) { return true }
    return column.text.lowercased().split { !$0.isLetter }.contains { word in
      ["utc", "gmt"].contains { word.hasPrefix($0) || word.hasSuffix($0) }
    }
  }

  /// Whether these are the words of a name such as `tz_cd`, `TimeZone` or `Offset from UTC`.
  private static func nameZones(_ words: [Substring]) -> Bool {
    let joined: String = words.joined()
    return words.contains("tz")
      || words.contains("offset") && (words.contains("utc") || words.contains("gmt"))
      || Self.names.contains { joined.hasPrefix($0) || joined.hasSuffix($0) }
  }

  /// Whether `tz` is the third of `tx`, `ty` and `tz`, as in a torque.
  private static func isAxis(_ name: String, among columns: [ColumnName]) -> Bool {
    let other: String = name.replacing("tz", with: "tx")
    return other != name && columns.contains { $0.common == other }
  }

  /// How the names of columns with zones begin or end, without spaces.
  private static let names: [String] = [
    "timezone", "tzid", "tzname", "tzcode", "tzinfo", "tzoffset", "utcoffset", "gmtoffset",
    "zeitzone", "tijdzone", "fuseau", "zonahoraria", "husohorario", "fusoorario", "fusohorario",
    "fusohor\u{E1}rio",
  ]
  /// Words in the names of columns that have zones in some tables, and other things in others.
  private static let vagueWords: Set<Substring> = ["zone", "zona", "offset", "utc", "gmt"]
  /// Cells that state nothing.
  private static let blanks: Set<String> = ["", "-", "--", "na", "n/a", "nan", "none", "null"]
}
