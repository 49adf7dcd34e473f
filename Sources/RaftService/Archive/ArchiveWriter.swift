import Raft
import RaftFiles

/// Writes one file of the archive, which gets its name when it is complete and durable.
struct ArchiveWriter {
  var table: ArchiveTable
  /// How many bytes of the volume the file must leave free.
  var reserve: Int = 0
  private let volume: BackupVolume
  private let (path, draft): (String, String)
  private var file: (any File)?
  /// The bytes that are not written yet, and the length of the file before them.
  private var (buffer, offset) = (ArchiveTable.magic, 0)

  init(_ name: ArchiveName, in directory: String, _ table: ArchiveTable, on volume: BackupVolume) {
    (self.table, self.volume, self.path) = (table, volume, name.path(in: directory))
    self.draft = Backup.draft(of: FilePath.joining(directory, name.text))
  }

  var byteCount: Int { self.offset + self.buffer.count }

  /// Adds entries as one chunk.
  mutating func add(_ slices: [EntrySlice]) async throws(StorageError) {
    let chunk: [UInt8] = slices.chunk
    self.buffer += ArchiveTable.seal(of: chunk)
    self.buffer += chunk
    if self.buffer.count >= 1 << 20 { try await self.flush() }
  }

  mutating func finish() async throws(StorageError) {
    self.buffer += self.table.encoded
    try await self.flush()
    try await self.volume.run { [file, path, draft] files in
      try file?.sync()
      file?.dropCache()
      file?.close()
      let parent = FilePath.parent(of: path)
      // Without the draft, the volume is gone, and its directories must not be created again.
      if files.lacks(parent), !files.lacks(draft) { try files.createSharedDirectory(parent) }
      try files.rename(draft, to: path)
      try files.syncDirectory(parent)
    }
    self.file = nil
  }

  /// Removes the file unless it is finished.
  func abandon() async {
    guard let file else { return }
    await self.volume.cleanUp { [draft] in
      file.close()
      try $0.remove(draft)
    }
  }

  /// Removes the file after it was finished.
  func removeFinished() async {
    try? await self.volume.run { [path] in try $0.remove(path) }
  }

  private mutating func flush() async throws(StorageError) {
    if self.reserve > 0 {
      let directory: String = FilePath.parent(of: self.draft)
      let free: Int = try await self.volume.run { try $0.availableBytes(at: directory) }
      guard free - self.buffer.count >= self.reserve else {
        throw StorageError(.full, "the volume of \(directory) has room only for the next backup")
      }
    }
    if self.file == nil {
      self.file = try await self.volume.run { [draft] in try $0.open(draft, .createNew) }
    }
    guard let file else { return }
    try await self.volume.append(self.buffer, to: file, at: self.offset)
    self.offset = self.byteCount
    self.buffer.removeAll(keepingCapacity: true)
  }
}
