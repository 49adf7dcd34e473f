internal import Raft
internal import RaftConcurrency
internal import RaftFiles

/// A file that reserves space, and the measurements of its disk; all calls block.
///
/// When a write finds the disk full, the file shrinks by no more than that needs, since another program may
/// take whatever becomes free. Its content means nothing, so it is never synced.
final class DiskReserve: Sendable {
  let ledger: DiskLedger
  private let layout: DirectoryLayout
  private let fileSystem: any FileSystem
  /// Orders the changes of the file's size.
  private let lock = Monitor(())

  init(_ layout: DirectoryLayout, _ fileSystem: any FileSystem, size: Int) {
    (self.layout, self.fileSystem) = (layout, fileSystem)
    self.ledger = DiskLedger(reserveSize: size)
  }

  /// The size of the whole reserve in bytes; 0 for none.
  var size: Int { self.ledger.reserveSize }

  /// The least that is released at once.
  private var piece: Int { max(1, min(64 << 10, self.size / 8)) }

  /// The free bytes of the disk.
  var available: Int {
    get throws(FileError) { try self.fileSystem.availableBytes(at: self.layout.root) }
  }

  private var reserved: Int { (try? self.fileSystem.status(of: self.layout.reserve)?.size) ?? 0 }

  /// Notes the free bytes, unless the reserve is in use; it is quick enough for each allocation.
  func noteFreeSpace() {
    guard let free = try? self.available else { return }
    self.ledger.update { if $0.reserved == self.size { $0.free = free } }
  }

  /// Gives the file as much of its size as there is space for, and notes the result.
  ///
  /// - Parameter isLast: Whether to leave nothing for the writes that are under way.
  func refill(isLast: Bool = false) {
    self.lock.withLock { _ in
      if self.size == 0 || self.reserved > self.size {
        try? self.fileSystem.remove(self.layout.reserve)
      }
      guard var free = try? self.available else { return }
      var reserved = self.reserved
      if reserved < self.size, free >= (isLast ? 1 : 2 * self.piece) {
        let usable = isLast ? free : free - self.piece
        try? self.grow(from: reserved, to: reserved + min(self.size - reserved, usable))
        // A disk that fails is not known to be full.
        guard let left = try? self.available else { return }
        (reserved, free) = (self.reserved, left)
      }
      // Under a quota, the disk's free bytes are not ours.
      self.ledger.update {
        ($0.reserved, $0.free) = (reserved, reserved < self.size ? min(free, self.piece) : free)
      }
    }
  }

  /// Allocates in steps, since btrfs frees no part of an extent.
  private func grow(from start: Int, to end: Int) throws(FileError) {
    let file = try self.fileSystem.open(self.layout.reserve, .createIfMissing)
    defer { file.close() }
    let step = max(self.size / 16, 128 << 10)
    for size in stride(from: start, to: end, by: step) {
      try file.preallocate(to: min(size + step, end), .reserved)
    }
  }

  /// Shrinks the file, also that of an earlier process; returns `false` if it has no more than it must keep.
  func release(pieces count: Int, keeping least: Int) -> Bool {
    self.lock.withLock { _ in
      guard case let reserved = self.reserved, reserved > least,
        let file = try? self.fileSystem.open(self.layout.reserve, .readWrite)
      else { return false }
      defer { file.close() }
      let rest = max(least, reserved - count * self.piece)
      guard (try? file.truncate(to: rest)) != nil else { return false }
      self.ledger.update { ($0.reserved, $0.free) = (rest, 0) }
      return true
    }
  }

  /// Runs the body again and again while the disk is full, and gives it growing parts of the reserve.
  ///
  /// The body must be repeatable from its beginning. A failed sync is never repeated.
  func retryingIfFull<Value>(keeping least: Int = 0, _ body: () throws(FileError) -> Value)
    throws(FileError) -> Value
  {
    var count = 1
    while true {
      do throws(FileError) { return try body() } catch {
        // Far beyond the whole reserve, the space that it frees is evidently of no use to the body.
        guard error.isLackOfSpace, count < 1 << 24, self.release(pieces: count, keeping: least)
        else { throw error }
        count *= 2
      }
    }
  }
}

extension FileError {
  /// Whether an operation that needs new space failed because the disk is full.
  var isLackOfSpace: Bool {
    guard self.code == .noSpace else { return false }
    return switch self.operation {
    case .open, .write, .truncate, .preallocate, .createDirectory: true
    default: false
    }
  }
}
