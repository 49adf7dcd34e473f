#if SQLite
import Raft
import RaftConcurrency
import RaftFiles

/// Gives any thread the pages in the database file and its write-ahead log, without SQLite or its locks.
///
/// The files can change during a read, so only a checksum says which version of a page was read.
final class PageFiles: Sendable {
  /// The last transaction in the files.
  struct Committed {
    /// `nil` in format 1.
    var state: PageState?
    /// The frames of the write-ahead log that no checkpoint has copied.
    var frames: Range<Int>
  }

  /// `nil` while the database is closed, but not while it sleeps.
  let committed = Guarded<Committed?>(nil)
  /// The only descriptor of the file beside SQLite's: closing any releases the locks of all connections.
  let descriptor = Monitor<(any File)?>(nil)
  let path: String

  init(at path: String) { self.path = path }

  /// Runs the body with the database file, which it opens only for that if the database sleeps.
  func withFile<Value>(_ body: (any File) throws -> Value) throws -> Value {
    try self.descriptor.withLock { kept in
      guard self.committed.withLock({ $0 != nil }) else { throw StorageError.storeClosed }
      let file = try kept ?? SystemFileSystem().open(self.path, .readWrite)
      defer { if kept == nil { file.close() } }
      return try body(file)
    }
  }

  /// Reads a page of the database file; returns `false` if the file ends before the page does.
  func read(_ number: Int, into page: Page) throws -> Bool {
    try self.withFile { try page.fill(from: $0, at: (number - 1) * Page.size) }
  }

  /// Passes the number and content of each frame's page to the body, until that returns `false`.
  func forEachFrame(in frames: Range<Int>, _ body: (Int, Page) -> Bool) throws {
    guard let log = try? SystemFileSystem().open(self.path + "-wal", .readOnly) else { return }
    let page = Page()
    for offset in frames.lazy.map(WriteAheadLog.offset(ofFrame:)) {
      guard try page.fill(from: log, at: offset + WriteAheadLog.frameHeaderSize),
        try body(log.read(upTo: 4, at: offset).reduce(0) { $0 << 8 | Int($1) }, page)
      else { return }
    }
  }

  /// The hash of the last version of each page in these frames.
  func hashes(ofFrames frames: Range<Int>) throws -> [Int: UInt64] {
    var hashes: [Int: UInt64] = [:]
    try self.forEachFrame(in: frames) { number, page in
      hashes[number] = page.hash(as: number)
      return true
    }
    return hashes
  }

  /// Overwrites corrupt pages; after a crash, each is whole or still has a wrong hash.
  func replace(_ pages: [(number: Int, page: Page)]) throws {
    try self.withFile { file in
      for (number, page) in pages {
        ChecksumVFS.addTrailer(to: page.start, at: (number - 1) * Page.size)
        try file.write(page.bytes, at: (number - 1) * Page.size)
      }
      try file.sync()
    }
  }
}

extension Page {
  /// Returns `false` if the file ends before the page does, or the device keeps failing to read it.
  fileprivate func fill(from file: any File, at offset: Int) throws -> Bool {
    let buffer = UnsafeMutableRawBufferPointer(start: self.start, count: Self.size)
    for _ in 0..<2 {
      do { return try file.read(into: buffer, at: offset) == Self.size } catch {
        guard error.code == .ioError else { throw error }
      }
    }
    return false
  }
}
#endif
