#if RocksDB
internal import Raft
internal import RaftCodec
internal import RaftFiles

/// The number of synced writes of a database, in a small file beside it.
///
/// If a record in RocksDB's log has a corrupt length, RocksDB takes it for the unfinished end after
/// a crash and drops everything after it. So each synced write stores its number in the database
/// and then, when it is durable, in this file. A database with a smaller number than the file has
/// lost writes that were reported as durable.
///
/// While there are writes, the file is synced once a second, and again when the database is closed.
/// After a power cut it may therefore miss corruption of the last second of writes before a pause,
/// until the system has written the file back. It never reports corruption that does not exist.
struct SyncedCount: Sendable {
  private static let syncInterval = Duration.seconds(1)
  private static let slotCount = 2
  private static let slotSpacing = 4096
  private static let slotSize = 12

  private let file: any File
  /// The newest log of RocksDB that was seen.
  private var (logNumber, logName) = (0, "*.log")
  private var syncDue = ContinuousClock.now.advanced(by: Self.syncInterval)

  /// Opens the file in a directory; blocks.
  private init(_ directory: String, _ mode: FileMode) throws(FileError) {
    self.file = try SystemFileSystem().open(FilePath.joining(directory, "synced"), mode)
  }

  /// Creates the file for a new database, and syncs it except for its name; blocks.
  static func make(in directory: String) throws(StorageError) -> SyncedCount {
    try onDisk { () throws(FileError) in
      var count = try SyncedCount(directory, .createIfMissing)
      try count.file.truncate(to: 0)
      try count.note(0)
      try count.file.sync()
      return count
    }
  }

  /// Opens the file of a database and reads its number; blocks.
  ///
  /// - Throws: `StorageError` of kind `corrupted` if there is none.
  static func open(in directory: String) throws(StorageError) -> (count: SyncedCount, UInt64) {
    do throws(FileError) {
      let count = try SyncedCount(directory, .readWrite)
      if let number = try count.read() { return (count, number) }
    } catch {
      guard error.code == .notFound else { throw StorageError(.io, error.description) }
    }
    throw .corrupt(directory, "the file 'synced', which counts the writes, has no number")
  }

  /// Notes that the write with this number is durable.
  mutating func note(_ number: UInt64) throws(FileError) {
    var writer = ByteWriter(reserving: Self.slotSize)
    writer.write(number)
    writer.write(CRC32C.checksum(of: writer.bytes))
    // One of the two slots is always intact.
    try self.file.write(writer.bytes, at: Int(number % UInt64(Self.slotCount)) * Self.slotSpacing)
    let now = ContinuousClock.now
    guard now >= self.syncDue else { return }
    try self.file.sync()
    self.syncDue = now.advanced(by: Self.syncInterval)
  }

  /// The path of this file or of RocksDB's newest log, if it is gone.
  ///
  /// - Parameter listing: Whether to look for a newer log even if the known one exists.
  mutating func missingFile(listing: Bool) -> String? {
    guard !self.file.isGone(from: self.file.path) else { return self.file.path }
    let (files, directory) = (SystemFileSystem(), FilePath.parent(of: self.file.path))
    let path = FilePath.joining(directory, self.logName)
    let isGone = files.lacks(path)
    guard isGone || listing, let names = try? files.names(in: directory) else { return nil }
    // RocksDB removes a log only when it has begun a later one.
    let logs = names.filter { $0.hasSuffix(".log") }.map { (Int($0.dropLast(4)) ?? 0, $0) }
    guard let newest = logs.max(by: <), newest.0 > self.logNumber else {
      return isGone ? path : nil
    }
    (self.logNumber, self.logName) = newest
    return nil
  }

  /// Syncs and closes the file.
  func close() {
    try? self.file.sync()
    self.file.close()
  }

  private func read() throws(FileError) -> UInt64? {
    var newest: UInt64?
    for slot in 0..<Self.slotCount {
      let bytes = try self.file.read(upTo: Self.slotSize, at: slot * Self.slotSpacing)
      var reader = ByteReader(bytes)
      guard let number = try? reader.readUInt64("the number"),
        let checksum = try? reader.readUInt32("its checksum"),
        checksum == CRC32C.checksum(of: bytes, in: 0..<8)
      else { continue }
      newest = max(newest ?? 0, number)
    }
    return newest
  }
}
#endif
