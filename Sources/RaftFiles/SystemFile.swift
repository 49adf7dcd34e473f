import RaftPlatform

/// A file of the operating system, behind its descriptor.
final class SystemFile: File {
  let path: String
  private let descriptor: Descriptor

  init(path: String, descriptor: Descriptor) {
    self.path = path
    self.descriptor = descriptor
  }

  func write(_ bytes: UnsafeRawBufferPointer, at offset: Int) throws(FileError) {
    precondition(offset >= 0, "a write at the negative offset \(offset) of \(self.path)")
    try self.descriptor.use(.write, self.path) { (number) throws(FileError) in
      var done = 0
      while done < bytes.count {
        let rest = UnsafeRawBufferPointer(rebasing: bytes[done...])
        let count = try retrying(.write, self.path) {
          pwrite(number, rest.baseAddress, rest.count, off_t(offset + done))
        }
        // Without this check, a device that writes nothing and reports no error would cause an
        // endless loop.
        guard count > 0 else { throw FileError(.write, self.path, .ioError) }
        done += count
      }
    }
  }

  func read(into buffer: UnsafeMutableRawBufferPointer, at offset: Int) throws(FileError) -> Int {
    precondition(offset >= 0, "a read at the negative offset \(offset) of \(self.path)")
    return try self.descriptor.use(.read, self.path) { (number) throws(FileError) in
      var done = 0
      while done < buffer.count {
        let rest = UnsafeMutableRawBufferPointer(rebasing: buffer[done...])
        let count = try retrying(.read, self.path) {
          pread(number, rest.baseAddress, rest.count, off_t(offset + done))
        }
        if count == 0 { break }
        done += count
      }
      return done
    }
  }

  func size() throws(FileError) -> Int {
    try self.size(for: .size)
  }

  func truncate(to size: Int) throws(FileError) {
    precondition(size >= 0, "a truncation of \(self.path) to the negative size \(size)")
    try self.descriptor.use(.truncate, self.path) { (number) throws(FileError) in
      _ = try retrying(.truncate, self.path) { Int(ftruncate(number, off_t(size))) }
    }
  }

  func preallocate(to size: Int, _ allocation: FileAllocation) throws(FileError) {
    let present = try self.size(for: .preallocate)
    guard size > present else { return }
    switch allocation {
    case .reserved: try self.reserve(size)
    case .zeroed: try self.writeZeros(present..<size)
    }
  }

  func sync() throws(FileError) {
    try self.descriptor.use(.sync, self.path) { (number) throws(FileError) in
      _ = try retrying(.sync, self.path) { Int(raft_sync_file(number)) }
    }
  }

  func beginWriting(_ range: Range<Int>) throws(FileError) {
    try self.descriptor.use(.write, self.path) { (number) throws(FileError) in
      _ = try retrying(.write, self.path) {
        Int(raft_begin_writeback(number, Int64(range.lowerBound), Int64(range.count)))
      }
    }
  }

  func dropCache() {
    try? self.descriptor.use(.read, self.path) { (number) throws(FileError) in
      raft_drop_cache(number)
    }
  }

  func close() {
    self.descriptor.close()
  }

  fileprivate func isOther(than path: String) -> Bool {
    var (own, named) = (raft_file_id(), raft_file_id())
    guard
      (try? self.descriptor.use(.size, path) { (number) throws(FileError) in
        raft_identify_file(number, nil, &own)
      }) == 0
    else { return false }
    guard raft_identify_file(-1, path, &named) == 0 else {
      return errno == ENOENT || errno == ENOTDIR
    }
    return (own.device, own.number) != (named.device, named.number)
  }

  private func size(for operation: FileOperation) throws(FileError) -> Int {
    try self.descriptor.use(operation, self.path) { (number) throws(FileError) in
      try status(operation, self.path) { fstat(number, $0) }.size
    }
  }

  private func reserve(_ size: Int) throws(FileError) {
    try self.descriptor.use(.preallocate, self.path) { (number) throws(FileError) in
      let failure = raft_reserve(number, Int64(size))
      guard failure == 0 else { throw FileError(.preallocate, self.path, .init(errno: failure)) }
    }
  }

  private func writeZeros(_ range: Range<Int>) throws(FileError) {
    let zeros = [UInt8](repeating: 0, count: min(range.count, 1 << 20))
    var offset = range.lowerBound
    do throws(FileError) {
      while offset < range.upperBound {
        let count = min(zeros.count, range.upperBound - offset)
        try zeros.withUnsafeBufferPointer { (buffer) throws(FileError) in
          let piece = UnsafeBufferPointer(rebasing: buffer[..<count])
          try self.write(UnsafeRawBufferPointer(piece), at: offset)
        }
        offset += count
      }
    } catch {
      throw FileError(.preallocate, self.path, error.code)
    }
  }
}

extension File {
  /// Whether the path is known to lead to another file than this open one, or to none.
  package func isGone(from path: String) -> Bool {
    (self as? SystemFile)?.isOther(than: path) ?? false
  }
}

/// Calls a function of the `stat` family and converts its result.
func status(
  _ operation: FileOperation, _ path: String, _ call: (UnsafeMutablePointer<stat>) -> Int32
) throws(FileError) -> FileStatus {
  var record = stat()
  _ = try retrying(operation, path) { Int(call(&record)) }
  return switch record.st_mode & S_IFMT {
  case S_IFREG: FileStatus(.file, size: Int(record.st_size))
  case S_IFDIR: FileStatus(.directory)
  default: FileStatus(.other)
  }
}
