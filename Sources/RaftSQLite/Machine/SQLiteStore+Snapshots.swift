#if SQLite
import CRaftSQLite
package import Raft
import RaftFiles

// A snapshot is the database file, followed by the parts of a change that is not complete.
extension SQLiteStore {
  /// The database file as it is now.
  package func freeze() throws(StorageError) -> any FrozenState {
    let frozen = try self.use { writer in
      try self.changes.parts?.sync()
      let isCopied = try writer.checkpoint(isUrgent: false)
      guard let file else { throw StorageError.storeClosed }
      let page = Page()
      try writer.log.read(1, into: page)
      let frozen = FrozenFile(
        file, pageCount: page[header: .pageCount], followedBy: self.changes.parts?.content,
        at: self.path, repair: self.layer.repair
      ) { [weak self] in
        self?.fail($0)
      } onEnd: { [weak self, account = self.account] in
        account?.withMachine(needsSlot: false) { [weak self] in self?.closeFileIfUnused() }
      }
      // While a query or another process reads an old state, the newer pages stay in the write-ahead log.
      for number in isCopied ? [] : try writer.log.uncopiedPages() {
        try writer.log.read(number, into: page)
        frozen.save(page, at: (number - 1) * Page.size)
      }
      return frozen
    }
    self.layer.add(frozen)
    return frozen
  }

  /// Replaces the database by the file in a snapshot.
  ///
  /// The old file is removed first, to save its space. After a crash there is no database, or one
  /// at an earlier position, so the node restores its stored snapshot again.
  package func restore(at position: LogID, reading content: any SnapshotReader) async throws {
    let reader = PiecewiseReader(content)
    func number(_ bytes: ArraySlice<UInt8>) -> Int { bytes.reduce(0) { $0 << 8 | Int($1) } }
    guard let head = try await reader.peek(100), head.starts(with: Self.magic),
      number(head[16..<18]) == Page.size, head[20] >= ChecksumVFS.reservedSize,
      number(head[68..<72]) == Writer.applicationID
    else { throw StorageError(.foreign, "the snapshot is not a RaftSQLite database") }
    try self.removeDatabase()
    defer { try? self.remove("-new") }
    let rest = try await self.copy(number(head[28..<32]) * Page.size, from: reader, to: "-new")
    if let first = rest.isEmpty ? try await reader.next() : rest {
      let file = try onDisk { try self.files.open(self.path + PartsFile.suffix, .createNew) }
      var piece = Optional(first)
      var offset = 0
      while let bytes = piece {
        try onDisk { try file.write(bytes, at: offset) }
        piece = try await reader.next()
        offset += bytes.count
      }
      try onDisk { try file.sync() }
    }
    try onDisk { try self.files.rename(self.path + "-new", to: self.path) }
    try self.connect(isReplacement: true)
    try self.use { try $0.discardNotes() }
    try self.commit(through: position, notes: [])
  }

  /// Checks pages and writes them to a new file; returns the bytes that it has read beyond them.
  private func copy(_ size: Int, from reader: PiecewiseReader, to suffix: String) async throws
    -> [UInt8]
  {
    let file = try onDisk { try self.files.open(self.path + suffix, .createNew) }
    let name = "the snapshot of \(self.path)"
    var offset = 0
    var pending: [UInt8] = []
    while offset < size {
      try Task.checkCancellation()
      guard let piece = try await reader.next() else {
        throw StorageError.corruption(name, "it ends before the page at byte \(offset) does")
      }
      pending += piece
      let count = min(pending.count - pending.count % Page.size, size - offset)
      let rest = Array(pending[count...])
      pending.removeLast(rest.count)
      try ChecksumVFS.verify(pending, at: offset, of: name)
      try onDisk {
        try self.layer.space.retrying { try file.write(pending, at: offset) }
        // Syncs every 16 MiB, since a sync of the Raft log may have to wait for these writes.
        if (offset + count) >> 24 != offset >> 24 { try file.sync() }
      }
      offset += count
      pending = rest
    }
    try onDisk { try file.sync() }
    file.close()
    return pending
  }
}
#endif
