import RaftPlatform

/// A memory-mapped file with the index of the entry being applied, so that it survives a crash.
///
/// Its first word is the entry's index plus one, or 0 between entries.
@usableFromInline
final class ApplyMarker: Sendable {
  private let page: FlightMapping
  /// The entry that the previous process was applying when it ended.
  let interrupted: LogIndex?

  /// Opens or creates the file; `nil` if that fails, which must not keep a node from running.
  init?(path: String) {
    let descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0o640)
    guard descriptor >= 0 else { return nil }
    let size = FlightMapping.byteCount(0)
    // A file of another size is not a marker. Space is reserved, since a write to the mapping on a
    // full disk would kill the process.
    guard [0, size].contains(Int(lseek(descriptor, 0, SEEK_END))),
      raft_reserve(descriptor, Int64(size)) == 0
    else {
      close(descriptor)
      return nil
    }
    guard let page = try? FlightMapping(capacity: 0, path: path, descriptor: descriptor) else {
      return nil
    }
    page.release()
    let word = page.word(at: 0)
    self.page = page
    self.interrupted = (1...1 << 62).contains(word) ? LogIndex(word - 1) : nil
    self.clear()
  }

  /// Stores the index; not inlined, so that the compiler cannot move a trap of the machine before
  /// it.
  @usableFromInline @inline(never)
  func mark(_ index: LogIndex) { self.page.store(index.rawValue &+ 1, at: 0) }

  @usableFromInline @inline(never)
  func clear() { self.page.store(0, at: 0) }
}
