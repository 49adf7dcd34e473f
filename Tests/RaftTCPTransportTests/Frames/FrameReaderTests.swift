import Raft
import RaftCodec
import TestNetwork
import Testing

@testable import RaftTCPTransport

@Suite("Frames in a stream of bytes")
struct FrameReaderTests {
  private static let frames = [
    Frame(contact: Sample.contact, exchange: 1, message: .heartbeat(Sample.append([]).header)),
    Frame(contact: Sample.contact, exchange: 2, message: .snapshotProgress(0)),
    Frame(
      contact: Sample.contact, exchange: 3,
      message: .append(Sample.append([Sample.slice(from: 1, ["a", "bc", ""], at: 5)]).message)),
  ]

  private static let stream: [UInt8] = {
    var writer = ByteWriter()
    for frame in frames { frame.encode(into: &writer) }
    return writer.takeBytes()
  }()

  private static func read(
    _ parts: [ArraySlice<UInt8>], bodyBytesMax: Int = 1000
  ) throws -> [Frame] {
    var reader = FrameReader(bodyBytesMax: bodyBytesMax)
    let frames = try parts.flatMap { try reader.frames(in: Array($0)) }
    #expect(reader.isBetweenFrames)
    return frames
  }

  @Test("Frames are found however the network cuts their bytes")
  func splits() throws {
    let stream = Self.stream
    for first in 0...stream.count {
      #expect(try Self.read([stream[..<first], stream[first...]]) == Self.frames)
    }
    for size in 1...40 {
      let parts = stride(from: 0, to: stream.count, by: size).map {
        stream[$0..<min($0 + size, stream.count)]
      }
      #expect(try Self.read(parts) == Self.frames)
    }
  }

  @Test("A frame that announces more than is taken is rejected by its header")
  func tooLong() throws {
    #expect(throws: CodecError.self) {
      try Self.read([Self.stream[..<FrameHeader.size]], bodyBytesMax: 10)
    }
  }

  @Test("Entries are encoded once for two followers, as the codec writes them")
  func sharedEntries() throws {
    var encoder = EntryEncoder()
    for entries in [
      [Sample.slice(from: 1, ["a", "bc", ""], at: 5)],
      [Sample.slice(from: 1, ["a", "bc"], at: 5), Sample.slice(from: 3, ["d"], at: 5)],
    ] {
      var earlier: [UInt8]?
      for receiver: NodeID in [2, 3] {
        var request = Sample.append(entries)
        request.contact.receiver = receiver
        let blocks = encoder.encode(request.entries)
        let head = Frame.head(
          of: request.header, contact: request.contact, exchange: 9, before: blocks)
        var whole = ByteWriter()
        Frame(contact: request.contact, exchange: 9, message: .append(request.message))
          .encode(into: &whole)
        #expect(head + blocks == whole.takeBytes())
        // The same bytes in the same place.
        let index = blocks.withUnsafeBufferPointer(\.baseAddress)
        if let earlier { #expect(earlier.withUnsafeBufferPointer(\.baseAddress) == index) }
        earlier = blocks
      }
    }
  }
}

extension FrameReader {
  /// The frames that these bytes complete.
  mutating func frames(in bytes: [UInt8]) throws -> [Frame] {
    try bytes.withUnsafeBytes { input in
      var frames: [Frame] = []
      var offset = 0
      while let (header, body) = try self.next(in: input, at: &offset) {
        frames.append(try Frame(header, body: body))
      }
      #expect(offset == input.count)
      return frames
    }
  }
}
