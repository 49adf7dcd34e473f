package import RaftFiles

/// A file system that forwards every call that it does not implement to another one.
package protocol ForwardingFileSystem: FileSystem {
  var base: any FileSystem { get }
}

extension ForwardingFileSystem {
  package func open(_ path: String, _ mode: FileMode) throws(FileError) -> any File {
    try self.base.open(path, mode)
  }

  package func names(in directory: String) throws(FileError) -> [String] {
    try self.base.names(in: directory)
  }

  package func createDirectory(_ path: String) throws(FileError) {
    try self.base.createDirectory(path)
  }

  package func remove(_ path: String) throws(FileError) {
    try self.base.remove(path)
  }

  package func removeDirectory(_ path: String) throws(FileError) {
    try self.base.removeDirectory(path)
  }

  package func rename(_ path: String, to newPath: String) throws(FileError) {
    try self.base.rename(path, to: newPath)
  }

  package func renameDirectory(_ path: String, to newPath: String) throws(FileError) {
    try self.base.renameDirectory(path, to: newPath)
  }

  package func syncDirectory(_ path: String) throws(FileError) {
    try self.base.syncDirectory(path)
  }

  package func status(of path: String) throws(FileError) -> FileStatus? {
    try self.base.status(of: path)
  }

  package func lock(_ path: String) throws(FileError) -> any FileLock {
    try self.base.lock(path)
  }

  package func lockShared(_ path: String) throws(FileError) -> any FileLock {
    try self.base.lockShared(path)
  }

  package func availableBytes(at path: String) throws(FileError) -> Int {
    try self.base.availableBytes(at: path)
  }

  package func isLink(_ path: String) -> Bool { self.base.isLink(path) }
  package func resolve(_ path: String) -> String? { self.base.resolve(path) }
}

/// A file that forwards every call that it does not implement to another one.
package protocol ForwardingFile: File {
  var base: any File { get }
}

extension ForwardingFile {
  package var path: String { self.base.path }

  package func write(_ bytes: UnsafeRawBufferPointer, at offset: Int) throws(FileError) {
    try self.base.write(bytes, at: offset)
  }

  package func read(into buffer: UnsafeMutableRawBufferPointer, at offset: Int) throws(FileError)
    -> Int
  {
    try self.base.read(into: buffer, at: offset)
  }

  package func size() throws(FileError) -> Int {
    try self.base.size()
  }

  package func truncate(to size: Int) throws(FileError) {
    try self.base.truncate(to: size)
  }

  package func preallocate(to size: Int, _ allocation: FileAllocation) throws(FileError) {
    try self.base.preallocate(to: size, allocation)
  }

  package func beginWriting(_ range: Range<Int>) throws(FileError) {
    try self.base.beginWriting(range)
  }

  package func sync() throws(FileError) {
    try self.base.sync()
  }

  package func dropCache() {
    self.base.dropCache()
  }

  package func close() {
    self.base.close()
  }
}
