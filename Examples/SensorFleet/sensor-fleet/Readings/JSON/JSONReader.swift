import RaftCommandLine
import RaftJSON

/// Reads the readings of a JSON file in batches; each value of the file can have several.
final class JSONReader: ReadingsFile {
  let summary: [String]
  private(set) var leftOut = SkippedContent()
  private(set) var replacements: Replacements

  private let options: ReadingOptions
  private let text: TextPieces
  private var pieces: JSONPieces
  /// Readings of a value that are still to be given out.
  private var waiting: ArraySlice<JSONReading> = []
  private var row = 0
  /// Why the rest cannot be read.
  private var failure: Failure?

  init(_ text: TextPieces, _ options: ReadingOptions) {
    self.summary = ["text: JSON"]
    self.options = options
    self.replacements = Replacements(skipping: options.skipped)
    self.text = text
    self.pieces = JSONPieces(text)
  }

  var percent: Int? { self.text.percent }

  func next(
    _ count: Int, now: Int64
  ) throws(Failure) -> (readings: [Reading], rejected: [RowError])? {
    var readings: [Reading] = []
    var rejected: [RowError] = []
    let end = self.row + count
    while self.row < end {
      if self.waiting.isEmpty {
        guard let piece = self.piece() else {
          guard self.row + count == end else { break }
          if let failure = self.failure { throw failure }
          return nil
        }
        if let problem = self.take(piece) {
          self.row += 1
          rejected.append(RowError(row: self.row, FieldError("text", problem)))
        }
      }
      guard let object = self.waiting.popFirst() else { continue }
      self.row += 1
      do throws(FieldError) {
        readings += try self.readings(of: object, now: now)
      } catch {
        rejected.append(RowError(row: self.row, error))
      }
    }
    return (readings, rejected)
  }

  /// The next piece; `nil` at the end, or where the rest cannot be read.
  private func piece() -> JSONPieces.Piece? {
    do throws(Failure) {
      return self.failure == nil ? try self.pieces.next() : nil
    } catch {
      self.failure = error
      return nil
    }
  }

  /// Notes the readings of a piece; returns what is wrong with it.
  private func take(_ piece: JSONPieces.Piece) -> String? {
    self.waiting = []
    switch piece {
    case .broken(let problem): return problem
    case .member: self.leftOut.count(row: "beside the lists of readings")
    case .value(let bytes, let series):
      do throws(JSONError) {
        let root = try JSONDocument(NonFiniteNumbers.quoted(in: bytes)).root
        if let series {
          self.waiting = [JSONReading(root, in: series == "readings" ? nil : series)]
        } else {
          try JSONReading.each(in: root) { self.waiting.append($0) }
        }
      } catch {
        return "\(error)"
      }
    }
    return nil
  }

  private func readings(of object: JSONReading, now: Int64) throws(FieldError) -> [Reading] {
    var texts: [ParsedRows.TextField] = []
    let (found, row) = try object.row(self.row, now: now, self.options, &texts)
    for cell in texts { self.leftOut.count(cell: cell.text, of: cell.field, in: self.row) }
    guard !found.values.isEmpty else {
      self.leftOut.count(row: "without a value")
      return []
    }
    let reading = try Reading(
      device: found.device, time: found.time, values: found.values, now: now, valuesMax: .max)
    self.replacements.take(reading, from: row)
    return reading.parts
  }
}
