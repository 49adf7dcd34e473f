internal import Raft
internal import RaftFiles

/// A file that reserves space and is removed when the disk is full.
///
/// The space is then used for writes that must still succeed: votes, truncations, purges, and
/// entries that were accepted before the shortage was noticed. The content of the file means
/// nothing, so it is never synced.
struct DiskReserve: Sendable {
  let layout: DirectoryLayout
  let fileSystem: any FileSystem
  /// The size of the reserve in bytes; 0 for none.
  let size: Int
  /// Whether the file exists with its full size.
  private(set) var isHeld = false

  init(_ layout: DirectoryLayout, _ fileSystem: any FileSystem, size: Int) {
    self.layout = layout
    self.fileSystem = fileSystem
    self.size = size
  }

  /// Whether less than `size + byteCount` bytes are free; always `false` without a reserve.
  func isDiskLow(before byteCount: Int = 0) throws(FileError) -> Bool {
    guard self.size > 0 else { return false }
    return try self.available < self.size + byteCount
  }

  /// Allocates the file if at least twice its size is free; returns whether the reserve is
  /// complete, or none is wanted.
  mutating func take() throws(FileError) -> Bool {
    self.isHeld = false
    let status = try self.fileSystem.status(of: self.layout.reserve)
    if let status, self.size > 0, status.size == self.size {
      self.isHeld = true
      return true
    }
    if status != nil { try self.remove() }
    guard self.size > 0 else { return true }
    guard try self.available >= 2 * self.size else { return false }
    do throws(FileError) {
      let file = try self.fileSystem.open(self.layout.reserve, .createNew)
      defer { file.close() }
      try file.preallocate(to: self.size, .reserved)
    } catch {
      try? self.fileSystem.remove(self.layout.reserve)
      guard error.code == .noSpace else { throw error }
      return false
    }
    self.isHeld = true
    return true
  }

  /// Removes the file, also that of an earlier process; returns whether it existed.
  mutating func release() throws(FileError) -> Bool {
    self.isHeld = false
    guard try self.fileSystem.status(of: self.layout.reserve) != nil else { return false }
    try self.remove()
    return true
  }

  /// The machine's thread may do so first.
  private func remove() throws(FileError) {
    do { try self.fileSystem.remove(self.layout.reserve) } catch {
      guard error.code == .notFound else { throw error }
    }
  }

  /// Runs the body; if the disk is full, removes the reserve and runs the body once more.
  ///
  /// The body must be repeatable from its beginning. A failed sync is never repeated.
  mutating func retryingIfFull<Value>(
    _ body: () throws(FileError) -> Value
  ) throws(FileError) -> Value {
    do throws(FileError) {
      return try body()
    } catch {
      // The machine's thread may just have removed it.
      let wasHeld = self.isHeld
      guard error.isLackOfSpace, try self.release() || wasHeld else { throw error }
      return try body()
    }
  }

  /// The free bytes of the disk.
  var available: Int {
    get throws(FileError) { try self.fileSystem.availableBytes(at: self.layout.root) }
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
