import RaftConcurrency
import RaftFiles
import RaftMemoryStore

/// The simulated disks that have a limit, which the real files of their databases share.
enum FullDisks {
  /// By the real directories of their servers.
  private static let limits = Guarded<[String: (disk: SimulatedFileSystem, size: Int)]>([:])

  /// Lets another program take all but so many bytes.
  static func fill(_ disk: SimulatedFileSystem, beside root: String, leaving free: Int) throws {
    try Self.limits.withLock { limits in
      disk.capacity = 1 << 40
      let used = try 1 << 40 - disk.availableBytes(at: "/")
      limits[root] = (disk, used + SystemFileSystem().usage(of: root).byteCount + free)
      disk.capacity = used + free
    }
  }

  static func size(of root: String) -> Int? { Self.limits.withLock { $0[root]?.size } }

  static func free(_ root: String) { Self.limits.withLock { $0[root] = nil } }

  /// Counts the real files anew, and returns the free bytes for a directory; `nil` without a limit.
  @discardableResult
  static func availableBytes(in directory: String) -> Int? {
    Self.limits.withLock { limits in
      guard let (root, limit) = limits.first(where: { (directory + "/").hasPrefix($0.key + "/") })
      else { return nil }
      limit.disk.capacity = max(0, limit.size - SystemFileSystem().usage(of: root).byteCount)
      return try? limit.disk.availableBytes(at: "/")
    }
  }
}
