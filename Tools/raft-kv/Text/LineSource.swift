import RaftCommandLine
import RaftConcurrency

/// One line of a text, and its key.
struct Line: Equatable, Sendable {
  /// The file and the number of the line, counted from 1: `Sources/Main.swift:3`.
  let key: String
  /// The line without its end.
  let text: String
}

/// All lines of all text files under a path; each one is returned once, to any task.
final class LineSource: Sendable {
  /// The numbers of files and lines that were found and skipped.
  struct Counts: Equatable, Sendable {
    /// Text files.
    var files = 0
    /// Lines in them that are returned.
    var lines = 0
    /// Files that are not UTF-8 text, or too large, or not readable.
    var otherFiles = 0
    /// Lines that are longer than ``LineSource/lineMax``.
    var longLines = 0
  }

  /// The longest line that is returned, in bytes.
  static let lineMax = 128 << 10

  private struct State {
    var files: ArraySlice<String>
    var lines: ArraySlice<Line> = []
  }

  /// The numbers of files and lines.
  let census: Counts
  private let path: String
  private let state: Guarded<State>

  /// Reads everything under a path once, to count it.
  ///
  /// - Throws: ``Failure`` if the path cannot be read.
  init(path: String) throws(Failure) {
    self.path = path
    var census = Counts()
    var texts: [String] = []
    for file in try TextTree.files(under: path) {
      guard let lines = Self.lines(of: file, under: path) else {
        census.otherFiles += 1
        continue
      }
      census.files += 1
      census.lines += lines.fit.count
      census.longLines += lines.longCount
      texts.append(file)
    }
    self.census = census
    self.state = Guarded(State(files: texts[...]))
  }

  /// Generates this many lines, the same ones on every call.
  init(count: Int) {
    let lines = (1...count).map { Line(key: "demo:\($0)", text: "line \($0) of \(count)") }
    self.path = ""
    self.census = Counts(lines: count)
    self.state = Guarded(State(files: [], lines: lines[...]))
  }

  /// The next line; `nil` when there are no more.
  func next() -> Line? {
    self.state.withLock { state in
      while true {
        if let line = state.lines.popFirst() { return line }
        guard let file = state.files.popFirst() else { return nil }
        state.lines = Self.lines(of: file, under: self.path)?.fit[...] ?? []
      }
    }
  }

  /// The lines of a file that are not too long; `nil` if the file is not text.
  private static func lines(
    of file: String, under path: String
  ) -> (fit: [Line], longCount: Int)? {
    guard let content = FileContent.bytes(of: file), !content.contains(0),
      String(validating: content, as: UTF8.self) != nil
    else { return nil }
    let label = TextTree.label(of: file, under: path)
    var rows = content.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
    // The line feed of the last line begins no further line.
    if rows.last?.isEmpty == true { rows.removeLast() }
    var lines: [Line] = []
    for (number, row) in rows.enumerated() where row.count <= Self.lineMax {
      lines.append(
        Line(key: "\(label):\(number + 1)", text: String(decoding: row, as: UTF8.self)))
    }
    return (lines, rows.count - lines.count)
  }
}
