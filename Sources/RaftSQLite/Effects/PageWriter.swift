#if SQLite
import Raft

/// Applies effects to a database whose pages are equal on all replicas; it runs no SQL.
final class PageWriter {
  private(set) var state: PageState
  /// Only the notes that name the cluster are kept, since the log has the responses.
  var notes: [UInt8]
  let buffer: PageBuffer
  private let log: WriteAheadLog
  private let path: String
  private let reserved: Int
  private let page = Page()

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

  /// Applies an effect of one part in memory; returns `false` if it must go to the log instead.
  func applyInMemory(_ part: EffectPart, _ end: EffectPart.End, at position: LogID) throws -> Bool {
    var count = 0
    try part.forEachPage(using: self.page, load: { _ in count += 1 }, store: { _ in })
    guard count <= PageBuffer.effectPagesMax, end.state.pageCount >= self.state.pageCount else {
      return false
    }
    return try self.buffer.change { pages in
      try self.apply(end, to: pages) { try $0(part) }
      return self.commit(at: position)
    }
  }

  /// Adds an effect to the batch's transaction, which must not be committed if this throws.
  ///
  /// - Parameter forEachPart: Passes each part of the effect to its argument, in order.
  func apply(
    _ end: EffectPart.End, to pages: any PageTarget,
    forEachPart: ((EffectPart) throws -> Void) throws -> Void
  ) throws {
    do { try self.state.apply(end, to: pages, using: self.page, forEachPart) } catch let error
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
  func commit(through position: LogID, notes: [UInt8], checkpointAt logPages: Int)
    throws(StorageError) -> Int?
  {
    if (1...StatePage.notesMax).contains(notes.count) { self.notes = notes }
    let commit = self.commit(at: position)
    guard try !self.buffer.hold(commit, below: logPages) else { return nil }
    return try self.log.commit(commit.statePage, of: self.state)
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

  /// Changes pages in this state by an effect, and compares the checksums before and after it.
  func apply(
    _ end: EffectPart.End, to pages: any PageTarget, using page: Page,
    _ forEachPart: ((EffectPart) throws -> Void) throws -> Void
  ) throws {
    guard self.checksum == end.checksumBefore else { throw Disagreement.before }
    var checksum =
      try self.checksum &- self.hashOfPages(missingIn: end.state, from: pages, using: page)
    try forEachPart { part in
      try part.forEachPage(using: page) { number in
        guard self.has(number) else { return page.clear() }
        try pages.read(number, into: page)
        checksum &-= page.hash(as: number)
      } store: { number in
        checksum &+= page.hash(as: number)
        try pages.write(page, as: number)
      }
    }
    guard checksum == end.state.checksum else { throw Disagreement.after }
  }
}
#endif
