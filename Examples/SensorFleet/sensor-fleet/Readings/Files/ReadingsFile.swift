import RaftCommandLine

/// A file with readings, which is read in batches.
protocol ReadingsFile: AnyObject {
  /// How the file is understood, in lines for people.
  var summary: [String] { get }
  /// How much of it was read, in percent; `nil` if its length is not known.
  var percent: Int? { get }
  /// What was no reading, and no mistake.
  var leftOut: SkippedContent { get }
  /// The rows that overwrite values of earlier ones.
  var replacements: Replacements { get }

  /// The readings of the next `count` rows, and the rejected rows; `nil` at the end.
  ///
  /// - Throws: ``Failure`` if the rest of the file cannot be read.
  func next(
    _ count: Int, now: Int64
  ) throws(Failure) -> (readings: [Reading], rejected: [RowError])?
}

extension ReadingsFile {
  /// The readings of the next rows, as of now.
  func next(_ count: Int) throws(Failure) -> (readings: [Reading], rejected: [RowError])? {
    try self.next(count, now: WallClock.now)
  }
}

/// Opens a file: JSON if it begins as such, or else a table.
///
/// - Throws: ``Failure`` if it cannot be read or is unclear.
func openReadings(
  _ bytes: ByteSource, _ options: ReadingOptions
) throws(Failure) -> any ReadingsFile {
  let text = try TextPieces(
    TextSource(bytes, encoding: options.encoding), named: bytes.path)
  let start = text.sample.filter { !" \r\t".utf8.contains($0) }.split(separator: UInt8(ascii: "\n"))
  // A title may stand in brackets, and the first line of a log may be cut off.
  let isTitle = start.first?.dropFirst().first.map { (0x61...0x7A).contains($0 | 0x20) } == true
  let isJSON =
    start.first?.first == UInt8(ascii: "{") || start.first?.first == UInt8(ascii: "[") && !isTitle
    || start.count > 1 && start[1].starts(with: #"{""#.utf8) && start[1].last == UInt8(ascii: "}")
  return isJSON ? JSONReader(text, options) : try TableReader(text, options)
}
