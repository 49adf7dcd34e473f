import RaftCommandLine
import RaftJSON

/// Reads the readings of a JSON file in batches; each value of the file can have several.
final class JSONReader: ReadingsFile {
  let summary: [String]
  private(set) var leftOut = LeftOut()

  private let options: ReadingOptions
  private let text: TextPieces
  private var pieces: JSONPieces
  /// Readings of a value that are still to be given out.
  private var waiting: ArraySlice<JSONReading> = []
  private var row = 0

  init(_ text: TextPieces, _ options: ReadingOptions) {
    self.summary = ["text: JSON"]
    self.options = options
    self.text = text
    self.pieces = JSONPieces(text)
  }

  var percent: Int? { self.text.percent }

  func next(
    _ count: Int, now: Int64
  ) throws(Failure) -> (readings: [Reading], rejected: [RowError])? {
    var rows = ParsedRows()
    for _ in 0..<count {
      while self.waiting.isEmpty {
        guard let piece = try self.pieces.next() else {
          return rows.readings.isEmpty && rows.rejected.isEmpty ? nil : self.finished(rows)
        }
        do throws(JSONError) {
          self.waiting = []
          try JSONReading.each(in: JSONDocument(piece).root) { self.waiting.append($0) }
        } catch {
          self.row += 1
          rows.rejected.append(RowError(row: self.row, FieldError("text", "\(error)")))
        }
      }
      self.row += 1
      if let reading = self.waiting.popFirst() {
        rows.take(self.row) { leftOut throws(FieldError) in
          try reading.reading(now: now, self.options, &leftOut)
        }
      }
    }
    return self.finished(rows)
  }

  private func finished(_ rows: ParsedRows) -> (readings: [Reading], rejected: [RowError]) {
    for cell in rows.leftOut {
      self.leftOut.count(cell: cell.text, of: cell.field, in: cell.row)
    }
    return (rows.readings.map(\.reading), rows.rejected)
  }
}
