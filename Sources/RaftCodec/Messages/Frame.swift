public import RaftEngine

/// A message with its header and its exchange.
public struct Frame: Hashable, Sendable {
  /// The message header.
  public var contact: Contact
  /// The number of the exchange: chosen by the sender of a request, and echoed in the response.
  public var exchange: UInt64
  /// The message.
  public var message: WireMessage

  /// Creates a frame.
  public init(contact: Contact, exchange: UInt64, message: WireMessage) {
    self.contact = contact
    self.exchange = exchange
    self.message = message
  }

  /// Encodes the frame and adds it to the writer.
  ///
  /// - Precondition: the body has less than 2^32 bytes.
  public func encode(into writer: inout ByteWriter) {
    let start = writer.count
    writer.write(zeros: FrameHeader.size)
    let body = writer.count
    writer.write(self.contact)
    writer.write(self.message)
    let header = FrameHeader(
      kind: self.message.kind, exchange: self.exchange, bodyLength: writer.count - body,
      bodyChecksum: CRC32C.checksum(of: writer.bytes, in: body..<writer.count))
    header.store(into: &writer, at: start)
  }

  /// The first part of an append's frame, before the entries.
  ///
  /// So the frames for all followers share the encoded entries.
  ///
  /// - Parameter blocks: The result of ``encode(blocks:)`` for the entries.
  public static func head(
    of header: AppendHeader, contact: Contact, exchange: UInt64, before blocks: [UInt8]
  ) -> [UInt8] {
    var writer = ByteWriter(reserving: 256)
    writer.write(zeros: FrameHeader.size)
    writer.write(contact)
    writer.write(header)
    let bodyStart = FrameHeader.size
    let frame = FrameHeader(
      kind: .append, exchange: exchange, bodyLength: writer.count - bodyStart + blocks.count,
      bodyChecksum: CRC32C.checksum(
        of: blocks, after: CRC32C.checksum(of: writer.bytes, in: bodyStart..<writer.count)))
    frame.store(into: &writer, at: 0)
    return writer.takeBytes()
  }

  /// The entries as encoded at the end of an append's frame.
  public static func encode(blocks: [EntryBlock]) -> [UInt8] {
    let byteCount = blocks.reduce(4) { $0 + 52 + 4 * $1.run.count + $1.byteRange.count }
    var writer = ByteWriter(reserving: byteCount)
    writer.write(blocks)
    return writer.takeBytes()
  }

  /// Reads the body that belongs to a header.
  ///
  /// - Throws: ``CodecError`` if the body is corrupt, of another length, written in a newer
  ///   protocol, or of an unknown kind.
  public init(_ header: FrameHeader, body: [UInt8]) throws(CodecError) {
    var reader = try Self.checkedBody(header, body)
    self.contact = try reader.readContact()
    let version = self.contact.protocolVersion
    guard version >= 1, version <= Contact.currentProtocolVersion else {
      throw CodecError(
        .unsupportedVersion(version, newestKnown: Contact.currentProtocolVersion),
        in: "a message", at: 0)
    }
    self.exchange = header.exchange
    self.message = try reader.readMessage(of: header.kind())
    try reader.expectEnd(of: "a message")
  }

  /// Reads only the message header from the body of a frame.
  ///
  /// This works for all protocol versions and kinds of messages.
  ///
  /// - Throws: ``CodecError`` if the body is corrupt or of another length.
  public static func contact(_ header: FrameHeader, body: [UInt8]) throws(CodecError) -> Contact {
    var reader = try self.checkedBody(header, body)
    return try reader.readContact()
  }

  private static func checkedBody(
    _ header: FrameHeader, _ body: [UInt8]
  ) throws(CodecError) -> ByteReader {
    let what = "a message"
    guard body.count == header.bodyLength else {
      throw CodecError(
        body.count < header.bodyLength
          ? .truncated(needed: header.bodyLength, available: body.count)
          : .trailingBytes(body.count - header.bodyLength), in: what, at: 0)
    }
    let computed = CRC32C.checksum(of: body)
    guard computed == header.bodyChecksum else {
      throw CodecError(
        .wrongChecksum(stated: header.bodyChecksum, computed: computed), in: what, at: 0)
    }
    return ByteReader(body)
  }
}
