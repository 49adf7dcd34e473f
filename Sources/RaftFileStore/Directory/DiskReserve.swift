internal import Raft
internal import RaftConcurrency
internal import RaftFiles

/// A file that reserves space, and the measurements of its disk; all calls block.
///
/// When a write finds the disk full, the file shrinks by no more than that needs, since another program may
/// take whatever becomes free. Its content means nothing, so it is never synced.
///
/// A quota can end the space although the file system shows free bytes. After such a failure, the free bytes are
/// measured by *trials*, which allocate a file and remove it, until that limit is far away again.
final class DiskReserve: Sendable {
  let ledger: DiskLedger
  private let layout: DirectoryLayout
  private let fileSystem: any FileSystem
  /// Orders the changes of the file's size, and has the time of the last trial.
  private let lock = Monitor<ContinuousClock.Instant?>(nil)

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
  ///
  /// - Parameter byteCount: About how much the caller adds to the disk.
  func noteFreeSpace(taking byteCount: Int = 0) {
    guard let free = try? self.available else { return }
    self.ledger.update { found in
      guard found.reserved == self.size else { return }
      found.free = found.hasHiddenLimit ? max(0, min(free, found.free - byteCount)) : free
    }
  }

  /// Gives the file as much of its size as there is space for, and notes the result.
  ///
  /// - Parameter isLast: Whether to leave nothing for the writes that are under way.
  func refill(isLast: Bool = false) {
    self.lock.withLock { lastTrial in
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
      self.ledger.update { found in
        let isShort: Bool = reserved < self.size
        found.hasHiddenLimit = (found.hasHiddenLimit || isShort) && free >= self.size
        found.reserved = reserved
        found.free = min(free, isShort ? self.piece : found.hasHiddenLimit ? found.free : free)
      }
      guard reserved == self.size, !isLast, self.ledger.measurements.hasHiddenLimit else { return }
      // Nothing requests trials for a store that another one wraps.
      let isOverdue: Bool = lastTrial.map { $0 + .seconds(2) <= .now } ?? true
      guard self.ledger.takeTrialRequest() || isOverdue else { return }
      self.makeTrial(within: free)
      lastTrial = .now
    }
  }

  /// Notes how many of the bytes that the file system calls free can be allocated.
  private func makeTrial(within free: Int) {
    // The margin keeps a trial from filling a disk that has no other limit.
    let goal: Int = min(self.ledger.trialSize, free - self.size / 2)
    let step: Int = max(self.size / 8, goal / 64, 1)
    let path: String = DirectoryLayout.unfinished(self.layout.reserve)
    // A disk that fails is not known to be full.
    let found: Int = (try? self.fileSystem.tryAllocating(goal, inStepsOf: step, at: path)) ?? goal
    self.ledger.update { measurements in
      measurements.hasHiddenLimit = found < goal
      measurements.free = found < goal ? found : free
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
      let isHidden: Bool = (try? self.available) ?? 0 >= self.size
      guard (try? file.truncate(to: rest)) != nil else { return false }
      self.ledger.update { found in
        found.reserved = rest
        found.free = 0
        found.hasHiddenLimit = isHidden
      }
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
