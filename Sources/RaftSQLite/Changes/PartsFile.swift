#if SQLite
import Raft
import RaftCodec
import RaftFiles

/// The file with the parts of a change that is not complete yet; FORMATS.md has the layout.
///
/// It is a part of the replicated state. It is synced before the database commits a position, so it has at
/// least the parts up to that position, and later ones are cut off when it is opened.
final class PartsFile {
  private struct Header {
    static let size = 40

    var length: Int
    var checksum: UInt32
    var flags: ChangePart.Flags
    var logID: LogID
  }

  static let suffix = "-parts"

  /// `nil` while there are no parts.
  private(set) var content: (file: any File, size: Int)?
  private(set) var partCount = 0
  /// The leadership of the parts; no other can complete them.
  private(set) var leadership: LeaderID?
  /// Whether there is a seal among the parts, and no command was applied after it.
  private(set) var isSealed = false
  private let files = SystemFileSystem.waitingForDescriptors
  private let path: String
  private var isSynced = true

  /// Opens the file beside a database at this position.
  init(beside database: String, at position: LogID?) throws {
    self.path = database + Self.suffix
    guard try self.files.status(of: self.path) != nil else { return }
    let file = try self.files.open(self.path, .readWrite)
    self.content = (file, 0)
    while let size = self.content?.size, let header = try self.header(at: size), let position,
      header.logID.index <= position.index
    {
      self.note(header)
    }
    guard let size = self.content?.size, size > 0 else {
      try self.remove()
      return
    }
    try file.truncate(to: size)
  }

  private func note(_ header: Header) {
    self.content?.size += Header.size + header.length
    self.leadership = header.logID.leader
    self.isSealed = header.length > 0 && (self.isSealed || header.flags.contains(.seal))
    if header.length > 0 { self.partCount += 1 }
  }

  /// Appends the bytes of a part.
  func append(_ bytes: [UInt8], flags: ChangePart.Flags, at logID: LogID) throws {
    if self.content == nil {
      self.content = (try self.files.open(self.path, .createNew), 0)
      try self.files.syncDirectory(FilePath.parent(of: self.path))
    }
    let header = Header(
      length: bytes.count, checksum: CRC32C.checksum(of: bytes), flags: flags, logID: logID)
    var writer = PayloadWriter()
    for number in [UInt32(header.length), header.checksum, UInt32(flags.rawValue)] {
      writer.write(number)
    }
    for number in [logID.leader.term.rawValue, logID.leader.node.rawValue, logID.index.rawValue] {
      writer.write(number)
    }
    writer.write(CRC32C.checksum(of: writer.bytes))
    if let (file, size) = self.content { try file.write(writer.bytes + bytes, at: size) }
    self.note(header)
    self.isSynced = false
  }

  /// Notes that a command is applied, so that the parts after a seal lack its changes.
  func breakSeal(at logID: LogID) throws {
    if self.isSealed { try self.append([], flags: [], at: logID) }
  }

  /// Passes the parts from an offset on to the body, and advances the offset.
  ///
  /// - Parameter count: The most parts with pages.
  func forEachPart(
    from offset: inout Int, atMost count: Int = .max, _ body: (ChangePart) throws -> Void
  ) throws {
    var count = count
    while count > 0, offset < self.content?.size ?? 0 {
      guard let header = try self.header(at: offset),
        case let bytes = try self.read(header.length, at: offset + Header.size),
        CRC32C.checksum(of: bytes) == header.checksum
      else { throw StorageError.corruption(self.path, "the record at byte \(offset) is wrong") }
      if !bytes.isEmpty {
        let part = try ChangePart(PayloadReader(bytes))
        try body(part)
        if part.hasPages { count -= 1 }
      }
      offset += Header.size + header.length
    }
  }

  private func read(_ count: Int, at offset: Int) throws -> [UInt8] {
    try readingTwice(self.path) { try self.content?.file.read(upTo: count, at: offset) ?? [] }
  }

  private func header(at offset: Int) throws -> Header? {
    let bytes = try self.read(Header.size, at: offset)
    guard bytes.count == Header.size else { return nil }
    var reader = PayloadReader(bytes)
    let (length, checksum, flags): (UInt32, UInt32, UInt32) = try (
      reader.read(), reader.read(), reader.read()
    )
    let (term, node, index): (UInt64, UInt64, UInt64) = try (
      reader.read(), reader.read(), reader.read()
    )
    guard try reader.read(UInt32.self) == CRC32C.checksum(of: bytes, in: 0..<Header.size - 4) else {
      return nil
    }
    return Header(
      length: Int(length), checksum: checksum, flags: .init(rawValue: UInt8(clamping: flags)),
      logID: LogID(leader: LeaderID(term: Term(term), node: NodeID(node)), index: LogIndex(index)))
  }

  func sync() throws {
    if !exchange(&self.isSynced, with: true) { try self.content?.file.sync() }
  }

  /// Removes the file, which frozen states can still read; the database must no longer need it.
  func remove() throws {
    guard let size = self.content?.size else { return }
    try self.files.remove(self.path)
    releaseUnnamed(self.content.take()?.file, size: size)
    (self.partCount, self.leadership, self.isSealed, self.isSynced) = (0, nil, false, true)
  }
}
#endif
