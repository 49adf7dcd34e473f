import RaftCommandLine

/// Reads the readings of a table in batches.
final class TableReader: ReadingsFile {
  private static let influxAnnotations: Set<String> = ["#group", "#datatype", "#default"]

  private(set) var leftOut = SkippedContent()
  private(set) var replacements: Replacements

  private let form: TableForm
  private let options: ReadingOptions
  private let text: TextPieces
  private var rows: TableRows
  private var head: TableHead
  private var numbers: NumberReader
  /// The unit in the cells of each value, as in `21.5 °C`.
  private var units: [String: String] = [:]
  private var tags = SeriesTags()
  /// The indexes of columns that had words and no number so far.
  private var words: Set<Int>
  /// The indexes of columns with truth values.
  private var truths: Set<Int>
  /// Whether a reading has followed the latest head.
  private var hasReadings = false
  private var expectsHead = false
  /// Why the rest cannot be read.
  private var end: Failure?

  /// Finds the head of a table.
  ///
  /// - Throws: ``Failure`` if it cannot be read or is unclear.
  init(_ text: TextPieces, _ options: ReadingOptions) throws(Failure) {
    self.form = try TableForm(text, options)
    self.options = self.form.options
    self.replacements = Replacements(skipping: options.skipped)
    self.text = text
    self.head = self.form.head
    self.numbers = self.form.numbers
    self.words = self.form.words
    self.truths = self.form.truths
    self.rows = TableRows(text.path, separator: self.form.separator) { () throws(Failure) in
      try text.next()
    }
    self.leftOut.columns = self.head.ignored
    for _ in 0..<self.form.headRow {
      guard let row = try self.rows.next() else { break }
      if row.number < self.form.headRow, !row.isBlank { self.leftOut.count(row: "above the head") }
    }
  }

  var summary: [String] { self.form.summary(self.text.encoding, self.options) }

  var percent: Int? { self.text.percent }

  func next(
    _ count: Int, now: Int64
  ) throws(Failure) -> (readings: [Reading], rejected: [RowError])? {
    var readings: [Reading] = []
    var rejected: [RowError] = []
    var taken = 0
    if let end = self.end { throw end }
    while taken < count, let row = self.row() {
      do throws(FieldError) {
        guard try self.isReading(row) else { continue }
        taken += 1
        readings += try self.readings(of: row, now: now)
      } catch {
        rejected.append(RowError(row: row.number, error))
      }
    }
    guard taken == 0, rejected.isEmpty else { return (readings, rejected) }
    if let end = self.end { throw end }
    return nil
  }

  /// The next row; `nil` at the end, or where the rest cannot be read.
  private func row() -> TableRow? {
    do throws(Failure) {
      return try self.rows.next()
    } catch {
      self.end = error
      return nil
    }
  }

  /// Whether a row is one of the table's; others are counted.
  private func isReading(_ row: TableRow) throws(FieldError) -> Bool {
    guard !row.isBlank else { return false }
    let isRemark = row.cells.first?.utf8.first == UInt8(ascii: "#")
    if isRemark, Self.influxAnnotations.contains(row.cells[0]) {
      self.expectsHead = true
      self.leftOut.count(row: "of annotations")
      return false
    }
    let isBelowHead = !self.hasReadings && !self.expectsHead && !self.hasNumber(row)
    if !self.expectsHead, self.head.time.canBeTime(row.cells) {
      // A unit of times may have digits, as `ISO 8601` has.
      let isUnit =
        isBelowHead && row.cells[self.head.time.indices[0]].first?.isLetter == true
        && (try? self.head.time.time(row.cells, of: "")) == nil
      if !isUnit {
        self.hasReadings = true
        return true
      }
    }
    if !(isBelowHead && TableHead.isDescribed(self.head.cells, by: row.cells)), try self.isHead(row)
    {
      return false
    }
    if isRemark {
      self.leftOut.count(row: "of remarks")
      return false
    }
    guard self.hasReadings || self.hasNumber(row) else {
      self.leftOut.count(row: "between the head and the first reading")
      return false
    }
    return true
  }

  /// Whether a row is a head; its columns count from then on, since tables are put together in
  /// files.
  ///
  /// - Throws: ``FieldError`` if a head is unclear or missing; then no row is read until the next
  ///   one.
  private func isHead(_ row: TableRow) throws(FieldError) -> Bool {
    do throws(FieldError) {
      guard let head = try TableHead(row.cells, self.options) else {
        guard !self.expectsHead else {
          throw FieldError("time", "a head with a column for the time is expected before this row")
        }
        return false
      }
      if head != self.head { (self.words, self.truths) = ([], []) }
      self.head = head
      (self.expectsHead, self.hasReadings) = (false, false)
      self.leftOut.count(row: "with a further head")
      return true
    } catch {
      self.expectsHead = true
      throw error
    }
  }

  /// Whether a value begins as a number does; units below the head do not.
  private func hasNumber(_ row: TableRow) -> Bool {
    self.head.values.contains { column in
      guard column.index < row.cells.count else { return false }
      let cell = row.cells[column.index].utf8.drop(while: " +-".utf8.contains)
      return cell.first.map { (48...57).contains($0) } == true && !cell.starts(with: "1/".utf8)
    }
  }

  private func readings(of row: TableRow, now: Int64) throws(FieldError) -> [Reading] {
    let cells = row.cells
    let count = self.head.cells.count
    guard cells.count == count || cells.count > count && cells[count...].allSatisfy(\.isEmpty)
    else {
      throw FieldError("row", "it has \(counted(cells.count, "cell")), and the head has \(count)")
    }
    func text(at indices: [Int]) -> String? {
      let text = indices.map { cells[$0].withPlainSpaces }.joined(separator: "/")
      return indices.isEmpty
        ? nil : self.head.cells == ExportTable.head ? ExportTable.name(in: text) : text
    }
    let device = text(at: self.head.device) ?? self.options.device ?? ""
    if zip(self.head.cells, cells).contains(where: { $0.isEmpty && Double($1) != nil }) {
      self.leftOut.count(row: "with a number in a column without a name, which is not stored")
    }
    let quantity = text(at: self.head.quantity)
    let time: ReadingTime = try self.head.time.time(
      cells, of: self.head.cells[self.head.time.indices[0]])
    var values: [Reading.Value] = []
    var measured: [Int] = []
    for column in self.head.values {
      let name = quantity.map { $0 + (column.name.map { ".\($0)" } ?? "") } ?? column.name ?? ""
      let cell = cells[column.index]
      switch try self.content(of: cell, in: column.index, named: name) {
      case .empty: break
      case .number(let number, _) where self.options.missing.contains(number): fallthrough
      case .text: self.leftOut.count(cell: cell, of: self.head.cells[column.index], in: row.number)
      case .number(let number, let unit):
        try self.check(unit, of: name, cell)
        try self.tags.check(cells, self.head, device: device, name: name)
        values.append(.init(name: name, value: number))
        measured.append(column.index)
      }
    }
    guard !values.isEmpty else {
      try Reading.check(name: device, of: "device")
      self.leftOut.count(row: "without a value")
      return []
    }
    let reading = try Reading(
      device: device, time: time.milliseconds, values: values, now: now, valuesMax: .max)
    self.replacements.take(
      reading,
      from: .init(
        number: row.number, columns: self.head.cells, cells: cells, measured: measured,
        excess: time.excess))
    return reading.parts
  }

  /// Reads a cell: a text with digits is a corrupt number among numbers, and a remark among words.
  private func content(
    of cell: String, in index: Int, named name: String
  ) throws(FieldError) -> NumberReader.Content {
    if self.truths.contains(index), let number = TruthValue.number(cell) {
      return .number(number, unit: TruthValue.unit)
    }
    do throws(FieldError) {
      let content = try self.numbers.read(cell, of: name)
      switch content {
      case .number where !self.words.isEmpty: self.words.remove(index)
      // Spreadsheets write #DIV/0! where they have no value.
      case .text where !self.words.contains(index) && cell.first != "#":
        guard !cell.utf8.contains(where: { (48...57).contains($0) }) else {
          throw FieldError(name, "'\(cell)' is not a number; the option skip leaves a column out")
        }
      default: break
      }
      return content
    } catch {
      // A date is no corrupt number, either.
      let isDate =
        Double(cell) == nil && (try? TimestampReader().milliseconds(cell, of: name)) != nil
      guard isDate || self.words.contains(index) else { throw error }
      return .text
    }
  }

  /// Rejects a value in another unit than those before: its number means something else.
  private func check(_ unit: String, of name: String, _ cell: String) throws(FieldError) {
    guard let first = self.units[name] else {
      self.units[name] = unit
      return
    }
    guard first == unit else {
      throw FieldError(
        name,
        "'\(cell)' has another unit than the cells before, "
          + (first.isEmpty ? "which have none" : "'\(first)'"))
    }
  }
}
