#if SQLite
import Raft
import RaftFiles
import RaftPlatform

/// A file as SQLite uses it.
protocol VirtualFile: AnyObject {
  var size: Int { get }
  /// Reads bytes that the file has.
  func read(into bytes: UnsafeMutableRawPointer, count: Int, at offset: Int) throws(StorageError)
  func write(_ bytes: UnsafeRawPointer, count: Int, at offset: Int) throws(StorageError)
  func truncate(to size: Int)
}

/// Temporary bytes: the first ones in memory, and the others in a file without a name.
///
/// Its errors have the kind `full`, since none of them harms the database.
final class ScratchFile: VirtualFile {
  static let memoryMax = 4 << 20

  private(set) var size = 0
  private let path: String
  private var memory: (start: UnsafeMutableRawPointer?, capacity: Int) = (nil, 0)
  private var file: (any File)?

  init(beside database: String) { self.path = database + "-scratch" }
  deinit { free(self.memory.start) }

  func read(into bytes: UnsafeMutableRawPointer, count: Int, at offset: Int) throws(StorageError) {
    let head = max(0, min(count, Self.memoryMax - offset))
    if head > 0, let start = self.memory.start {
      bytes.copyMemory(from: start + offset, byteCount: head)
    }
    guard head < count, let file else { return }
    try Self.onScratchDisk {
      let rest = try file.read(exactly: count - head, at: offset + head - Self.memoryMax)
      (bytes + head).copyMemory(from: rest, byteCount: rest.count)
    }
  }

  func write(_ bytes: UnsafeRawPointer, count: Int, at offset: Int) throws(StorageError) {
    let (head, used) = (
      max(0, min(count, Self.memoryMax - offset)), min(offset + count, Self.memoryMax)
    )
    if used > self.memory.capacity {
      let capacity = min(Self.memoryMax, max(used, 2 * self.memory.capacity, 16 << 10))
      guard let start = realloc(self.memory.start, capacity) else {
        throw StorageError(.full, "there is no memory for a temporary file")
      }
      self.memory = (start, capacity)
    }
    if let start = self.memory.start {
      if self.size < min(offset, used) {
        memset(start + self.size, 0, min(offset, used) - self.size)
      }
      if head > 0 { (start + offset).copyMemory(from: bytes, byteCount: head) }
    }
    if head < count {
      try Self.onScratchDisk {
        let file = try self.file ?? createUnnamedFile(at: self.path)
        self.file = file
        let rest = UnsafeRawBufferPointer(start: bytes + head, count: count - head)
        try file.write(rest, at: offset + head - Self.memoryMax)
      }
    }
    self.size = max(self.size, offset + count)
  }

  func truncate(to size: Int) {
    let former = exchange(&self.size, with: min(self.size, size))
    guard size <= Self.memoryMax else { return }
    releaseUnnamed(self.file.take(), size: former)
    guard size == 0, self.memory.capacity > 256 << 10 else { return }
    free(exchange(&self.memory, with: (nil, 0)).start)
  }

  private static func onScratchDisk<Value>(_ body: () throws -> Value) throws(StorageError) -> Value
  {
    do { return try body() } catch {
      throw StorageError(.full, "a temporary file failed: \(error)")
    }
  }
}
#endif
