import RaftCommandLine

/// How a table is written: its separator, its head, and the marks of its numbers.
struct TableForm: Sendable {
  /// How many rows may stand above the first reading.
  private static let rowsMax = 60
  private static let separators = ",;\t| ".utf8

  let separator: UInt8
  let head: TableHead
  /// The row number of the header, from 1 on.
  let headRow: Int
  /// What the table does not say.
  let options: ReadingOptions
  /// Knows the decimal mark of the first rows.
  let numbers: NumberReader
  /// The indexes of columns with words and no number in the first rows.
  let words: Set<Int>
  /// The indexes of columns with `true` and `false` alone in the first rows.
  let truths: Set<Int>

  private typealias Candidate = (
    separator: UInt8, rows: [TableRow], index: Int, head: TableHead
  )

  /// Finds the form that makes most columns of the first rows.
  ///
  /// - Parameters:
  ///   - text: The text, of which only the beginning is looked at.
  ///   - options: What the table does not say.
  /// - Throws: ``Failure`` if no row can be the head, or the head is unclear.
  init(_ text: TextPieces, _ options: ReadingOptions) throws(Failure) {
    let (path, sample) = (text.path, text.sample)
    var best: Candidate?
    var unproven: Candidate?
    var problem: (row: TableRow, error: FieldError)?
    // An exported table has one meaning, whatever the names in it look like.
    let comma = UInt8(ascii: ",")
    let first = Self.rows(path, sample, isWhole: text.isShort, comma).first
    let isExport = first?.cells == ExportTable.head
    for separator in isExport ? [comma] : Array(Self.separators) {
      // Spaces are also in titles and names, so they separate only what nothing else does.
      let isSpace = separator == 0x20
      if isSpace, best != nil || problem != nil || unproven != nil { break }
      let rows = Self.rows(path, sample, isWhole: text.isShort, separator)
      for (index, row) in rows.enumerated()
      where row.cells.count > max(1, best?.head.cells.count ?? 0) {
        let below = rows[(index + 1)...].prefix(4)
        if isSpace, !below.contains(where: { $0.cells.count >= row.cells.count }) { continue }
        // The units of an unclear head do not take its place.
        if let above = problem?.row, index > 0, above == rows[index - 1],
          TableHead.isDescribed(above.cells, by: row.cells)
        {
          continue
        }
        do throws(FieldError) {
          guard let head = try TableHead(row.cells, options) else { continue }
          guard Self.hasTimes(rows[(index + 1)...], of: head) else {
            unproven = unproven ?? (separator, rows, index, head)
            continue
          }
          best = (separator, rows, index, head)
          break
        } catch {
          if row.cells.count > problem?.row.cells.count ?? 0 { problem = (row, error) }
        }
      }
    }
    if problem == nil { best = best ?? unproven }
    guard var best else {
      if let (row, error) = problem {
        throw Failure(.unusable, "\(path), row \(row.number), \(error)")
      }
      throw try Self.missingHead(path, sample)
    }
    if !Self.isText(sample) {
      // This error names the position. A text in another encoding may look right in its first rows.
      var rows = Self.reader(path, sample, best.separator)
      while try rows.next() != nil {}
    }
    var options = options
    if let index = best.head.quantity.first, !isExport {
      // A column such as `field` has numbers of its own where it names no others.
      let names = best.rows[(best.index + 1)...].compactMap { row in
        index < row.cells.count ? row.cells[index].withPlainSpaces : nil
      }
      options.isWide =
        names.contains { Double($0) != nil } && names.allSatisfy { Double($0) != nil || $0.isEmpty }
    }
    if options.isWide, let head = try? TableHead(best.head.cells, options) { best.head = head }
    self.options = options
    self.separator = best.separator
    self.head = best.head
    self.headRow = best.rows[best.index].number
    var numbers = NumberReader()
    numbers.mark = options.decimalMark
    numbers.expectsPoint = best.separator == UInt8(ascii: ",")
    var words: Set<Int> = []
    var truths: Set<Int> = []
    let readings = best.rows[(best.index + 1)...].filter { best.head.time.canBeTime($0.cells) }
    for column in best.head.values {
      let contents = best.rows[(best.index + 1)...].compactMap { row in
        column.index < row.cells.count ? try? numbers.read(row.cells[column.index], of: "") : nil
      }
      let hasNumber = contents.contains { if case .number = $0 { true } else { false } }
      if !hasNumber, contents.contains(.text) { words.insert(column.index) }
      let cells = readings.compactMap {
        $0.cells.count > column.index ? $0.cells[column.index] : nil
      }
      if TruthValue.isAll(of: cells) { truths.insert(column.index) }
    }
    self.numbers = numbers
    self.words = words
    self.truths = truths
  }

  /// Why no row is a head; text that cannot be read has none, either.
  private static func missingHead(_ path: String, _ sample: [UInt8]) throws(Failure) -> Failure {
    var rows = Self.reader(path, sample, Self.separators.first ?? 0)
    guard let first = try rows.next() else {
      return Failure(.unusable, "\(path) is empty: a head is expected in its first row")
    }
    while rows.count < Self.rowsMax, try rows.next() != nil {}
    // A title may look like a reading, so the row below it counts, too.
    let beginsWithReadings: Bool = Self.separators.contains { separator in
      let rows: [TableRow] = Self.rows(path, sample, isWhole: true, separator).filter {
        !$0.isBlank
      }
      return !rows.isEmpty && rows.prefix(2).allSatisfy { TableHead.isReading($0.cells) }
    }
    let problem: String =
      beginsWithReadings
      ? "has no head, but begins with readings: add a first row with the names of the columns, and "
        + "call the one with the time \"time\""
      : "has no head with a column for the time, such as \"device,time,temperature\"; the option "
        + "time-column names it"
    return Failure(
      .unusable,
      "\(path) \(problem). Its first row is: " + first.cells.joined(separator: ",").prefix(100))
  }

  /// Whether the bytes are UTF-8, but for a character that the end may have cut off.
  private static func isText(_ sample: [UInt8]) -> Bool {
    (0..<4).contains { String(validating: sample.dropLast($0), as: UTF8.self) != nil }
  }

  private static func reader(_ path: String, _ sample: [UInt8], _ separator: UInt8) -> TableRows {
    var sample: [UInt8]? = sample
    return TableRows(path, separator: separator) {
      defer { sample = nil }
      return sample
    }
  }

  /// The first rows, with this separator between cells; the last one of a sample may be cut off.
  private static func rows(
    _ path: String, _ sample: [UInt8], isWhole: Bool, _ separator: UInt8
  ) -> [TableRow] {
    var reader = Self.reader(path, sample, separator)
    var rows: [TableRow] = []
    while rows.count < Self.rowsMax, let row = try? reader.next() { rows.append(row) }
    if !isWhole, rows.count < Self.rowsMax { rows = rows.dropLast() }
    return rows
  }

  /// Whether a time follows where the head has it; other rows, as with units, may come before.
  private static func hasTimes(_ rows: ArraySlice<TableRow>, of head: TableHead) -> Bool {
    let rows = rows.filter { !$0.isBlank }
    return rows.isEmpty || rows.prefix(4).contains { head.time.canBeTime($0.cells) }
  }
}
