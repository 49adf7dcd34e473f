import RaftCommandLine

/// A row of a table.
struct TableRow: Equatable, Sendable {
  /// The row number in the file, from 1 on, as spreadsheets count.
  let number: Int
  let cells: [String]

  /// Whether nothing is in any cell.
  var isBlank: Bool { self.cells.allSatisfy { $0.utf8.allSatisfy { $0 == 0x20 } } }
}

/// Splits text into rows and cells.
///
/// A cell may be quoted; then it may have separators, line breaks, and doubled quotes. Lines end
/// with LF, CR LF or CR.
struct TableRows {
  /// The longest row, in bytes; a quote that is never closed makes one of all the rest.
  static let rowBytesMax = 1 << 20

  private let path: String
  private let separator: UInt8
  private let more: () throws(Failure) -> [UInt8]?
  private var bytes: [UInt8] = []
  private var start = 0
  private var isAtEnd = false
  /// How many rows were read.
  private(set) var count = 0

  /// - Parameters:
  ///   - path: The name of the file, for messages.
  ///   - separator: What stands between cells.
  ///   - more: Reads the next bytes in UTF-8; `nil` at the end.
  init(
    _ path: String, separator: UInt8, _ more: @escaping () throws(Failure) -> [UInt8]?
  ) {
    self.path = path
    self.separator = separator
    self.more = more
  }

  /// The next row; `nil` at the end.
  ///
  /// - Throws: ``Failure`` if the rest cannot be understood: a quote stays open, or a cell is no
  ///   valid text.
  mutating func next() throws(Failure) -> TableRow? {
    while true {
      if self.start < self.bytes.count {
        var parser = RowParser(self.bytes, from: self.start, self.separator, isEnd: self.isAtEnd)
        if let cells = try parser.row(at: (self.path, self.count + 1)) {
          self.start = parser.index
          self.count += 1
          return TableRow(number: self.count, cells: cells)
        }
        guard self.bytes.count - self.start < Self.rowBytesMax else {
          throw Failure(
            .unusable,
            "\(self.path), row \(self.count + 1): it has no end; is a quote not closed?")
        }
      } else if self.isAtEnd {
        return nil
      }
      self.bytes.removeSubrange(..<self.start)
      self.start = 0
      // Twice as much each time, so that a long row is not begun again for each piece.
      let wanted = 2 * self.bytes.count
      repeat {
        guard let piece = try self.more() else {
          self.isAtEnd = true
          break
        }
        self.bytes += piece
      } while self.bytes.count < wanted
    }
  }
}

/// Reads one row from bytes that may end within it.
private struct RowParser {
  private let bytes: [UInt8]
  private let separator: UInt8
  private let isEnd: Bool
  /// Where the row begins, and then the offset after it.
  private(set) var index: Int

  init(_ bytes: [UInt8], from index: Int, _ separator: UInt8, isEnd: Bool) {
    self.bytes = bytes
    self.index = index
    self.separator = separator
    self.isEnd = isEnd
  }

  /// The cells; `nil` if the row does not end in these bytes.
  mutating func row(at position: (path: String, row: Int)) throws(Failure) -> [String]? {
    var cells: [String] = []
    while true {
      // A run of spaces is one separator.
      while self.separator == 0x20, self.index < self.bytes.count, self.bytes[self.index] == 0x20 {
        self.index += 1
      }
      guard let bytes = try self.cell(position) else { return nil }
      // The cell may go on, and end within a character here.
      guard self.index < self.bytes.count || self.isEnd else { return nil }
      guard let cell = String(validating: bytes, as: UTF8.self) else {
        throw Failure(
          .unusable,
          "\(position.path), row \(position.row), column \(cells.count + 1): this is not UTF-8; "
            + "--encoding names the right encoding, such as latin1 or gb18030")
      }
      cells.append(cell)
      guard self.index < self.bytes.count else { return cells }
      let byte = self.bytes[self.index]
      self.index += 1
      if byte == self.separator { continue }
      // A line feed may follow in bytes that are not read yet.
      if byte == UInt8(ascii: "\r") {
        guard self.index < self.bytes.count || self.isEnd else { return nil }
        if self.index < self.bytes.count, self.bytes[self.index] == UInt8(ascii: "\n") {
          self.index += 1
        }
      }
      return cells
    }
  }

  private func isLimit(_ byte: UInt8) -> Bool {
    byte == self.separator || byte == UInt8(ascii: "\n") || byte == UInt8(ascii: "\r")
  }

  /// The bytes of a cell, up to the separator or line break; `nil` if it may go on.
  private mutating func cell(
    _ position: (path: String, row: Int)
  ) throws(Failure) -> ArraySlice<UInt8>? {
    var start = self.index
    while start < self.bytes.count, self.bytes[start] == 0x20, self.separator != 0x20 { start += 1 }
    if start < self.bytes.count, self.bytes[start] == UInt8(ascii: "\"") {
      return try self.quotedCell(from: start + 1, position)
    }
    start = self.index
    while self.index < self.bytes.count, !self.isLimit(self.bytes[self.index]) { self.index += 1 }
    return self.bytes[start..<self.index]
  }

  private mutating func quotedCell(
    from start: Int, _ position: (path: String, row: Int)
  ) throws(Failure) -> ArraySlice<UInt8>? {
    var cell: [UInt8] = []
    var isOpen = true
    self.index = start
    while self.index < self.bytes.count {
      let byte = self.bytes[self.index]
      if byte == UInt8(ascii: "\"") {
        let next = self.index + 1
        if isOpen, next < self.bytes.count, self.bytes[next] == byte {
          cell.append(byte)
          self.index += 1
        } else {
          isOpen.toggle()
        }
      } else if !isOpen, self.isLimit(byte) {
        return cell[...]
      } else {
        cell.append(byte)
      }
      self.index += 1
    }
    guard self.isEnd else { return nil }
    guard !isOpen else {
      throw Failure(
        .unusable, "\(position.path), row \(position.row): a quote is not closed")
    }
    return cell[...]
  }
}
