/// Encodes the records of one segment, in order.
///
/// The caller writes the output of ``encode(_:group:into:)`` to the file, at the value that
/// ``position`` had before the call. After a sync, it calls ``noteSynced(through:)``; all later
/// records state that synced end. Never report a sync that did not succeed.
public struct SegmentEncoder: Sendable {
  /// The segment's salt.
  public let salt: UInt64
  /// The position of the next record.
  public private(set) var position: SegmentPosition
  /// The position up to which the segment is known to be synced.
  public private(set) var synced: SegmentPosition

  /// Begins a segment whose header is synced.
  public init(_ header: SegmentHeader) {
    self.init(header, resumingAt: header.firstPosition)
  }

  /// Continues a segment; everything before `position` must be synced.
  ///
  /// A successful scan does not prove that: sync the file first.
  public init(_ header: SegmentHeader, resumingAt position: SegmentPosition) {
    self.salt = header.salt
    self.position = position
    self.synced = position
  }

  /// Encodes a record and moves ``position`` behind it.
  ///
  /// - Precondition: the body is not longer than ``RecordHeader/maximumBodyLength``.
  public mutating func encode(
    _ record: LogRecord, group: UInt64 = 0, into writer: inout ByteWriter
  ) {
    let start = writer.count
    writer.write(zeros: RecordHeader.size)
    writer.write(body: record)
    let body = (start + RecordHeader.size)..<writer.count
    precondition(
      body.count <= RecordHeader.maximumBodyLength, "a record of \(body.count) bytes: \(record)")
    var header = RecordHeader(
      kind: record.kind, group: group, position: self.position, synced: self.synced,
      bodyLength: body.count, bodyChecksum: CRC32C.checksum(of: writer.bytes, in: body))
    writer.write(zeros: header.recordLength - RecordHeader.size - body.count)
    writer.fill(from: start) { header.finish(into: $0, salt: self.salt) }
    self.position = header.end
  }

  /// Encodes a record that every reader finds corrupt in the last byte of its body.
  ///
  /// It looks like a torn write until a later record states that it is synced.
  package mutating func encode(lost block: EntryBlock, group: UInt64, into writer: inout ByteWriter)
  {
    var body = ByteWriter()
    body.write(block)
    var changed = body.bytes
    changed[changed.count - 1] ^= 0xFF
    var header = RecordHeader(
      kind: .entries, group: group, position: self.position, synced: self.synced,
      bodyLength: body.count, bodyChecksum: CRC32C.checksum(of: changed))
    let start = writer.count
    writer.write(zeros: RecordHeader.size)
    writer.write(bytes: body.bytes)
    writer.write(zeros: header.recordLength - RecordHeader.size - body.count)
    writer.fill(from: start) { header.finish(into: $0, salt: self.salt) }
    self.position = header.end
  }

  /// Notes that everything before this position is synced.
  ///
  /// - Precondition: the position is an earlier value of ``position``, not before the last one
  ///   noted.
  public mutating func noteSynced(through location: SegmentPosition) {
    precondition(
      location.offset >= self.synced.offset && location.offset <= self.position.offset,
      "synced through \(location), after \(self.synced) and before \(self.position)")
    self.synced = location
  }
}
