package import RaftEngine

extension RecordHeader {
  /// What is left of a record's body.
  package enum Remains {
    case all
    /// The head of an entry block, which fits the body's length. It is *verified* if a changed byte
    /// behind it explains the checksum.
    case head(LeaderID, ClosedRange<LogIndex>, isVerified: Bool)
    case nothing
  }

  /// The longest body without entries in which a byte is corrected.
  private static let correctedLengthMax = 1024

  /// Corrects the padding of this record, and one byte of a short body or of an entry block's head.
  package func correct(_ bytes: inout [UInt8]) -> Remains {
    let body = Self.size..<(Self.size + self.bodyLength)
    let hasEntries = self.rawKind == LogRecord.Kind.entries.rawValue
    let changes = ChangedByte.all(
      in: body, difference: self.bodyChecksum ^ CRC32C.checksum(of: bytes, in: body))
    let isInHead = changes.contains { $0.offset < Self.size + EntryBlockFormat.headerSize }
    var corrected = bytes
    for offset in body.upperBound..<bytes.count { corrected[offset] = 0 }
    if changes.count == 1, hasEntries ? isInHead : body.count <= Self.correctedLengthMax {
      corrected[changes[0].offset] ^= changes[0].mask
    }
    if (try? ScannedRecord(self, at: 0, of: corrected).record()) != nil {
      bytes = corrected
      return .all
    }
    var reader = ByteReader(bytes, in: body)
    guard hasEntries, let head = try? reader.readEntryBlockHeader(),
      4 * head.count + head.byteCount == reader.remaining
    else { return .nothing }
    return .head(
      head.leader, head.first...(head.first + (head.count - 1)),
      isVerified: !changes.isEmpty && !isInHead)
  }

  /// The bytes that follow this header; `nil` unless it was written for this record.
  package func body(of record: LogRecord) -> [UInt8]? {
    var writer = ByteWriter(reserving: self.recordLength)
    writer.write(body: record)
    guard record.kind.rawValue == self.rawKind, writer.count == self.bodyLength,
      CRC32C.checksum(of: writer.bytes) == self.bodyChecksum
    else { return nil }
    writer.write(zeros: self.recordLength - Self.size - self.bodyLength)
    return writer.takeBytes()
  }
}
