import RaftPlatform

/// A lock file of the operating system, held through `flock(2)`.
///
/// The lock belongs to the open file, not to the process. A second lock in the same process opens
/// the file again, so it is rejected, too.
final class SystemFileLock: FileLock {
  let path: String
  private let descriptor: Descriptor
  /// Whether this process's id was written to the lock file.
  private let isSigned: Bool

  private init(path: String, descriptor: Descriptor, isSigned: Bool) {
    self.path = path
    self.descriptor = descriptor
    self.isSigned = isSigned
  }

  /// Locks an open file, and writes this process's id into it.
  static func claim(_ path: String, _ descriptor: Descriptor) throws(FileError) -> SystemFileLock {
    try self.take(LOCK_EX, path, descriptor)
    try descriptor.use(.lock, path) { (number) throws(FileError) in Self.sign(number) }
    // Create the object only now: its `deinit` erases the id in the file.
    return SystemFileLock(path: path, descriptor: descriptor, isSigned: true)
  }

  /// Takes a shared lock on an open file.
  static func share(_ path: String, _ descriptor: Descriptor) throws(FileError) -> SystemFileLock {
    try self.take(LOCK_SH, path, descriptor)
    return SystemFileLock(path: path, descriptor: descriptor, isSigned: false)
  }

  private static func take(
    _ manner: Int32, _ path: String, _ descriptor: Descriptor
  ) throws(FileError) {
    try descriptor.use(.lock, path) { (number) throws(FileError) in
      do throws(FileError) {
        _ = try retrying(.lock, path) { Int(flock(number, manner | LOCK_NB)) }
      } catch {
        guard error.code == .other(errno: EWOULDBLOCK) else { throw error }
        throw FileError(.lock, path, .locked(byPID: Self.holder(number)))
      }
    }
  }

  deinit {
    self.release()
  }

  func release() {
    // Erase the id first, so that it never names a process without the lock.
    try? self.descriptor.use(.lock, self.path) { (number) throws(FileError) in
      if self.isSigned { _ = ftruncate(number, 0) }
      _ = flock(number, LOCK_UN)
    }
    self.descriptor.close()
  }

  // The id only serves error messages; the lock works without it.
  private static func sign(_ number: Int32) {
    var text = "\(getpid())\n"
    guard ftruncate(number, 0) == 0 else { return }
    _ = text.withUTF8 { pwrite(number, $0.baseAddress, $0.count, 0) }
  }

  private static func holder(_ number: Int32) -> Int32? {
    var bytes = [UInt8](repeating: 0, count: 16)
    let count = bytes.withUnsafeMutableBytes { pread(number, $0.baseAddress, $0.count, 0) }
    guard count > 0,
      let process = Int32(
        String(decoding: bytes[..<count].prefix { $0 != UInt8(ascii: "\n") }, as: UTF8.self)),
      raft_holds_lock(number, process)
    else { return nil }
    return process
  }
}
