internal import Raft
internal import RaftCodec
internal import RaftConcurrency
internal import RaftFiles

/// A segment of the log; its file is opened when it is needed.
///
/// A reader keeps its file open: the bytes of a purged segment stay readable without its name.
final class SegmentFile: Sendable {
  /// The parts of a segment that are in memory.
  private struct Content {
    var file: (any File)?
    var marks: SegmentMarks?
  }

  /// The segment's header.
  let header: SegmentHeader
  /// The path of the segment's file.
  let path: String
  let fileSystem: any FileSystem
  private let content: Monitor<Content>

  /// Creates a segment whose file is open already.
  init(_ header: SegmentHeader, file: any File, path: String, fileSystem: any FileSystem) {
    self.header = header
    self.path = path
    self.fileSystem = fileSystem
    self.content = Monitor(Content(file: file))
  }

  /// The open file.
  func file() throws(FileError) -> any File {
    try self.content.withLock { (content) throws(FileError) in
      if let file = content.file { return file }
      let file = try self.fileSystem.open(self.path, .readOnly)
      content.file = file
      return file
    }
  }

  /// The marks in the segment's index, the record at this offset.
  func marks(at offset: Int) throws(StorageError) -> SegmentMarks {
    if let marks = self.content.withLock({ $0.marks }) { return marks }
    let marks = try self.readIndex(at: offset).marks
    self.content.withLock { $0.marks = marks }
    return marks
  }

  /// Reads the segment's index, the record at this offset.
  ///
  /// - Parameter end: Where the segment ends, as its successor states.
  func readIndex(
    at offset: Int, before end: SegmentPosition? = nil
  ) throws(StorageError) -> SegmentIndex {
    var reader = RecordReader(self, lookahead: end.map { $0.offset - offset } ?? 1 << 14)
    let scanned = try reader.record(at: offset)
    do throws(CodecError) {
      guard case .index(let index) = try scanned.record(),
        end.map({ $0 == scanned.header.end }) ?? true
      else {
        throw CodecError(
          .invalid("the next segment states another place or length"), in: "a segment's index",
          at: offset)
      }
      return index
    } catch {
      throw StorageError(error, in: self.path)
    }
  }

  /// Builds the segment's index from its records.
  func buildIndex(through end: SegmentPosition?) throws(StorageError) -> SegmentIndex {
    var index = SegmentIndex(continuing: self.header.previousLogID)
    let verdict = try SegmentScan.run(self, through: end) {
      (scanned) throws(CodecError) in try index.take(scanned)
    }
    let last = index.next.previous.map { LogID(term: 0, node: 0, index: $0) }
    _ = try SegmentScan.end(of: self, verdict, after: last)
    return index
  }

  /// Whether the file still begins with the header.
  func hasIntactHeader() throws(StorageError) -> Bool {
    try onDisk { () throws(FileError) in
      try self.file().read(upTo: SegmentHeader.size, at: 0) == self.header.encoded
    }
  }

  /// Writes the original bytes over corrupt ones, durably; an interruption makes nothing worse.
  func overwrite(_ bytes: [UInt8], at offset: Int) throws(StorageError) {
    do throws(FileError) {
      let file = try self.fileSystem.open(self.path, .readWrite)
      defer { file.close() }
      try file.write(bytes, at: offset)
      try file.sync()
    } catch {
      // Final even on a full disk, like every failed write to a segment.
      throw StorageError(.io, error.description)
    }
  }

  /// Closes the file and drops the marks until they are needed again; running reads are not
  /// disturbed.
  func release() {
    self.content.withLock { $0 = Content() }
  }
}
