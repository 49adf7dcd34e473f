/// The header of a message on a connection: its kind, length and checksums.
public struct FrameHeader: Hashable, Sendable {
  /// The size of the header in bytes; the body follows it.
  public static let size = 32
  /// The byte 0xF5, which occurs in no text, then `MSG`.
  static let magic: UInt32 = 0x4753_4DF5
  static let newestVersion: UInt32 = 1
  static let checksumOffset = 28

  /// The number of the message's kind; later versions may have more kinds.
  public let rawKind: UInt8
  /// The number of the exchange: chosen by the sender of a request, and echoed in the response.
  public let exchange: UInt64
  /// The length of the body in bytes.
  public let bodyLength: Int
  /// The checksum of the body.
  public let bodyChecksum: UInt32

  init(kind: WireMessage.Kind, exchange: UInt64, bodyLength: Int, bodyChecksum: UInt32) {
    self.rawKind = kind.rawValue
    self.exchange = exchange
    self.bodyLength = bodyLength
    self.bodyChecksum = bodyChecksum
  }

  /// Reads the header at this index of `bytes`.
  ///
  /// - Parameter maximumBodyLength: The longest accepted body.
  /// - Precondition: `index` lies within the array.
  /// - Throws: ``CodecError`` if the header is invalid, corrupt or of a newer version, or announces
  ///   too long a body. The connection must then be closed.
  public init(
    decoding bytes: [UInt8], at index: Int = 0, maximumBodyLength: Int
  ) throws(CodecError) {
    let what = "a frame"
    var reader = ByteReader(bytes, in: index..<bytes.count)
    guard reader.remaining >= Self.size else {
      throw reader.error(.truncated(needed: Self.size, available: reader.remaining), what)
    }
    let checksumIndex = index + Self.checksumOffset
    var end = ByteReader(bytes, in: checksumIndex..<bytes.count)
    let stated = try end.readUInt32(what)
    let computed = CRC32C.checksum(of: bytes, in: index..<checksumIndex)
    try reader.readMagic(Self.magic, what)
    guard stated == computed else {
      throw CodecError(.wrongChecksum(stated: stated, computed: computed), in: what, at: 0)
    }
    _ = try reader.readVersion(newestKnown: Self.newestVersion, what)
    self.rawKind = try reader.readUInt8(what)
    try reader.readReserved(2, what)
    self.exchange = try reader.readUInt64(what)
    self.bodyLength = Int(try reader.readUInt32(what))
    self.bodyChecksum = try reader.readUInt32(what)
    try reader.readReserved(4, what)
    guard self.bodyLength <= maximumBodyLength else {
      throw CodecError(
        .tooLong(length: UInt64(self.bodyLength), maximum: UInt64(max(0, maximumBodyLength))),
        in: what, at: 16)
    }
  }

  /// The kind of the message.
  ///
  /// - Throws: ``CodecError`` if this build does not know it.
  public func kind() throws(CodecError) -> WireMessage.Kind {
    guard let kind = WireMessage.Kind(rawValue: self.rawKind) else {
      throw CodecError(.unknownValue(UInt64(self.rawKind)), in: "a frame", at: 5)
    }
    return kind
  }

  /// Writes the header into the zeros reserved for it at `start`.
  func store(into writer: inout ByteWriter, at start: Int) {
    precondition(self.bodyLength <= UInt32.max, "a frame of \(self.bodyLength) bytes")
    writer.overwrite(at: start, with: Self.magic)
    writer.overwrite(at: start + 4, with: Self.newestVersion | UInt32(self.rawKind) << 8)
    writer.overwrite(at: start + 8, with: UInt32(truncatingIfNeeded: self.exchange))
    writer.overwrite(at: start + 12, with: UInt32(self.exchange >> 32))
    writer.overwrite(at: start + 16, with: UInt32(self.bodyLength))
    writer.overwrite(at: start + 20, with: self.bodyChecksum)
    let end = start + Self.checksumOffset
    writer.overwrite(at: end, with: CRC32C.checksum(of: writer.bytes, in: start..<end))
  }
}
