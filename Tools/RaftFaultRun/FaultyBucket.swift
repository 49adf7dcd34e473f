import RaftConcurrency
import RaftFiles
import RaftService

/// A directory that takes the uploads of all servers, slowly, and fails some of them before or after storing them.
///
/// It fails all uploads while the directory is missing.
final class FaultyBucket: Sendable {
  private let clock: any NodeClock
  private let random: Guarded<SeededGenerator>
  private let isFaulty = Guarded<Bool>(true)
  private let reusedName = Guarded<String?>(nil)

  init(seed: UInt64, clock: any NodeClock) {
    self.random = Guarded(SeededGenerator(seed: seed))
    self.clock = clock
  }

  /// A name that was uploaded with two contents.
  var violation: String? {
    self.reusedName.withLock { $0 }.map { "faulty archive: \($0) was uploaded with two contents" }
  }

  /// Lets all further uploads succeed.
  func endFaults() { self.isFaulty.withLock { $0 = false } }

  func put(_ file: BackupUpload.File, into directory: String) async throws {
    await self.clock.sleep(for: self.random.withLock { $0.time(upTo: 200) })
    // A server that has lost its power uploads nothing.
    try Task.checkCancellation()
    let files = SystemFileSystem()
    guard !files.lacks(directory), !self.fails() else {
      throw StorageError(.io, "the bucket does not respond")
    }
    let bytes: [UInt8] = try files.readFile(at: file.path)
    let path: String = FilePath.joining(directory, file.name)
    if let former = try? files.readFile(at: path), former != bytes {
      self.reusedName.withLock { $0 = file.name }
    }
    try files.createDirectory(FilePath.parent(of: path))
    try files.replaceFile(at: path, with: bytes)
    if self.fails() { throw StorageError(.io, "the response of the bucket is lost") }
  }

  private func fails() -> Bool {
    self.isFaulty.withLock { $0 } && self.random.withLock { $0.happens(oneIn: 8) }
  }
}
