#if SQLite
import Raft
import RaftCodec
import RaftFiles

// Notes hold the responses that a retry with an idempotency key may ask for. The first base
// replaces the database and its notes, and the Raft log cannot reproduce them. So they are kept in
// a separate file until a mark contains them.
extension SQLiteStore {
  /// FORMATS.md has the layout of this file.
  static let notesSuffix = "-notes"

  /// Stores the notes of a database that its first base is about to replace.
  func keepNotes(_ notes: [UInt8], before position: LogID) throws(StorageError) {
    try self.writeNotes(notes, through: position)
    self.changes.formerNotes = notes
  }

  /// Sets aside the notes of a batch that precedes or contains the first base.
  ///
  /// - Returns: The notes that the database itself must store.
  func keepFormerNotes(_ notes: [UInt8], through position: LogID) throws(StorageError) -> [UInt8] {
    if let conversion {
      if conversion.copy?.seal.logID.leader != position.leader { try self.dropConvertedCopy() }
      if !notes.isEmpty { conversion.notes.append((position.index, notes)) }
      return []
    }
    guard let earlier = self.changes.formerNotes.take() else { return notes }
    try self.writeNotes(earlier + notes, through: position)
    return []
  }

  private func writeNotes(_ notes: [UInt8], through position: LogID) throws(StorageError) {
    var writer = PayloadWriter()
    writer.write(position.index.rawValue)
    writer.write(notes)
    writer.write(CRC32C.checksum(of: writer.bytes))
    try self.guarded {
      try self.files.replaceFile(at: self.path + Self.notesSuffix, with: writer.bytes)
    }
  }

  /// The content of the notes file, without its checksum; `nil` if there is no such file.
  func formerNotes() throws -> [UInt8]? {
    let path = self.path + Self.notesSuffix
    guard try self.files.status(of: path) != nil else { return nil }
    let bytes = try readingTwice(path) { try self.files.readFile(at: path) }
    let content = Array(bytes.dropLast(4))
    var trailer = PayloadReader(bytes.suffix(4))
    guard bytes.isEmpty || (try? trailer.read(UInt32.self)) == CRC32C.checksum(of: content) else {
      throw StorageError.corruption(path, "its checksum is wrong")
    }
    return content
  }

  /// Discards the notes through this index, which a snapshot or mark now contains.
  func discardFormerNotes(through index: LogIndex) throws {
    self.conversion?.notes.removeAll { $0.last <= index }
    guard var reader = try self.formerNotes().map({ PayloadReader($0) }),
      try reader.read(UInt64.self) <= index.rawValue
    else { return }
    try self.remove(Self.notesSuffix)
  }

  /// Removes a converted database whose batch did not end, so that a replay recomputes the
  /// responses.
  ///
  /// An empty notes file shows that the process ended during that batch.
  func discardUnfinishedConversion() throws {
    guard try self.formerNotes()?.isEmpty == true else { return }
    try self.removeDatabase()
    try self.remove(Self.notesSuffix)
  }
}
#endif
