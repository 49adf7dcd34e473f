public import Raft
internal import RaftCodec
internal import RaftConcurrency
internal import RaftFiles

extension LockedDirectory {
  fileprivate func loadProblems(in directory: String) async throws(StorageError) -> [UInt8] {
    try await self.thread.run { () throws(StorageError) in
      try onDisk { () throws(FileError) in try self.fileSystem.readProblems(in: directory) }
    }
  }

  fileprivate func saveProblems(_ bytes: [UInt8], in directory: String) async throws(StorageError) {
    try await self.thread.run { () throws(StorageError) in
      try onDisk { () throws(FileError) in try self.fileSystem.writeProblems(bytes, in: directory) }
    }
  }
}

extension FileLogStore: ProblemStore, FileBackedStore {
  /// Reads the file `PROBLEMS`, if there is one.
  public func loadProblems() async throws(StorageError) -> [UInt8] {
    try await self.directory.loadProblems(in: self.directory.layout.root)
  }

  /// Replaces or removes the file `PROBLEMS`.
  public func saveProblems(_ bytes: [UInt8]) async throws(StorageError) {
    try await self.directory.saveProblems(bytes, in: self.directory.layout.root)
  }

  /// The path of a file that the next start needs but that is gone; the writer's thread checks it.
  package func missingFile() async -> String? {
    let result = Promise<String?>()
    let isQueued = self.shared.withLock { [writer] shared in
      do throws(StorageError) { try shared.queue.requireWritable() } catch {
        result.fulfill(error.kind == .missing ? self.directory.layout.log : nil)
        return false
      }
      shared.jobs.append { result.fulfill(writer.withLock { $0?.missingFile }) }
      return true
    }
    if isQueued { self.wakeWriter() }
    return await result.value() ?? nil
  }
}

extension GroupLog: ProblemStore {
  package func loadProblems() async throws(StorageError) -> [UInt8] {
    try await self.log.directory.loadProblems(in: self.directory)
  }

  package func saveProblems(_ bytes: [UInt8]) async throws(StorageError) {
    try await self.log.directory.saveProblems(bytes, in: self.directory)
  }
}

extension LogWriter {
  /// The error if the segment that is being written is gone; blocks.
  var lostSegment: StorageError? {
    (try? self.current.file())?.isGone(from: self.current.path) == true
      ? .lostFile(self.current.path) : nil
  }

  /// The error to report for a failure of the writer, which is that of a missing file if there is one; blocks.
  func cause(of error: StorageError) -> StorageError {
    guard !self.isReplaced, let path = self.missingFile else { return error }
    return .lostFile(path)
  }

  /// A file that the next start needs, and that is gone; blocks.
  var missingFile: String? {
    guard self.lostSegment == nil else { return self.current.path }
    return ([self.directory.layout.identity] + self.segments.map(\.file.path))
      .first(where: self.directory.fileSystem.lacks)
  }
}
