extension FileSystem {
  /// Makes a directory and its missing parents, so that they survive a power cut.
  ///
  /// Each level is synced before the next one is made. So only the deepest existing directory can
  /// have been left without a sync by an earlier attempt, and its name is synced, too. If the sync
  /// after creating a directory fails, the directory is removed again: no later sync could make its
  /// name durable, so a later attempt must create it again.
  public func createDirectoryDurably(_ path: String) throws(FileError) {
    if let status = try self.status(of: path) {
      guard status.kind == .directory else {
        throw FileError(.createDirectory, path, .alreadyExists)
      }
      return try self.syncName(of: path)
    }
    let parent = FilePath.parent(of: path)
    if parent != path { try self.createDirectoryDurably(parent) }
    try self.createDirectory(path)
    do throws(FileError) {
      try self.syncDirectory(parent)
    } catch {
      try? self.removeDirectory(path)
      throw error
    }
  }

  // A directory that this process may not read was not made by it.
  private func syncName(of path: String) throws(FileError) {
    do throws(FileError) {
      try self.syncDirectory(FilePath.parent(of: path))
    } catch {
      guard error.code == .permissionDenied else { throw error }
    }
  }

  /// Replaces the content of a file, or creates it; after a power cut it has the old bytes or the
  /// new ones.
  ///
  /// The bytes are written to a file with the suffix ".new", which is synced and renamed. A
  /// leftover from an earlier attempt is overwritten.
  public func replaceFile(at path: String, with bytes: [UInt8]) throws(FileError) {
    let neighbour = path + ".new"
    let file = try self.open(neighbour, .createIfMissing)
    defer { file.close() }
    try file.truncate(to: 0)
    try file.write(bytes, at: 0)
    try file.sync()
    try self.rename(neighbour, to: path)
    try self.syncDirectory(FilePath.parent(of: path))
  }

  /// Removes a directory and its contents, if it exists; of a symbolic link, only the link.
  package func removeAll(_ path: String) throws(FileError) {
    guard !self.isLink(path) else { return try self.remove(path) }
    guard try self.status(of: path) != nil else { return }
    for name in try self.names(in: path) {
      let inner = FilePath.joining(path, name)
      if try self.status(of: inner)?.kind == .directory {
        try self.removeAll(inner)
      } else {
        try self.remove(inner)
      }
    }
    try self.removeDirectory(path)
  }

  /// The bytes and the number of the files in a directory and below it, as far as they can be listed.
  package func usage(of directory: String) -> (byteCount: Int, fileCount: Int) {
    ((try? self.names(in: directory)) ?? []).reduce(into: (0, 0)) { total, name in
      let path = FilePath.joining(directory, name)
      guard let status = try? self.status(of: path) else { return }
      let isInside = status.kind == .directory && !self.isLink(path)
      let (bytes, files) = isInside ? self.usage(of: path) : (status.size, 1)
      total = (total.0 + bytes, total.1 + files)
    }
  }

  /// Finds out how many of so many bytes a file can take, which a quota can limit to less than is free.
  ///
  /// - Parameters:
  ///   - step: How many bytes it allocates at once, and so how exact the result is.
  ///   - path: That of a file that it creates, and removes at once.
  /// - Throws: Any error but a lack of space.
  package func tryAllocating(_ byteCount: Int, inStepsOf step: Int, at path: String)
    throws(FileError) -> Int
  {
    var allocated: Int = 0
    do throws(FileError) {
      let file: any File = try self.open(path, .createIfMissing)
      defer { file.close() }
      try self.remove(path)
      while allocated < byteCount {
        let size: Int = min(allocated + step, byteCount)
        try file.preallocate(to: size, .reserved)
        allocated = size
      }
    } catch {
      guard error.code == .noSpace else { throw error }
    }
    return allocated
  }

  /// Whether the path is known not to exist.
  package func lacks(_ path: String) -> Bool {
    do { return try self.status(of: path) == nil } catch { return false }
  }

  /// The record of a replica's problems in this directory; empty if there is none.
  package func readProblems(in directory: String) throws(FileError) -> [UInt8] {
    let path = FilePath.joining(directory, "PROBLEMS")
    guard try self.status(of: path) != nil else { return [] }
    do { return try self.readFile(at: path) } catch {
      guard error.code == .ioError else { throw error }
      // A record that the device fails to read twice counts as corrupt.
      return (try? self.readFile(at: path)) ?? [0]
    }
  }

  /// Replaces that record durably; an empty one has no file.
  package func writeProblems(_ bytes: [UInt8], in directory: String) throws(FileError) {
    let path = FilePath.joining(directory, "PROBLEMS")
    try self.createDirectoryDurably(directory)
    guard bytes.isEmpty else { return try self.replaceFile(at: path, with: bytes) }
    if !self.lacks(path) { try self.remove(path) }
    try self.syncDirectory(directory)
  }

  /// Reads a whole file.
  public func readFile(at path: String) throws(FileError) -> [UInt8] {
    let file = try self.open(path, .readOnly)
    defer { file.close() }
    return try file.read(upTo: try file.size(), at: 0)
  }
}
