#if RocksDB
internal import Raft
internal import RaftCodec

/// A snapshot that is being written, under a number without a description; blocks.
struct SnapshotDraft: SnapshotDraftProtocol {
  let number: UInt64
  /// The description given by the caller.
  let announced: SnapshotMeta
  private let database: Database
  private var pieceCount: UInt64 = 0
  private var byteCount: UInt64 = 0
  private var hash = ContentHash()
  /// Content that does not yet make a whole piece.
  private var content: [UInt8] = []

  /// Begins a snapshot.
  init(_ meta: SnapshotMeta, number: UInt64, in database: Database) {
    self.announced = meta
    self.number = number
    self.database = database
  }

  /// Whether there is enough content for a write.
  var isFull: Bool { self.content.count >= SnapshotRow.pieceSize }

  /// Adds content; does not block.
  mutating func add(_ bytes: [UInt8]) {
    self.content.append(contentsOf: bytes)
  }

  /// Writes all whole pieces.
  mutating func writePieces() throws(StorageError) {
    let whole = self.content.count / SnapshotRow.pieceSize * SnapshotRow.pieceSize
    try self.write(pieces: 0..<whole)
    self.content.removeFirst(whole)
  }

  /// Writes the rest and the description, durably; the snapshot becomes the newest one unless
  /// `newest` has a greater position.
  mutating func finish(behind newest: LogID?) throws(StorageError) -> SnapshotDescriptionRow {
    try self.writePieces()
    try self.write(pieces: 0..<self.content.count)
    self.content = []
    var meta = self.announced
    meta.byteCount = self.byteCount
    meta.contentHash = self.hash.value
    try meta.requireContent(announcedBy: self.announced)
    let description = SnapshotDescriptionRow(meta: meta, pieceCount: self.pieceCount)
    var writer = ByteWriter()
    description.write(to: &writer)
    let value = writer.takeBytes()
    let number = self.number
    try self.database.write(.synced) { rows in
      rows.put(value, under: SnapshotRow.description(of: number), in: .snapshots)
      guard newest.map({ $0 <= meta.lastLogID }) ?? true else { return }
      rows.put(.snapshot) { $0.write(number) }
    }
    return description
  }

  /// Removes the rows written so far.
  func remove() {
    guard self.pieceCount > 0 else { return }
    // If this fails, the next opening removes them.
    try? self.database.write(.buffered) { $0.removeSnapshot(self.number) }
  }

  private mutating func write(pieces range: Range<Int>) throws(StorageError) {
    for start in stride(from: range.lowerBound, to: range.upperBound, by: SnapshotRow.pieceSize) {
      let piece = Array(
        self.content[start..<min(start + SnapshotRow.pieceSize, range.upperBound)])
      let key = SnapshotRow.piece(self.pieceCount, of: self.number)
      self.pieceCount += 1
      try self.database.write(.buffered) { rows in rows.put(piece, under: key, in: .snapshots) }
      self.byteCount += UInt64(piece.count)
      self.hash.update(with: piece)
    }
  }
}
#endif
