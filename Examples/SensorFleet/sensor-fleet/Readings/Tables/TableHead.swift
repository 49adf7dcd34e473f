/// What the columns of a table are.
struct TableHead: Equatable, Sendable {
  /// A column with measured values.
  struct ValueColumn: Equatable, Sendable {
    let index: Int
    /// The name of its values; `nil` if another column has it.
    let name: String?
  }

  /// The cells of the head.
  let cells: [String]
  /// Where the parts of the device's name are; empty if an option gives it.
  let device: [Int]
  let time: TimeColumns
  /// In a long table, the column that says what a row measured; empty in a wide one.
  let quantity: [Int]
  let values: [ValueColumn]
  /// The names of the other columns.
  let ignored: [String]
  /// The indexes of columns that split a device into series, in long tables of InfluxDB.
  let tags: [Int]

  /// Finds out what the columns are; `nil` if none has the time, so that this row is no head.
  ///
  /// - Throws: ``FieldError`` if the head is one, but unclear.
  init?(_ cells: [String], _ options: ReadingOptions) throws(FieldError) {
    var cells = cells
    // The head of some tables is a remark.
    if let first = cells.first?.withPlainSpaces, first.first == "#" {
      cells[0] = String(first.dropFirst())
    }
    let columns = cells.map { ColumnName($0) }
    guard let time = try TimeColumns(columns, options) else { return nil }
    // An option may name a cell of a reading, which must not be lost as the head.
    if columns[time.indices[0]].text.first?.isNumber == true, Self.isReading(cells) { return nil }
    self.cells = cells
    self.time = time
    let isSkipped = columns.map { column in
      column.text.isEmpty || options.skipped.contains(column.text)
        || options.skipped.contains(column.name)
    }
    var names: Set<String> = []
    for (column, isSkipped) in zip(columns, isSkipped) where !isSkipped {
      guard names.insert(column.text).inserted else {
        throw FieldError(
          column.text,
          "the head names this column twice; rename the columns in this row to read both, or "
            + "skip leaves them out")
      }
    }
    let isInflux = columns.contains { $0.text == "_time" }
    var free = columns.indices.filter { index in
      !isSkipped[index] && !time.indices.contains(index)
        && !(isInflux && ColumnName.influxColumns.contains(columns[index].text))
    }
    let device = try Self.device(columns, free, options)
    self.device = device
    let named = try columns.required(options.nameColumn)
    free.removeAll { device.contains($0) || named.contains($0) }
    var quantities = free.filter { columns[$0].namesQuantity }
    if quantities.count > 1 {
      quantities.removeAll { !ColumnName.quantities.contains(columns[$0].common) }
    }
    let values = free.filter { ColumnName.values.contains(columns[$0].common) }
    if values.count == 1, !named.isEmpty || !options.isWide && quantities.count == 1 {
      self.quantity = named.isEmpty ? quantities : named
      self.values = [ValueColumn(index: values[0], name: nil)]
    } else {
      self.quantity = named
      // Further columns with times are no values.
      free.removeAll { columns[$0].hasTimes }
      self.values = free.map { index in
        let name = columns[index].name
        let isUnique = free.allSatisfy { $0 == index || columns[$0].name != name }
        return ValueColumn(index: index, name: isUnique ? name : columns[index].text)
      }
    }
    let used = Set(time.indices + self.values.map(\.index) + self.device + self.quantity)
    let ignored = columns.indices.filter { !used.contains($0) && !columns[$0].text.isEmpty }
    self.ignored = ignored.map { columns[$0].text }
    let isLongInflux = isInflux && !self.quantity.isEmpty
    self.tags = ignored.filter { index in
      isLongInflux && !isSkipped[index]
        && (!ColumnName.influxColumns.contains(columns[index].text)
          || columns[index].text == "_measurement")
    }
    guard !self.values.isEmpty else {
      throw FieldError("values", "no column is left for them")
    }
  }

  /// Whether a row has a time and a number, as a reading does.
  static func isReading(_ cells: [String]) -> Bool {
    let readers: [TimestampReader] = TimestampReader.DateOrder.allCases.map { order in
      var reader: TimestampReader = TimestampReader()
      reader.order = order
      return reader
    }
    let time: Int? = cells.firstIndex { cell in
      readers.contains { (try? $0.time(cell, of: "")) != nil }
    }
    guard let time else { return false }
    return cells.indices.contains { index in
      index != time && Double(cells[index].withPlainSigns.replacing(",", with: ".")) != nil
    }
  }

  /// Whether a row directly below a head describes its columns, although it may look like a head.
  static func isDescribed(_ head: [String], by row: [String]) -> Bool {
    let own = head.map(\.withPlainSpaces)
    let names = row.map(\.withPlainSpaces)
    // A title such as `Date,2026-11-21` looks like a head, too, and so does that of an empty table.
    return names.indices.allSatisfy { names[$0].isEmpty || $0 < own.count && !own[$0].isEmpty }
      && !own.contains { (try? TimestampReader().milliseconds($0, of: "")) != nil }
      && Set(own).intersection(names).subtracting([""]).count < 2
  }

  /// The columns with the device; empty if an option names the device.
  private static func device(
    _ columns: [ColumnName], _ free: [Int], _ options: ReadingOptions
  ) throws(FieldError) -> [Int] {
    let all = columns.map(\.text).joined(separator: ", ")
    guard options.deviceColumn == nil else { return try columns.required(options.deviceColumn) }
    let exact = free.filter { columns[$0].text == "device" }
    let candidates =
      exact.isEmpty ? free.filter { ColumnName.devices.contains(columns[$0].common) } : exact
    let names = candidates.map { columns[$0].text }.joined(separator: ", ")
    if options.device != nil {
      guard candidates.isEmpty else {
        throw FieldError(names, "the table has a column for the device; skip leaves it out")
      }
      return []
    }
    guard candidates.count == 1 else {
      throw FieldError(
        "device",
        candidates.isEmpty
          ? "no column has it; the option device gives it, or device-column names its column "
            + "among \(all)"
          : "several columns may have it: \(names); device-column names it")
    }
    return candidates
  }
}
