#if SQLite
import Raft

/// Applies changes to a database whose pages are equal on all replicas; it runs no SQL.
final class PageWriter {
  private(set) var state: PageState
  /// Only the notes that name the cluster are kept, since the log has the responses.
  var notes: [UInt8]
  let buffer: PageBuffer
  private let log: WriteAheadLog
  private let path: String
  private let reserved: Int
  private let page = Page()
  /// How much of the ``PartsFile`` the suspended transaction has, and what that adds to the checksum.
  private var staged: (offset: Int, change: UInt64) = (0, 0)

  init(_ log: WriteAheadLog, at path: String, statePage: Int, checksum: UInt64, notes: [UInt8])
    throws(StorageError)
  {
    try log.read(1, into: self.page)
    self.state = PageState(
      pageCount: self.page[header: .pageCount], statePage: statePage, checksum: checksum)
    (self.log, self.path, self.notes, self.reserved) = (log, path, notes, Int(self.page.bytes[20]))
    self.buffer = PageBuffer(log)
  }

  deinit { self.buffer.close() }

  /// Applies a change of one part in memory; returns `false` if it must go to the log instead.
  func applyInMemory(_ part: ChangePart, _ end: ChangePart.End, at position: LogID) throws -> Bool {
    var count = 0
    try part.forEachPage(using: self.page, load: { _ in count += 1 }, store: { _ in })
    guard count <= PageBuffer.changePagesMax, end.state.pageCount >= self.state.pageCount else {
      return false
    }
    return try self.buffer.change { pages in
      try self.apply(part, end, to: pages)
      return self.commit(at: position)
    }
  }

  /// Writes the next parts of an unfinished change to a suspended transaction, so that its last part is quick.
  func stage(_ parts: PartsFile) throws {
    // More than one, to catch up after the transaction was dropped.
    try self.write(parts, atMost: 4)
    try self.log.suspend()
  }

  /// Adds a change to the batch's transaction, which must not be committed if this throws.
  func apply(_ last: ChangePart, _ end: ChangePart.End, after parts: PartsFile) throws {
    try self.write(parts, atMost: .max)
    try self.apply(last, end, after: self.staged.change, to: self.log)
  }

  private func write(_ parts: PartsFile, atMost count: Int) throws {
    var (offset, change) = self.log.resume() ? self.staged : (0, 0)
    try parts.forEachPart(from: &offset, atMost: count) {
      change &+= try self.state.write($0, to: self.log, using: self.page)
    }
    self.staged = (offset, change)
  }

  private func apply(
    _ last: ChangePart, _ end: ChangePart.End, after change: UInt64 = 0, to pages: any PageTarget
  ) throws {
    do { try self.state.apply(last, end, after: change, to: pages, using: self.page) } catch let
      error
      as PageState.Disagreement
    {
      // All pages that were read have their hashes, so the leader's copy may be the corrupt one.
      throw StorageError(
        .corrupted,
        "\(self.path) has passed its checks, but \(error.rawValue): keep it unless the other servers work as a "
          + "majority. If they have stopped too, recover the cluster from a backup")
    }
    self.state = end.state
  }

  /// Adds the pages that the database has kept in its sleep to the transaction.
  func adopt(_ pages: SleepingPages) throws(StorageError) {
    for (number, page) in pages.changed.sorted(by: { $0.key < $1.key }) {
      try self.log.write(page, as: number)
    }
    self.state = pages.state
  }

  /// Ends the batch; returns the number of pages in the write-ahead log, or `nil` if it stays in memory.
  func commit(through position: LogID, notes: [UInt8], within plan: Writer.Checkpoints)
    throws(StorageError) -> Int?
  {
    self.keep(notes)
    let commit = self.commit(at: position)
    let isHeld: Bool = try self.buffer.hold(
      commit, below: plan.nextLength, affordable: plan.affordable)
    guard !isHeld else { return nil }
    return try self.log.commit(commit.statePage, of: self.state)
  }

  /// Takes the notes of a batch for the next commit.
  func keep(_ notes: [UInt8]) {
    if (1...StatePage.notesMax).contains(notes.count) { self.notes = notes }
  }

  private func commit(at position: LogID) -> PageBuffer.Commit {
    let page = Page()
    StatePage.write(
      position, self.state.checksum, notes: self.notes, reserved: self.reserved, to: page)
    return (page, self.state)
  }
}

extension PageState {
  enum Disagreement: String, Error {
    case before = "it is not in the state that the leader has changed"
    case after = "a page differs from that of the leader"
  }

  /// Changes pages in this state by the last part of a change, and compares the checksums before and after it.
  ///
  /// - Parameter change: What the earlier parts have added to the checksum.
  func apply(
    _ last: ChangePart, _ end: ChangePart.End, after change: UInt64 = 0, to pages: any PageTarget,
    using page: Page
  ) throws {
    guard self.checksum == end.checksumBefore else { throw Disagreement.before }
    let dropped = try self.hashOfPages(missingIn: end.state, from: pages, using: page)
    let added = try change &+ self.write(last, to: pages, using: page)
    guard self.checksum &- dropped &+ added == end.state.checksum else { throw Disagreement.after }
  }

  /// Changes the pages of one part; returns what that adds to the checksum.
  fileprivate func write(_ part: ChangePart, to pages: any PageTarget, using page: Page) throws
    -> UInt64
  {
    var change: UInt64 = 0
    try part.forEachPage(using: page) { number in
      guard self.has(number) else { return page.clear() }
      try pages.read(number, into: page)
      change &-= page.hash(as: number)
    } store: { number in
      change &+= page.hash(as: number)
      try pages.write(page, as: number)
    }
    return change
  }
}
#endif
