internal import Raft
internal import RaftConcurrency
internal import RaftFiles

/// A preallocated file whose space is given back when the disk is full; all calls block.
///
/// A node with a full disk must still store votes, purges and deletions in order to recover. When a
/// write finds the disk full, the file shrinks in small steps until the write fits, since another
/// program may take whatever becomes free. It grows again once there is space. Its content means
/// nothing, so it is never synced. This type also measures the free space for the `DiskLedger`.
///
/// Under a quota, writes can fail although the file system reports free space. After such a
/// failure, the free space is measured by *trials*, which allocate a temporary file and remove it,
/// until the limit is far away again.
final class DiskReserve: Sendable {
  let ledger: DiskLedger
  private let layout: DirectoryLayout
  private let fileSystem: any FileSystem
  /// Serializes changes of the file's size, and holds the time of the last trial.
  private let lock = Monitor<ContinuousClock.Instant?>(nil)

  init(_ layout: DirectoryLayout, _ fileSystem: any FileSystem, size: Int) {
    self.layout = layout
    self.fileSystem = fileSystem
    self.ledger = DiskLedger(reserveSize: size)
  }

  /// The size of the whole reserve in bytes; 0 for none.
  var size: Int { self.ledger.reserveSize }

  /// The smallest number of bytes that is released at once.
  private var piece: Int { max(1, min(64 << 10, self.size / 8)) }

  /// The free bytes of the disk.
  var available: Int {
    get throws(FileError) { try self.fileSystem.availableBytes(at: self.layout.root) }
  }

  /// The current size of the file.
  private var reserved: Int { (try? self.fileSystem.status(of: self.layout.reserve)?.size) ?? 0 }

  /// Records the disk's free space in the ledger, unless part of the reserve has been released.
  ///
  /// It is cheap enough to be called for each allocation.
  ///
  /// - Parameter byteCount: About how many bytes the caller adds to the disk.
  func noteFreeSpace(taking byteCount: Int = 0) {
    guard let free = try? self.available else { return }
    self.ledger.update { found in
      guard found.reserved == self.size else { return }
      found.free = found.hasHiddenLimit ? max(0, min(free, found.free - byteCount)) : free
    }
  }

  /// Grows the file towards its full size as far as there is space, and updates the ledger.
  ///
  /// Under a hidden limit, it also makes a trial if one is due.
  ///
  /// - Parameter isLast: Whether the store is closing, so that no write needs any space left.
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
        // If the disk cannot be queried, it is not assumed to be full.
        guard let left = try? self.available else { return }
        reserved = self.reserved
        free = left
      }
      self.ledger.update { found in
        let isShort: Bool = reserved < self.size
        found.hasHiddenLimit = (found.hasHiddenLimit || isShort) && free >= self.size
        found.reserved = reserved
        found.free = min(free, isShort ? self.piece : found.hasHiddenLimit ? found.free : free)
      }
      guard reserved == self.size, !isLast, self.ledger.measurements.hasHiddenLimit else { return }
      // Trials are also made without a request, since a store that another one wraps gets none.
      let isOverdue: Bool = lastTrial.map { $0 + .seconds(2) <= .now } ?? true
      guard self.ledger.takeTrialRequest() || isOverdue else { return }
      self.makeTrial(within: free)
      lastTrial = .now
    }
  }

  /// Measures how much of the reported free space can really be allocated, and updates the ledger.
  private func makeTrial(within free: Int) {
    // The margin keeps a trial from filling a disk that has no other limit.
    let goal: Int = min(self.ledger.trialSize, free - self.size / 2)
    let step: Int = max(self.size / 8, goal / 64, 1)
    let path: String = DirectoryLayout.unfinished(self.layout.reserve)
    // If the trial fails with an error, the disk is not assumed to be full.
    let found: Int = (try? self.fileSystem.tryAllocating(goal, inStepsOf: step, at: path)) ?? goal
    self.ledger.update { measurements in
      measurements.hasHiddenLimit = found < goal
      measurements.free = found < goal ? found : free
    }
  }

  /// Extends the file in steps, since btrfs frees no part of an extent when the file shrinks.
  private func grow(from start: Int, to end: Int) throws(FileError) {
    let file = try self.fileSystem.open(self.layout.reserve, .createIfMissing)
    defer { file.close() }
    let step = max(self.size / 16, 128 << 10)
    for size in stride(from: start, to: end, by: step) {
      try file.preallocate(to: min(size + step, end), .reserved)
    }
  }

  /// Shrinks the file by `count` pieces, but not below `least` bytes.
  ///
  /// It also works on a file that an earlier process has left.
  ///
  /// - Returns: `false` if nothing could be released.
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

  /// Runs the body, and retries it while the disk is full, releasing twice as much each time.
  ///
  /// The body must be repeatable from its beginning. A failed sync is never repeated.
  func retryingIfFull<Value>(keeping least: Int = 0, _ body: () throws(FileError) -> Value)
    throws(FileError) -> Value
  {
    var count = 1
    while true {
      do throws(FileError) { return try body() } catch {
        // If the body still fails after far more than the whole reserve was released, the freed
        // space does not help it.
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
