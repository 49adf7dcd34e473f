import Raft
import RaftCodec
import RaftSockets
import TestNetwork
import TestPace

@testable import RaftTCPTransport

/// A connection to a raft port that says whatever a test likes.
struct RawPeer {
  let connection: AsyncConnection

  /// Connects without a word.
  init(to server: RaftServer) async throws {
    self.connection = try await AsyncConnection.connect(
      to: try SocketAddress(parsing: server.port.address), on: server.loop,
      within: .generous)
  }

  /// Connects and comes to speak frames.
  init(speakingFramesTo server: RaftServer) async throws {
    try await self.init(to: server)
    try await self.askForFrames()
  }

  /// Asks for frames, and reads the server's consent.
  func askForFrames(withStatus: Bool = true, from contact: Contact = Sample.contact) async throws {
    var request = FrameUpgrade.request(to: self.connection.peer, from: contact)
    if !withStatus { request.replace("Raft-Accept-Status: 1\r\n".utf8, with: []) }
    try await self.connection.write(request)
    var reply = FrameUpgrade.Reply()
    while let bytes = try await self.connection.read() {
      var offset = 0
      let outcome = bytes.withUnsafeBytes { reply.read($0, &offset) }
      guard let outcome else { continue }
      guard case .accepted = outcome else { throw TransportError.unsupported("\(outcome)") }
      return
    }
    throw TransportError.connectionLost("before the response")
  }

  /// The next message of the server.
  func nextMessage() async throws -> WireMessage? {
    var reader = FrameReader(bodyBytesMax: 1 << 20)
    while let bytes = try await self.connection.read() {
      if let frame = try reader.frames(in: bytes).first { return frame.message }
    }
    return nil
  }

  /// Waits until the server has ended the connection.
  func waitForEnd() async {
    while let bytes = try? await self.connection.read(), !bytes.isEmpty {}
  }
}

/// Bytes of frames, whole and broken.
enum RawFrame {
  static func bytes(
    _ message: WireMessage = .heartbeat(Sample.append([]).header),
    _ contact: Contact = Sample.contact
  ) -> [UInt8] {
    var writer = ByteWriter()
    Frame(contact: contact, exchange: 1, message: message).encode(into: &writer)
    return writer.takeBytes()
  }

  /// The frame with another byte at this offset of the header, and the checksum that belongs to it.
  static func changed(_ index: Int, to value: UInt8) -> [UInt8] {
    var bytes = self.bytes()
    bytes[index] = value
    let checksum = CRC32C.checksum(of: bytes, in: 0..<28)
    withUnsafeBytes(of: checksum.littleEndian) { bytes.replaceSubrange(28..<32, with: $0) }
    return bytes
  }

  /// The frame with one bit turned, and the checksums as they were.
  static func corrupt(at index: Int) -> [UInt8] {
    var bytes = self.bytes()
    bytes[index] ^= 1
    return bytes
  }
}
