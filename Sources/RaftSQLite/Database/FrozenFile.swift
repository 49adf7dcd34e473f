#if SQLite
import Raft
import RaftConcurrency
import RaftFiles

/// The database file as it was at one position, with all of its write-ahead log.
///
/// Later checkpoints go on: a page is copied to a temporary file before it is first overwritten. So
/// the write-ahead log stays short, and a frozen state costs at most the pages that change.
final class FrozenFile: FrozenState {
  private struct State {
    var copies: (any File)?
    /// Where the copy of the page at an offset is.
    var indices: [Int: Int] = [:]
    /// The copies for which the disk had no space, by the offsets of their pages.
    var inMemory: [Int: [UInt8]] = [:]
    var failure: StorageError?
  }

  private static let pieceSize = 256 << 10
  /// Enough for a write-ahead log that a full disk keeps out of the file.
  private static let pagesInMemoryMax = (128 << 20) / Page.size

  private let file: any File
  private let path: String
  private let repair: PageRepair
  private let size: Int
  private let suffix: (file: any File, size: Int)?
  private let onCorruption: @Sendable (StorageError) -> Void
  private let onEnd: @Sendable () -> Void
  private let state = Monitor(State())

  /// Freezes a file through a descriptor that stays open: closing it would release SQLite's locks.
  ///
  /// - Parameter suffix: A file that is only appended to, whose present bytes follow the pages.
  init(
    _ file: any File, pageCount: Int, followedBy suffix: (file: any File, size: Int)?,
    at path: String, repair: PageRepair,
    onCorruption: @escaping @Sendable (StorageError) -> Void, onEnd: @escaping @Sendable () -> Void
  ) {
    (self.file, self.size, self.suffix) = (file, pageCount * Page.size, suffix)
    (self.path, self.onCorruption, self.onEnd, self.repair) = (path, onCorruption, onEnd, repair)
  }

  deinit { self.onEnd() }

  /// Copies a page that is about to change; a failure ends only this frozen state.
  func save(pageAt offset: Int) {
    self.save(at: offset) {
      var bytes = try self.file.read(upTo: Page.size, at: offset)
      bytes += repeatElement(0, count: Page.size - bytes.count)
      guard bytes.withUnsafeMutableBytes({ self.stamp($0, at: offset) }) else {
        // The new content ends the corruption.
        throw StorageError(.io, "the page at byte \(offset) of \(self.path) was corrupt")
      }
      return bytes
    }
  }

  /// Copies the pages that are about to be cut off.
  func save(pagesFrom offset: Int) {
    for offset in stride(from: offset, to: self.size, by: Page.size) { self.save(pageAt: offset) }
  }

  /// Takes a page that the file does not have yet.
  func save(_ page: Page, at offset: Int) {
    ChecksumVFS.addTrailer(to: page.start, at: offset)
    self.save(at: offset) { Array(page.bytes) }
  }

  /// Gives a page of the file its trailer, unless it is corrupt.
  private func stamp(_ page: UnsafeMutableRawBufferPointer, at offset: Int) -> Bool {
    guard let start = page.baseAddress,
      self.repair.hashes.matches(.init(page), as: offset / Page.size + 1)
    else { return false }
    ChecksumVFS.addTrailer(to: start, at: offset)
    return true
  }

  private func save(at offset: Int, _ read: () throws -> [UInt8]) {
    guard offset < self.size else { return }
    self.state.withLock { state in
      guard state.failure == nil, state.indices[offset] == nil, state.inMemory[offset] == nil else {
        return
      }
      do throws(StorageError) {
        try onDisk {
          let (bytes, index) = (try read(), state.indices.count * ChecksumVFS.pageSize)
          do {
            let copies = try state.copies ?? createUnnamedFile(at: self.path + "-frozen")
            state.copies = copies
            try copies.write(bytes, at: index)
            state.indices[offset] = index
          } catch let error as FileError
            where error.code == .noSpace && state.inMemory.count < Self.pagesInMemoryMax
          {
            state.inMemory[offset] = bytes
          }
        }
      } catch {
        state = State(failure: error)
      }
    }
  }

  func close(because reason: String) {
    self.state.withLock { $0 = State(failure: StorageError(.closed, reason)) }
  }

  // With untyped errors, it crashes the optimizer of Swift 6.3.1.
  func write(to sink: SnapshotSink) async throws(StorageError) {
    for start in stride(from: 0, to: self.size, by: Self.pieceSize) {
      try await sink.write(self.piece(at: start))
    }
    for start in stride(from: 0, to: self.suffix?.size ?? 0, by: Self.pieceSize) {
      try await sink.write(self.pieceOfSuffix(at: start))
    }
  }

  private func pieceOfSuffix(at start: Int) throws(StorageError) -> [UInt8] {
    guard let (file, size) = self.suffix else { return [] }
    return try onDisk { try file.read(exactly: min(Self.pieceSize, size - start), at: start) }
  }

  private func piece(at start: Int) async throws(StorageError) -> [UInt8] {
    let range = start..<min(start + Self.pieceSize, self.size)
    var (piece, wrong) = try self.read(range)
    guard let first = wrong else { return piece }
    let isRepaired = await PageRepair.onThread { self.repair.repair(pageAt: first) }
    (piece, wrong) = try self.read(range)
    guard let offset = wrong else { return piece }
    if isRepaired == true {
      self.repair.noteFailure(
        of: "the page at byte \(offset)", because: "it has changed since the copy began")
    }
    let error = StorageError.corruption(
      self.path, self.repair.finding ?? "a page has a wrong checksum")
    self.onCorruption(error)
    throw error
  }

  /// Reads whole pages, and finds the offset of the first corrupt one in the file.
  private func read(_ range: Range<Int>) throws(StorageError) -> (pages: [UInt8], wrong: Int?) {
    try self.state.withLock { (state) throws(StorageError) in
      if let failure = state.failure { throw failure }
      return try onDisk {
        // Pages beyond the end of the file have copies.
        var bytes =
          (try? self.file.read(upTo: range.count, at: range.lowerBound))
          ?? stride(from: range.lowerBound, to: range.upperBound, by: Page.size).flatMap {
            // A page that cannot be read is repaired like any other corrupt one.
            (try? self.file.read(exactly: Page.size, at: $0))
              ?? .init(repeating: 0, count: Page.size)
          }
        bytes += repeatElement(0, count: range.count - bytes.count)
        let wrong = try bytes.withUnsafeMutableBytes { bytes in
          try stride(from: range.lowerBound, to: range.upperBound, by: Page.size).first { offset in
            let start = offset - range.lowerBound
            let page = UnsafeMutableRawBufferPointer(rebasing: bytes[start..<start + Page.size])
            if let copy = state.inMemory[offset] {
              page.copyBytes(from: copy)
              return false
            }
            guard let index = state.indices[offset], let copies = state.copies else {
              return !self.stamp(page, at: offset)
            }
            guard try copies.read(into: page, at: index) == Page.size,
              ChecksumVFS.hasTrailer(.init(page), at: offset)
            else {
              throw StorageError(.io, "a temporary copy of a page of \(self.path) is corrupt")
            }
            return false
          }
        }
        return (bytes, wrong)
      }
    }
  }
}

extension ChecksumVFS {
  /// Checks the trailers of whole pages of a file.
  static func verify(_ pages: [UInt8], at offset: Int, of name: String) throws(StorageError) {
    let wrong = pages.withUnsafeBytes { bytes in
      stride(from: 0, to: bytes.count, by: Self.pageSize).first {
        $0 + Self.pageSize > bytes.count
          || !Self.isIntact(.init(rebasing: bytes[$0..<$0 + Self.pageSize]), at: offset + $0)
      }
    }
    guard let wrong else { return }
    throw .corruption(name, "the page at byte \(offset + wrong) has a wrong checksum")
  }
}

/// Reads from a file beside the database; what the device fails to read twice is corrupt.
func readingTwice(_ path: String, _ read: () throws -> [UInt8]) throws -> [UInt8] {
  do { return try (try? read()) ?? read() } catch let error as FileError
    where error.code == .ioError
  {
    throw StorageError.corruption(path, "\(error)")
  }
}

/// Creates a file without a name, which no crash leaves behind.
func createUnnamedFile(at path: String) throws -> any File {
  let files = SystemFileSystem()
  let file = try files.open(path, .createIfMissing)
  try files.remove(path)
  return file
}

/// Gives up a file without a name; a large one on another thread, since freeing its space takes long.
func releaseUnnamed(_ file: consuming (any File)?, size: Int) {
  guard size > 32 << 20 else { return }
  let last = Monitor(file.take())
  _ = (try? WorkerThread(named: "raft-release"))?.submit { last.withLock { $0 = nil } }
}

/// Runs file operations, and turns their error into a `StorageError`.
func onDisk<Value>(_ body: () throws -> Value) throws(StorageError) -> Value {
  do { return try body() } catch {
    throw error as? StorageError
      ?? StorageError((error as? FileError)?.code == .noSpace ? .full : .io, "\(error)")
  }
}
#endif
