import Raft
import RaftConcurrency
import RaftFiles

/// The storage of backups, which may hang as a network file system does.
///
/// Each operation runs on a thread of its own, which is left behind if it does not end in time. Until it
/// has ended, further operations for the same directory fail at once, so that threads do not pile up.
package struct BackupVolume: Sendable {
  private static let overdue = Guarded<[(directory: String, hasEnded: @Sendable () -> Bool)]>([])

  let directory: String
  var limit = Duration.seconds(60)
  var clock: any NodeClock = SystemClock()
  var files: any FileSystem = SystemFileSystem()
  /// How long a cancelled task still waits for an operation, so that it leaves no unfinished files.
  var grace = Duration.seconds(3)

  /// The volume with the backup at this path.
  static func of(_ path: String) -> Self { Self(directory: FilePath.parent(of: path)) }

  private var isHanging: Bool {
    Self.overdue.withLock { overdue in
      overdue.removeAll { $0.hasEnded() }
      return overdue.contains { $0.directory == self.directory }
    }
  }

  private var hanging: StorageError {
    StorageError(.io, "timeout: the volume of \(self.directory) does not respond")
  }

  /// Runs file operations; after a timeout they may still take effect.
  ///
  /// It is not inlined, for the same reason as `Backup.withFiles`.
  @inline(never)
  func run<Value: Sendable>(_ body: @escaping @Sendable (any FileSystem) throws -> Value)
    async throws(StorageError) -> Value
  {
    guard !self.isHanging else { throw self.hanging }
    let (done, clock) = (try self.start(body), self.clock)
    if await done.value(within: self.limit, on: clock) == nil, Task.isCancelled {
      _ = await Task(executorPreference: clock.taskExecutor) {
        await done.value(within: self.grace, on: clock)
      }.value
    }
    guard let result = done.current else {
      Self.overdue.withLock { $0.append((self.directory, { done.current != nil })) }
      throw self.hanging
    }
    return try result.get()
  }

  /// Writes a piece, and syncs every 32 MiB, so that a large file is not taken for a volume that hangs.
  func append(_ bytes: [UInt8], to file: any File, at offset: Int) async throws(StorageError) {
    try await self.run { _ in
      try file.write(bytes, at: offset)
      if offset >> 25 < (offset + bytes.count) >> 25 { try file.sync() }
    }
  }

  /// Removes what a failure has left; if the volume hangs, that happens when it returns.
  func cleanUp(_ body: @escaping @Sendable (any FileSystem) throws -> Void) async {
    if self.isHanging { _ = try? self.start(body) } else { try? await self.run(body) }
  }

  private func start<Value: Sendable>(_ body: @escaping @Sendable (any FileSystem) throws -> Value)
    throws(StorageError) -> Promise<Result<Value, StorageError>>
  {
    let done = Promise<Result<Value, StorageError>>()
    _ = try WorkerThread(name: "raft-backup").submit { [files] in
      do throws(StorageError) {
        done.fulfill(.success(try Backup.onDisk { try body(files) }))
      } catch {
        done.fulfill(.failure(error))
      }
    }
    return done
  }
}
