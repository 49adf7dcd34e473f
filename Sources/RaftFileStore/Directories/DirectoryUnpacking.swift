internal import Raft
internal import RaftCodec
internal import RaftFiles

/// Checks the files in a snapshot's content and writes them into a directory; blocks.
struct DirectoryUnpacking {
  private let content: any SnapshotReader
  private let directory: String
  private let fileSystem: any FileSystem
  private var bytes: [UInt8] = []
  /// The index of the next unread byte in `bytes`.
  private var start = 0
  /// How many bytes of the content have been read.
  private var offset = 0
  private var previous: String?
  private var directories: Set<String> = []

  init(_ content: any SnapshotReader, into directory: String, _ fileSystem: any FileSystem) {
    self.content = content
    self.directory = directory
    self.fileSystem = fileSystem
  }

  /// Writes all files, and makes them and their names durable.
  mutating func run() async throws(StorageError) {
    try self.makeDirectory(self.directory)
    guard try await self.take(DirectoryFrame.markSize) == DirectoryFrame.mark else {
      throw self.corrupt("it does not begin as the files of a directory do")
    }
    var count = 0
    while try await self.unpackFile(after: count) { count += 1 }
    guard try await self.isAtEnd() else { throw self.corrupt("bytes are left over behind its end") }
    // Deeper directories first: the content of a directory is durable before its name is.
    for directory in self.directories.sorted(by: { $0.utf8.count > $1.utf8.count }) {
      try onDisk { () throws(FileError) in try self.fileSystem.syncDirectory(directory) }
    }
  }

  /// Writes the next file; `false` at the end of the stream.
  ///
  /// `count` files precede it.
  private mutating func unpackFile(after count: Int) async throws(StorageError) -> Bool {
    let head = try await self.take(12)
    let length = Int(Self.number(head[..<4]))
    let number = Self.number(head[4...])
    guard length > 0 else {
      guard number == UInt64(count) else {
        throw self.corrupt("it ends after \(count) files, and says there are \(number)")
      }
      return false
    }
    guard length <= DirectoryFrame.pathMax, let size = Int(exactly: number) else {
      throw self.corrupt("a path of \(length) bytes to a file of \(number)")
    }
    guard let path = String(validating: try await self.take(length), as: UTF8.self) else {
      throw self.corrupt("a path is not valid text")
    }
    if let rejection = DirectoryFrame.rejection(of: path) {
      throw self.corrupt("a file is rejected: \(rejection)")
    }
    if let previous, !previous.utf8.lexicographicallyPrecedes(path.utf8) {
      throw self.corrupt("'\(path)' does not come behind '\(previous)'")
    }
    self.previous = path
    try await self.write(path, byteCount: size)
    return true
  }

  private mutating func write(_ path: String, byteCount: Int) async throws(StorageError) {
    let full = FilePath.joining(self.directory, path)
    try self.makeDirectory(FilePath.parent(of: full))
    let file = try onDisk { () throws(FileError) in try self.fileSystem.open(full, .createNew) }
    defer { file.close() }
    var hash = ContentHash()
    var written = 0
    while written < byteCount {
      let piece = try await self.take(min(DirectorySnapshot.pieceSize, byteCount - written))
      hash.update(with: piece)
      try onDisk { () throws(FileError) in try file.write(piece, at: written) }
      written += piece.count
    }
    guard try await self.take(DirectoryFrame.hashSize) == DirectorySnapshot.bytes(of: hash) else {
      throw self.corrupt("the bytes of '\(path)' were changed")
    }
    try onDisk { () throws(FileError) in try file.sync() }
  }

  /// Makes a subdirectory and its parents.
  private mutating func makeDirectory(_ path: String) throws(StorageError) {
    guard !self.directories.contains(path) else { return }
    if path != self.directory { try self.makeDirectory(FilePath.parent(of: path)) }
    try onDisk { () throws(FileError) in try self.fileSystem.createDirectory(path) }
    self.directories.insert(path)
  }

  // MARK: The content

  /// The next `count` bytes.
  private mutating func take(_ count: Int) async throws(StorageError) -> [UInt8] {
    while self.bytes.count - self.start < count {
      guard let more = try await self.content.next() else {
        throw self.corrupt("it ends in the middle of a file")
      }
      self.bytes.removeFirst(self.start)
      self.start = 0
      self.bytes += more
    }
    defer {
      self.start += count
      self.offset += count
    }
    return Array(self.bytes[self.start..<(self.start + count)])
  }

  private mutating func isAtEnd() async throws(StorageError) -> Bool {
    guard self.start == self.bytes.count else { return false }
    while let more = try await self.content.next() {
      guard more.isEmpty else { return false }
    }
    return true
  }

  private static func number(_ bytes: ArraySlice<UInt8>) -> UInt64 {
    bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) }
  }

  private func corrupt(_ what: String) -> StorageError {
    StorageError(
      .corrupted, "the snapshot of a directory is corrupt at byte \(self.offset): \(what)")
  }
}
