import RaftEngine

@testable import RaftCodec
@testable import RaftHTTPTransport
@testable import RaftTCPTransport

extension Decoder {
  /// What members send each other in binary form.
  static var wire: [Decoder] {
    [
      Decoder(
        "frames", frames,
        write: { frames in
          var writer = ByteWriter()
          for frame in frames { frame.encode(into: &writer) }
          return writer.takeBytes()
        }, read: Self.frames)
    ]
  }

  /// A frame of each kind, and all of them in a row.
  private static var frames: [[Frame]] {
    var random = RandomVocabulary(seed: 1)
    let frames = (0..<3).flatMap { _ in
      WireMessage.Kind.allCases.map { kind in
        Frame(
          contact: random.contact(), exchange: random.number(), message: random.message(of: kind))
      }
    }
    return frames.map { [$0] } + [frames]
  }

  /// Reads a connection that ends with these bytes, which come in two pieces.
  private static func frames(_ bytes: [UInt8]) throws -> [Frame] {
    var bytes = bytes
    var start = 0
    while start + FrameHeader.size <= bytes.count {
      let body = start + FrameHeader.size
      let end = min(bytes.count, body + Int(bytes.number(UInt32.self, at: start + 16)))
      bytes.store(CRC32C.checksum(of: bytes, in: body..<end), at: start + 20)
      bytes.store(CRC32C.checksum(of: bytes, in: start..<start + 28), at: start + 28)
      start = end
    }
    var reader = FrameReader(bodyBytesMax: Self.limit)
    var frames: [Frame] = []
    for piece in [bytes.prefix(bytes.count / 3), bytes.dropFirst(bytes.count / 3)] {
      try piece.withUnsafeBytes { input in
        var offset = 0
        while let (header, body) = try reader.next(in: input, at: &offset) {
          frames.append(try Frame(header, body: body))
        }
      }
    }
    guard reader.isBetweenFrames else { throw Rejected() }
    return frames
  }
}
