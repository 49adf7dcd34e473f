internal import Raft
internal import RaftCodec
internal import RaftFiles

/// The file that says how far the last segment was synced.
///
/// Without it, a lost last sector would look like a torn write, since it takes the records that
/// confirm the sync with it. The file itself is never synced, so it may say too little, or nothing.
struct SyncedEnd: Sendable {
  private let path: String
  private let fileSystem: any FileSystem
  private var file: (any File)?

  init(in layout: DirectoryLayout, _ fileSystem: any FileSystem) {
    (self.path, self.fileSystem) = (FilePath.joining(layout.root, "SYNCED"), fileSystem)
  }

  /// The corruption of a segment whose records end too early.
  static func shortfall(_ end: Int, synced: Int) -> String {
    "its records end at byte \(end), but were synced up to \(synced)"
  }

  /// The offset for the segment with this salt; 0 if the file does not state one.
  func read(salt: UInt64) throws(StorageError) -> Int {
    let bytes = try onDisk { () throws(FileError) -> [UInt8] in
      try self.fileSystem.status(of: self.path) == nil
        ? [] : self.fileSystem.readFile(at: self.path)
    }
    let offset = bytes.prefix(8).reversed().reduce(0) { $0 &<< 8 | Int($1) }
    return bytes.starts(with: Self.encoded(offset, salt: salt)) ? offset : 0
  }

  /// Notes a sync that has returned; a full disk keeps the earlier note.
  mutating func write(_ offset: Int, salt: UInt64) throws(StorageError) {
    do throws(FileError) {
      if self.file == nil { self.file = try self.fileSystem.open(self.path, .createIfMissing) }
      try self.file?.write(Self.encoded(offset, salt: salt), at: 0)
    } catch {
      guard error.code == .noSpace else { throw StorageError(error) }
    }
  }

  func close() { self.file?.close() }

  private static func encoded(_ offset: Int, salt: UInt64) -> [UInt8] {
    var writer = ByteWriter(reserving: 20)
    writer.write(UInt64(truncatingIfNeeded: offset))
    writer.write(salt)
    writer.write(CRC32C.checksum(of: writer.bytes))
    return writer.takeBytes()
  }
}
