internal import Raft
internal import RaftCodec
internal import RaftFiles

/// A snapshot that is being written, under the name of an unfinished file; blocks.
struct SnapshotDraft: SnapshotDraftProtocol {
  /// The size of the pieces into which the content is divided.
  static let pieceSize = 256 << 10
  /// How many bytes may be written without a sync.
  ///
  /// A sync of another file on the same file system, such as the log, may have to wait for them.
  private static let unsyncedMax = 4 << 20

  /// The path of the finished snapshot.
  let path: String
  /// The description given by the caller.
  let announced: SnapshotMeta
  private let fileSystem: any FileSystem
  private let reserve: DiskReserve
  private let file: any File
  private var encoder: SnapshotFileEncoder
  private var buffer: ByteWriter
  private var parity: ParityFile
  /// How many bytes have been written to the file.
  private var offset = 0
  /// How many of them are synced.
  private var syncedEnd = 0
  /// Content that does not yet make a whole piece.
  private var content: [UInt8] = []

  private var unfinished: String { DirectoryLayout.unfinished(self.path) }

  /// Begins a snapshot.
  init(
    _ meta: SnapshotMeta, path: String, in directory: LockedDirectory
  ) throws(StorageError) {
    let (fileSystem, reserve) = (directory.fileSystem, directory.reserve)
    self.reserve = reserve
    self.path = path
    self.announced = meta
    self.fileSystem = fileSystem
    self.parity = ParityFile(of: path, fileSystem)
    self.buffer = ByteWriter(reserving: Self.pieceSize + 1024)
    self.encoder = SnapshotFileEncoder(SnapshotDescription(meta: meta), into: &self.buffer)
    self.file = try onDisk { () throws(FileError) in
      let file = try reserve.retryingIfFull(keeping: reserve.ledger.reserveOfLog) {
        () throws(FileError) in
        try fileSystem.open(DirectoryLayout.unfinished(path), .createIfMissing)
      }
      try file.truncate(to: 0)
      return file
    }
  }

  /// Whether there is enough content for a write.
  var isFull: Bool { self.content.count >= Self.pieceSize }

  /// Adds content; does not block.
  mutating func add(_ bytes: [UInt8]) {
    self.content.append(contentsOf: bytes)
  }

  /// Writes all whole pieces.
  mutating func writePieces() throws(StorageError) {
    let whole = self.content.count / Self.pieceSize * Self.pieceSize
    try self.write(pieces: 0..<whole)
    self.content.removeFirst(whole)
  }

  /// Finishes the file and syncs it.
  mutating func finish() throws(StorageError) -> SnapshotMeta {
    try self.writePieces()
    try self.write(pieces: 0..<self.content.count)
    self.content = []
    let meta = self.encoder.finish(into: &self.buffer)
    try meta.requireContent(announcedBy: self.announced)
    try self.flush()
    try onDisk { () throws(FileError) in try self.file.sync() }
    try self.parity.cut(isLast: true)
    return meta
  }

  /// Renames the finished file to its final name, durably.
  func publish(in directory: String) throws(StorageError) -> any File {
    try onDisk { () throws(FileError) in
      try self.fileSystem.rename(self.unfinished, to: self.path)
      do throws(FileError) {
        try self.fileSystem.syncDirectory(directory)
      } catch {
        // The snapshot failed, so it must not exist at the next start.
        try? self.fileSystem.remove(self.path)
        throw error
      }
    }
    return self.file
  }

  /// Removes the unfinished file.
  func remove() {
    self.file.close()
    // If this fails, the next opening removes the file.
    try? self.fileSystem.remove(self.unfinished)
    try? self.parity.remove()
    // Otherwise another program could take what the file has drawn from the reserve.
    if self.reserve.ledger.isTight { self.reserve.refill() }
  }

  private mutating func write(pieces range: Range<Int>) throws(StorageError) {
    for start in stride(from: range.lowerBound, to: range.upperBound, by: Self.pieceSize) {
      let piece = start..<min(start + Self.pieceSize, range.upperBound)
      self.content.withUnsafeBytes {
        self.encoder.encode(
          content: UnsafeRawBufferPointer(rebasing: $0[piece]), into: &self.buffer)
      }
      try self.flush()
    }
  }

  private mutating func flush() throws(StorageError) {
    // A short snapshot frees the log. A long one may not fit at all, and so leaves more of the reserve.
    let kept = self.reserve.ledger.reserveOfLog + self.offset + self.buffer.count
    try onDisk { () throws(FileError) in
      try self.reserve.retryingIfFull(keeping: kept) { () throws(FileError) in
        try self.file.write(self.buffer.bytes, at: self.offset)
      }
    }
    self.offset += self.buffer.count
    self.parity.stripe.append(self.buffer.bytes)
    try self.parity.cut()
    self.buffer.removeAll()
    guard self.offset - self.syncedEnd >= Self.unsyncedMax else { return }
    try onDisk { () throws(FileError) in try self.file.sync() }
    self.syncedEnd = self.offset
  }
}
