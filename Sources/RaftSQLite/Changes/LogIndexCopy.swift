#if SQLite
import CRaftSQLite
import Raft
import RaftConcurrency

/// What the index of the write-ahead log must say about the committed frames.
///
/// SQLite trusts that index, which is the file `-shm`: without a block of it, readers miss newer pages.
final class LogIndexCopy: Sendable {
  private struct State: @unchecked Sendable {
    /// Each region of the index, and its words for the committed frames; the others are 0.
    var regions: [(shared: UnsafeMutablePointer<UInt32>, words: [UInt32])] = []
    /// The page of each frame that this process has written, until the frame is committed.
    var written: [Int: Int] = [:]
    /// The newest committed frame of each page.
    var frames: [Int: Int] = [:]
    var frameCount = 0
    /// The committed frames of the pages whose newest frame is not known to be copied.
    var uncopied: [(frame: Int, page: Int)] = []
    var copiedCount = 0

    /// How many frames are copied, if the header is intact and states more than are known.
    var statedCount: Int? {
      guard let (header, changeCount) = self.header, header[0] == WriteAheadLog.indexVersion,
        header[2] &- changeCount <= 1
      else { return nil }
      // A log without frames was emptied after a complete checkpoint.
      let count = header[4] == 0 ? self.frameCount : min(self.frameCount, Int(header[24]))
      return count > self.copiedCount ? count : nil
    }
    /// The header of the index, and the number of commits that it must state.
    var header: (words: UnsafeMutablePointer<UInt32>, changeCount: UInt32)?
  }

  private let path: String
  private let state = Guarded(State())

  init(of database: String) { self.path = database }

  /// The newest committed frame with a page.
  func frame(of page: Int) -> Int? { self.state.withLock { $0.frames[page] } }

  var uncopied: [(frame: Int, page: Int)] { self.state.withLock { $0.uncopied } }

  /// Whether a checkpoint of any process has ended since ``takeCopies(ofAll:_:)``.
  var hasCopies: Bool { self.state.withLock { $0.statedCount != nil } }

  /// Passes the newest frame of each page to the body if it is copied, once; the body must not call this.
  func takeCopies(ofAll: Bool, _ body: (_ frame: Int, _ page: Int) -> Void) {
    self.state.withLock { state in
      guard let count = ofAll ? state.frameCount : state.statedCount else { return }
      state.uncopied.removeAll { [newest = state.frames] frame, page in
        guard let last = newest[page], last <= count else { return false }
        if frame == last { body(frame, page) }
        return true
      }
      state.copiedCount = count
    }
  }

  func noteWritten(frame: Int, as page: Int) { self.state.withLock { $0.written[frame] = page } }

  /// Notes that the uncommitted frames are dropped.
  func forgetWritten() { self.state.withLock { $0.written = [:] } }

  /// Notes that the log begins anew; call it before the index changes.
  func restart() { self.state.withLock { $0 = State(header: $0.header) } }

  /// Ends the checks, since the index is about to be unmapped.
  func close() { self.state.withLock { $0 = State() } }

  /// Takes the frames of a commit, or those of a log that was just opened.
  ///
  /// - Parameter regions: The mapped regions of the index, through that of the last frame.
  func commit(through last: Int, changeCount: UInt32, in regions: [UnsafeMutablePointer<UInt32>]) {
    self.state.withLock { state in
      state.header = (regions[0], changeCount)
      for frame in stride(from: state.frameCount + 1, through: last, by: 1) {
        let number = LogIndexTable.region(ofFrame: frame)
        if number == state.regions.count {
          state.regions.append((regions[number], .init(repeating: 0, count: LogIndexTable.words)))
        }
        let page =
          state.written.removeValue(forKey: frame)
          ?? LogIndexTable(regions[number], number: number).page(of: frame)
        state.regions[number].words.withUnsafeMutableBufferPointer { words in
          words.baseAddress.map { LogIndexTable($0, number: number).add(frame, as: page) }
        }
        state.frames[page] = frame
        state.uncopied.append((frame, page))
      }
      state.frameCount = last
    }
  }

  /// Throws if the index lacks a commit or, unless only the header is compared, a committed frame.
  ///
  /// A commit that this process has not made is corruption of the database.
  func check(onlyHeader: Bool = false) throws(StorageError) {
    try self.state.withLock { (state) throws(StorageError) in
      guard let (header, changeCount) = state.header else { return }
      let lead = Int32(bitPattern: header[2] &- changeCount)
      if lead > (state.written.isEmpty ? 0 : 1), header[0] == WriteAheadLog.indexVersion {
        throw .corruption(self.path, "another program has changed it")
      }
      guard
        !(0...1).contains(lead)
          || !onlyHeader
            && !state.regions.allSatisfy({
              raft_sqlite_includes($0.shared, $0.words, $0.words.count)
            })
      else { return }
      throw self.discard(header: header)
    }
  }

  /// Clears the header, so that the next connection builds the index from the log again.
  func discard(header: UnsafeMutablePointer<UInt32>) -> StorageError {
    header.update(repeating: 0, count: 24)
    return StorageError(.io, "\(self.path)-shm has lost content: check the disk, and restart")
  }
}

extension ChecksumVFS {
  /// Expects in the file what a checkpoint has copied, also one of another program; no repair must run.
  ///
  /// - Parameter ofAll: Whether the log begins anew, so that all of it was copied.
  func noteCopies(ofAll: Bool = false) {
    self.index.takeCopies(ofAll: ofAll) { frame, number in
      self.hash(ofFrame: frame, as: number).map { self.noteCopy($0, as: number) }
    }
  }

  /// Accepts the pages that a checkpoint of another program has copied without completing them.
  func findCopies() {
    self.noteCopies()
    let page = Page()
    for (frame, number) in self.index.uncopied {
      guard let hash = self.hash(ofFrame: frame, as: number),
        (try? self.repair.files.read(number, into: page)) == true, page.hash(as: number) == hash
      else { continue }
      self.noteCopy(hash, as: number)
    }
  }

  private func noteCopy(_ hash: UInt64, as number: Int) {
    guard !self.repair.hashes.matches(hash, as: number) else { return }
    // They have no copy of the former page.
    self.closeFrozenFiles(because: "another program has made a checkpoint of the database")
    self.repair.hashes.note(hash, as: number)
  }
}

/// One region of the index: the page numbers of some frames, and then a hash table of them.
struct LogIndexTable {
  static let (words, frameCount, slotCount) = (8192, 4096, 8192)
  /// The headers take the place of so many page numbers in the first region.
  private static let headerWords = 34

  /// The frame before its first one.
  private let base: Int
  private let pages: UnsafeMutablePointer<UInt32>
  /// Each is 0, or the number of a frame less `base`.
  private let slots: UnsafeMutablePointer<UInt16>

  init(_ words: UnsafeMutablePointer<UInt32>, number: Int) {
    self.base = max(0, number * Self.frameCount - Self.headerWords)
    self.pages = number == 0 ? words + Self.headerWords : words
    self.slots = UnsafeMutableRawPointer(words + Self.frameCount).assumingMemoryBound(
      to: UInt16.self)
  }

  static func region(ofFrame frame: Int) -> Int { (frame + Self.headerWords - 1) / Self.frameCount }

  func page(of frame: Int) -> Int { Int(self.pages[frame - self.base - 1]) }

  /// Adds a frame; readers ignore it until a header includes it.
  func add(_ frame: Int, as page: Int) {
    let index = frame - self.base
    if index == 1 || self.pages[index - 1] != 0 {
      // Removes the frames of an earlier log, or of a transaction that was not committed.
      for slot in 0..<Self.slotCount where self.slots[slot] >= index { self.slots[slot] = 0 }
      let rest = UnsafeMutableRawPointer(self.pages + index - 1)
      rest.initializeMemory(
        as: UInt8.self, repeating: 0, count: UnsafeMutableRawPointer(self.slots) - rest)
    }
    // Only a corrupt table is full.
    let free = (0..<Self.slotCount).lazy.map { (page &* 383 + $0) % Self.slotCount }
      .first { self.slots[$0] == 0 }
    self.pages[index - 1] = UInt32(page)
    if let free { self.slots[free] = UInt16(index) }
  }
}
#endif
