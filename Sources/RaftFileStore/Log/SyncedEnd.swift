internal import Raft
internal import RaftCodec
internal import RaftFiles

/// The file that says how far the last segment was synced.
///
/// It shows a loss that takes the last records and their stripe together. It is written after each batch
/// but synced only at a start, a stop and a new segment, so it may say too little, or nothing.
struct SyncedEnd: Sendable {
  /// What the file says.
  struct Note {
    var offset = 0
    var salt: UInt64 = 0
    /// Whether the segment's durable size stays beyond its records, even those of a torn write.
    var isGuarded = false
  }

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

  /// The note; its offset is 0 if the file is missing or corrupt.
  func read() throws(StorageError) -> Note {
    var bytes: [UInt8] = []
    do throws(FileError) {
      bytes = try self.fileSystem.readFile(at: self.path)
    } catch {
      guard error.code == .notFound || error.code == .ioError else { throw StorageError(error) }
      // The second attempt tells a bad block from a passing failure.
      bytes = (try? self.fileSystem.readFile(at: self.path)) ?? []
    }
    var reader = ByteReader(bytes)
    guard let (offset, salt) = try? (reader.readUInt64("an offset"), reader.readUInt64("a salt"))
    else { return Note() }
    var note = Note(
      offset: Int(truncatingIfNeeded: offset &+ offset % 2), salt: salt, isGuarded: offset % 2 == 1)
    // A torn write leaves the salt and the lowest bit as they are.
    if !bytes.starts(with: Self.encoded(note)) { note.offset = 0 }
    return note
  }

  /// Notes a sync that has returned.
  mutating func write(_ offset: Int, salt: UInt64, isGuarded: Bool) throws(StorageError) {
    try Self.unlessFull { () throws(FileError) in
      if self.file == nil {
        // A device rejects a short write to a bad block, and a new file gets another one.
        do throws(FileError) { _ = try self.fileSystem.readFile(at: self.path) } catch {
          if error.code == .ioError { try self.fileSystem.remove(self.path) }
        }
        self.file = try self.fileSystem.open(self.path, .createIfMissing)
        try self.fileSystem.syncDirectory(FilePath.parent(of: self.path))
      }
      try self.file?.write(
        Self.encoded(Note(offset: offset, salt: salt, isGuarded: isGuarded)), at: 0)
    }
  }

  func sync() throws(StorageError) {
    try Self.unlessFull { () throws(FileError) in try self.file?.sync() }
  }

  func close() { self.file?.close() }

  /// A full disk keeps the earlier note.
  private static func unlessFull(_ body: () throws(FileError) -> Void) throws(StorageError) {
    do { try body() } catch {
      guard error.code == .noSpace else { throw StorageError(error) }
    }
  }

  private static func encoded(_ note: Note) -> [UInt8] {
    var writer = ByteWriter(reserving: 20)
    writer.write(UInt64(truncatingIfNeeded: note.offset &- (note.isGuarded ? 1 : 0)))
    writer.write(note.salt)
    writer.write(CRC32C.checksum(of: writer.bytes))
    return writer.takeBytes()
  }
}
