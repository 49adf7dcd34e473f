import RaftPlatform
import Synchronization

/// The memory of a flight recording: anonymous, or a file that survives the process.
///
/// Only the node's core writes, and any thread may read at any time. By their checks a reader
/// recognizes records that are being written.
final class FlightMapping: Sendable {
  /// The number of records that it has room for.
  let capacity: Int
  /// The file; `nil` for anonymous memory.
  let path: String?
  /// All words of the mapping.
  // Shared by design: every access is atomic.
  nonisolated(unsafe) let words: UnsafeMutablePointer<Atomic<UInt64>>
  private let byteCount: Int
  /// The open file, which holds the lock; -1 if there is none.
  private let descriptor: Atomic<Int32>

  /// Maps memory that ends with the process.
  init(capacity: Int) throws(StorageError) {
    self.capacity = capacity
    self.path = nil
    self.byteCount = Self.byteCount(capacity)
    self.descriptor = Atomic(-1)
    self.words = try Self.map(self.byteCount, MAP_PRIVATE | MAP_ANONYMOUS, -1, "memory")
  }

  /// Maps a file of this size; takes over the descriptor, which must hold the file's lock.
  init(capacity: Int, path: String, descriptor: Int32) throws(StorageError) {
    self.capacity = capacity
    self.path = path
    self.byteCount = Self.byteCount(capacity)
    do throws(StorageError) {
      self.words = try Self.map(self.byteCount, MAP_SHARED, descriptor, path)
    } catch {
      close(descriptor)
      throw error
    }
    self.descriptor = Atomic(descriptor)
  }

  deinit {
    munmap(self.words, self.byteCount)
    self.release()
  }

  /// Unlocks the file for other processes; the mapping stays readable.
  func release() {
    let descriptor = self.descriptor.exchange(-1, ordering: .relaxed)
    guard descriptor >= 0 else { return }
    // Unlock explicitly, since the mapping keeps the file open, and so locked, after the descriptor
    // is closed.
    _ = flock(descriptor, LOCK_UN)
    close(descriptor)
  }

  static func byteCount(_ capacity: Int) -> Int {
    FlightLayout.headerBytes + capacity * FlightLayout.recordBytes
  }

  private static func map(
    _ byteCount: Int, _ flags: Int32, _ descriptor: Int32, _ what: String
  ) throws(StorageError) -> UnsafeMutablePointer<Atomic<UInt64>> {
    let memory = mmap(nil, byteCount, PROT_READ | PROT_WRITE, flags, descriptor, 0)
    guard let memory, memory != UnsafeMutableRawPointer(bitPattern: -1) else {
      throw StorageError(
        .io,
        "\(byteCount) bytes of \(what) cannot be mapped for the flight recorder: "
          + "\(String(cString: strerror(errno))); give it fewer records or none")
    }
    return memory.bindMemory(to: Atomic<UInt64>.self, capacity: byteCount / 8)
  }

  // MARK: Words

  /// The index of a record's first word.
  func index(ofSlot slot: Int) -> Int {
    FlightLayout.headerWords + slot * FlightLayout.recordWords
  }

  func store(_ word: UInt64, at index: Int) {
    self.words[index].store(word.littleEndian, ordering: .relaxed)
  }

  /// Stores a check that makes the words before it valid.
  func seal(_ word: UInt64, at index: Int) {
    self.words[index].store(word.littleEndian, ordering: .releasing)
  }

  func word(at index: Int) -> UInt64 {
    UInt64(littleEndian: self.words[index].load(ordering: .acquiring))
  }

  /// The words from this index on.
  func words(from index: Int, count: Int) -> [UInt64] {
    (index..<index + count).map(self.word)
  }
}
