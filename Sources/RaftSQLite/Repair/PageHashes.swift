#if SQLite
import RaftCodec
import RaftConcurrency
import RaftFiles

/// The hash of each page in the database file, against which every read is checked.
///
/// A page whose last write was lost has a valid trailer, so the hashes are kept apart from the pages. Their
/// file only saves a start from reading the whole database, which must confirm it; see ``PageRepair``.
final class PageHashes: Sendable {
  /// What ties the file to a database in format 1, which has no checksum that could confirm it.
  struct Origin: Equatable {
    /// The index after the last entry that a checkpoint has made durable.
    var nextIndex: UInt64 = 0
    /// Whether the write-ahead log is empty, so that no other program can have copied it.
    var isLogEmpty = false
  }

  struct Table {
    /// The first is that of page 1; that of a page which is known to be corrupt is 0.
    var hashes: [UInt64]
    var origin = Origin()

    subscript(number: Int) -> UInt64? {
      (1..<self.hashes.count + 1).contains(number) ? self.hashes[number - 1] : nil
    }

    /// The words before the hashes in the file.
    fileprivate var header: [UInt64] {
      let words = [
        1, UInt64(self.hashes.count), self.origin.nextIndex, self.origin.isLogEmpty ? 1 : 0,
      ]
      let checksum = words.map(\.littleEndian).withUnsafeBytes { CRC32C.checksum(of: $0) }
      return words + [self.hashes.reduce(UInt64(checksum), &+)]
    }
  }

  private struct State {
    /// `nil` while the database is closed or being opened, when only trailers are checked.
    var table: Table?
    /// The blocks of hashes that the file lacks.
    var unsaved: Set<Int> = []
  }

  static let suffix = "-hashes"
  private static let (headerWords, blockWords) = (5, 512)

  private let path: String
  private let state = Guarded(State())

  init(of database: String) { self.path = database + Self.suffix }

  var table: Table? { self.state.withLock { $0.table } }

  /// Whether the database file has this page, as far as that is known.
  func has(_ number: Int) -> Bool { self.state.withLock { $0.table?[number] != nil } }

  /// The hash of a page in the database file; `nil` if it is not known.
  func hash(of number: Int) -> UInt64? {
    self.state.withLock { $0.table?[number] }.flatMap { $0 == 0 ? nil : $0 }
  }

  /// Whether this is what the database file must have as the page.
  func matches(_ page: UnsafeRawBufferPointer, as number: Int) -> Bool {
    guard number != Page.lockNumber else { return true }
    guard let hash = self.state.withLock({ $0.table.map { $0[number] } }) else {
      return ChecksumVFS.isIntact(page, at: (number - 1) * Page.size)
    }
    return hash == Page.hash(of: page, as: number)
  }

  /// The same for a page's hash; `true` while the hashes are not known.
  func matches(_ hash: UInt64, as number: Int) -> Bool {
    self.state.withLock { $0.table.map { $0[number] == hash } ?? true }
  }

  /// Replaces all hashes.
  func replace(with table: Table?, isSaved: Bool = false) {
    let blocks = isSaved ? [] : table.map { Set(0...$0.hashes.count / Self.blockWords) } ?? []
    self.state.withLock { $0 = State(table: table, unsaved: blocks) }
  }

  /// Notes a page that was written to the database file.
  func note(_ page: UnsafeRawBufferPointer, as number: Int) {
    self.note(Page.hash(of: page, as: number), as: number)
  }

  func note(_ hash: UInt64, as number: Int) {
    self.state.withLock { state in
      guard let count = state.table?.hashes.count, state.table?[number] != hash else { return }
      state.table?.hashes += repeatElement(0, count: max(0, number - count))
      state.table?.hashes[number - 1] = hash
      state.unsaved.formUnion(
        min(count, number - 1) / Self.blockWords...(number - 1) / Self.blockWords)
    }
  }

  /// Notes that the database file was cut.
  func truncate(toPages count: Int) {
    self.state.withLock { state in
      guard let excess = state.table.map({ $0.hashes.count - count }), excess > 0 else { return }
      state.table?.hashes.removeLast(excess)
      state.unsaved.insert(count / Self.blockWords)
    }
  }

  // MARK: The file

  /// What the file has; `nil` if it is missing, corrupt or only partly written.
  func stored() -> Table? {
    (try? SystemFileSystem().readFile(at: self.path)).flatMap(Self.table(in:))
  }

  static func table(in bytes: [UInt8]) -> Table? {
    let words = bytes.withUnsafeBytes { bytes in
      (0..<bytes.count / 8).map {
        bytes.loadUnaligned(fromByteOffset: 8 * $0, as: UInt64.self).littleEndian
      }
    }
    guard words.count >= Self.headerWords else { return nil }
    let table = Table(
      hashes: Array(words.dropFirst(Self.headerWords).prefix(Int(clamping: words[1]))),
      origin: Origin(nextIndex: words[2], isLogEmpty: words[3] == 1))
    return words.starts(with: table.header) ? table : nil
  }

  /// Writes the changes to the file; call it after a checkpoint, while no repair runs.
  ///
  /// - Parameter change: Updates the origin of a database in format 1, whose file is then synced.
  func save(_ change: ((inout Origin) -> Void)?) {
    let (former, blocks) = self.state.withLock { ($0.table?.origin, $0.unsaved) }
    guard var origin = former else { return }
    change?(&origin)
    guard origin != former || !blocks.isEmpty, var table else { return }
    table.origin = origin
    let isSaved = (try? self.write(blocks, of: table, syncing: change != nil)) != nil
    // Until the next checkpoint has written it anew, a start reads the database instead.
    if !isSaved { try? SystemFileSystem().remove(self.path) }
    self.replace(with: table, isSaved: isSaved)
  }

  private func write(_ blocks: Set<Int>, of table: Table, syncing: Bool) throws {
    let file = try SystemFileSystem().open(self.path, .createIfMissing)
    defer { file.close() }
    func write(_ words: some Sequence<UInt64>, at index: Int) throws {
      try words.map(\.littleEndian).withUnsafeBytes { try file.write($0, at: 8 * index) }
    }
    for start in blocks.sorted().map({ $0 * Self.blockWords }) {
      try write(table.hashes.dropFirst(start).prefix(Self.blockWords), at: Self.headerWords + start)
    }
    try write(table.header, at: 0)
    if syncing { try file.sync() }
  }
}
#endif
