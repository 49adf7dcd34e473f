import Raft
import RaftCodec

/// The beginning of a backup file; the rest has the format of a snapshot file.
struct BackupHeader: Hashable, Sendable {
  /// The byte 0xF5, then `BAK`.
  static let magic: [UInt8] = [0xF5, 0x42, 0x41, 0x4B]
  static let size = 100
  static let version: UInt8 = 1
  private static let nameSize = 64

  var isLocal: Bool
  /// The length of the whole file.
  var byteCount: UInt64 = 0
  var node: NodeID
  var createdAt: Timestamp
  var machine: String

  /// The type's name, as far as it fits.
  static func name(of machine: Any.Type) -> String {
    var name = "\(machine)"
    while name.utf8.count > Self.nameSize { name.removeLast() }
    return name
  }

  var encoded: [UInt8] {
    var writer = ByteWriter(reserving: Self.size)
    writer.write(bytes: Self.magic + [Self.version, self.isLocal ? 1 : 0, 0, 0])
    writer.write(self.byteCount)
    writer.write(self.node.rawValue)
    writer.write(self.createdAt.nanoseconds)
    writer.write(
      bytes: (self.machine.utf8 + [UInt8](repeating: 0, count: Self.nameSize)).prefix(Self.nameSize)
    )
    writer.write(CRC32C.checksum(of: writer.bytes))
    return writer.takeBytes()
  }
}

extension BackupHeader {
  /// Reads the first ``size`` bytes of a file that begins with the magic.
  init(_ bytes: [UInt8]) throws(CodecError) {
    let what = "the header"
    var reader = ByteReader(bytes)
    _ = try reader.skip(Self.size - 4, what)
    // All versions have the checksum here, so that a flipped bit is not taken for a newer format.
    let stated = try reader.readUInt32(what)
    let computed = CRC32C.checksum(of: bytes, in: 0..<Self.size - 4)
    guard stated == computed else {
      throw CodecError(.wrongChecksum(stated: stated, computed: computed), in: what, at: 0)
    }
    guard bytes[4] == Self.version else {
      throw CodecError(
        .unsupportedVersion(UInt32(bytes[4]), newestKnown: UInt32(Self.version)), in: what, at: 4)
    }
    reader = ByteReader(bytes, in: 4..<Self.size)
    let flags = try reader.readUInt32(what) >> 8
    guard flags <= 1 else { throw CodecError(.reservedBits(UInt64(flags & ~1)), in: what, at: 5) }
    self.isLocal = flags == 1
    self.byteCount = try reader.readUInt64(what)
    self.node = NodeID(try reader.readUInt64(what))
    self.createdAt = Timestamp(nanoseconds: try reader.readUInt64(what))
    let name = try reader.readBytes(Self.nameSize, what)
    self.machine = String(decoding: name.prefix { $0 != 0 }, as: UTF8.self)
  }
}
