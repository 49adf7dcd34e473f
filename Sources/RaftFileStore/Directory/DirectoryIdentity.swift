internal import Raft
internal import RaftCodec
internal import RaftFiles

/// The content of the identity file: the owner of the data in a directory.
struct DirectoryIdentity: Hashable, Sendable {
  /// Whether the directory is complete.
  enum Stage: UInt8 {
    /// It is being created; no data in it was ever reported as durable.
    case making = 0
    /// It has all its parts.
    case ready = 1
  }

  /// The node that the data belongs to.
  let node: NodeID
  /// The incarnation of the data.
  let incarnation: Incarnation
  /// The cluster that the node belongs to; `nil` before it belongs to one.
  var cluster: ClusterID?
  /// Whether the directory is complete.
  var stage: Stage
  /// The highest number that a segment of the log has had; 0 if an earlier version wrote the file.
  ///
  /// Writes are reported as durable only after their segment is named here. So a log whose last
  /// segment has a smaller number has lost files.
  var newestSegment: UInt64 = 0
  /// Whether the groups of a host share the log; that is version 2, which earlier releases reject.
  var isShared = false

  /// The byte 0xF5, which occurs in no text, then `NOD`.
  private static let magic: UInt32 = 0x444F_4EF5
  private static let newestVersion: UInt32 = 2
  private static let size = 64
  private static let segmentOffset = 52
  private static let checksumOffset = 60

  /// The content of the identity file.
  var encoded: [UInt8] {
    var writer = ByteWriter(reserving: Self.size)
    writer.write(Self.magic)
    writer.write(UInt32(self.isShared ? 2 : 1))
    writer.write(self.node)
    writer.write(self.incarnation)
    writer.write(self.stage.rawValue)
    writer.write(self.cluster)
    while writer.count < Self.segmentOffset { writer.write(UInt8(0)) }
    writer.write(self.newestSegment)
    writer.write(CRC32C.checksum(of: writer.bytes))
    return writer.takeBytes()
  }
}

extension DirectoryIdentity {
  /// Reads the content of an identity file.
  ///
  /// - Throws: `CodecError` if it is corrupt or written by a newer build.
  init(decoding bytes: [UInt8]) throws(CodecError) {
    let what = "the node's identity"
    var reader = ByteReader(bytes)
    let magic = try reader.readUInt32(what)
    guard magic == Self.magic else { throw CodecError(.wrongMagic(magic), in: what, at: 0) }
    let version = try reader.readUInt32(what)
    // A newer version may have another length and another checksum.
    guard version <= Self.newestVersion else {
      throw CodecError(
        .unsupportedVersion(version, newestKnown: Self.newestVersion), in: what, at: 4)
    }
    guard version >= 1, bytes.count == Self.size else {
      throw CodecError(
        .invalid("version \(version), \(bytes.count) bytes"), in: what, at: 4)
    }
    let stated = try Self.checksum(in: bytes)
    let computed = CRC32C.checksum(of: bytes, in: 0..<Self.checksumOffset)
    guard stated == computed else {
      throw CodecError(.wrongChecksum(stated: stated, computed: computed), in: what, at: 0)
    }
    self.isShared = version == 2
    self.node = try reader.readNodeID()
    self.incarnation = try reader.readIncarnation()
    let stage = try reader.readUInt8(what)
    guard let stage = Stage(rawValue: stage) else {
      throw CodecError(.unknownValue(UInt64(stage)), in: what, at: reader.offset - 1)
    }
    self.stage = stage
    self.cluster = try reader.readOptionalClusterID()
    var end = Self.reader(of: bytes, from: Self.segmentOffset)
    self.newestSegment = try end.readUInt64("the number of a segment")
  }

  private static func checksum(in bytes: [UInt8]) throws(CodecError) -> UInt32 {
    var reader = Self.reader(of: bytes, from: self.checksumOffset)
    return try reader.readUInt32("the identity's checksum")
  }

  private static func reader(of bytes: [UInt8], from offset: Int) -> ByteReader {
    ByteReader(bytes, in: offset..<self.size, origin: offset)
  }
}

extension DirectoryIdentity {
  /// Reads the identity file of a directory, and blocks; `nil` if there is none.
  ///
  /// - Throws: `StorageError` with kind `StorageError.Kind.corrupted` if it is corrupt, and with
  ///   kind `StorageError.Kind.foreign` if a newer build wrote it, or it is of the other kind.
  static func read(
    in layout: DirectoryLayout, _ fileSystem: any FileSystem, isShared: Bool = false
  ) throws(StorageError) -> DirectoryIdentity? {
    let bytes: [UInt8]? = try onDisk { () throws(FileError) in
      guard try fileSystem.status(of: layout.identity) != nil else { return nil }
      return try fileSystem.readFile(at: layout.identity)
    }
    guard let bytes else { return nil }
    let identity: DirectoryIdentity
    do throws(CodecError) {
      identity = try DirectoryIdentity(decoding: bytes)
    } catch {
      throw StorageError(error, in: layout.identity)
    }
    guard identity.isShared != isShared else { return identity }
    let content = isShared ? "a single group" : "all groups of a RaftHost"
    throw StorageError(
      .foreign, "\(layout.root) holds the log of \(content): correct the directory")
  }
}
