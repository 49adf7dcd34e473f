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

  private static let callsAtOnce: Int = 4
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
    let step: Int = self.upload.fileCountMax
    await Array(stride(from: 0, to: names.count, by: step)).forEach(atOnce: Self.callsAtOnce) {
      first in
      guard failure.current == nil else { return }
      let positions: Range<Int> = names.indices[first...].prefix(step)
      do throws(Failure) {
        try await self.upload(together: Array(names[positions]))
        for position in positions { await onSuccess(position) }
      } catch {
        failure.fulfill(error)
      }
    }
    if let failure = failure.current { throw failure }
  }

  /// Uploads one file, given by its path below the directory of the schedule, with a few retries.
  func upload(_ name: String) async throws(Failure) { try await self.upload(together: [name]) }

  private func upload(together names: [String]) async throws(Failure) {
    for pause in Self.pauses {
      do { return try await self.attempt(names) } catch {
        guard !error.isFileMissing, !Task.isCancelled else { throw error }
      }
      await self.volume.clock.sleep(for: pause)
    }
    try await self.attempt(names)
  }

  private func attempt(_ names: [String]) async throws(Failure) {
    func failure(_ reason: String) -> Failure {
      let others: String = names.count > 1 ? " and \(names.count - 1) more files" : ""
      return Failure(
        description: "the upload of \(names[0])\(others) failed: \(reason.prefix(2000))")
    }
    guard !Task.isCancelled else { throw failure("it was cancelled") }
    let paths: [String] = names.map { FilePath.joining(self.root, $0) }
    let sizes: [Int?]
    do {
      sizes = try await self.volume.run { files in try paths.map { try files.status(of: $0)?.size }
      }
    } catch {
      throw failure(error.message)
    }
    if let position = sizes.firstIndex(of: nil) {
      throw Failure(
        description: "\(paths[position]) was deleted before its upload", isFileMissing: true)
    }
    let files: [BackupUpload.File] = names.indices.map {
      BackupUpload.File(name: names[$0], path: paths[$0], byteCount: sizes[$0] ?? 0)
    }
    guard self.runningCount.withLock({ $0 }) < Self.runningCountMax else {
      throw failure("\(Self.runningCountMax) earlier uploads ignore their cancellation")
    }
    self.runningCount.withLock { $0 += 1 }
    let clock: any NodeClock = self.volume.clock
    let outcome = Promise<Result<Void, any Error>>()
    let task = Task(executorPreference: clock.taskExecutor) {
      defer { self.runningCount.withLock { $0 -= 1 } }
      do {
        try await clock.asApplication { try await self.upload.perform(files) }
        outcome.fulfill(.success(()))
      } catch {
        outcome.fulfill(.failure(error))
      }
    }
    defer { task.cancel() }
    // Allow a minute, plus the time to send the files at 1 Mbit/s and half a second for each further one.
    let seconds: Int = 60 + files.map(\.byteCount).reduce(0, +) >> 17 + files.count / 2
    switch await outcome.value(within: .seconds(seconds), on: clock) {
    case .success?: return
    case .failure(let error)?: throw failure("\(error)")
    case nil: throw failure(Task.isCancelled ? "it was cancelled" : "it took over \(seconds) s")
    }
  }
}
