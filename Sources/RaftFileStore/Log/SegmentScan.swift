internal import Raft
internal import RaftCodec
internal import RaftFiles

/// Reads all records of a segment.
enum SegmentScan {
  /// Passes each record to the body, and returns how the records end.
  ///
  /// - Parameters:
  ///   - segment: The segment.
  ///   - start: Where to begin; `nil` for the first record.
  ///   - end: Where it ends, as its successor states; `nil` for the last one.
  ///   - stretch: About how many bytes are read at once.
  ///   - restorer: Restores blocks that the device cannot read.
  ///   - skipping: Whether to continue after a synced record of which only this header is intact.
  ///   - read: Called before each read with its number of bytes. An error from it ends the scan.
  ///   - body: Takes a record.
  /// - Throws: `StorageError` if the file cannot be read, or if the body throws.
  static func run(
    _ segment: SegmentFile, from start: SegmentPosition? = nil, through end: SegmentPosition?,
    stretch: Int = 1 << 20, restorer: BlockRestorer? = nil,
    skipping: (RecordHeader) -> Bool = { _ in false },
    before read: (Int) throws(StorageError) -> Void = { (_) throws(StorageError) in },
    _ body: (ScannedRecord) throws(CodecError) -> Void
  ) throws(StorageError) -> SegmentVerdict {
    let file = try onDisk { () throws(FileError) in try segment.file() }
    let length = try onDisk { () throws(FileError) in try file.size() }
    var scanner = SegmentScanner(
      segment.header, length: min(length, end?.offset ?? .max), sealedEnd: end, stretch: stretch)
    if let start { scanner.begin(at: start) }
    while true {
      switch scanner.next() {
      case .wants(let range):
        try read(range.count)
        let bytes = try file.read(upTo: range.count, at: range.lowerBound, restoring: restorer)
        // The file was longer before: a short read is a failure, not the end of the file.
        guard bytes.count == range.count else {
          throw StorageError(
            FileError(.read, segment.path, .tooShort(missing: range.count - bytes.count)))
        }
        scanner.supply(bytes)
      case .record(let record):
        do throws(CodecError) {
          try body(record)
        } catch {
          throw StorageError(error, in: segment.path)
        }
      case .end(let verdict):
        var reader = RecordReader(segment, lookahead: RecordHeader.size)
        guard case .damaged(let location, _, _) = verdict,
          let header = reader.header(at: location.offset),
          skipping(header), scanner.skip(header)
        else { return verdict }
      }
    }
  }

  /// Where a segment's records end.
  ///
  /// - Throws: `StorageError` if the verdict says that records are lost.
  static func end(
    of segment: SegmentFile, _ verdict: SegmentVerdict, after last: LogID?
  ) throws(StorageError) -> SegmentPosition {
    switch verdict {
    case .clean(let position), .torn(let position, _): return position
    case .unreadable: throw .newerFormat(segment.path, verdict.description)
    default:
      let last = last.map { "entry \($0)" } ?? "the beginning"
      throw .corrupt(segment.path, "\(verdict); the log can be read up to \(last)")
    }
  }
}
