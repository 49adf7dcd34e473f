public import RaftEngine

/// A record read from a segment.
///
/// Its checksums are correct; its body is not decoded yet.
public struct ScannedRecord: Sendable {
  /// The header of the record.
  public let header: RecordHeader
  /// The kind of the record.
  public let kind: LogRecord.Kind
  private let bytes: [UInt8]
  private let body: Range<Int>

  /// Reads the record at this index of `bytes`, which is at `offset` in a segment with this salt;
  /// does not check the records around it.
  ///
  /// - Precondition: `index` lies within the array.
  /// - Throws: ``CodecError`` if the record is corrupt or unknown to this build.
  public init(
    at index: Int = 0, of bytes: [UInt8], offset: Int, salt: UInt64
  ) throws(CodecError) {
    let header = try RecordHeader(at: index, of: bytes, offset: offset, salt: salt)
    try self.init(header, at: index, of: bytes)
  }

  /// Reads the record of this header, which begins at this index of `bytes`.
  init(_ header: RecordHeader, at index: Int, of bytes: [UInt8]) throws(CodecError) {
    let what = "a record"
    let available = bytes.count - index
    guard header.recordLength <= available else {
      throw CodecError(
        .truncated(needed: header.recordLength, available: available), in: what, at: header.offset)
    }
    self.kind = try header.kind()
    self.header = header
    self.bytes = bytes
    self.body = (index + RecordHeader.size)..<(index + RecordHeader.size + header.bodyLength)
    let computed = CRC32C.checksum(of: bytes, in: self.body)
    guard computed == header.bodyChecksum else {
      throw CodecError(
        .wrongChecksum(stated: header.bodyChecksum, computed: computed), in: what,
        at: header.offset)
    }
    for fill in self.body.upperBound..<(index + header.recordLength) where bytes[fill] != 0 {
      throw CodecError(.invalid("its filling bytes are not zero"), in: what, at: header.offset)
    }
  }

  /// Decodes the record.
  ///
  /// - Throws: ``CodecError`` if the body is intact but invalid, or was written by a newer build.
  public func record() throws(CodecError) -> LogRecord {
    var reader = self.reader
    return try reader.readRecordBody(of: self.kind)
  }

  /// Decodes the description of the record's entries without their payloads.
  ///
  /// - Throws: ``CodecError`` like ``record()``, and if the record has no entries.
  public func entryRun() throws(CodecError) -> EntryRun {
    guard self.kind == .entries else {
      throw CodecError(
        .invalid("a record of entries is expected"), in: "a record", at: self.header.offset)
    }
    var reader = self.reader
    let run = try reader.readEntryRun()
    try reader.expectEnd(of: "a record's body")
    return run
  }

  private var reader: ByteReader {
    ByteReader(self.bytes, in: self.body, origin: self.header.offset + RecordHeader.size)
  }
}
