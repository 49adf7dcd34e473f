#if SQLite
import Raft
import RaftFiles

/// A change that replaces the databases of all replicas by a copy of one file.
///
/// The file may be the leader's own database, which commands go on changing. Pages that change after they were
/// sent are sent again, in rounds. When few are left, commands are held, and a seal is sent. After the seal is
/// applied, the last round is exact; replicas drop the copy if a command has followed the seal all the same.
final class BaseCopy: StateChange {
  /// What the copy of a database in use needs.
  struct Live {
    /// Returns the pages that were written since the last call.
    let takeChanges: () -> Set<Int>
    /// Is called before the seal is sent.
    let willSeal: () -> Void
  }

  /// With so many pages left, commands are held.
  private static let lastRoundPages = 1024
  /// After so many rounds they are held too, since they change pages faster than these are sent.
  private static let roundsMax = 8

  var cost: Int { DiskSpace.cost(ofPages: self.pages.count) }
  private(set) var needsAppliedLog = false
  private let source: any PageSource
  private let statePage: () throws(StorageError) -> Int
  private let live: Live?
  private let progress: (Double) -> Void
  private let (page, zeros) = (Page(), Page())
  /// The pages that this round still has to send; the next one is last.
  private var pages: [Int]
  private var roundSize: Int
  private var (round, partCount, isSealed) = (1, 0, false)

  /// Throws if the copy does not fit the room.
  init(
    of source: any PageSource, within room: DiskRoom = .unlimited, live: Live? = nil,
    progress: @escaping (Double) -> Void = { _ in },
    statePage: @escaping () throws(StorageError) -> Int
  ) throws(StorageError) {
    (self.source, self.live, self.progress, self.statePage) = (source, live, progress, statePage)
    try source.read(1, into: self.page)
    self.pages = Array((1...self.page[header: .pageCount]).reversed())
    self.roundSize = self.pages.count
    guard self.cost > room.forGrowth else { return }
    throw StorageError(
      .full,
      "a copy of the database needs \(self.cost >> 20) MiB of free space on the leader and on a "
        + "majority, which have room for \(room.forGrowth >> 20)")
  }

  var admitsCommands: Bool { self.live != nil && !self.isSealed && !self.isLastRound }

  private var isLastRound: Bool {
    self.roundSize <= Self.lastRoundPages || self.round > Self.roundsMax
  }

  func nextPart(bytes: Int) throws(StorageError) -> (bytes: [UInt8], isLast: Bool) {
    defer { self.partCount += 1 }
    if let live, self.pages.isEmpty || self.needsAppliedLog {
      self.pages = live.takeChanges().union(self.pages).sorted(by: >)
      (self.roundSize, self.round) = (self.pages.count, self.round + 1)
    }
    if let live, !self.isSealed, self.isLastRound {
      live.willSeal()
      (self.isSealed, self.needsAppliedLog) = (true, true)
      return (ChangePart.bytes([.base, .seal], number: self.partCount), false)
    }
    try self.source.read(1, into: self.page)
    let pageCount = self.page[header: .pageCount]
    var records: [UInt8] = []
    while records.count < bytes, let number = self.pages.popLast() {
      guard number <= pageCount, number != Page.lockNumber else { continue }
      try self.source.read(number, into: self.page)
      ChangePart.appendRecord(
        of: number, from: self.zeros, to: self.page, isRequired: true, to: &records)
    }
    self.progress(1 - Double(self.pages.count) / Double(max(1, self.roundSize)))
    self.needsAppliedLog = self.pages.isEmpty && (self.live == nil || self.isSealed)
    var end: ChangePart.End?
    if self.needsAppliedLog {
      let state = PageState(pageCount: pageCount, statePage: try self.statePage(), checksum: 0)
      end = ChangePart.End(checksumBefore: 0, state: state)
    }
    return (ChangePart.bytes(.base, number: self.partCount, end: end, records: records), end != nil)
  }
}

/// The database that the parts of a ``BaseCopy`` make up, built while they arrive.
///
/// It can be built again from the ``PartsFile``, so it is neither synced nor in snapshots until it is complete.
final class BaseImage {
  static let suffix = "-base"

  /// How many bytes of the parts file it has.
  var offset = 0
  private let file: any File
  private let page = Page()
  /// The hash of each page, by its number.
  private var hashes: [UInt64] = []
  private var (reserved, unsyncedPages) = (0, 0)
  private let space: DiskSpace

  init(beside database: String, _ space: DiskSpace) throws {
    self.space = space
    self.file = try SystemFileSystem.waitingForDescriptors
      .open(database + Self.suffix, .createIfMissing)
    try self.file.truncate(to: 0)
  }

  func add(_ part: ChangePart) throws {
    try part.forEachPage(using: self.page) { _ in
      self.page.clear()
    } store: { number in
      if number == 1 { self.reserved = Int(self.page.bytes[20]) }
      self.hashes += repeatElement(0, count: max(0, number + 1 - self.hashes.count))
      self.hashes[number] = self.page.hash(as: number)
      try self.write(number)
    }
    // The last sync, during which no entry is applied, must be short.
    guard self.unsyncedPages >= 4096 else { return }
    try self.file.sync()
    self.unsyncedPages = 0
  }

  private func write(_ number: Int) throws {
    let offset = (number - 1) * Page.size
    ChecksumVFS.addTrailer(to: self.page.start, at: offset)
    try self.space.retrying { try self.file.write(self.page.bytes, at: offset) }
    self.unsyncedPages += 1
  }

  /// Gives the database its position, and syncs it.
  func finish(as state: PageState, at position: LogID) throws {
    let checksum = self.hashes.indices.lazy.filter(state.has).reduce(0) { $0 &+ self.hashes[$1] }
    StatePage.write(position, checksum, notes: [], reserved: self.reserved, to: self.page)
    try self.write(state.statePage)
    try self.file.truncate(to: state.pageCount * Page.size)
    try self.file.sync()
    self.file.close()
  }
}
#endif
