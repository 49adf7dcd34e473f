#if SQLite
import Raft
import RaftCollections

/// The database file as the leader's commands see it: the applied pages, under those of pending changes.
final class PendingDatabase: VirtualFile, PageSource {
  /// The pages that the commands of one change have written.
  fileprivate final class Layer {
    /// The state before the change, and after it; the latter's checksum is known with the last part.
    let old: PageState
    var new: PageState
    /// Where each page is in the file.
    var offsets: [Int: Int] = [:]
    let file: ScratchFile

    init(on state: PageState, in file: ScratchFile) {
      (self.old, self.new, self.file) = (state, state, file)
    }

    var cost: Int { PendingDatabase.cost(ofPages: self.offsets.count) }

    /// Returns `false` if the page is as it was before the change.
    func read(_ number: Int, into page: Page) throws(StorageError) -> Bool {
      if let offset = self.offsets[number] {
        try self.file.read(into: page.start, count: Page.size, at: offset)
      } else if number > self.old.pageCount {
        page.clear()
      } else {
        return false
      }
      return true
    }
  }

  /// The applied pages, under those of the changes that are on their way into the log.
  fileprivate final class Proposed: PageSource {
    let applied: any PageSource
    var layers = Deque<Layer>()

    init(_ applied: any PageSource) { self.applied = applied }

    func read(_ number: Int, into page: Page) throws(StorageError) {
      for layer in self.layers.reversed() where try layer.read(number, into: page) { return }
      try self.applied.read(number, into: page)
    }

    func knownHash(of number: Int) -> UInt64? {
      let isPending = self.layers.contains {
        $0.offsets[number] != nil || number > $0.old.pageCount
      }
      return isPending ? nil : self.applied.knownHash(of: number)
    }
  }

  /// Counts the writes.
  private(set) var writeCount = 0
  /// Set while a command runs without the machine, which owns all pages below the top layer.
  var loan: MachineLoan?
  /// What the top layer may cost.
  var room = DiskRoom.unlimited
  private let path: String
  private let proposed: Proposed
  /// The layer that commands write to, or whose parts are being taken.
  private var top: Layer
  private let page = Page()
  /// The file of an applied layer, since new memory costs a page fault for each page.
  private var spare: ScratchFile?
  /// The top layer before the running command, and the former place of each page that this has written.
  private var undo: (state: PageState, size: Int, offsets: [Int: Int?])?

  init(on applied: any PageSource, in state: PageState, at path: String) {
    (self.path, self.proposed) = (path, Proposed(applied))
    self.top = Layer(on: state, in: ScratchFile(beside: path))
  }

  /// The leader needs room for its own file of the pages too; later, the database grows into that.
  private static func cost(ofPages count: Int) -> Int {
    DiskSpace.cost(ofPages: count) + count * Page.size
  }

  var size: Int { self.top.new.pageCount * Page.size }

  var hasChanges: Bool { !self.top.offsets.isEmpty || self.top.new != self.top.old }

  /// Whether the pages in SQLite's cache are certain to fit, so that a commit need not be undoable.
  var hasRoomForCache: Bool { self.top.cost + 128 << 20 <= self.room.forGrowth }

  /// Pending timers and effects are data too, although they take no pages.
  func checkRoom(for actions: ActionBuffer, ofDeletion isDeletion: Bool) throws(SQLiteError) {
    if actions.takeRoom(beside: self.top.cost, isDeletion: isDeletion) { return }
    throw SQLiteError(
      limit: "the disks of the leader and a majority have no room for its timers or effects",
      cause: .space)
  }

  var droppedPageCount: Int { self.top.old.pageCount - self.top.new.pageCount }

  var hasPendingPages: Bool { self.hasChanges || !self.proposed.layers.isEmpty }

  func read(into bytes: UnsafeMutableRawPointer, count: Int, at offset: Int) throws(StorageError) {
    var done = 0
    while done < count {
      let (index, start) = (offset + done).quotientAndRemainder(dividingBy: Page.size)
      try self.read(index + 1)
      // Here, SQLite uses a rollback journal, so that it writes each commit to this file.
      if index == 0 { self.page.setHasLog(false) }
      let length = min(count - done, Page.size - start)
      (bytes + done).copyMemory(from: self.page.start + start, byteCount: length)
      done += length
    }
  }

  private func read(_ number: Int) throws(StorageError) { try self.read(number, into: self.page) }

  func read(_ number: Int, into page: Page) throws(StorageError) {
    guard try !self.top.read(number, into: page) else { return }
    guard let loan else { return try self.proposed.read(number, into: page) }
    try loan.withMachine { () throws(StorageError) in
      guard !loan.isCancelled else { throw .discarded }
      try self.proposed.read(number, into: page)
    }
  }

  func write(_ bytes: UnsafeRawPointer, count: Int, at offset: Int) throws(StorageError) {
    guard count == Page.size, offset.isMultiple(of: Page.size) else {
      throw StorageError(.full, "SQLite wrote a part of a page")
    }
    self.writeCount += 1
    self.page.start.copyMemory(from: bytes, byteCount: Page.contentSize)
    if offset == 0 { self.page.setHasLog(true) }
    try self.write(offset / Page.size + 1)
    guard let before = self.undo?.state.pageCount, case let cost = self.top.cost else { return }
    let left = self.top.new.pageCount > before ? self.room.forGrowth : self.room.forDeletion
    guard cost > left else { return }
    throw StorageError(
      .full, "the disks of the leader and a majority have room for only \(left >> 10) KiB of it")
  }

  private func write(_ number: Int) throws(StorageError) {
    var known = self.top.offsets[number]
    if let size = self.undo?.size, known ?? -1 < size {
      self.undo?.offsets.updateValue(known.take(), forKey: number)
    }
    let offset = known ?? self.top.file.size
    try self.top.file.write(self.page.start, count: Page.size, at: offset)
    self.top.offsets[number] = offset
    self.top.new.pageCount = max(self.top.new.pageCount, number)
  }

  func truncate(to size: Int) { self.top.new.pageCount = min(self.size, size) / Page.size }

  /// Whether ``undoWrites()`` can drop what is written from now on.
  ///
  /// SQLite's own rollback would leave the rows of a failed command in pages that were free.
  var isUndoable: Bool {
    get { self.undo != nil }
    set { self.undo = newValue ? (self.top.new, self.top.file.size, [:]) : nil }
  }

  /// No connection may be open.
  func undoWrites() {
    guard let undo = self.undo.take() else { return }
    for (number, offset) in undo.offsets { self.top.offsets[number] = offset }
    self.top.new = undo.state
    self.top.file.truncate(to: undo.size)
  }

  // MARK: Changes

  /// Whether SQLite's counter of the schema has moved since the last change was taken.
  func hasChangedSchema() throws(StorageError) -> Bool {
    guard try self.top.read(1, into: self.page) else { return false }
    let version = self.page[header: .schemaVersion]
    try self.proposed.read(1, into: self.page)
    return version != self.page[header: .schemaVersion]
  }

  /// Returns the change of the writes since the last one; nothing may be written until its last part is taken.
  ///
  /// - Parameter statePage: Where the table `_raft_state` is now, if the schema has changed.
  func takeChange(statePage: Int?) throws(StorageError) -> any StateChange {
    if let statePage, statePage != self.top.old.statePage {
      // The former page is now replicated, so it must no longer change with the applied position.
      if self.top.old.statePage <= self.top.new.pageCount {
        try self.read(self.top.old.statePage)
        try self.write(self.top.old.statePage)
      }
      self.top.new.statePage = statePage
    }
    return try Changes(of: self, flags: statePage == nil ? [] : .schema)
  }

  /// Drops the oldest pending change if it has led to this applied state; `false` if it has not.
  func noteApplied(_ state: PageState) -> Bool {
    guard let layer = self.proposed.layers.popFirst() else { return false }
    layer.file.truncate(to: 0)
    self.spare = layer.file
    return layer.new == state
  }

  /// Compares the pages of the top layer with those below, and then begins a new layer.
  private final class Changes: StateChange {
    let admitsCommands = false
    let needsAppliedLog = false
    var cost: Int { PendingDatabase.cost(ofPages: self.pages.count) }
    private let database: PendingDatabase
    private let flags: ChangePart.Flags
    private let before = Page()
    /// The pages that remain; the next one is last.
    private var pages: [Int]
    private var partCount = 0

    init(of database: PendingDatabase, flags: ChangePart.Flags) throws(StorageError) {
      (self.database, self.flags) = (database, flags)
      let (old, new) = (database.top.old, database.top.new)
      // SQLite does not write a new page that it has freed again.
      self.pages = Array(stride(from: new.pageCount, to: old.pageCount, by: -1))
      self.pages += database.top.offsets.keys.filter { $0 <= old.pageCount }.sorted(by: >)
      database.top.new.checksum &-= try old.hashOfPages(
        missingIn: new, from: database.proposed, using: self.before)
    }

    func nextPart(bytes: Int) throws(StorageError) -> (bytes: [UInt8], isLast: Bool) {
      let (layer, after) = (self.database.top, self.database.page)
      var records: [UInt8] = []
      // Few bytes can change many pages, each of which keeps the machine busy.
      let rest = self.pages.count - ChangePart.pagesMax
      while records.count < bytes, self.pages.count > rest, let number = self.pages.popLast() {
        guard layer.new.has(number) else { continue }
        let isOld = layer.old.has(number)
        if isOld {
          try self.database.proposed.read(number, into: self.before)
        } else {
          self.before.clear()
        }
        try self.database.read(number)
        guard
          ChangePart.appendRecord(
            of: number, from: self.before, to: after, isRequired: !isOld, to: &records)
        else { continue }
        layer.new.checksum &+= after.hash(as: number) &- (isOld ? self.before.hash(as: number) : 0)
      }
      defer { self.partCount += 1 }
      guard self.pages.isEmpty else {
        return (ChangePart.bytes(self.flags, number: self.partCount, records: records), false)
      }
      self.database.proposed.layers.append(layer)
      let file = self.database.spare.take() ?? ScratchFile(beside: self.database.path)
      self.database.top = Layer(on: layer.new, in: file)
      let end = ChangePart.End(checksumBefore: layer.old.checksum, state: layer.new)
      return (
        ChangePart.bytes(self.flags, number: self.partCount, end: end, records: records), true
      )
    }
  }
}

extension StorageError {
  /// Its kind says that the database is intact.
  static let discarded = StorageError(.full, "the pages under a running command were discarded")
}
#endif
