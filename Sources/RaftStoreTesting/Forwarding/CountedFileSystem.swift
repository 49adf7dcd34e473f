package import RaftFiles
import Synchronization

/// A file system that counts syncs, and the bytes that are written and read.
package final class CountedFileSystem: ForwardingFileSystem {
  package let base: any FileSystem
  fileprivate let syncCount = Atomic<Int>(0)
  fileprivate let writtenCount = Atomic<Int>(0)
  fileprivate let readCount = Atomic<Int>(0)

  package init(base: any FileSystem = SystemFileSystem()) {
    self.base = base
  }

  /// How often files were synced so far.
  package var syncs: Int { self.syncCount.load(ordering: .relaxed) }
  /// How many bytes were written to files so far.
  package var written: Int { self.writtenCount.load(ordering: .relaxed) }
  /// How many bytes were read from files so far.
  package var read: Int { self.readCount.load(ordering: .relaxed) }

  package func open(_ path: String, _ mode: FileMode) throws(FileError) -> any File {
    CountedFile(base: try self.base.open(path, mode), counts: self)
  }
}

private final class CountedFile: ForwardingFile {
  let base: any File
  private let counts: CountedFileSystem

  init(base: any File, counts: CountedFileSystem) {
    self.base = base
    self.counts = counts
  }

  func write(_ bytes: UnsafeRawBufferPointer, at offset: Int) throws(FileError) {
    self.counts.writtenCount.add(bytes.count, ordering: .relaxed)
    try self.base.write(bytes, at: offset)
  }

  func read(into buffer: UnsafeMutableRawBufferPointer, at offset: Int) throws(FileError) -> Int {
    let count = try self.base.read(into: buffer, at: offset)
    self.counts.readCount.add(count, ordering: .relaxed)
    return count
  }

  func sync() throws(FileError) {
    self.counts.syncCount.add(1, ordering: .relaxed)
    try self.base.sync()
  }
}
