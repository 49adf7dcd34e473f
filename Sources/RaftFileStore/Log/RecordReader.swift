internal import Raft
internal import RaftCodec
internal import RaftFiles

/// Reads single records of a segment, with read-ahead.
struct RecordReader {
  private let segment: SegmentFile
  private let lookahead: Int
  private var bytes: [UInt8] = []
  private var offset = 0

  /// Creates a reader that reads about `lookahead` bytes at once.
  init(_ segment: SegmentFile, lookahead: Int) {
    self.segment = segment
    self.lookahead = lookahead
  }

  /// Reads and checks the record at this offset.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.corrupted` if it is corrupt.
  mutating func record(at position: Int) throws(StorageError) -> ScannedRecord {
    let index = try self.load(position, count: RecordHeader.size)
    do throws(CodecError) {
      return try self.scan(position, at: index)
    } catch {
      guard case .truncated(let needed, let available) = error.reason, needed > available else {
        throw StorageError(error, in: self.segment.path)
      }
      return try self.longRecord(at: position, length: needed)
    }
  }

  /// The header of the record at this offset; `nil` if it is corrupt.
  mutating func header(at position: Int) -> RecordHeader? {
    guard let index = try? self.load(position, count: RecordHeader.size) else { return nil }
    return try? RecordHeader(
      at: index, of: self.bytes, offset: position, salt: self.segment.header.salt)
  }

  /// The record at this offset; `nil` if it is corrupt.
  mutating func intactRecord(at index: Int) throws(StorageError) -> ScannedRecord? {
    do { return try self.record(at: index) } catch {
      guard error.kind == .corrupted else { throw error }
      return nil
    }
  }

  /// Searches for an intact record; a header is valid only at its own offset in its own segment.
  mutating func first(
    from start: Int, before limit: Int, where isWanted: (RecordHeader) -> Bool
  ) throws(StorageError) -> ScannedRecord? {
    for position in stride(from: start, through: limit - RecordHeader.size, by: 8) {
      let index = try self.load(position, count: RecordHeader.size)
      // The first byte of the magic number.
      guard index < self.bytes.count, self.bytes[index] == 0xF5,
        let header = self.header(at: position), header.end.offset <= limit, isWanted(header),
        let record = try self.intactRecord(at: position)
      else { continue }
      return record
    }
    return nil
  }

  /// A record that is longer than what was read along.
  private mutating func longRecord(
    at position: Int, length: Int
  ) throws(StorageError) -> ScannedRecord {
    let index = try self.load(position, count: length)
    do throws(CodecError) {
      return try self.scan(position, at: index)
    } catch {
      throw StorageError(error, in: self.segment.path)
    }
  }

  private func scan(_ position: Int, at index: Int) throws(CodecError) -> ScannedRecord {
    try ScannedRecord(
      at: index, of: self.bytes, offset: position, salt: self.segment.header.salt)
  }

  /// Makes sure that `bytes` has these bytes, as far as the file does; returns the index of the
  /// first one.
  private mutating func load(_ index: Int, count: Int) throws(StorageError) -> Int {
    let end = self.offset + self.bytes.count
    if index >= self.offset, index + count <= end { return index - self.offset }
    let file = try onDisk { () throws(FileError) in try self.segment.file() }
    do { self.bytes = try file.read(upTo: max(count, self.lookahead), at: index) } catch {
      // The bad block may be one that nobody needs.
      self.bytes = try file.read(upTo: count, at: index, restoring: nil)
    }
    self.offset = index
    return 0
  }
}
