import Raft
import RaftCluster
import RaftConcurrency
import RaftFiles

/// Calls a ``BackupUpload`` with timeouts and retries, since it is application code that may fail
/// or hang.
///
/// Each call runs in its own task, which is cancelled and abandoned at its timeout, so no upload
/// can hold up a shutdown. A limit on running calls keeps those that ignore cancellation from
/// piling up.
final class BackupUploader: Sendable {
  /// Why a file is not uploaded.
  struct Failure: Error, CustomStringConvertible {
    let description: String
    /// Whether the file no longer exists, so that no retry can succeed.
    var isFileMissing: Bool = false
  }

  private static let filesAtOnce: Int = 4
  private static let runningCountMax: Int = 32
  /// The delays before the retries of a file, since object stores occasionally fail single
  /// requests.
  private static let pauses: [Duration] = [.milliseconds(500), .seconds(1)]

  private let upload: BackupUpload
  private let root: String
  private let volume: BackupVolume
  private let runningCount = Guarded<Int>(0)

  /// Creates an uploader for the files below `root`, the directory of the schedule.
  init(_ upload: BackupUpload, from root: String, on volume: BackupVolume) {
    self.upload = upload
    self.root = root
    self.volume = volume
  }

  /// Uploads files, several at once, and starts no more after one has failed.
  ///
  /// - Parameters:
  ///   - names: The paths below the directory of the schedule.
  ///   - onSuccess: Called with the position of each name that is uploaded.
  func upload(_ names: [String], onSuccess: @escaping @Sendable (Int) async -> Void)
    async throws(Failure)
  {
    let failure = Promise<Failure>()
    await Array(names.indices).forEach(atOnce: Self.filesAtOnce) { position in
      guard failure.current == nil else { return }
      do throws(Failure) {
        try await self.upload(names[position])
        await onSuccess(position)
      } catch {
        failure.fulfill(error)
      }
    }
    if let failure = failure.current { throw failure }
  }

  /// Uploads one file, given by its path below the directory of the schedule, with a few retries.
  func upload(_ name: String) async throws(Failure) {
    for pause in Self.pauses {
      do { return try await self.attempt(name) } catch {
        guard !error.isFileMissing, !Task.isCancelled else { throw error }
      }
      await self.volume.clock.sleep(for: pause)
    }
    try await self.attempt(name)
  }

  private func attempt(_ name: String) async throws(Failure) {
    func failure(_ reason: String) -> Failure {
      Failure(description: "the upload of \(name) failed: \(reason.prefix(2000))")
    }
    guard !Task.isCancelled else { throw failure("it was cancelled") }
    let path: String = FilePath.joining(self.root, name)
    let status: FileStatus?
    do { status = try await self.volume.run { try $0.status(of: path) } } catch {
      throw failure(error.message)
    }
    guard let status else {
      throw Failure(description: "\(path) was deleted before its upload", isFileMissing: true)
    }
    let file = BackupUpload.File(name: name, path: path, byteCount: status.size)
    guard self.runningCount.withLock({ $0 }) < Self.runningCountMax else {
      throw failure("\(Self.runningCountMax) earlier uploads ignore their cancellation")
    }
    self.runningCount.withLock { $0 += 1 }
    let clock: any NodeClock = self.volume.clock
    let outcome = Promise<Result<Void, any Error>>()
    let task = Task(executorPreference: clock.taskExecutor) {
      defer { self.runningCount.withLock { $0 -= 1 } }
      do {
        try await clock.asApplication { try await self.upload.perform(file) }
        outcome.fulfill(.success(()))
      } catch {
        outcome.fulfill(.failure(error))
      }
    }
    defer { task.cancel() }
    // Allow a minute, plus the time to send the file at 1 Mbit/s.
    let seconds: Int = 60 + file.byteCount >> 17
    switch await outcome.value(within: .seconds(seconds), on: clock) {
    case .success?: return
    case .failure(let error)?: throw failure("\(error)")
    case nil: throw failure(Task.isCancelled ? "it was cancelled" : "it took over \(seconds) s")
    }
  }
}
