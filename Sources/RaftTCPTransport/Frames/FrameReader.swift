internal import RaftCodec

/// Splits the bytes of a connection into frames.
///
/// Allocates no more than 1 MiB of a body before its bytes have arrived.
struct FrameReader {
  /// The longest accepted body, in bytes.
  private let bodyBytesMax: Int
  /// The part of a header that has arrived.
  private var headerBytes: [UInt8] = []
  private var header: FrameHeader?
  private var body: [UInt8] = []

  init(bodyBytesMax: Int) {
    self.bodyBytesMax = bodyBytesMax
    self.headerBytes.reserveCapacity(FrameHeader.size)
  }

  /// Whether no part of an unfinished frame has arrived.
  var isBetweenFrames: Bool { self.header == nil && self.headerBytes.isEmpty }

  /// The memory that the body of an unfinished frame takes.
  var unfinishedBytes: Int { self.body.capacity }

  /// The header and the body of the next frame; `nil` when the input is used up.
  ///
  /// - Throws: `CodecError` if the header is invalid, corrupt or of a newer version, or announces
  ///   too long a body. The connection must then be closed.
  mutating func next(
    in input: UnsafeRawBufferPointer, at offset: inout Int
  ) throws(CodecError) -> (FrameHeader, body: [UInt8])? {
    if self.header == nil {
      let part = min(FrameHeader.size - self.headerBytes.count, input.count - offset)
      self.headerBytes.append(contentsOf: input[offset..<(offset + part)])
      offset += part
      guard self.headerBytes.count == FrameHeader.size else { return nil }
      let header = try FrameHeader(
        decoding: self.headerBytes, maximumBodyLength: self.bodyBytesMax)
      self.headerBytes.removeAll(keepingCapacity: true)
      self.header = header
      self.body.reserveCapacity(min(header.bodyLength, Self.reservedMax))
    }
    guard let header = self.header else { return nil }
    let part = min(header.bodyLength - self.body.count, input.count - offset)
    if self.body.count + part > self.body.capacity {
      self.body.reserveCapacity(min(header.bodyLength, 2 * (self.body.count + part)))
    }
    self.body.append(contentsOf: input[offset..<(offset + part)])
    offset += part
    guard self.body.count == header.bodyLength else { return nil }
    self.header = nil
    var body: [UInt8] = []
    swap(&body, &self.body)
    return (header, body)
  }

  private static let reservedMax = 1 << 20
}
