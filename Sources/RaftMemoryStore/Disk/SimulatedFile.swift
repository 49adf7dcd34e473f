import RaftConcurrency
import RaftFiles

/// An open file of a simulated disk; it becomes invalid when the disk crashes.
final class SimulatedFile: File {
  let path: String
  private let spelled: DiskPath
  private let handle: Int
  private let run: Int
  private let disk: Guarded<SimulatedDisk>
  private let isHanging: Monitor<Bool>

  init(path: String, handle: Int, run: Int, disk: Guarded<SimulatedDisk>, isHanging: Monitor<Bool>)
  {
    self.isHanging = isHanging
    self.path = path
    self.spelled = DiskPath(path)
    self.handle = handle
    self.run = run
    self.disk = disk
  }

  deinit {
    self.close()
  }

  func write(_ bytes: UnsafeRawBufferPointer, at offset: Int) throws(FileError) {
    try self.use(.write) { (disk, handle) throws(FileError) in
      try disk.write(bytes, at: offset, to: handle)
    }
  }

  func read(into buffer: UnsafeMutableRawBufferPointer, at offset: Int) throws(FileError) -> Int {
    try self.use(.read) { (disk, handle) throws(FileError) in
      try disk.read(into: buffer, at: offset, of: handle)
    }
  }

  func size() throws(FileError) -> Int {
    try self.use(.size) { (disk, handle) throws(FileError) in try disk.size(of: handle) }
  }

  func truncate(to size: Int) throws(FileError) {
    try self.use(.truncate) { (disk, handle) throws(FileError) in
      try disk.truncate(handle, to: size)
    }
  }

  func preallocate(to size: Int, _ allocation: FileAllocation) throws(FileError) {
    try self.use(.preallocate) { (disk, handle) throws(FileError) in
      try disk.preallocate(handle, to: size, allocation)
    }
  }

  func sync() throws(FileError) {
    _ = self.isHanging.wait { $0 ? nil : true }
    try self.use(.sync) { (disk, handle) throws(FileError) in try disk.sync(handle) }
  }

  func close() {
    self.disk.withLock { $0.close(self.handle, of: self.run) }
  }

  private func use<Result>(
    _ operation: FileOperation,
    _ body: (inout SimulatedDisk, SimulatedDisk.Handle) throws(FileError) -> Result
  ) throws(FileError) -> Result {
    try self.disk.withLock { (disk) throws(FileError) in
      let handle = try disk.handle(self.handle, of: self.run, operation, self.spelled)
      return try body(&disk, handle)
    }
  }
}

/// A lock on a simulated disk; a crash releases it.
final class SimulatedFileLock: FileLock {
  let path: String
  private let handle: Int
  private let disk: Guarded<SimulatedDisk>

  init(path: String, handle: Int, disk: Guarded<SimulatedDisk>) {
    self.path = path
    self.handle = handle
    self.disk = disk
  }

  deinit {
    self.release()
  }

  func release() {
    self.disk.withLock { $0.release(self.handle, DiskPath(self.path)) }
  }
}
